#include "broker/node/peer/survey.h"

#include <string.h>

#include "broker/node/base/peer_security.h"
#include "broker/node/peer/frame.h"
#include "broker/node/peer/hello.h"
#include "broker/node/peer/transport.h"

enum {
    CONNECT_TIMEOUT_MS = 3000, /* a lost first packet must not make a running node seem down */
    FRAME_BYTES_MAX = 1 << 20,
};

struct target {
    struct node_survey *survey;
    struct node_survey_result result;
    struct kb_arena arena; /* of the hello */
    struct kb_conn *conn;
    const char *other_listener; /* whose TLS settings are tried next; may be NULL */
};

struct node_survey {
    struct kb_env *env;
    const struct node_config *config;
    struct target *targets;
    size_t count, capacity;
    size_t running;
    struct kb_timer *timer;
    void (*done)(void *arg);
    void *arg;
};

static void probe(struct target *t, const char *listener);

static void on_open(struct kb_conn *conn, void *user)
{
    struct target *t = user;
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__PeerHello h = KVORUM__PEER_HELLO__INIT;
    struct kb_chain chain = {0};
    t->result.accepted = true;
    m.body_case = KVORUM__PEER_MESSAGE__BODY_HELLO;
    m.hello = &h;
    KC_SET(&h, node_id, t->survey->config->node_id);
    KC_SET(&h, to_node_id, NODE_HELLO_PROBE);
    node_frame_write(&chain, &m, NULL);
    kb_conn_send(conn, &chain);
}

static void on_frame(struct kb_conn *conn, void *user, struct kb_block *frame)
{
    struct target *t = user;
    Kvorum__PeerMessage *m = NULL;
    struct kb_view payload = {0};
    int r = node_frame_read(kb_view_of(frame->data, frame->size), &t->arena, &m, &payload);
    if (r == 0 && m->body_case == KVORUM__PEER_MESSAGE__BODY_HELLO &&
        m->hello->directory_id.len == sizeof(struct kb_uuid))
        t->result.hello = m->hello;
    kb_conn_close(conn);
}

static void on_close(struct kb_conn *conn, void *user, enum kb_close_reason reason)
{
    struct target *t = user;
    struct node_survey *s = t->survey;
    const char *other = t->other_listener;
    t->conn = NULL;
    t->other_listener = NULL;
    t->result.reason = reason;
    if (t->result.hello == NULL && t->result.accepted && other != NULL && kb_timer_armed(s->timer))
        probe(t, other);
    else if (--s->running == 0)
        kb_timer_arm(s->timer, 0);
}

static void probe(struct target *t, const char *listener)
{
    static const struct kb_conn_handler handler = {
        .on_open = on_open, .on_frame = on_frame, .on_close = on_close};
    const struct kb_conn_options options = {.frame_bytes_max = FRAME_BYTES_MAX,
                                            .send_high_bytes = FRAME_BYTES_MAX,
                                            .control = true,
                                            .listener = listener};
    t->conn = kb_env_connect(t->survey->env, t->result.host, t->result.port, CONNECT_TIMEOUT_MS,
                             &options, &handler, t);
}

static void on_timer(void *arg)
{
    struct node_survey *s = arg;
    if (s->running == 0) {
        s->done(s->arg);
        return;
    }
    for (size_t i = 0; i < s->count; i++) {
        if (s->targets[i].conn != NULL)
            kb_conn_close(s->targets[i].conn);
    }
}

struct node_survey *node_survey_new(struct kb_env *env, const struct node_config *config)
{
    struct node_survey *s = kb_new(struct node_survey);
    s->env = env;
    s->config = config;
    s->timer = kb_timer_new(env, on_timer, s);
    return s;
}

void node_survey_add(struct node_survey *s, int32_t id, const char *host, uint16_t port, bool voter)
{
    KB_ASSERT(s->done == NULL);
    for (size_t i = 0; i < s->count; i++) {
        struct node_survey_result *known = &s->targets[i].result;
        if (known->port == port && strcmp(known->host, host) == 0) {
            known->expected_id = known->expected_id < 0 ? id : known->expected_id;
            known->voter = known->voter || voter;
            return;
        }
    }
    kb_array_reserve(s->targets, s->count, s->capacity);
    s->targets[s->count++] = (struct target){
        .survey = s,
        .result = {.expected_id = id, .host = kb_strdup(host), .port = port, .voter = voter}};
}

void node_survey_start(struct node_survey *s, void (*done)(void *arg), void *arg)
{
    const char *controller = NULL;
    const char *other = NULL;
    for (size_t i = 0; i < s->config->listeners_count; i++) {
        const struct node_listener_config *l = &s->config->listeners[i];
        if (l->controller && controller == NULL)
            controller = l->name;
        if (l->inter_broker && node_peer_security_of(s->config)->voters_may_use_tls)
            other = l->name; /* see transport.h */
    }
    KB_ASSERT(controller != NULL);
    s->done = done;
    s->arg = arg;
    s->running = s->count;
    kb_timer_arm(s->timer, s->count > 0 ? NODE_SECURED_HELLO_TIMEOUT_MS : 0);
    for (size_t i = 0; i < s->count; i++) {
        kb_arena_init(&s->targets[i].arena, FRAME_BYTES_MAX);
        s->targets[i].other_listener = other;
        probe(&s->targets[i], controller);
    }
}

size_t node_survey_count(const struct node_survey *s)
{
    return s->count;
}

const struct node_survey_result *node_survey_at(const struct node_survey *s, size_t i)
{
    KB_ASSERT(i < s->count);
    return &s->targets[i].result;
}

struct node_survey *node_survey_free(struct node_survey *s)
{
    if (s == NULL)
        return NULL;
    for (size_t i = 0; i < s->count; i++) {
        (void)kb_free(s->targets[i].result.host);
        if (s->done != NULL)
            kb_arena_release(&s->targets[i].arena);
    }
    (void)kb_free(s->targets);
    (void)kb_timer_free(s->timer);
    return kb_free(s);
}
