#include "tests/sim/sim_session_check.h"

#include "proto/base/mem.h"
#include "proto/kafka/messages.h"

enum {
    PARTITIONS_MAX = 64,
    PAUSE_MS = 150,
    ROUNDS = 30,      /* of a session */
    ERROR_ROUNDS = 3, /* an error may pass and return within one round */
};

enum step { BEFORE, INCREMENTAL, AFTER, STEPS };

struct view {
    int16_t error;
    int64_t high_watermark, log_start;
};

struct watched {
    struct view views[STEPS]; /* as last reported */
    int64_t offset;
    bool moved;  /* the session does not have the offset yet */
    bool listed; /* in this round's incremental response */
    int wrong_rounds;
};

struct sim_session_check {
    struct sim_client *client;
    const struct sim_topics *topics;
    struct sim_checks *checks;
    struct kb_timer *timer;
    int32_t brokers, sessions;
    int32_t id, epoch;
    enum step step;
    struct watched partitions[SIM_TOPICS_MAX][PARTITIONS_MAX];
};

static bool equal(const struct view *a, const struct view *b)
{
    return a->error == b->error && a->high_watermark == b->high_watermark &&
           a->log_start == b->log_start;
}

static void compare(struct sim_session_check *c, struct watched *w, const char *topic,
                    int32_t index)
{
    const struct view *full = &w->views[AFTER];
    const struct view *kept = &w->views[INCREMENTAL];
    bool wrong = !w->listed && equal(&w->views[BEFORE], full) && !equal(kept, full);
    w->wrong_rounds = wrong ? w->wrong_rounds + 1 : 0;
    sim_check(c->checks, SIM_CHECK_P5,
              w->wrong_rounds < (full->error != KW_NONE ? ERROR_ROUNDS : 1),
              "%s-%d on broker %d: a fetch session stays at offsets %lld to %lld, but full fetches "
              "give %lld to %lld and %s",
              topic, index, c->sessions % c->brokers + 1, (long long)kept->log_start,
              (long long)kept->high_watermark, (long long)full->log_start,
              (long long)full->high_watermark, kw_error_name(full->error));
    w->listed = false;
}

static void take_topic(struct sim_session_check *c, uint32_t topic,
                       const struct kw_fetch_response_topic *t)
{
    for (int32_t i = 0; i < t->partitions_count; i++) {
        const struct kw_fetch_response_partition *p = &t->partitions[i];
        struct watched *w = &c->partitions[topic][p->partition_index];
        w->views[c->step] = (struct view){p->error_code, p->high_watermark, p->log_start_offset};
        w->listed |= c->step == INCREMENTAL;
        if (c->step == AFTER)
            compare(c, w, c->topics->topic[topic].name, p->partition_index);
        /* Naming a partition makes the broker read it, so move only on the session's own word. */
        if (c->step == INCREMENTAL)
            w->moved = p->high_watermark >= 0 && p->high_watermark != w->offset;
        if (c->step == BEFORE && w->moved && p->high_watermark >= 0)
            w->offset = p->high_watermark;
    }
}

static void on_response(void *arg, const void *response)
{
    struct sim_session_check *c = arg;
    const struct kw_fetch_response *rs = response;
    if (rs == NULL || rs->error_code != KW_NONE || c->epoch > ROUNDS) {
        c->sessions++;
        c->id = c->epoch = 0;
        c->step = BEFORE;
        sim_client_refresh(c->client);
        kb_timer_arm(c->timer, PAUSE_MS);
        return;
    }
    for (int32_t i = 0; i < rs->responses_count; i++) {
        for (uint32_t t = 0; t < c->topics->count; t++) {
            if (kw_str_is(rs->responses[i].topic, c->topics->topic[t].name))
                take_topic(c, t, &rs->responses[i]);
        }
    }
    if (c->step == INCREMENTAL) {
        c->id = rs->session_id;
        c->epoch++;
    }
    c->step = (c->step + 1) % STEPS;
    kb_timer_arm(c->timer, c->step == BEFORE ? PAUSE_MS : 0);
}

static void send_fetch(void *arg)
{
    struct sim_session_check *c = arg;
    struct kw_fetch_request_partition partitions[SIM_TOPICS_MAX][PARTITIONS_MAX];
    struct kw_fetch_request_topic topics[SIM_TOPICS_MAX];
    struct kw_fetch_request rq;
    bool in_session = c->step == INCREMENTAL;
    for (uint32_t t = 0; t < c->topics->count; t++) {
        topics[t] = (struct kw_fetch_request_topic){.topic = kw_str_of(c->topics->topic[t].name),
                                                    .partitions = partitions[t]};
        for (int32_t i = 0; i < c->topics->topic[t].partitions && i < PARTITIONS_MAX; i++) {
            struct watched *w = &c->partitions[t][i];
            if (in_session && c->epoch > 0 && !w->moved)
                continue;
            struct kw_fetch_request_partition *p = &partitions[t][topics[t].partitions_count++];
            kw_fetch_request_partition_init(p);
            p->partition = i;
            p->fetch_offset = w->offset;
            w->moved &= !in_session;
        }
    }
    kw_fetch_request_init(&rq);
    rq.session_id = in_session ? c->id : 0;
    rq.session_epoch = in_session ? c->epoch : -1;
    rq.topics = topics;
    rq.topics_count = (int32_t)c->topics->count;
    sim_client_call(c->client, c->sessions % c->brokers + 1, KW_API_FETCH, &rq, on_response, c);
}

struct sim_session_check *sim_session_check_new(struct kb_env *env,
                                                const struct sim_client_options *options,
                                                int32_t brokers, struct sim_checks *checks)
{
    struct sim_session_check *c = kb_new(struct sim_session_check);
    c->client = sim_client_new(env, options);
    c->topics = options->topics;
    c->checks = checks;
    c->brokers = brokers;
    c->timer = kb_timer_new(env, send_fetch, c);
    sim_client_set_version(c->client, KW_API_FETCH, 12);
    sim_client_refresh(c->client);
    kb_timer_arm(c->timer, PAUSE_MS);
    return c;
}

struct sim_session_check *sim_session_check_free(struct sim_session_check *c)
{
    if (c == NULL)
        return NULL;
    (void)sim_client_free(c->client);
    (void)kb_timer_free(c->timer);
    return kb_free(c);
}
