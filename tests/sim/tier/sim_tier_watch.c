/* A batch enters its ledger in the event that commits it, and a tier record is checked in the event
 * in which the first node applies it. So no broker can have acted on either before. */
#include "broker/node/base/state.h"
#include "broker/node/partition/inspect.h"
#include "broker/features/tier/folder.h"
#include "coordinator/metadata/backup/backup.h"
#include "coordinator/metadata/tier/tier.h"
#include "coordinator/metadata/trash.h"
#include "tests/sim/tier/sim_tier_private.h"
#include "tests/sim/txn/sim_txn_probe.h"

struct sim_tier_watch {
    struct sim_tier *tier;
    struct sim_tier_objects *objects;
    struct sim_tier_log **logs; /* oldest first */
    size_t count, capacity;
    uint64_t index, backup; /* of the newest image, and of its last backup */
    int64_t late_expiry_ms; /* see sim_tier_log.expiry_ms */
    int64_t progress[SIM_TIER_NODES_MAX];
    struct sim_log files[SIM_TIER_NODES_MAX][SIM_MIRROR_PARTITIONS];
};

static int64_t wall_ms(const struct sim_tier_watch *w)
{
    return sim_world_wall_ms(w->tier->m.world);
}

/* ---- logs ---- */

static struct sim_tier_log *add_log(struct sim_tier_watch *w, uint32_t partition,
                                    const struct kb_uuid *topic_id, int32_t first_epoch)
{
    struct sim_tier_log *log = kb_new(struct sim_tier_log);
    bool expires = sim_tier_expires(w->tier, partition);
    *log = (struct sim_tier_log){.partition = partition,
                                 .topic_id = *topic_id,
                                 .first_epoch = first_epoch,
                                 .begun = first_epoch < 0,
                                 .compacted = partition == SIM_MIRROR_KEYED,
                                 .retention_ms = expires ? SIM_TIER_RETENTION_MS : 0,
                                 .expiry_ms = partition == SIM_MIRROR_LATE ? &w->late_expiry_ms
                                                                           : NULL};
    kb_array_reserve(w->logs, w->count, w->capacity);
    w->logs[w->count++] = log;
    return log;
}

struct sim_tier_log *sim_tier_log_of(const struct sim_tier_watch *w, uint32_t partition,
                                     const struct kb_uuid *topic_id, int32_t leader_epoch)
{
    for (size_t i = w->count; i-- > 0;) {
        struct sim_tier_log *log = w->logs[i];
        if (log->partition == partition && kb_uuid_equal(&log->topic_id, topic_id) &&
            log->first_epoch <= leader_epoch)
            return log;
    }
    return NULL;
}

struct sim_tier_log *sim_tier_log_now(const struct sim_tier_watch *w, uint32_t partition)
{
    const struct meta_partition *p = sim_mirror_partition(sim_mirror_image(&w->tier->m.source),
                                                          partition);
    struct sim_tier_log *log = p != NULL
                                   ? sim_tier_log_of(w, partition, &p->topic->id, p->leader_epoch)
                                   : NULL;
    return log != NULL && log->begun ? log : NULL;
}

/* The first log of a topic has always begun. */
static struct sim_tier_log *last_begun(const struct sim_tier_watch *w, struct sim_tier_log *log)
{
    while (!log->begun)
        log = sim_tier_log_of(w, log->partition, &log->topic_id, log->first_epoch - 1);
    return log;
}

/* Runs before any image has the record. The first election after the trash counts as unclean too,
 * since a full disk may have emptied the trash. */
static bool on_election(void *arg, const struct sim_election *e)
{
    struct sim_tier_watch *w = arg;
    struct sim_metadata_partition before;
    struct kb_uuid id;
    memcpy(id.bytes, e->topic_id, sizeof(id.bytes));
    if (sim_tier_log_of(w, SIM_MIRROR_LATE, &id, -1) == NULL)
        return false;
    if (e->unclean && sim_metadata_check_find(sim_cluster_metadata(w->tier->m.source.cluster),
                                              e->topic_id, 0, &before))
        (void)add_log(w, SIM_MIRROR_LATE, &id, before.leader_epoch + 1);
    return w->tier->upset == SIM_TIER_UNCLEAN;
}

/* The winner continues the former log below its local start, and has its own records from there. */
static void begin_log(struct sim_tier_watch *w, struct sim_tier_log *log, int64_t local_start)
{
    const struct sim_ledger *former = &last_begun(w, log)->ledger;
    for (size_t i = 0; i < former->count && former->entries[i].offset < local_start; i++)
        sim_ledger_add(&log->ledger, &former->entries[i]);
    log->ledger.end = local_start;
    log->begun = true;
}

static void check_local_start(struct sim_tier_watch *w, struct sim_tier_log *log,
                              const struct sim_mirror_replica *r)
{
    const struct sim_tier_record *record = &w->tier->records[r->partition];
    int64_t start = r->view.start;
    if (start <= log->ledger.start || !kb_uuid_equal(&record->topic_id, &log->topic_id))
        return;
    log->ledger.start = start;
    sim_check(w->tier->checks, SIM_CHECK_P46,
              start <= record->highest_end || start <= sim_tier_gone(log, wall_ms(w)),
              "partition %u: the disk of node %u begins at offset %" PRId64
              ", and the bucket ends at %" PRId64,
              r->partition, r->node + 1, start, record->highest_end);
}

static void take_replica(struct sim_tier_watch *w, const struct sim_mirror_replica *r)
{
    struct sim_tier_log *log = sim_tier_log_of(w, r->partition, node_partition_topic_id(r->at),
                                               sim_mirror_replica_epoch(r));
    struct sim_entry entries[SIM_BATCH_RECORDS_MAX];
    struct kw_batch b;
    if (log == NULL || (!log->begun && !r->view.leader))
        return;
    if (!log->begun)
        begin_log(w, log, r->view.start);
    while (sim_mirror_replica_batch(r, &w->files[r->node][r->partition], log->ledger.end, &b)) {
        int count = sim_entries_of(&b, entries);
        sim_check(w->tier->checks, SIM_CHECK_RUN, count >= 0,
                  "partition %u: the batch at %" PRId64 " cannot be read", r->partition,
                  b.base_offset);
        for (int i = 0; i < count; i++)
            sim_ledger_add(&log->ledger, &entries[i]);
        log->ledger.end = kw_batch_last_offset(&b) + 1;
    }
    check_local_start(w, log, r);
    sim_tier_standby_take(w->tier, log);
}

/* ---- tier records ---- */

static void check_manifest(struct sim_tier_watch *w, struct sim_tier_log *log,
                           const struct sim_tier_record *old, const struct meta_tier *tier)
{
    struct sim_tier *t = w->tier;
    struct tier_manifest objects;
    sim_tier_list(t->checks, SIM_CHECK_P45, t->bucket, tier->manifest, NULL, &objects);
    struct tier_entry total = tier_manifest_total(&objects);
    sim_check(t->checks, SIM_CHECK_P45,
              total.start_offset <= tier->start_offset && total.end_offset >= tier->end_offset &&
                  tier->start_offset >= old->start && tier->end_offset >= old->end,
              "partition %u: the record goes from %" PRId64 "-%" PRId64 " to %" PRId64 "-%" PRId64
              ", and its manifest has %" PRId64 "-%" PRId64,
              log->partition, old->start, old->end, tier->start_offset, tier->end_offset,
              total.start_offset, total.end_offset);
    /* A new log's ledger follows its leader's high watermark, which may begin below what the former
     * leader has uploaded. Those objects are then compared at the next record. */
    if (log->first_epoch < 0 || log->ledger.end >= old->end || tier->end_offset > old->end) {
        sim_tier_check_objects(t->checks, SIM_CHECK_P45, t->bucket, log, &objects,
                               log->verified_end);
        log->verified_end = tier->end_offset;
    }
    tier_manifest_release(&objects);
}

/* After an empty record, expired records may return with a new leader, but deleted ones may not
 * (rule 10.3). */
static void take_record(struct sim_tier_watch *w, struct sim_tier_log *log,
                        const struct meta_tier *tier)
{
    struct sim_tier_record *record = &w->tier->records[log->partition];
    int64_t start = tier->manifest != NULL ? tier->start_offset : record->end;
    sim_check(w->tier->checks, SIM_CHECK_P46, start <= sim_tier_gone(log, wall_ms(w)),
              "partition %u: the bucket gives up the offsets below %" PRId64
              ", and only those below %" PRId64 " may go",
              log->partition, start, log->gone);
    sim_check(w->tier->checks, SIM_CHECK_P46, tier->manifest == NULL || start >= record->deleted,
              "partition %u: the bucket has offset %" PRId64 " again, which was deleted",
              log->partition, start);
    if (tier->manifest != NULL)
        check_manifest(w, log, record, tier);
    else
        log->verified_end = tier->end_offset;
    (void)snprintf(record->manifest, sizeof(record->manifest), "%s",
                   tier->manifest != NULL ? tier->manifest : "");
    record->sequence = tier->sequence;
    record->start = tier->start_offset;
    record->end = tier->end_offset;
    if (record->end > record->highest_end)
        record->highest_end = record->end;
}

static void take_partition(struct sim_tier_watch *w, const struct meta_image *image,
                           uint32_t partition)
{
    static const struct meta_tier none = {0};
    struct sim_tier_record *record = &w->tier->records[partition];
    size_t index = partition == SIM_MIRROR_ADDED;
    const struct meta_topic *topic = meta_image_topic(image, sim_mirror_topic_name(partition));
    topic = topic != NULL ? topic : meta_trash_find(image, &record->topic_id);
    if (topic == NULL || !kb_uuid_equal(&topic->id, &record->topic_id))
        *record = (struct sim_tier_record){0};
    if (topic == NULL || index >= topic->partitions_count)
        return;
    struct sim_tier_log *log = sim_tier_log_of(w, partition, &topic->id, INT32_MAX);
    log = log != NULL ? last_begun(w, log) : add_log(w, partition, &topic->id, -1);
    const struct meta_tiered *tiered = topic->tiered;
    const struct meta_tier *tier = tiered != NULL && index < tiered->partitions_count
                                       ? &tiered->partitions[index]
                                       : &none;
    record->topic_id = topic->id;
    record->leader_epoch = topic->partitions[index]->leader_epoch;
    if (tier->sequence != record->sequence)
        take_record(w, log, tier);
}

static void take_image(struct sim_tier_watch *w, const struct meta_image *image)
{
    if (image == NULL || meta_image_last_index(image) <= w->index)
        return;
    w->index = meta_image_last_index(image);
    w->tier->bootstrap_id = meta_image_founding_id(image);
    for (uint32_t p = 0; p < SIM_MIRROR_PARTITIONS; p++)
        take_partition(w, image, p);
    sim_tier_objects_take(w->objects, image);
    if (meta_backup_last_sequence(image) == w->backup)
        return;
    w->backup = meta_backup_last_sequence(image);
    for (size_t i = 0; i < w->count; i++)
        w->logs[i]->backup_end = w->logs[i]->ledger.end;
    for (uint32_t p = 0; p < SIM_MIRROR_PARTITIONS; p++)
        sim_mirror_writers_last_commits(w->tier->writers, p, w->tier->backup_commits[p]);
}

/* ---- events ---- */

/* A replica may begin to lead without any other change. */
static int64_t progress_of(const struct node *n)
{
    int64_t progress = sim_txn_probe_progress(n);
    for (const struct node_partition *p = node_partition_first(n); p != NULL;
         p = node_partition_next(p))
        progress += node_partition_inspect(p).rep != NULL && node_partition_role(p) == REP_LEADER
                        ? INT64_C(1) << 40
                        : 0;
    return progress;
}

/* Rule 8.11: the node may apply retention by time to the topic "late" unless its image has that
 * topic in the trash, or restored less than a retention ago. A crowded disk ends that pause. */
static void note_expiry(struct sim_tier_watch *w, const struct node *n)
{
    if (!sim_tier_expires(w->tier, SIM_MIRROR_LATE))
        return;
    const struct meta_partition *p = sim_mirror_partition(n->image, SIM_MIRROR_LATE);
    bool crowded = false;
    for (size_t i = 0; i < n->dirs_count; i++)
        crowded |= n->dirs[i].crowded || n->dirs[i].full;
    if (p != NULL && (crowded || wall_ms(w) + SIM_TIER_EARLY_MS >=
                                     p->topic->restored_ms + SIM_TIER_RETENTION_MS))
        w->late_expiry_ms = wall_ms(w);
}

static void on_node_event(void *arg, uint32_t node)
{
    struct sim_tier_watch *w = arg;
    const struct sim_mirror_side *side = &w->tier->m.source;
    const struct node *n = sim_mirror_running_node(side, node);
    struct sim_mirror_replica r;
    if (n == NULL)
        return;
    note_expiry(w, n);
    take_image(w, n->image);
    const char *mismatch = node_folder_mismatch(n);
    sim_check(w->tier->checks, SIM_CHECK_P47, mismatch == NULL, "a false alarm: %s",
              mismatch != NULL ? mismatch : "");
    int64_t progress = progress_of(n);
    if (progress == w->progress[node])
        return;
    w->progress[node] = progress;
    for (const struct node_partition *p = node_partition_first(n); p != NULL;
         p = node_partition_next(p)) {
        if (sim_mirror_replica_look(side, node, p, &r))
            take_replica(w, &r);
    }
}

/* ---- life ---- */

uint64_t sim_tier_watch_index(const struct sim_tier_watch *w)
{
    return w->index;
}

struct sim_tier_objects *sim_tier_watch_objects(const struct sim_tier_watch *w)
{
    return w->objects;
}

struct sim_tier_watch *sim_tier_watch_new(struct sim_tier *t)
{
    struct sim_tier_watch *w = kb_new(struct sim_tier_watch);
    w->tier = t;
    w->objects = sim_tier_objects_new(t, w);
    t->checks->on_election = on_election;
    t->checks->on_election_arg = w;
    sim_cluster_on_event(t->m.source.cluster, on_node_event, w);
    return w;
}

void sim_tier_watch_free(struct sim_tier_watch *w)
{
    if (w == NULL)
        return;
    sim_cluster_on_event(w->tier->m.source.cluster, NULL, NULL);
    w->tier->checks->on_election = NULL;
    sim_tier_objects_free(w->objects);
    for (uint32_t i = 0; i < SIM_TIER_NODES_MAX * SIM_MIRROR_PARTITIONS; i++)
        sim_log_release(&w->files[i / SIM_MIRROR_PARTITIONS][i % SIM_MIRROR_PARTITIONS]);
    for (size_t i = 0; i < w->count; i++) {
        sim_ledger_release(&w->logs[i]->ledger);
        (void)kb_free(w->logs[i]);
    }
    (void)kb_free((void *)w->logs);
    (void)kb_free(w);
}
