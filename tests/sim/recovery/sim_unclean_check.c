#include "tests/sim/recovery/sim_unclean_check.h"

#include <string.h>

#include "proto/base/crc32c.h"
#include "proto/base/map.h"
#include "proto/base/assert.h"
#include "proto/base/mem.h"
#include "tests/sim/disks/sim_cluster_disks.h"
#include "tests/sim/sim_logs.h"
#include "tests/sim/disks/sim_mounts.h"
#include "tests/sim/sim_probe.h"

enum {
    /* A silent replica is passed over after 10 s, which may begin before the record is committed.
     */
    SURVEY_WAIT_US = 7000000,
    RECORD_BYTES_MAX = 1 << 20,
};

#define DATA "/data"

/* Rule 1.1: the epoch and offset identify it. */
struct record {
    int64_t offset;
    int32_t epoch;
    uint32_t key;     /* a hash */
    uint32_t holders; /* nodes that have had it durably */
    bool committed;
    bool exposed; /* to an unclean election, so that rule 2.17 protects the record */
};

struct sim_unclean_check {
    struct sim_world *world;
    struct sim_cluster *cluster;
    struct sim_checks *checks;
    const char *topic;
    char *dir;
    uint32_t replicas;
    bool compacted;
    struct kb_map records; /* by id_of */
    struct sim_log logs[SIM_CLUSTER_NODES_MAX];
    uint64_t offline_us; /* since when it has no leader; 0 = it has one */
};

static uint64_t id_of(int32_t epoch, int64_t offset)
{
    return (uint64_t)epoch << 32 | (uint64_t)offset;
}

static struct sim_disk *disk_of(const struct sim_unclean_check *c, uint32_t node)
{
    return sim_cluster_log_disk(c->cluster, node, c->dir);
}

/* A corrupt log reports, and saves, other bytes than the checker reads. */
static bool is_judged(const struct sim_unclean_check *c, uint32_t node)
{
    KB_ASSERT(node < SIM_CLUSTER_NODES_MAX);
    return (c->replicas >> node & 1) != 0 && sim_disk_rotten(disk_of(c, node)) == 0;
}

/* False if compaction has emptied the batch. */
static bool read_key(struct sim_disk *disk, const char *dir, const struct sim_log_batch *at,
                     uint32_t *ret)
{
    struct kb_view bytes = sim_log_bytes(at, disk, dir, true);
    struct kw_batch b;
    struct kw_records *it = NULL;
    struct kw_record r;
    if (kw_batch_parse(bytes.data, bytes.size, &b) != KW_BATCH_WHOLE || !kw_batch_crc_ok(&b) ||
        b.base_offset != at->first || kw_records_open(&b, RECORD_BYTES_MAX, &it) < 0)
        return false;
    bool found = kw_records_next(it, &r) == 1;
    if (found)
        *ret = kb_crc32c(0, r.key.data, (size_t)r.key.size);
    (void)kw_records_close(it);
    return found;
}

struct sim_unclean_check *sim_unclean_check_new(struct sim_world *w, struct sim_cluster *c,
                                                struct sim_checks *checks, const char *topic,
                                                uint32_t replicas, bool compacted)
{
    struct sim_unclean_check *check = kb_new(struct sim_unclean_check);
    *check = (struct sim_unclean_check){.world = w,
                                        .cluster = c,
                                        .checks = checks,
                                        .topic = topic,
                                        .dir = kb_asprintf(DATA "/%s-0", topic),
                                        .replicas = replicas,
                                        .compacted = compacted};
    return check;
}

struct sim_unclean_check *sim_unclean_check_free(struct sim_unclean_check *c)
{
    size_t cursor = 0;
    struct record *r = NULL;
    if (c == NULL)
        return NULL;
    while ((r = kb_map_next(&c->records, &cursor, NULL)) != NULL)
        (void)kb_free(r);
    kb_map_release(&c->records);
    for (uint32_t i = 0; i < SIM_CLUSTER_NODES_MAX; i++)
        sim_log_release(&c->logs[i]);
    (void)kb_free(c->dir);
    return kb_free(c);
}

static void look_at(struct sim_unclean_check *c, uint32_t node)
{
    const struct node *n = sim_cluster_node(c->cluster, node);
    const struct sim_env *env = sim_cluster_env(c->cluster, node);
    bool up = n != NULL && env != NULL && !sim_env_is_down(env);
    int64_t high_watermark = up ? sim_probe_high_watermark(n, c->topic, 0) : -1;
    struct sim_log *log = &c->logs[node];
    sim_log_refresh(log, disk_of(c, node), c->dir, true);
    /* A node may truncate what is not committed, although an unclean election commits it later. */
    size_t cursor = 0;
    for (struct record *r; (r = kb_map_next(&c->records, &cursor, NULL)) != NULL;)
        r->holders &= r->committed || r->exposed ? UINT32_MAX : ~(1U << node);
    for (size_t i = 0; i < log->count; i++) {
        const struct sim_log_batch *b = &log->batches[i];
        struct record *r = kb_map_get(&c->records, id_of(b->epoch, b->first));
        uint32_t key = 0;
        if (r == NULL && read_key(disk_of(c, node), c->dir, b, &key)) {
            r = kb_new(struct record);
            *r = (struct record){.offset = b->first, .epoch = b->epoch, .key = key};
            (void)kb_map_put(&c->records, id_of(b->epoch, b->first), r);
        }
        if (r == NULL)
            continue;
        r->holders |= 1U << node;
        /* The durable image may still show what the replica has truncated. */
        r->committed = r->committed || (b->last < high_watermark &&
                                        sim_probe_epoch_at(n, c->topic, 0, b->first) == b->epoch);
    }
}

void sim_unclean_check_look(struct sim_unclean_check *c)
{
    for (uint32_t i = 0; i < sim_cluster_nodes(c->cluster); i++) {
        if (is_judged(c, i))
            look_at(c, i);
    }
}

/* ---- P25 ---- */

static uint64_t rank_of(const struct sim_unclean_check *c, uint32_t node)
{
    struct sim_log log = {0};
    sim_log_refresh(&log, disk_of(c, node), c->dir, true);
    const struct sim_log_batch *last = log.count > 0 ? &log.batches[log.count - 1] : NULL;
    uint64_t rank = last != NULL ? id_of(last->epoch, last->last + 1) : 0;
    sim_log_release(&log);
    return rank;
}

/* A live replica has responded, or the controller has waited for it. Its log cannot have
 * changed since, because the partition had no leader. */
void sim_unclean_check_record(struct sim_unclean_check *c, const struct sim_election *e)
{
    uint64_t now_us = sim_world_now_us(c->world);
    uint64_t waited_us = c->offline_us != 0 ? now_us - c->offline_us : 0;
    c->offline_us = e->leader < 0 ? now_us - waited_us : 0;
    if (!e->unclean)
        return;
    sim_world_note(c->world, "unclean election of node %d", e->leader);
    size_t cursor = 0;
    for (struct record *r; (r = kb_map_next(&c->records, &cursor, NULL)) != NULL;)
        r->exposed = true;
    uint32_t winner = (uint32_t)e->leader - 1;
    if (waited_us >= SURVEY_WAIT_US || !is_judged(c, winner))
        return;
    for (uint32_t i = 0; i < sim_cluster_nodes(c->cluster); i++) {
        if (i == winner || !is_judged(c, i) || (e->live >> (i + 1) & 1) == 0)
            continue;
        uint64_t won = rank_of(c, winner);
        uint64_t other = rank_of(c, i);
        sim_check(c->checks, SIM_CHECK_P25, other <= won,
                  "node %u wins with epoch %u and log end %u over node %u with %u and %u",
                  winner + 1, (unsigned)(won >> 32), (unsigned)won, i + 1, (unsigned)(other >> 32),
                  (unsigned)other);
    }
}

/* ---- P26 ---- */

/* The durable records of some directories of one disk. */
struct contents {
    struct sim_unclean_check *check;
    struct sim_disk *disk;
    struct kb_map ids;    /* of the records */
    struct kb_map latest; /* by key: the known record with the highest offset */
};

static void read_dir(struct contents *k, const char *dir)
{
    struct sim_log log = {0};
    sim_log_refresh(&log, k->disk, dir, true);
    for (size_t i = 0; i < log.count; i++) {
        const struct sim_log_batch *b = &log.batches[i];
        struct record *r = kb_map_get(&k->check->records, id_of(b->epoch, b->first));
        uint32_t key = 0;
        if (!read_key(k->disk, dir, b, &key))
            continue;
        if (r == NULL) { /* the batch was written and truncated between two looks */
            r = kb_new(struct record);
            *r = (struct record){.offset = b->first, .epoch = b->epoch, .key = key};
            (void)kb_map_put(&k->check->records, id_of(b->epoch, b->first), r);
        }
        const struct record *latest = kb_map_get(&k->latest, key);
        (void)kb_map_put(&k->ids, id_of(r->epoch, r->offset), r);
        if (latest == NULL || latest->offset < r->offset)
            (void)kb_map_put(&k->latest, key, r);
    }
    sim_log_release(&log);
}

static int read_stray(void *arg, const char *name, enum kb_fs_type type)
{
    struct contents *k = arg;
    const char *own = k->check->dir + sizeof(DATA);
    if (strncmp(name, own, strlen(own)) == 0 && strstr(name, "-stray") != NULL) {
        char *dir = kb_asprintf(DATA "/%s", name);
        read_dir(k, dir);
        (void)kb_free(dir);
    }
    return 0;
}

static void contents_release(struct contents *k)
{
    kb_map_release(&k->ids);
    kb_map_release(&k->latest);
}

static bool has(const struct contents *k, const struct record *r)
{
    const struct record *latest = kb_map_get(&k->latest, r->key);
    return kb_map_get(&k->ids, id_of(r->epoch, r->offset)) != NULL ||
           (k->check->compacted && latest != NULL && latest->offset > r->offset);
}

/* survivors: the logs of all replicas, without their stray logs. */
static void check_node(struct sim_unclean_check *c, uint32_t node, const struct contents *survivors)
{
    struct contents live = {.check = c, .disk = disk_of(c, node)};
    struct contents all = live;
    size_t cursor = 0;
    const struct record *r = NULL;
    read_dir(&live, c->dir);
    read_dir(&all, c->dir);
    struct sim_host *host = sim_cluster_host(c->cluster, node);
    for (uint32_t d = 0; d < sim_host_disks(host); d++) {
        all.disk = sim_host_disk_at(host, d);
        (void)sim_disk_list(all.disk, DATA, true, read_stray, &all);
    }
    while ((r = kb_map_next(&c->records, &cursor, NULL)) != NULL) {
        if (!r->committed || (r->holders >> node & 1) == 0)
            continue;
        sim_check(
            c->checks, SIM_CHECK_P26, has(&all, r),
            "node %u had the committed offset %lld of epoch %d, and has it in no log or stray "
            "log",
            node + 1, (long long)r->offset, r->epoch);
        if (kb_map_get(&survivors->latest, r->key) == r)
            sim_check(c->checks, SIM_CHECK_P17, has(&live, r),
                      "node %u has lost offset %lld, which is the last value of its key after an "
                      "unclean election",
                      node + 1, (long long)r->offset);
    }
    contents_release(&live);
    contents_release(&all);
}

void sim_unclean_check_end(struct sim_unclean_check *c)
{
    struct contents survivors = {.check = c};
    for (uint32_t i = 0; i < sim_cluster_nodes(c->cluster); i++) {
        survivors.disk = disk_of(c, i);
        if (is_judged(c, i))
            read_dir(&survivors, c->dir);
    }
    for (uint32_t i = 0; i < sim_cluster_nodes(c->cluster); i++) {
        if (is_judged(c, i))
            check_node(c, i, &survivors);
    }
    contents_release(&survivors);
}
