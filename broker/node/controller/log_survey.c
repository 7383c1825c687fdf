/* Sends the LogInfo requests of the active controller (rule 4.13). A replica that is not ready is
 * left out of its broker's response, and is asked again at the next tick. */
#include "broker/node/controller/log_survey.h"

#include "broker/node/controller/private.h"
#include "broker/node/peer/rpc.h"

enum {
    SURVEYS_MAX = 16, /* of requests; further ones wait */
    ITEMS_MAX = 500,  /* per LogInfo request, to keep the control link responsive */
};

/* The requests of one survey to one broker. */
struct round {
    struct meta_survey *survey;
    int32_t broker_id;
    struct node_calls calls;
};

struct survey_run {
    struct meta_survey *survey;
    struct kb_map rounds; /* by broker id */
    uint64_t deadline_ms;
    node_log_survey_fn *fn;
    void *arg;
    TAILQ_ENTRY(survey_run) entries;
};

struct node_log_surveys {
    struct survey_run own; /* borrows the controller's survey */
    TAILQ_HEAD(, survey_run) requested;
    size_t count;
};

static void on_response(void *arg, const Kvorum__PeerMessage *m, struct kb_block *frame,
                        struct kb_view payload)
{
    struct round *r = arg;
    if (m != NULL)
        meta_survey_take(r->survey, r->broker_id, m->log_info_response);
}

static void send_request(struct node *n, struct round *r, struct meta_survey_key *keys,
                         size_t count)
{
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__LogInfoRequest request = KVORUM__LOG_INFO_REQUEST__INIT;
    Kvorum__LogInfoRequest__Item *items = kb_new_array(Kvorum__LogInfoRequest__Item, count);
    request.items = kb_new_array(Kvorum__LogInfoRequest__Item *, count);
    for (size_t i = 0; i < count; i++) {
        kvorum__log_info_request__item__init(&items[i]);
        KC_SET(&items[i], topic_id,
               (ProtobufCBinaryData){sizeof(keys[i].topic_id), keys[i].topic_id.bytes});
        KC_SET(&items[i], partition, keys[i].partition);
        request.items[request.n_items++] = &items[i];
    }
    m.body_case = KVORUM__PEER_MESSAGE__BODY_LOG_INFO_REQUEST;
    m.log_info_request = &request;
    (void)node_call_send(n, (struct node_call){.node_id = r->broker_id,
                                               .request = &m,
                                               .handle = &r->calls,
                                               .done = on_response,
                                               .arg = r});
    (void)kb_free((void *)request.items);
    (void)kb_free(items);
}

static void ask_broker(struct node *n, struct survey_run *run, int32_t broker_id, uint64_t now_ms)
{
    size_t count = 0;
    /* Also behind an unanswered round, so that the wait for a silent broker begins. */
    struct meta_survey_key *keys = meta_survey_ask(run->survey, broker_id, now_ms, &count);
    struct round *r = kb_map_get(&run->rounds, (uint32_t)broker_id);
    if (r == NULL) {
        r = kb_new(struct round);
        *r = (struct round){.survey = run->survey, .broker_id = broker_id};
        (void)kb_map_put(&run->rounds, (uint32_t)broker_id, r);
    }
    if (!node_calls_pending(&r->calls)) {
        for (size_t at = 0; at < count; at += ITEMS_MAX)
            send_request(n, r, keys + at, count - at < ITEMS_MAX ? count - at : ITEMS_MAX);
    }
    (void)kb_free(keys);
}

static void ask_all(struct node *n, struct survey_run *run, uint64_t now_ms)
{
    const struct meta_image *image = meta_controller_image(n->control->c);
    for (size_t i = 0; i < meta_image_brokers_count(image); i++)
        ask_broker(n, run, meta_image_broker_at(image, i)->id, now_ms);
}

static void forget_rounds(struct survey_run *run)
{
    size_t cursor = 0;
    struct round *r = NULL;
    while ((r = kb_map_next(&run->rounds, &cursor, NULL)) != NULL) {
        node_calls_cancel(&r->calls);
        (void)kb_free(r);
    }
    kb_map_release(&run->rounds);
}

/* The callback may end the controller's term, and with it `all`. */
static void finish(struct node_log_surveys *all, struct survey_run *run, int result)
{
    TAILQ_REMOVE(&all->requested, run, entries);
    all->count--;
    forget_rounds(run);
    run->fn(run->arg, result, result == 0 ? run->survey : NULL);
    (void)meta_survey_free(run->survey);
    (void)kb_free(run);
}

static struct node_log_surveys *surveys_of(struct node *n)
{
    struct node_control *ctl = n->control;
    KB_ASSERT(ctl != NULL);
    if (ctl->surveys == NULL) {
        ctl->surveys = kb_new(struct node_log_surveys);
        ctl->surveys->own.survey = meta_controller_survey(ctl->c);
        TAILQ_INIT(&ctl->surveys->requested);
    }
    return ctl->surveys;
}

int node_log_survey_start(struct node *n, struct meta_survey *survey, uint64_t deadline_ms,
                          node_log_survey_fn *fn, void *arg)
{
    struct node_log_surveys *all = surveys_of(n);
    if (all->count >= SURVEYS_MAX) {
        (void)meta_survey_free(survey);
        return -KB_ELIMIT;
    }
    struct survey_run *run = kb_new(struct survey_run);
    *run = (struct survey_run){.survey = survey, .deadline_ms = deadline_ms, .fn = fn, .arg = arg};
    TAILQ_INSERT_TAIL(&all->requested, run, entries);
    all->count++;
    ask_all(n, run, node_now(n));
    return 0;
}

void node_log_surveys_tick(struct node *n, uint64_t now_ms)
{
    struct node_log_surveys *all = surveys_of(n);
    struct survey_run *run = NULL;
    struct survey_run *next = NULL;
    if (!meta_survey_is_empty(all->own.survey))
        ask_all(n, &all->own, now_ms);
    TAILQ_FOREACH_SAFE(run, &all->requested, entries, next)
    {
        ask_all(n, run, now_ms);
        if (now_ms >= run->deadline_ms)
            finish(all, run, -KB_ETIMEDOUT);
        else if (meta_survey_is_complete(run->survey, now_ms))
            finish(all, run, 0);
        if (n->control == NULL)
            return;
    }
}

struct node_log_surveys *node_log_surveys_free(struct node_log_surveys *all)
{
    struct survey_run *run = NULL;
    struct survey_run *next = NULL;
    if (all == NULL)
        return NULL;
    forget_rounds(&all->own);
    TAILQ_FOREACH_SAFE(run, &all->requested, entries, next)
    {
        finish(all, run, -KB_ECLOSED);
    }
    return kb_free(all);
}
