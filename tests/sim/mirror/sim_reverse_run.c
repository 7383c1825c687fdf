/* A pair of clusters is reversed three times, as planned or after a failover, while nodes are
 * killed and lose power. The operator begins again after any error, and sometimes without one. */
#include "broker/node/partition/partition.h"
#include "coordinator/metadata/trash.h"
#include "proto/cluster/trash.pb-c.h"
#include "tests/sim/mirror/sim_mirror_run.h"
#include "tests/sim/mirror/sim_reverse.h"
#include "tests/sim/sim_result.h"

#define ACTION(name) KVORUM__MIRROR_REQUEST__ACTION_##name

enum { TICK_MS = 10, ROUNDS = 3, FAULTS_MS = 12000, ARENA_BYTES = 16 << 20, ACKED_MIN = 20 };

char *sim_pair_topics[SIM_PAIR_TOPICS] = {(char[]){"events"}, (char[]){"keyed"}};

/* ---- the world ---- */

static void strike(struct sim_pair *p, struct sim_cluster *c)
{
    bool all = sim_mirror_one_in(&p->m, 6);
    uint64_t one = sim_mirror_draw(&p->m, 0, SIM_MIRROR_NODES - 1);
    for (uint32_t i = 0; p->faulty && i < SIM_MIRROR_NODES; i++) {
        if (all || i == one)
            sim_cluster_kill(c, i, sim_mirror_one_in(&p->m, 2));
    }
}

void sim_pair_tick(struct sim_pair *p)
{
    struct sim_mirror *m = &p->m;
    if (sim_mirror_now_ms(m) >= p->fault_ms) {
        p->fault_ms = sim_mirror_now_ms(m) + sim_mirror_draw(m, 200, p->faulty ? 4000 : 200);
        for (uint32_t i = 0; i < SIM_MIRROR_NODES; i++) {
            sim_cluster_start(m->source.cluster, i);
            sim_cluster_start(m->target.cluster, i);
        }
        strike(p, sim_mirror_one_in(m, 2) ? m->source.cluster : m->target.cluster);
    }
    sim_pair_load_tick(p->load);
    sim_world_run_for(m->world, TICK_MS);
}

static void run_for(struct sim_pair *p, uint64_t low_ms, uint64_t high_ms)
{
    for (uint64_t n = sim_mirror_draw(&p->m, low_ms, high_ms) / TICK_MS; n > 0; n--)
        sim_pair_tick(p);
}

static bool repeat(struct sim_pair *p, bool (*attempt)(struct sim_pair *), const char *what)
{
    uint64_t begun_ms = sim_mirror_now_ms(&p->m);
    bool done = attempt(p);
    while (!done && sim_mirror_now_ms(&p->m) - begun_ms < SIM_PAIR_LIMIT_MS) {
        p->faulty &= sim_mirror_now_ms(&p->m) - begun_ms < FAULTS_MS;
        kb_arena_reset(&p->arena);
        run_for(p, 50, 300);
        done = attempt(p);
    }
    sim_world_note(p->m.world, "waited until %s", what);
    return sim_check(&p->m.target.checks, SIM_CHECK_P38, done, "not in time: %s", what);
}

const struct meta_topic *sim_pair_topic(const struct sim_mirror_actor *a, const char *name)
{
    const struct meta_image *image = sim_mirror_image(a->side);
    return image != NULL ? meta_image_topic(image, name) : NULL;
}

/* Without its texts. The id is 0 if there is none. */
static struct meta_mirror mirror_of(const struct sim_mirror_actor *a)
{
    const struct meta_image *image = sim_mirror_image(a->side);
    const struct meta_mirror *m = image != NULL ? meta_mirror_find(image, SIM_MIRROR_NAME) : NULL;
    return m != NULL ? *m : (struct meta_mirror){0};
}

/* ---- requests ---- */

struct call {
    struct sim_pair *pair;
    bool done;
    ProtobufCMessage *response;
};

static void on_response(void *arg, const void *response)
{
    struct call *c = arg;
    c->done = true;
    if (response != NULL)
        (void)kc_unpack(&kvorum__mirror_response__descriptor, &c->pair->arena,
                        *(const struct kb_view *)response, ARENA_BYTES, &c->response);
}

/* NULL after an error. */
static const Kvorum__MirrorResponse *ask(struct sim_pair *p, struct sim_mirror_actor *a,
                                         int32_t broker, Kvorum__MirrorRequest rq)
{
    struct call c = {.pair = p};
    rq.base = ((Kvorum__MirrorRequest)KVORUM__MIRROR_REQUEST__INIT).base;
    rq.name = kc_str(SIM_MIRROR_NAME);
    rq.has_timeout_ms = 1;
    rq.timeout_ms = SIM_MIRROR_CALL_MS;
    sim_client_refresh(a->client);
    sim_client_call(a->client, broker, KW_API_KVORUM_MIRROR, &rq, on_response, &c);
    while (!c.done)
        sim_pair_tick(p);
    const Kvorum__MirrorResponse *rs = (const Kvorum__MirrorResponse *)c.response;
    sim_world_note(p->m.world, "mirror action %d: error %d", rq.action_case,
                   rs != NULL ? rs->error : -1);
    return rs != NULL && rs->error == KW_NONE ? rs : NULL;
}

static bool change(struct sim_pair *p, struct sim_mirror_actor *a, Kvorum__MirrorRequest rq)
{
    return ask(p, a, SIM_ANY_BROKER, rq) != NULL && !(p->faulty && sim_mirror_one_in(&p->m, 8));
}

static bool create(struct sim_pair *p, struct sim_mirror_actor *a, int64_t reverses_ms)
{
    bool on_target = a->side == &p->m.target;
    const struct meta_image *other = sim_mirror_image(on_target ? &p->m.source : &p->m.target);
    Kvorum__MirrorSettings s = KVORUM__MIRROR_SETTINGS__INIT;
    s.source = kc_str(on_target ? "source1:9092,source2:9092,source3:9092"
                                : "node1:9092,node2:9092,node3:9092");
    s.source_cluster_id = other != NULL ? kc_str(meta_image_cluster_id(other)) : NULL;
    s.topics = kc_str("events|keyed");
    s.has_reverses_ms = 1;
    s.reverses_ms = reverses_ms;
    return change(p, a, (Kvorum__MirrorRequest){.action_case = ACTION(CREATE), .create = &s});
}

static bool end_mirror(struct sim_pair *p)
{
    Kvorum__MirrorRequest__Selection all = KVORUM__MIRROR_REQUEST__SELECTION__INIT;
    all.has_all = all.all = 1;
    return change(
        p, p->standby,
        (Kvorum__MirrorRequest){.action_case = p->failed_over ? ACTION(FAILOVER) : ACTION(PROMOTE),
                                .promote = &all});
}

static bool read_logs(struct sim_pair *p, struct sim_mirror_actor *a,
                      Kvorum__MirrorTopicNames *names, struct kc_topic_logs ret[SIM_PAIR_TOPICS])
{
    const Kvorum__MirrorResponse *got[SIM_MIRROR_NODES];
    bool complete = true;
    for (int32_t i = 0; i < SIM_MIRROR_NODES; i++)
        got[i] = ask(p, a, i + 1,
                     (Kvorum__MirrorRequest){.action_case = ACTION(LOGS), .logs = names});
    for (size_t t = 0; t < SIM_PAIR_TOPICS; t++) {
        ret[t] = kc_topic_logs_merge(&p->arena, got, SIM_MIRROR_NODES, t);
        complete = complete && ret[t].complete && ret[t].topic->has_topic_id &&
                   (ret[t].topic->fenced || ret[t].topic->read_only) == (a == p->primary);
    }
    return complete;
}

/* ---- the steps of `kvorum mirror reverse` ---- */

static bool take_over_topics(struct sim_pair *p)
{
    Kvorum__MirrorTopicNames names = KVORUM__MIRROR_TOPIC_NAMES__INIT;
    struct kc_topic_logs old[SIM_PAIR_TOPICS];
    struct kc_topic_logs copy[SIM_PAIR_TOPICS];
    names.names = sim_pair_topics;
    names.n_names = SIM_PAIR_TOPICS;
    if (!change(p, p->primary,
                (Kvorum__MirrorRequest){.action_case = ACTION(FENCE), .fence = &names}) ||
        !read_logs(p, p->primary, &names, old))
        return false;
    p->fenced = p->primary->side;
    if (!end_mirror(p) || !read_logs(p, p->standby, &names, copy) ||
        !read_logs(p, p->primary, &names, old))
        return false;
    for (size_t t = 0; t < SIM_PAIR_TOPICS; t++) {
        if (!old[t].topic->fenced)
            continue;
        struct kc_reversal plan = kc_reversal_plan(&p->arena, &old[t], &copy[t],
                                                   sim_world_wall_ms(p->m.world), 0);
        sim_world_note(p->m.world, "%s keeps %" PRId64 " and trashes %" PRId64 " offsets",
                       sim_pair_topics[t], plan.kept, plan.trashed);
        sim_check(&p->m.target.checks, SIM_CHECK_P38, t > 0 || plan.replaced == NULL,
                  "the common history is copied again");
        if (!change(p, p->primary,
                    (Kvorum__MirrorRequest){.action_case = ACTION(REWIND), .rewind = &plan.rewind}))
            return false;
        run_for(p, 0, 60);
        if (sim_mirror_one_in(&p->m, 2))
            strike(p, p->primary->side->cluster);
    }
    return change(p, p->primary, (Kvorum__MirrorRequest){.action_case = ACTION(START)});
}

static bool reverse(struct sim_pair *p)
{
    const struct meta_mirror here = mirror_of(p->standby);
    const struct meta_mirror there = mirror_of(p->primary);
    if (here.id == 0 || here.reversal == META_REVERSAL_PREPARING)
        return false;
    if (there.reverses_ms != here.created_ms) {
        if (there.id != 0)
            (void)change(p, p->primary, (Kvorum__MirrorRequest){.action_case = ACTION(REMOVE)});
        else
            (void)create(p, p->primary, here.created_ms);
        return false;
    }
    return (there.reversal != META_REVERSAL_PREPARING || take_over_topics(p)) &&
           change(
               p, p->standby,
               (Kvorum__MirrorRequest){.action_case = ACTION(RETIRE), .retire = here.created_ms});
}

/* ---- the rounds ---- */

/* Where all three replicas end and are committed, or -1. */
static int64_t settled_end(const struct sim_mirror_actor *a, const char *name)
{
    const struct meta_topic *t = sim_pair_topic(a, name);
    int64_t end = -1;
    for (uint32_t i = 0;
         t != NULL && t->partitions[0]->isr_count == SIM_MIRROR_NODES && i < SIM_MIRROR_NODES;
         i++) {
        struct node *n = sim_cluster_is_running(a->side->cluster, i)
                             ? sim_cluster_node(a->side->cluster, i)
                             : NULL;
        const struct node_partition *p = n != NULL ? node_partition_find(n, &t->id, 0) : NULL;
        if (!node_partition_is_open(p) ||
            node_partition_last_stable(p) != node_partition_log_end(p) ||
            (i > 0 && node_partition_log_end(p) != end))
            return -1;
        end = node_partition_log_end(p);
    }
    return end;
}

static bool has_caught_up(struct sim_pair *p)
{
    bool equal = sim_pair_load_is_idle(p->load);
    for (size_t t = 0; t < SIM_PAIR_TOPICS; t++) {
        int64_t end = settled_end(p->primary, sim_pair_topics[t]);
        equal &= end >= 0 && end == settled_end(p->standby, sim_pair_topics[t]);
    }
    return equal;
}

static bool set_up(struct sim_pair *p)
{
    struct kw_create_topics_request_config configs[] = {
        {KW_STR("segment.ms"), sim_mirror_one_in(&p->m, 2) ? KW_STR("900") : KW_STR("9000")},
        {KW_STR("cleanup.policy"), KW_STR("compact")},
        {KW_STR("min.cleanable.dirty.ratio"), KW_STR("0.01")}};
    for (size_t t = 0; t < SIM_PAIR_TOPICS; t++) {
        struct kw_create_topics_request_topic topic = {.name = kw_str_of(sim_pair_topics[t]),
                                                       .num_partitions = 1,
                                                       .replication_factor = SIM_MIRROR_NODES,
                                                       .configs = configs,
                                                       .configs_count = t == 0 ? 1 : 3};
        struct kw_create_topics_request rq = {
            .topics = &topic, .topics_count = 1, .timeout_ms = SIM_MIRROR_CALL_MS};
        if (sim_pair_topic(p->primary, sim_pair_topics[t]) == NULL)
            sim_mirror_actor_call(p->primary, SIM_ANY_BROKER, KW_API_CREATE_TOPICS, &rq, NULL);
    }
    return sim_pair_load_is_idle(p->load) && create(p, p->standby, 0) && has_caught_up(p);
}

static bool restore_tail(struct sim_pair *p)
{
    const struct meta_image *image = sim_mirror_image(p->standby->side);
    const struct kb_uuid *id = &sim_pair_topic(p->standby, sim_pair_topics[0])
                                    ->mirrored->partitions[0]
                                    .rewind.tail_topic_id;
    const struct meta_topic *deleted = meta_trash_find(image, id);
    const struct meta_topic *live = meta_image_topic_by_id(image, id);
    Kvorum__TrashRequest rq = KVORUM__TRASH_REQUEST__INIT;
    Kvorum__TrashRestore restore = KVORUM__TRASH_RESTORE__INIT;
    (void)snprintf(p->tail, sizeof(p->tail), "%s", live != NULL ? live->name : "");
    if (deleted == NULL)
        return live == NULL || settled_end(p->standby, live->name) >= 0;
    restore.has_topic_id = rq.has_timeout_ms = 1;
    restore.topic_id = kc_uuid_field(id);
    restore.name = deleted->name;
    rq.timeout_ms = SIM_MIRROR_CALL_MS;
    rq.kind_case = KVORUM__TRASH_REQUEST__KIND_RESTORE;
    rq.restore = &restore;
    sim_mirror_actor_call(p->standby, SIM_ANY_BROKER, KW_API_KVORUM_TRASH, &rq, NULL);
    return false;
}

static bool run_round(struct sim_pair *p)
{
    struct sim_mirror_actor *old = p->primary;
    p->writing = true;
    p->fenced = NULL;
    p->failed_over = !sim_mirror_one_in(&p->m, 3);
    run_for(p, 500, 1000);
    p->faulty = true;
    run_for(p, 0, 3000);
    if (p->failed_over && !repeat(p, end_mirror, "the standby is failed over"))
        return false;
    run_for(p, 0, 4000);
    if (!repeat(p, reverse, "the mirror is reversed"))
        return false;
    run_for(p, 0, 1500);
    p->writing = p->faulty = false;
    if (!repeat(p, has_caught_up, "the old primary has caught up"))
        return false;
    p->primary = p->standby;
    p->standby = old;
    if (!repeat(p, restore_tail, "the diverged records are restored"))
        return false;
    sim_pair_load_check(p->load, p->tail[0] != '\0' ? p->tail : NULL);
    return true;
}

/* ---- life ---- */

static void adjust_config(void *arg, uint32_t node, struct node_config *config)
{
    config->mirror_sync_interval_ms = 500;
    config->trash_retention_ms = UINT64_C(1) << 40;
}

/* The replicas' checkers allow no truncation of committed records, so they watch no topic. */
static void make_side(struct sim_pair *p, struct sim_mirror_side *side,
                      const struct sim_run_options *options)
{
    static const char *const hosts[][SIM_MIRROR_NODES] = {{"node1", "node2", "node3"},
                                                          {"source1", "source2", "source3"}};
    static const struct sim_topics none = {.count = 0};
    bool source = side == &p->m.source;
    const struct sim_cluster_options co = {.checks = &side->checks,
                                           .topics = &none,
                                           .neighbour = p->m.target.cluster,
                                           .host_prefix = source ? "source" : NULL,
                                           .nodes = SIM_MIRROR_NODES,
                                           .apis = options->apis,
                                           .apis_count = options->apis_count,
                                           .right_clocks = true,
                                           .adjust = adjust_config};
    side->checks.unclean_asked = true; /* a restore from the trash */
    side->cluster = sim_cluster_new(p->m.world, &co);
    side->env = sim_env_kb(sim_world_add_env(p->m.world, source ? "old-clients" : "new-clients"));
    side->client = (struct sim_client_options){.topics = &none,
                                               .bootstrap = hosts[source],
                                               .bootstrap_count = SIM_MIRROR_NODES,
                                               .port = SIM_CLUSTER_PORT,
                                               .request_timeout_ms = 1500,
                                               .client_id = "sim"};
}

void sim_reverse_run(const struct sim_run_options *options, struct sim_result *ret)
{
    struct sim_story story = {0};
    struct sim_mirror_actor clients[2];
    struct sim_pair p = {
        .m.world = sim_world_new(options->seed), .standby = &clients[0], .primary = &clients[1]};
    struct sim_mirror_side *sides[] = {&p.m.target, &p.m.source};
    sim_story_begin(&story, p.m.world, options);
    kb_prng_init(&p.m.prng, options->seed);
    kb_arena_init(&p.arena, ARENA_BYTES);
    for (int i = 0; i < 2; i++) {
        sim_story_watch(&story, &sides[i]->checks);
        make_side(&p, sides[i], options);
        sim_mirror_actor_init(&clients[i], &p.m, sides[i]);
    }
    p.load = sim_pair_load_new(&p);
    bool fine = repeat(&p, set_up, "the standby has the topics");
    for (int round = 0; fine && round < ROUNDS; round++)
        fine = run_round(&p);
    sim_result_add_world(ret, p.m.world);
    ret->nodes = ret->voters = SIM_MIRROR_NODES;
    ret->sent = p.m.serials;
    ret->acked = sim_pair_load_acked(p.load);
    sim_check(&p.m.target.checks, SIM_CHECK_RUN, ret->acked >= ACKED_MIN, "too few records");
    ret->hash = sim_world_trace_hash(p.m.world);
    sim_pair_load_free(p.load);
    for (int i = 2; i-- > 0;) {
        sim_result_add_cluster(ret, sides[i]->cluster);
        (void)sim_client_free(clients[i].client);
        (void)sim_cluster_free(sides[i]->cluster);
    }
    (void)sim_world_free(p.m.world);
    kb_arena_release(&p.arena);
    sim_result_add_checks(ret, &p.m.source.checks, "at the source: ");
    sim_result_add_checks(ret, &p.m.target.checks, "");
    sim_story_end(&story);
}
