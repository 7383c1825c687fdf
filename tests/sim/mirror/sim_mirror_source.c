/* The source's administrator creates topics and a partition and deletes records. In some runs it
 * creates the topic "late" again, or truncates it by an unclean election. */
#include "proto/base/assert.h"
#include "tests/sim/disks/sim_cluster_disks.h"
#include "tests/sim/sim_cluster_history.h"
#include "tests/sim/mirror/sim_mirror_private.h"

#define TRIMMED_DIR "/data/trimmed-0"

enum {
    PREPARE_LIMIT_MS = 20000,
    STEP_MS = 50,
    LOST_RECORDS_MIN = 4,
    COPY_WAIT_MS = 2500, /* for the mirror to copy what is about to be lost */
    FILES_MAX = 16,
};

/* Of the topic "late". */
enum step {
    STEP_CREATE,
    STEP_WAIT,
    STEP_DELETE,
    STEP_ALONE, /* the partition's follower is down */
    STEP_ELECT, /* the leader is down, and the follower is back */
    STEP_SETTLED,
};

struct sim_mirror_source {
    struct sim_mirror_actor actor;
    enum step step;
    const struct sim_origin *upset; /* the one that is to be replaced */
    int64_t alone_from;             /* the partition's end when the follower went down */
    uint32_t held;                  /* the node that is kept down */
    uint64_t step_ms, grow_ms, trim_ms;
};

/* ---- requests; the image shows their outcome ---- */

static int32_t configs_of(const struct sim_mirror *m, uint32_t partition,
                          struct kw_create_topics_request_config *ret)
{
    const struct {
        bool applies;
        const char *name, *value;
    } configs[] = {
        {partition == SIM_MIRROR_KEYED, "cleanup.policy", "compact"},
        {partition == SIM_MIRROR_KEYED, "min.cleanable.dirty.ratio", "0.01"},
        {partition == SIM_MIRROR_KEYED && m->short_retention, "delete.retention.ms", "3000"},
        {partition == SIM_MIRROR_KEYED || partition == SIM_MIRROR_TRIMMED, "segment.ms", "900"},
        {partition == SIM_MIRROR_TRIMMED && m->expires, "retention.ms", "5000"},
        {partition == SIM_MIRROR_LATE && m->upset == SIM_UPSET_TRUNCATE, "min.insync.replicas",
         "1"},
    };
    int32_t count = 0;
    for (size_t i = 0; i < sizeof(configs) / sizeof(configs[0]); i++) {
        if (configs[i].applies)
            ret[count++] = (struct kw_create_topics_request_config){
                .name = kw_str_of(configs[i].name), .value = kw_str_of(configs[i].value)};
    }
    return count;
}

/* With two replicas, each can be the only live one while the quorum has a majority. */
static void create(struct sim_mirror_source *s, uint32_t partition)
{
    const struct sim_mirror *m = s->actor.mirror;
    struct kw_create_topics_request_config configs[4];
    bool lossy = partition == SIM_MIRROR_LATE && m->upset == SIM_UPSET_TRUNCATE;
    struct kw_create_topics_request_topic topic = {
        .name = kw_str_of(sim_mirror_topic_name(partition)),
        .num_partitions = 1,
        .replication_factor = lossy ? 2 : SIM_MIRROR_NODES,
        .configs = configs,
        .configs_count = configs_of(m, partition, configs)};
    struct kw_create_topics_request rq = {
        .topics = &topic, .topics_count = 1, .timeout_ms = SIM_MIRROR_CALL_MS};
    sim_mirror_actor_call(&s->actor, SIM_ANY_BROKER, KW_API_CREATE_TOPICS, &rq, NULL);
}

static void grow(struct sim_mirror_source *s)
{
    struct kw_create_partitions_request_topic topic = {
        .name = kw_str_of(sim_mirror_topic_name(SIM_MIRROR_ADDED)),
        .count = 2,
        .assignments_count = -1};
    struct kw_create_partitions_request rq = {
        .topics = &topic, .topics_count = 1, .timeout_ms = SIM_MIRROR_CALL_MS};
    sim_mirror_actor_call(&s->actor, SIM_ANY_BROKER, KW_API_CREATE_PARTITIONS, &rq, NULL);
}

/* Mostly only what the mirror has copied. The offset may lie inside a batch. */
static void trim(struct sim_mirror_source *s, const struct meta_partition *p)
{
    struct sim_mirror *m = s->actor.mirror;
    const struct sim_copy *copy = sim_mirror_copy_now(m, SIM_MIRROR_TRIMMED);
    int64_t end = sim_mirror_current(m->check, SIM_MIRROR_TRIMMED)->ledger.end;
    if (copy != NULL && !sim_mirror_one_in(m, 6))
        end = copy->copied_end;
    struct kw_delete_records_request_partition partition = {
        .offset = end - (int64_t)sim_mirror_draw(m, 0, 12)};
    struct kw_delete_records_request_topic topic = {
        .name = kw_str_of(p->topic->name), .partitions = &partition, .partitions_count = 1};
    struct kw_delete_records_request rq = {
        .topics = &topic, .topics_count = 1, .timeout_ms = SIM_MIRROR_CALL_MS};
    s->trim_ms = sim_mirror_now_ms(m) + sim_mirror_draw(m, 500, 4000);
    if (partition.offset > 0)
        sim_mirror_actor_call(&s->actor, p->leader, KW_API_DELETE_RECORDS, &rq, NULL);
}

static void delete_late(struct sim_mirror_source *s)
{
    KB_ASSERT(s->upset != NULL);
    struct kw_delete_topics_request_topic topic = {.topic_id = s->upset->topic_id};
    struct kw_delete_topics_request rq = {
        .topics = &topic, .topics_count = 1, .timeout_ms = SIM_MIRROR_CALL_MS};
    sim_mirror_actor_call(&s->actor, SIM_ANY_BROKER, KW_API_DELETE_TOPICS, &rq, NULL);
}

static void elect_late(struct sim_mirror_source *s)
{
    int32_t index = 0;
    struct kw_elect_leaders_request_topic_partition topic = {
        .topic = kw_str_of(sim_mirror_topic_name(SIM_MIRROR_LATE)),
        .partitions = &index,
        .partitions_count = 1};
    struct kw_elect_leaders_request rq = {.election_type = 1,
                                          .topic_partitions = &topic,
                                          .topic_partitions_count = 1,
                                          .timeout_ms = SIM_MIRROR_CALL_MS};
    sim_mirror_actor_call(&s->actor, SIM_ANY_BROKER, KW_API_ELECT_LEADERS, &rq, NULL);
}

/* ---- the topic "late" ---- */

static void hold(struct sim_mirror_source *s, int32_t broker)
{
    s->held = (uint32_t)broker - 1;
    sim_cluster_hold(s->actor.side->cluster, s->held, true);
    sim_cluster_kill(s->actor.side->cluster, s->held, false);
}

static void let_go(struct sim_mirror_source *s)
{
    sim_cluster_hold(s->actor.side->cluster, s->held, false);
    sim_cluster_start(s->actor.side->cluster, s->held);
}

static void begin_upset(struct sim_mirror_source *s, const struct meta_partition *p)
{
    struct sim_mirror *m = s->actor.mirror;
    s->upset = sim_mirror_current(m->check, SIM_MIRROR_LATE);
    s->alone_from = s->upset->ledger.end;
    if (m->upset == SIM_UPSET_RECREATE) {
        s->step = STEP_DELETE;
    } else if (p->isr_count == 2) {
        hold(s, p->isr[p->isr[0] == p->leader]);
        s->step = STEP_ALONE;
        s->step_ms = sim_mirror_now_ms(m) + COPY_WAIT_MS;
    }
}

static void while_alone(struct sim_mirror_source *s, const struct meta_partition *p)
{
    struct sim_mirror *m = s->actor.mirror;
    const struct sim_copy *copy = sim_mirror_copy_now(m, SIM_MIRROR_LATE);
    int64_t enough = s->alone_from + LOST_RECORDS_MIN;
    bool copied = copy != NULL && copy->copied_end >= enough;
    if (p->leader < 0 || p->leader == (int32_t)s->held + 1 || p->isr_count != 1 ||
        (!copied && sim_mirror_now_ms(m) < s->step_ms))
        return;
    let_go(s);
    hold(s, p->leader);
    s->step = STEP_ELECT;
}

static void tick_late(struct sim_mirror_source *s, const struct meta_partition *p)
{
    struct sim_mirror *m = s->actor.mirror;
    bool due = sim_mirror_now_ms(m) >= s->step_ms || m->calm;
    bool replaced = s->upset != NULL && s->upset->replaced;
    if (s->step == STEP_DELETE && replaced) {
        s->step = STEP_CREATE;
        s->step_ms = sim_mirror_now_ms(m) + sim_mirror_draw(m, 0, 1000);
    } else if (s->step == STEP_DELETE) {
        delete_late(s);
    } else if (s->step == STEP_ELECT && replaced) {
        let_go(s);
        s->step = STEP_SETTLED;
    } else if (s->step == STEP_CREATE && sim_mirror_current(m->check, SIM_MIRROR_LATE) != NULL) {
        s->step = m->upset == SIM_UPSET_NONE || replaced ? STEP_SETTLED : STEP_WAIT;
        s->step_ms = sim_mirror_now_ms(m) +
                     sim_mirror_draw(m, 2000, m->upset == SIM_UPSET_RECREATE ? 8000 : 3000);
    } else if (s->step == STEP_CREATE && due) {
        create(s, SIM_MIRROR_LATE);
    } else if (p != NULL && s->step == STEP_WAIT && due) {
        begin_upset(s, p);
    } else if (p != NULL && s->step == STEP_ALONE) {
        while_alone(s, p);
    } else if (p != NULL && s->step == STEP_ELECT && p->leader < 0) {
        elect_late(s);
    }
}

void sim_mirror_source_tick(struct sim_mirror_source *s)
{
    struct sim_mirror *m = s->actor.mirror;
    const struct meta_image *image = sim_mirror_image(&m->source);
    const struct meta_partition *trimmed = sim_mirror_partition(image, SIM_MIRROR_TRIMMED);
    uint64_t now_ms = sim_mirror_now_ms(m);
    if (trimmed == NULL || !sim_mirror_actor_is_due(&s->actor))
        return;
    tick_late(s, sim_mirror_partition(image, SIM_MIRROR_LATE));
    if (s->actor.asking || m->source_stopped)
        return;
    if (now_ms >= s->grow_ms && sim_mirror_partition(image, SIM_MIRROR_ADDED) == NULL)
        grow(s);
    else if (now_ms >= s->trim_ms && trimmed->leader >= 0 && !m->calm)
        trim(s, trimmed);
}

bool sim_mirror_source_is_settled(const struct sim_mirror_source *s)
{
    return s->step == STEP_SETTLED;
}

/* ---- before the run ---- */

static bool create_first_topics(struct sim_mirror_source *s)
{
    static const uint32_t first[] = {SIM_MIRROR_EVENTS, SIM_MIRROR_KEYED, SIM_MIRROR_TRIMMED};
    struct sim_mirror *m = s->actor.mirror;
    for (uint64_t ms = 0; ms < PREPARE_LIMIT_MS; ms += STEP_MS) {
        const struct meta_image *image = sim_mirror_image(&m->source);
        bool whole = true;
        for (size_t i = 0; i < sizeof(first) / sizeof(first[0]); i++) {
            const struct meta_partition *p = sim_mirror_partition(image, first[i]);
            if (image != NULL && p == NULL && !s->actor.asking)
                create(s, first[i]);
            whole = whole && p != NULL && p->isr_count == SIM_MIRROR_NODES;
        }
        for (uint32_t i = 0; i < SIM_MIRROR_NODES; i++)
            whole = whole && sim_cluster_holds(m->source.cluster, i, SIM_MIRROR_TRIMMED);
        if (whole)
            return true;
        sim_world_run_for(m->world, STEP_MS);
    }
    return false;
}

struct files {
    char paths[FILES_MAX][128];
    size_t count;
};

static int add_log_file(void *arg, const char *name, enum kb_fs_type type)
{
    struct files *f = arg;
    if (strcmp(name, "partition.metadata") != 0 && f->count < FILES_MAX)
        (void)snprintf(f->paths[f->count++], sizeof(f->paths[0]), TRIMMED_DIR "/%s", name);
    return 0;
}

/* As if the topic had lost this many records to retention. */
static void move_start(struct sim_mirror *m, int64_t start)
{
    struct sim_cluster *c = m->source.cluster;
    char path[128];
    sim_world_note(m->world, "the topic trimmed starts at %" PRId64, start);
    (void)snprintf(path, sizeof(path), TRIMMED_DIR "/%020" PRId64 ".log", start);
    for (uint32_t i = 0; i < SIM_MIRROR_NODES; i++)
        sim_cluster_kill(c, i, false);
    sim_world_run_for(m->world, 1);
    for (uint32_t i = 0; i < SIM_MIRROR_NODES; i++) {
        struct sim_disk *disk = sim_cluster_log_disk(c, i, TRIMMED_DIR);
        struct files files = {0};
        (void)sim_disk_list(disk, TRIMMED_DIR, false, add_log_file, &files);
        for (size_t f = 0; f < files.count; f++)
            (void)sim_disk_remove(disk, files.paths[f]);
        sim_disk_put(disk, path, "", 0);
        sim_cluster_start(c, i);
    }
}

bool sim_mirror_source_prepare(struct sim_mirror_source *s)
{
    /* The second lets the run's offsets cross 32 bits. */
    static const int64_t starts[] = {INT64_C(5000000000), (INT64_C(1) << 32) - 40, 0, 0};
    struct sim_mirror *m = s->actor.mirror;
    int64_t start = starts[sim_mirror_draw(m, 0, 3)];
    if (!create_first_topics(s))
        return false;
    if (start > 0)
        move_start(m, start);
    if (!create_first_topics(s))
        return false;
    uint64_t now_ms = sim_mirror_now_ms(m);
    s->step_ms = now_ms + (m->upset == SIM_UPSET_NONE ? sim_mirror_draw(m, 0, 10000) : 0);
    s->grow_ms = now_ms + sim_mirror_draw(m, 0, 12000);
    return true;
}

struct sim_mirror_source *sim_mirror_source_new(struct sim_mirror *m)
{
    struct sim_mirror_source *s = kb_new(struct sim_mirror_source);
    sim_mirror_actor_init(&s->actor, m, &m->source);
    return s;
}

void sim_mirror_source_free(struct sim_mirror_source *s)
{
    if (s != NULL)
        (void)sim_client_free(s->actor.client);
    (void)kb_free(s);
}
