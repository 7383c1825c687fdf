/* Many consumers with many partitions each share the cache of fetch sessions (KIP-227). */
#include "tests/unit/api/calls.h"

enum { PARTITIONS = 200, SESSIONS_MAX = 1000, PROTECTED_MS = 120000 };

struct session {
    int32_t id;
    int32_t epoch;
};

static void read_session(void *arg, const void *response)
{
    struct session *session = arg;
    session->id = ((const struct kw_fetch_response *)response)->session_id;
    session->epoch++;
}

/* Open or continue the session. False: the broker does not keep it. */
static bool fetch(struct scenario *s, struct session *session, int32_t count)
{
    struct kw_fetch_request rq;
    struct kw_fetch_request_partition partitions[2 * PARTITIONS];
    struct kw_fetch_request_topic topic = {
        .topic = KW_STR("orders"), .partitions = partitions, .partitions_count = count};
    for (int32_t i = 0; i < count; i++) {
        kw_fetch_request_partition_init(&partitions[i]);
        partitions[i].partition = i;
    }
    kw_fetch_request_init(&rq);
    rq.session_id = session->id;
    rq.session_epoch = session->epoch;
    rq.topics = &topic;
    rq.topics_count = 1;
    sim_client_set_version(s->client, KW_API_FETCH, 12);
    ck_assert(scenario_call(s, 1, KW_API_FETCH, &rq, read_session, session));
    return session->id != 0;
}

static bool opens(struct scenario *s, int32_t count)
{
    struct session session = {0};
    return fetch(s, &session, count);
}

static void fill_and_evict(int32_t partitions, int at_least)
{
    struct scenario s;
    struct session sessions[SESSIONS_MAX + 1] = {0};
    int count = 0;
    scenario_start_nodes(&s, 1, 1);
    call_node(&s, 1)->config.memory_max_bytes = 256 << 20; /* the default */
    while (fetch(&s, &sessions[count], partitions))
        ck_assert_int_le(++count, SESSIONS_MAX);
    ck_assert_int_ge(count, at_least);
    ck_assert(!opens(&s, 2 * partitions)); /* all are young */
    scenario_run_for(&s, PROTECTED_MS + 1);
    for (int i = 1; i < count; i++)
        ck_assert(fetch(&s, &sessions[i], 0));
    ck_assert(opens(&s, partitions)); /* in place of the idle one */
    ck_assert(!fetch(&s, &sessions[0], 0));
    ck_assert(!opens(&s, partitions));    /* old ones in use yield … */
    ck_assert(opens(&s, 2 * partitions)); /* … only to a larger one */
    ck_assert(!fetch(&s, &sessions[1], 0));
    ck_assert(fetch(&s, &sessions[3], 0));
    scenario_end(&s);
}

START_TEST(cache__out_of_memory)
{
    fill_and_evict(PARTITIONS, 200);
}
END_TEST

START_TEST(cache__out_of_slots)
{
    fill_and_evict(1, SESSIONS_MAX);
}
END_TEST

UNIT_MAIN("fetch_sessions", cache__out_of_memory, cache__out_of_slots)
