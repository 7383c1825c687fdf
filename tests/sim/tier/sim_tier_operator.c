/* The source's operator. It repeats each request until the image shows its effect. */
#include "coordinator/metadata/backup/backup.h"
#include "coordinator/metadata/trash.h"
#include "proto/cluster/backup.pb-c.h"
#include "proto/cluster/trash.pb-c.h"
#include "proto/cluster/unpack.h"
#include "tests/sim/sim_cluster_history.h"
#include "tests/sim/tier/sim_tier_private.h"

enum { CONFIGS_MAX = 8, ALONE_MS_MAX = 2500, TRIM_KEEPS_MAX = 60, ELECT_UNCLEAN = 1 };

/* Of the unclean election. */
enum step {
    STEP_NONE,
    STEP_WHOLE,
    STEP_ALONE, /* the follower is down */
    STEP_ELECT, /* the leader is down, and the follower is back */
};

struct sim_tier_operator {
    struct sim_mirror_actor actor; /* first */
    const struct sim_tier_watch *watch;
    bool upsets;
    bool deletes; /* the operator wants the topic "late" to be gone */
    enum step step;
    uint32_t held; /* the node that is kept down */
    uint64_t late_ms, trim_ms, backup_ms;
    int64_t trimmed; /* the offset of the last DeleteRecords */
};

static void call(struct sim_tier_operator *o, int16_t api_key, const void *request)
{
    sim_mirror_actor_call(&o->actor, SIM_ANY_BROKER, api_key, request, NULL);
}

/* ---- topics ---- */

static int32_t configs_of(struct sim_tier *t, uint32_t partition,
                          struct kw_create_topics_request_config ret[CONFIGS_MAX])
{
    bool tiered = (t->tiered >> partition & 1) != 0;
    bool by_size = sim_mirror_one_in(&t->m, 2);
    const struct {
        bool applies;
        const char *name, *value;
    } configs[CONFIGS_MAX] = {
        {true, "segment.ms", "600"},
        {tiered, "remote.storage.enable", "true"},
        {tiered && by_size, "local.retention.bytes", "1000"},
        {tiered && !by_size, "local.retention.ms", "1000"},
        {partition == SIM_MIRROR_KEYED, "cleanup.policy", "compact"},
        {partition == SIM_MIRROR_KEYED, "min.cleanable.dirty.ratio", "0.01"},
        {sim_tier_expires(t, partition), "retention.ms", "6000"},
        {partition == SIM_MIRROR_LATE && t->upset == SIM_TIER_UNCLEAN, "min.insync.replicas", "1"},
    };
    _Static_assert(SIM_TIER_RETENTION_MS == 6000, "the checker knows retention.ms");
    int32_t count = 0;
    for (size_t i = 0; i < CONFIGS_MAX; i++) {
        if (configs[i].applies)
            ret[count++] = (struct kw_create_topics_request_config){
                .name = kw_str_of(configs[i].name), .value = kw_str_of(configs[i].value)};
    }
    return count;
}

/* With two replicas, each can be the only live one while the quorum has a majority. */
static void create(struct sim_tier_operator *o, uint32_t partition)
{
    struct sim_tier *t = sim_tier_of(&o->actor);
    struct kw_create_topics_request_config configs[CONFIGS_MAX];
    bool lossy = partition == SIM_MIRROR_LATE && t->upset == SIM_TIER_UNCLEAN;
    struct kw_create_topics_request_topic topic = {
        .name = kw_str_of(sim_mirror_topic_name(partition)),
        .num_partitions = partition <= SIM_MIRROR_ADDED ? 2 : 1,
        .replication_factor = lossy ? 2 : SIM_MIRROR_NODES,
        .configs = configs,
        .configs_count = configs_of(t, partition, configs)};
    struct kw_create_topics_request rq = {
        .topics = &topic, .topics_count = 1, .timeout_ms = SIM_MIRROR_CALL_MS};
    call(o, KW_API_CREATE_TOPICS, &rq);
}

static void on_trimmed(void *arg, const void *response)
{
    struct sim_tier_operator *o = arg;
    struct sim_tier *t = sim_tier_of(&o->actor);
    struct sim_tier_record *record = &t->records[SIM_MIRROR_TRIMMED];
    const struct kw_delete_records_response *rs = response;
    sim_mirror_actor_rest(&o->actor, rs != NULL, 0);
    if (rs == NULL || rs->topics[0].partitions[0].error_code != KW_NONE)
        return;
    record->deleted = o->trimmed;
    sim_check(t->checks, SIM_CHECK_P46, record->manifest[0] == '\0' || record->start >= o->trimmed,
              "DeleteRecords up to offset %" PRId64
              " is acknowledged, and the tier record starts at %" PRId64,
              o->trimmed, record->start);
}

/* The offset may lie in either tier, and inside a batch. */
static void trim(struct sim_tier_operator *o, const struct meta_partition *p)
{
    struct sim_mirror *m = o->actor.mirror;
    struct sim_tier_log *log = sim_tier_log_now(o->watch, SIM_MIRROR_TRIMMED);
    o->trim_ms = sim_mirror_now_ms(m) + sim_mirror_draw(m, 500, 5000);
    o->trimmed = log->ledger.end - (int64_t)sim_mirror_draw(m, 0, TRIM_KEEPS_MAX);
    struct kw_delete_records_request_partition partition = {.offset = o->trimmed};
    struct kw_delete_records_request_topic topic = {
        .name = kw_str_of(p->topic->name), .partitions = &partition, .partitions_count = 1};
    struct kw_delete_records_request rq = {
        .topics = &topic, .topics_count = 1, .timeout_ms = SIM_MIRROR_CALL_MS};
    if (o->trimmed <= 0 || p->leader < 0)
        return;
    log->gone = o->trimmed > log->gone ? o->trimmed : log->gone;
    sim_mirror_actor_call(&o->actor, p->leader, KW_API_DELETE_RECORDS, &rq, on_trimmed);
}

/* ---- the topic "late" ---- */

static void delete_late(struct sim_tier_operator *o, const struct meta_topic *late)
{
    struct kw_delete_topics_request_topic topic = {.topic_id = late->id};
    struct kw_delete_topics_request rq = {
        .topics = &topic, .topics_count = 1, .timeout_ms = SIM_MIRROR_CALL_MS};
    call(o, KW_API_DELETE_TOPICS, &rq);
}

static void purge_or_restore(struct sim_tier_operator *o, const struct meta_topic *late)
{
    ProtobufCBinaryData id = kc_uuid_field(&late->id);
    Kvorum__TrashRequest rq = KVORUM__TRASH_REQUEST__INIT;
    Kvorum__TrashPurge purge = KVORUM__TRASH_PURGE__INIT;
    Kvorum__TrashRestore restore = KVORUM__TRASH_RESTORE__INIT;
    purge.n_topic_ids = 1;
    purge.topic_ids = &id;
    restore.has_topic_id = 1;
    restore.topic_id = id;
    restore.name = late->name;
    rq.has_timeout_ms = 1;
    rq.timeout_ms = SIM_MIRROR_CALL_MS;
    if (sim_tier_of(&o->actor)->upset == SIM_TIER_PURGE) {
        rq.kind_case = KVORUM__TRASH_REQUEST__KIND_PURGE;
        rq.purge = &purge;
    } else {
        rq.kind_case = KVORUM__TRASH_REQUEST__KIND_RESTORE;
        rq.restore = &restore;
    }
    call(o, KW_API_KVORUM_TRASH, &rq);
}

static void elect(struct sim_tier_operator *o, const struct meta_partition *p)
{
    int32_t index = p->index;
    struct kw_elect_leaders_request_topic_partition topic = {
        .topic = kw_str_of(p->topic->name), .partitions = &index, .partitions_count = 1};
    struct kw_elect_leaders_request rq = {.election_type = ELECT_UNCLEAN,
                                          .topic_partitions = &topic,
                                          .topic_partitions_count = 1,
                                          .timeout_ms = SIM_MIRROR_CALL_MS};
    call(o, KW_API_ELECT_LEADERS, &rq);
}

static void hold(struct sim_tier_operator *o, int32_t broker)
{
    o->held = (uint32_t)broker - 1;
    sim_cluster_hold(o->actor.side->cluster, o->held, true);
    sim_cluster_kill(o->actor.side->cluster, o->held, false);
}

static void let_go(struct sim_tier_operator *o)
{
    sim_cluster_hold(o->actor.side->cluster, o->held, false);
    sim_cluster_start(o->actor.side->cluster, o->held);
}

/* While the leader is alone, it uploads records that the winner lacks. */
static void step_unclean(struct sim_tier_operator *o, const struct meta_partition *p)
{
    struct sim_mirror *m = o->actor.mirror;
    int32_t leader = p->leader;
    bool is_led = leader >= 0 && leader != (int32_t)o->held + 1;
    if (o->step == STEP_WHOLE && p->isr_count == 2) {
        hold(o, p->isr[p->isr[0] == leader]);
        o->step = STEP_ALONE;
        o->late_ms = UINT64_MAX;
    } else if (o->step == STEP_ALONE && is_led && p->isr_count == 1) {
        if (o->late_ms == UINT64_MAX)
            o->late_ms = sim_mirror_now_ms(m) + sim_mirror_draw(m, 200, ALONE_MS_MAX);
        if (sim_mirror_now_ms(m) < o->late_ms)
            return;
        let_go(o);
        hold(o, leader);
        o->step = STEP_ELECT;
    } else if (o->step == STEP_ELECT && is_led) {
        let_go(o);
        o->step = STEP_NONE;
    } else if (o->step == STEP_ELECT && leader < 0) {
        elect(o, p);
    }
}

static void tick_late(struct sim_tier_operator *o, const struct meta_image *image)
{
    struct sim_tier *t = sim_tier_of(&o->actor);
    const struct meta_partition *p = sim_mirror_partition(image, SIM_MIRROR_LATE);
    const struct meta_topic *deleted = meta_trash_count(image) > 0 ? meta_trash_at(image, 0) : NULL;
    uint64_t now_ms = sim_mirror_now_ms(&t->m);
    if (t->m.calm) {
        o->deletes = false;
    } else if (o->upsets && now_ms >= o->late_ms &&
               (t->upset == SIM_TIER_TRASH || t->upset == SIM_TIER_PURGE)) {
        o->deletes = !o->deletes;
        o->late_ms = now_ms + sim_mirror_draw(&t->m, 200, o->deletes ? 2000 : 7000);
    }
    if (p != NULL && o->step != STEP_NONE)
        step_unclean(o, p);
    else if (p != NULL && o->deletes)
        delete_late(o, p->topic);
    else if (deleted != NULL && (!o->deletes || t->upset == SIM_TIER_PURGE))
        purge_or_restore(o, deleted);
    else if (p == NULL && !o->deletes)
        create(o, SIM_MIRROR_LATE);
    else if (p != NULL && t->m.calm && p->leader < 0 && p->isr_count + p->elr_count == 0 &&
             !meta_partition_is_restoring(p))
        elect(o, p);
}

/* ---- backups ---- */

/* Creates or removes a backup. Any backup may be removed but the last one that is done, which a
 * late request must not hit. */
static void back_up(struct sim_tier_operator *o, const struct meta_image *image)
{
    struct sim_mirror *m = o->actor.mirror;
    Kvorum__BackupRequest rq = KVORUM__BACKUP_REQUEST__INIT;
    Kvorum__BackupRequest__Create create = KVORUM__BACKUP_REQUEST__CREATE__INIT;
    const struct meta_backup *last = meta_backup_last_done(image, false);
    const struct meta_backup *all = NULL;
    size_t count = meta_image_backups(image, &all);
    const struct meta_backup *old = count > 0 ? &all[sim_mirror_draw(m, 0, count - 1)] : NULL;
    char id[META_BACKUP_ID_SIZE];
    o->backup_ms = sim_mirror_now_ms(m) + sim_mirror_draw(m, 300, m->calm ? 500 : 3500);
    rq.has_timeout_ms = 1;
    rq.timeout_ms = SIM_MIRROR_CALL_MS;
    if (!m->calm && old != NULL && old != last && old->state == META_BACKUP_DONE) {
        (void)snprintf(id, sizeof(id), "%" PRIu64, old->sequence);
        rq.id = id;
        rq.action_case = KVORUM__BACKUP_REQUEST__ACTION_REMOVE;
        rq.remove = 1;
    } else if (meta_backup_active(image) == NULL) {
        create.has_token = create.has_full = 1;
        create.token = meta_backup_last_sequence(image) + 1;
        create.full = sim_mirror_one_in(m, 6);
        rq.action_case = KVORUM__BACKUP_REQUEST__ACTION_CREATE;
        rq.create = &create;
    } else {
        return;
    }
    sim_world_note(m->world, "backup %s", rq.id != NULL ? "rm" : "create");
    call(o, KW_API_KVORUM_BACKUP, &rq);
}

uint64_t sim_tier_operator_backup(const struct sim_tier_operator *o)
{
    const struct meta_image *image = sim_mirror_image(o->actor.side);
    const struct meta_backup *b = image != NULL && meta_backup_active(image) == NULL
                                      ? meta_backup_last_done(image, false)
                                      : NULL;
    return b != NULL && meta_backup_is_complete(image, b) ? b->sequence : 0;
}

/* ---- life ---- */

void sim_tier_operator_tick(struct sim_tier_operator *o)
{
    const struct sim_mirror *m = o->actor.mirror;
    const struct meta_image *image = sim_mirror_image(o->actor.side);
    uint64_t now_ms = sim_mirror_now_ms(m);
    if (image == NULL || !sim_mirror_actor_is_due(&o->actor))
        return;
    for (uint32_t p = 0; p < SIM_MIRROR_LATE; p++) {
        if (sim_mirror_partition(image, p) == NULL) {
            create(o, p);
            return;
        }
    }
    if (o->upsets && !m->calm && now_ms >= o->trim_ms)
        trim(o, sim_mirror_partition(image, SIM_MIRROR_TRIMMED));
    else if (o->upsets && now_ms >= o->backup_ms && (!m->calm || sim_tier_operator_backup(o) == 0))
        back_up(o, image);
    else
        tick_late(o, image);
}

void sim_tier_operator_upset(struct sim_tier_operator *o)
{
    struct sim_tier *t = sim_tier_of(&o->actor);
    o->upsets = true;
    o->step = t->upset == SIM_TIER_UNCLEAN ? STEP_WHOLE : STEP_NONE;
    o->late_ms = sim_mirror_now_ms(&t->m) + sim_mirror_draw(&t->m, 500, 6000);
}

bool sim_tier_operator_is_settled(const struct sim_tier_operator *o)
{
    const struct meta_image *image = sim_mirror_image(o->actor.side);
    for (uint32_t i = 0; i < SIM_MIRROR_PARTITIONS; i++) {
        const struct meta_partition *p = sim_mirror_partition(image, i);
        if (p == NULL || p->leader < 0 || p->isr_count != p->replicas_count)
            return false;
    }
    return o->step == STEP_NONE;
}

struct sim_tier_operator *sim_tier_operator_new(struct sim_tier *t, const struct sim_tier_watch *w)
{
    struct sim_tier_operator *o = kb_new(struct sim_tier_operator);
    sim_mirror_actor_init(&o->actor, &t->m, &t->m.source);
    o->watch = w;
    return o;
}

void sim_tier_operator_free(struct sim_tier_operator *o)
{
    if (o != NULL)
        (void)sim_client_free(o->actor.client);
    (void)kb_free(o);
}
