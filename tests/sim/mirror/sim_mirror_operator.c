/* The target's operator. It repeats each command until the image shows its effect. */
#include "broker/features/mirror/sync.h"
#include "proto/cluster/mirror.pb-c.h"
#include "proto/cluster/unpack.h"
#include "tests/sim/mirror/sim_mirror_private.h"

#define SOURCE "source1:9092,source2:9092,source3:9092"

enum { ARENA_BYTES = 1 << 20, LONG_PAUSE_MS = 5000 };

enum plan { PLAN_COPY, PLAN_PROMOTE, PLAN_FAILOVER };

struct sim_mirror_operator {
    struct sim_mirror_actor actor; /* first */
    char *source_cluster_id;       /* from the check; NULL before it has succeeded */
    uint64_t whim_ms;
    uint64_t created_index; /* of an image with the mirror; 0 before */
    enum plan plan;
    const char *first_topic; /* the topic to switch before the others; NULL: all at once */
    bool first_fails_over;
    bool asked[2];    /* to switch the others, and the first topic */
    uint64_t stop_ms; /* the source's clients stop then; 0: before the promotion */
    bool forces;      /* since the promotion has refused to skip a group that is used here */
    bool done;
    const struct sim_copy *resumed[SIM_MIRROR_PARTITIONS]; /* the copy whose halt got a `resume` */
    const struct sim_copy *verified;                       /* of the request */
};

static void command(struct sim_mirror_operator *o, Kvorum__MirrorRequest *rq, const char *what)
{
    sim_world_note(o->actor.mirror->world, "mirror %s", what);
    rq->name = kc_str(SIM_MIRROR_NAME);
    rq->has_timeout_ms = 1;
    rq->timeout_ms = SIM_MIRROR_CALL_MS;
    sim_mirror_actor_call(&o->actor, SIM_ANY_BROKER, KW_API_KVORUM_MIRROR, rq, NULL);
}

static void simple_command(struct sim_mirror_operator *o, Kvorum__MirrorRequest__ActionCase action,
                           const char *what)
{
    Kvorum__MirrorRequest rq = KVORUM__MIRROR_REQUEST__INIT;
    rq.action_case = action;
    rq.pause = 1; /* shares its place with the other flags */
    command(o, &rq, what);
}

static void throttle(struct sim_mirror_operator *o, uint64_t bytes)
{
    Kvorum__MirrorRequest rq = KVORUM__MIRROR_REQUEST__INIT;
    Kvorum__MirrorRequest__Alter alter = KVORUM__MIRROR_REQUEST__ALTER__INIT;
    /* With one address, the mirror depends on the brokers that it remembers. */
    Kvorum__MirrorSettings settings = KVORUM__MIRROR_SETTINGS__INIT;
    settings.source = kc_str(bytes % 4 == 1 ? "source1:9092" : "source2:9092");
    alter.settings = bytes % 2 == 1 ? &settings : NULL;
    alter.has_throttle_bytes = 1;
    alter.throttle_bytes = bytes;
    rq.action_case = KVORUM__MIRROR_REQUEST__ACTION_ALTER;
    rq.alter = &alter;
    command(o, &rq, bytes > 0 ? "throttle" : "no throttle");
}

static void resume_topic(struct sim_mirror_operator *o, const struct meta_topic *t)
{
    Kvorum__MirrorRequest rq = KVORUM__MIRROR_REQUEST__INIT;
    rq.action_case = KVORUM__MIRROR_REQUEST__ACTION_RESUME;
    rq.resume = 1;
    rq.resumed_topics = (char *[]){t->name};
    rq.n_resumed_topics = 1;
    command(o, &rq, "resume of a topic");
}

static void recopy(struct sim_mirror_operator *o, const struct meta_topic *t)
{
    Kvorum__MirrorRequest rq = KVORUM__MIRROR_REQUEST__INIT;
    Kvorum__MirrorRequest__Recopy body = KVORUM__MIRROR_REQUEST__RECOPY__INIT;
    body.topic = t->name;
    body.has_topic_id = 1;
    body.topic_id = kc_uuid_field(&t->id);
    rq.action_case = KVORUM__MIRROR_REQUEST__ACTION_RECOPY;
    rq.recopy = &body;
    command(o, &rq, "recopy");
}

/* What the source has at the first `promote` must be in the copy (P35). */
static void promise(struct sim_mirror_operator *o, bool first)
{
    for (uint32_t p = 0; p < SIM_MIRROR_PARTITIONS; p++) {
        struct sim_origin *origin = sim_mirror_current(o->actor.mirror->check, p);
        bool is_first = o->first_topic != NULL &&
                        strcmp(sim_mirror_topic_name(p), o->first_topic) == 0;
        if (origin != NULL && is_first == first)
            origin->promised = origin->ledger.end;
    }
}

/* A topic of NULL stands for all. */
static void switch_over(struct sim_mirror_operator *o, const char *topic, bool failover)
{
    Kvorum__MirrorRequest rq = KVORUM__MIRROR_REQUEST__INIT;
    Kvorum__MirrorRequest__Selection selection = KVORUM__MIRROR_REQUEST__SELECTION__INIT;
    char *names[] = {kc_str(topic)};
    selection.has_all = selection.all = topic == NULL;
    selection.n_topics = topic != NULL;
    selection.topics = names;
    selection.has_force = selection.force = o->forces;
    rq.action_case = failover ? KVORUM__MIRROR_REQUEST__ACTION_FAILOVER
                              : KVORUM__MIRROR_REQUEST__ACTION_PROMOTE;
    rq.promote = &selection; /* or failover */
    if (topic == NULL && !o->asked[true])
        o->first_topic = NULL; /* the first topic had no copy yet */
    if (!o->asked[topic != NULL] && !failover)
        promise(o, topic != NULL);
    o->asked[topic != NULL] = true;
    command(o, &rq, failover ? "failover" : "promote");
}

/* ---- requests that reach the source ---- */

static void on_source_response(void *arg, const void *response)
{
    struct sim_mirror_operator *o = arg;
    struct sim_mirror *m = o->actor.mirror;
    ProtobufCMessage *message = NULL;
    struct kb_arena arena;
    kb_arena_init(&arena, ARENA_BYTES);
    if (response != NULL)
        (void)kc_unpack(&kvorum__mirror_source_response__descriptor, &arena,
                        *(const struct kb_view *)response, ARENA_BYTES, &message);
    const Kvorum__MirrorSourceResponse *rs = (const Kvorum__MirrorSourceResponse *)message;
    bool ok = rs != NULL && rs->error == KW_NONE;
    sim_mirror_actor_rest(&o->actor, ok, 100);
    if (ok && rs->check != NULL && rs->check->cluster_id != NULL)
        o->source_cluster_id = kb_strdup(rs->check->cluster_id);
    /* A tombstone that has expired on one side only is a real difference. */
    /* So are records that a new leader of the source has kept below its predecessor's start. */
    if (ok && rs->verify != NULL && !o->verified->doubted &&
        rs->verify->source_start >= rs->verify->local_start &&
        !(m->short_retention && o->verified->partition == SIM_MIRROR_KEYED))
        sim_check(&m->target.checks, SIM_CHECK_P32, !rs->verify->has_differing_offset,
                  "partition %u: verify reports a difference at offset %" PRId64 ": %s",
                  o->verified->partition, rs->verify->differing_offset,
                  rs->verify->difference != NULL ? rs->verify->difference : "");
    kb_arena_release(&arena);
}

static void check_source(struct sim_mirror_operator *o)
{
    Kvorum__MirrorSourceRequest rq = KVORUM__MIRROR_SOURCE_REQUEST__INIT;
    Kvorum__MirrorCheckRequest check = KVORUM__MIRROR_CHECK_REQUEST__INIT;
    check.name = kc_str(SIM_MIRROR_NAME);
    check.source = kc_str(SOURCE);
    rq.action_case = KVORUM__MIRROR_SOURCE_REQUEST__ACTION_CHECK;
    rq.check = &check;
    sim_mirror_actor_call(&o->actor, SIM_ANY_BROKER, KW_API_KVORUM_MIRROR_SOURCE, &rq,
                          on_source_response);
}

/* Only its first step, which covers a log of this size. */
static void verify(struct sim_mirror_operator *o, uint32_t partition,
                   const struct meta_partition *p)
{
    Kvorum__MirrorSourceRequest rq = KVORUM__MIRROR_SOURCE_REQUEST__INIT;
    Kvorum__MirrorVerifyRequest step = KVORUM__MIRROR_VERIFY_REQUEST__INIT;
    step.name = kc_str(SIM_MIRROR_NAME);
    step.topic = p->topic->name;
    step.has_partition = 1;
    step.partition = p->index;
    rq.action_case = KVORUM__MIRROR_SOURCE_REQUEST__ACTION_VERIFY;
    rq.verify = &step;
    o->verified = sim_mirror_copy_now(o->actor.mirror, partition);
    sim_mirror_actor_call(&o->actor, p->leader, KW_API_KVORUM_MIRROR_SOURCE, &rq,
                          on_source_response);
}

static void create(struct sim_mirror_operator *o)
{
    Kvorum__MirrorRequest rq = KVORUM__MIRROR_REQUEST__INIT;
    Kvorum__MirrorSettings settings = KVORUM__MIRROR_SETTINGS__INIT;
    if (o->source_cluster_id == NULL) {
        check_source(o);
        return;
    }
    settings.source = kc_str(SOURCE);
    settings.source_cluster_id = o->source_cluster_id;
    rq.action_case = KVORUM__MIRROR_REQUEST__ACTION_CREATE;
    rq.create = &settings;
    command(o, &rq, "create");
}

/* ---- while it copies ---- */

static void follow_whim(struct sim_mirror_operator *o, const struct meta_image *image,
                        const struct meta_mirror *mirror)
{
    struct sim_mirror *m = o->actor.mirror;
    uint32_t partition = (uint32_t)sim_mirror_draw(m, 0, SIM_MIRROR_PARTITIONS - 1);
    const struct meta_partition *p = sim_mirror_partition(image, partition);
    uint64_t whim = sim_mirror_draw(m, 0, 9);
    o->whim_ms = sim_mirror_now_ms(m) + sim_mirror_draw(m, 100, 2000);
    bool pauses = !mirror->paused && whim < (m->short_retention ? 4 : 2);
    if (pauses && m->short_retention) /* for the source to purge what the copy needs */
        o->whim_ms += LONG_PAUSE_MS;
    if (mirror->paused)
        simple_command(o, KVORUM__MIRROR_REQUEST__ACTION_RESUME, "resume");
    else if (pauses)
        simple_command(o, KVORUM__MIRROR_REQUEST__ACTION_PAUSE, "pause");
    else if (whim < 4)
        throttle(o, mirror->throttle_bytes > 0 ? 0 : sim_mirror_draw(m, 500, 8000));
    else if (whim == 4 && p != NULL)
        recopy(o, p->topic);
    else if (p != NULL && p->leader >= 0)
        verify(o, partition, p);
}

/* Returns whether a command was needed. A halt may first get a `resume`, which must not help. */
static bool repair(struct sim_mirror_operator *o, const struct meta_image *image)
{
    struct sim_mirror *m = o->actor.mirror;
    for (uint32_t i = 0; i < SIM_MIRROR_PARTITIONS; i++) {
        const struct meta_partition *p = sim_mirror_partition(image, i);
        const struct meta_mirror_halt *halt = p != NULL ? meta_mirror_halt(p) : NULL;
        const struct sim_copy *copy = sim_mirror_copy_now(m, i);
        if (halt == NULL)
            continue;
        sim_world_note(m->world, "partition %u is halted: %s", i, halt->reason);
        if (o->resumed[i] != copy && sim_mirror_one_in(m, 2))
            resume_topic(o, p->topic);
        else
            recopy(o, p->topic);
        o->resumed[i] = copy;
        return true;
    }
    return false;
}

static bool restore_speed(struct sim_mirror_operator *o, const struct meta_mirror *mirror)
{
    if (mirror->paused)
        simple_command(o, KVORUM__MIRROR_REQUEST__ACTION_RESUME, "resume");
    else if (mirror->throttle_bytes > 0)
        throttle(o, 0);
    return o->actor.asking;
}

/* Requests the handover of SIM_HANDED_GROUP, and returns whether a command was needed. The request
 * may have to be repeated, because each `resume` cancels a handover that waits. */
static bool hand_over(struct sim_mirror_operator *o, const struct meta_mirror *mirror)
{
    Kvorum__MirrorRequest rq = KVORUM__MIRROR_REQUEST__INIT;
    Kvorum__MirrorRequest__Selection selection = KVORUM__MIRROR_REQUEST__SELECTION__INIT;
    if (!o->actor.mirror->hands_over || mirror->paused ||
        meta_mirror_group_find(mirror, KW_STR(SIM_HANDED_GROUP)) != NULL)
        return false;
    selection.groups = &(ProtobufCBinaryData){strlen(SIM_HANDED_GROUP),
                                              (uint8_t *)kc_str(SIM_HANDED_GROUP)};
    selection.n_groups = 1;
    rq.action_case = KVORUM__MIRROR_REQUEST__ACTION_PROMOTE;
    rq.promote = &selection;
    command(o, &rq, "promote of a group");
    return true;
}

/* ---- the switch ---- */

static bool are_writable(const struct meta_image *image)
{
    for (uint32_t i = 0; i < SIM_MIRROR_PARTITIONS; i++) {
        const struct meta_partition *p = sim_mirror_partition(image, i);
        if (p != NULL && meta_topic_is_read_only(p->topic))
            return false;
    }
    return true;
}

static bool needs_force(const struct sim_mirror *m, const struct meta_mirror *mirror)
{
    for (uint32_t i = 0; i < SIM_MIRROR_NODES; i++) {
        const struct node *n = sim_mirror_running_node(&m->target, i);
        const struct mirror_sync_report *r = n != NULL ? node_mirror_sync_report(n, mirror->id)
                                                       : NULL;
        if (r != NULL && r->needs_force)
            return true;
    }
    return false;
}

static void go_on_switching(struct sim_mirror_operator *o, const struct meta_image *image,
                            const struct meta_mirror *mirror, bool source_is_idle)
{
    struct sim_mirror *m = o->actor.mirror;
    const struct meta_topic *first = o->first_topic != NULL
                                         ? meta_image_topic(image, o->first_topic)
                                         : NULL;
    bool partial = first != NULL && meta_topic_is_copying(first);
    bool failover = partial ? o->first_fails_over : o->plan == PLAN_FAILOVER;
    if (mirror->phase == META_MIRROR_ENDED) {
        if (are_writable(image))
            simple_command(o, KVORUM__MIRROR_REQUEST__ACTION_REMOVE, "rm");
        return;
    }
    if (!failover) {
        m->source_stopped |= sim_mirror_now_ms(m) >= o->stop_ms;
        if (restore_speed(o, mirror) || repair(o, image) || (o->stop_ms == 0 && !source_is_idle))
            return;
    }
    bool begun = partial ? first->mirrored->state == META_MIRRORED_PROMOTING
                         : mirror->phase == META_MIRROR_PROMOTING;
    o->forces |= needs_force(m, mirror);
    if (failover || !begun || o->forces != mirror->forced || sim_mirror_one_in(m, 100))
        switch_over(o, partial ? o->first_topic : NULL, failover);
}

void sim_mirror_operator_switch(struct sim_mirror_operator *o, bool failover)
{
    struct sim_mirror *m = o->actor.mirror;
    o->plan = failover ? PLAN_FAILOVER : PLAN_PROMOTE;
    if (sim_mirror_one_in(m, 3))
        o->first_topic = sim_mirror_topic_name((uint32_t)sim_mirror_draw(m, 0, SIM_MIRROR_TRIMMED));
    o->first_fails_over = failover || sim_mirror_one_in(m, 3);
    if (sim_mirror_one_in(m, 2))
        o->stop_ms = sim_mirror_now_ms(m) + sim_mirror_draw(m, 0, 2000);
}

/* ---- life ---- */

void sim_mirror_operator_tick(struct sim_mirror_operator *o, bool source_is_idle)
{
    struct sim_mirror *m = o->actor.mirror;
    const struct meta_image *image = sim_mirror_image(&m->target);
    if (o->done || image == NULL || meta_image_last_index(image) < o->created_index ||
        !sim_mirror_actor_is_due(&o->actor))
        return;
    const struct meta_mirror *mirror = meta_mirror_find(image, SIM_MIRROR_NAME);
    if (mirror == NULL) {
        o->done = o->created_index != 0;
        if (!o->done)
            create(o);
        return;
    }
    o->created_index = mirror->id;
    if (o->plan != PLAN_COPY)
        go_on_switching(o, image, mirror, source_is_idle);
    else if (hand_over(o, mirror))
        return;
    else if (m->calm)
        (void)(restore_speed(o, mirror) || repair(o, image));
    else if (sim_mirror_now_ms(m) >= o->whim_ms && (sim_mirror_one_in(m, 2) || !repair(o, image)))
        follow_whim(o, image, mirror);
}

bool sim_mirror_operator_has_created(const struct sim_mirror_operator *o)
{
    return o->created_index != 0;
}

bool sim_mirror_operator_is_done(const struct sim_mirror_operator *o)
{
    return o->done;
}

struct sim_mirror_operator *sim_mirror_operator_new(struct sim_mirror *m, uint64_t create_ms)
{
    struct sim_mirror_operator *o = kb_new(struct sim_mirror_operator);
    sim_mirror_actor_init(&o->actor, m, &m->target);
    o->actor.next_ms = create_ms;
    return o;
}

void sim_mirror_operator_free(struct sim_mirror_operator *o)
{
    if (o == NULL)
        return;
    (void)sim_client_free(o->actor.client);
    (void)kb_free(o->source_cluster_id);
    (void)kb_free(o);
}
