/* A copy of a cluster's disks runs on other hosts, with its own settings. It may lack nodes, and
 * one of its disks may be empty. Nodes of both restart at random. The original moves to new
 * addresses before and afterwards, at once or node by node.
 *
 * R21: no frame passes between the two, and neither has a topic that the other created later. */
#include "tests/sim/network/sim_copy_run.h"

#include <stdio.h>

#include "broker/node/base/state.h"
#include "broker/node/peer/link.h"
#include "proto/kafka/messages.h"
#include "tests/sim/sim_net.h"
#include "tests/sim/sim_result.h"
#include "tests/sim/sim_solo.h"

enum { NODES_MAX = 6, RESTARTS = 6, STEP_MS = 200, LIMIT_MS = 40000 };

struct member {
    struct sim_solo solo;
    char host[16];
    bool left_out;              /* the node is not part of the copy */
    uint16_t listed[NODES_MAX]; /* each voter's port in this node's settings */
};

struct site {
    struct run *run;
    const char *name;
    struct member members[NODES_MAX];
    const char *bootstrap[NODES_MAX];
    struct sim_client *client;
    uint32_t topics; /* the number of topics created so far: NAME-1 and so on */
};

struct run {
    struct sim_world *world;
    struct sim_checks checks;
    struct kb_prng prng;
    struct site original, copy;
    uint32_t nodes, voters;
    bool separate;   /* the voters are not brokers */
    bool by_address; /* the nodes use controller.quorum.bootstrap.servers */
};

static uint32_t below(struct run *r, uint32_t count)
{
    return (uint32_t)kb_prng_below(&r->prng, count);
}

/* ---- nodes ---- */

static void start(struct site *s, uint32_t index)
{
    const struct run *r = s->run;
    struct member *m = &s->members[index];
    struct node_config c;
    if (m->left_out || m->solo.env != NULL)
        return;
    sim_world_note(r->world, "start %s at port %u", m->host, m->solo.peer_port);
    sim_solo_config(&m->solo, &c);
    c.observer = index >= r->voters;
    c.controller_only = r->separate && !c.observer;
    c.listeners[0].inter_broker = true;
    c.listeners[1].unbound = c.observer && index % 2 == 0;
    for (uint32_t i = 0; i < r->voters; i++) {
        (void)kb_free(c.voters[i].host);
        c.voters[i] = (struct node_voter_config){.id = r->by_address ? -1 : (int32_t)i + 1,
                                                 .host = kb_strdup(s->members[i].host),
                                                 .port = m->listed[i]};
    }
    sim_solo_start_with(&m->solo, &c);
}

static void kill_node(struct site *s, uint32_t index)
{
    sim_world_note(s->run->world, "kill %s", s->members[index].host);
    sim_solo_kill(&s->members[index].solo);
}

static void kill_all(struct site *s)
{
    for (uint32_t i = 0; i < s->run->nodes; i++)
        kill_node(s, i);
}

static void start_all(struct site *s)
{
    struct run *r = s->run;
    uint32_t first = below(r, r->nodes);
    for (uint32_t i = 0; i < r->nodes; i++) {
        start(s, (first + i) % r->nodes);
        sim_world_run_for(r->world, below(r, 2) == 0 ? 0 : below(r, 1500));
    }
}

/* ---- whether a site works ---- */

static bool is_broker(const struct site *s, uint32_t index)
{
    return !s->members[index].left_out && (!s->run->separate || index >= s->run->voters);
}

/* Whether the node has the newest topic, and can replicate from every other broker. */
static bool node_works(const struct site *s, uint32_t index, const char *topic)
{
    struct node *n = s->members[index].solo.node;
    bool works = node_state(n) == NODE_RUNNING && meta_image_topic(n->image, topic) != NULL;
    for (uint32_t i = 0; works && is_broker(s, index) && i < s->run->nodes; i++) {
        const struct node_peer *p = node_peer_find(n, (int32_t)i + 1);
        const struct node_link *l = p != NULL ? p->dialled[NODE_DATA] : NULL;
        works = i == index || !is_broker(s, i) || (l != NULL && l->state == NODE_LINK_OPEN);
    }
    return works;
}

static void on_created(void *client, const void *response)
{
    if (response == NULL)
        sim_client_refresh(client);
}

static bool settle(struct site *s)
{
    struct run *r = s->run;
    char name[24];
    (void)snprintf(name, sizeof(name), "%s-%u", s->name, ++s->topics);
    struct kw_create_topics_request_topic topic = {
        .name = kw_str_of(name), .num_partitions = 1, .replication_factor = 1};
    const struct kw_create_topics_request rq = {
        .topics = &topic, .topics_count = 1, .timeout_ms = 500};
    uint32_t working = 0;
    start_all(s);
    for (uint64_t ms = 0; ms < LIMIT_MS && working < r->nodes; ms += STEP_MS) {
        sim_client_call(s->client, SIM_ANY_BROKER, KW_API_CREATE_TOPICS, &rq, on_created,
                        s->client);
        sim_world_run_for(r->world, STEP_MS);
        working = 0;
        while (working < r->nodes && (s->members[working].left_out || node_works(s, working, name)))
            working++;
    }
    return sim_check(&r->checks, SIM_CHECK_LIVE, working == r->nodes, "%s%u does not work", s->name,
                     working + 1);
}

/* ---- moves ---- */

static bool move_at_once(struct site *s)
{
    struct run *r = s->run;
    bool brokers_stay = below(r, 2) == 0;
    kill_all(s);
    for (uint32_t i = 0; i < r->nodes; i++)
        s->members[i].solo.peer_port += i < r->voters || !brokers_stay;
    for (uint32_t i = 0; i < r->nodes; i++) {
        for (uint32_t k = 0; k < r->voters; k++)
            s->members[i].listed[k] = s->members[k].solo.peer_port;
    }
    return settle(s);
}

/* Moves the nodes to new addresses one at a time. A node's settings get its own new address at
 * once, and those of the others when it next restarts. */
static bool move_node_by_node(struct site *s)
{
    struct run *r = s->run;
    bool ok = true;
    for (uint32_t i = 0; ok && i < r->nodes; i++) {
        kill_node(s, i);
        s->members[i].solo.peer_port++;
        for (uint32_t m = 0; i < r->voters && m < r->nodes; m++)
            s->members[m].listed[i] = s->members[i].solo.peer_port;
        ok = settle(s);
    }
    return ok;
}

/* A cluster with one voter can only move at once, because the other nodes could not learn that
 * voter's new address. */
static bool maybe_move(struct site *s)
{
    uint32_t kind = below(s->run, 3);
    return kind == 0 || (kind == 1 || s->run->voters == 1 ? move_at_once(s) : move_node_by_node(s));
}

/* ---- the copy ---- */

static const struct site *site_of(const struct run *r, const struct sim_host *host)
{
    for (uint32_t i = 0; i < r->nodes; i++) {
        if (r->original.members[i].solo.host == host)
            return &r->original;
        if (r->copy.members[i].solo.host == host)
            return &r->copy;
    }
    return NULL;
}

static void on_frame(void *arg, const struct sim_frame *frame)
{
    struct run *r = arg;
    const struct site *from = site_of(r, frame->from);
    const struct site *to = site_of(r, frame->to);
    if (from != NULL && to != NULL)
        sim_check(&r->checks, SIM_CHECK_R21, from == to, "%s sends a frame to %s",
                  sim_host_name(frame->from), sim_host_name(frame->to));
}

/* Copies the disks of the nodes, which may be stopped or running. Most voters keep their data in
 * the copy, and it has at least one broker. */
static void copy_disks(struct run *r)
{
    uint32_t odd_voter = r->voters > 1 && below(r, 2) == 0 ? below(r, r->voters) : NODES_MAX;
    if (below(r, 2) == 0)
        kill_all(&r->original);
    for (uint32_t i = 0; i < r->nodes; i++) {
        struct member *m = &r->copy.members[i];
        bool lacks_data = i == odd_voter || (i > r->voters && below(r, 2) == 0);
        m->left_out = lacks_data && below(r, 2) == 0;
        if (lacks_data)
            continue;
        struct sim_disk_copy *image =
            sim_disk_copy_new(sim_host_disk(r->original.members[i].solo.host));
        sim_disk_restore(sim_host_disk(m->solo.host), image);
        (void)sim_disk_copy_free(image);
    }
}

static bool run_side_by_side(struct run *r)
{
    struct site *sites[] = {&r->original, &r->copy};
    if (below(r, 2) == 0)
        kill_node(&r->original, below(r, r->nodes)); /* the node's place is free */
    uint32_t first = below(r, 2);
    bool ok = settle(sites[first]) && settle(sites[1 - first]);
    for (int round = 0; ok && round < RESTARTS; round++) {
        struct site *s = sites[below(r, 2)];
        if (below(r, 4) == 0)
            kill_all(s);
        else
            kill_node(s, below(r, r->nodes));
        sim_world_run_for(r->world, below(r, 3000));
        if (below(r, 2) == 0)
            start_all(s);
    }
    return ok && settle(&r->copy) && settle(&r->original);
}

static void check_lacks_newest_topic(const struct site *s, const struct site *other)
{
    char name[24];
    (void)snprintf(name, sizeof(name), "%s-%u", other->name, other->topics);
    for (uint32_t i = 0; i < s->run->nodes; i++) {
        const struct member *m = &s->members[i];
        sim_check(&s->run->checks, SIM_CHECK_R21,
                  m->left_out || meta_image_topic(m->solo.node->image, name) == NULL,
                  "%s has the topic %s", m->host, name);
    }
}

/* ---- life ---- */

static void open_site(struct run *r, struct site *s, const char *name,
                      const struct sim_run_options *options)
{
    static const struct sim_topics no_topics = {.count = 0};
    char client_host[24];
    size_t brokers = 0;
    *s = (struct site){.run = r, .name = name};
    for (uint32_t i = 0; i < r->nodes; i++) {
        struct member *m = &s->members[i];
        (void)snprintf(m->host, sizeof(m->host), "%s%u", name, i + 1);
        m->solo = (struct sim_solo){.world = r->world,
                                    .host = sim_world_add_host(r->world, m->host),
                                    .number = i + 1,
                                    .voters = r->voters,
                                    .apis = options->apis,
                                    .apis_count = options->apis_count,
                                    .snapshot_bytes = below(r, 2) == 0 ? 512 : 0,
                                    .peer_port = SIM_SOLO_PEER_PORT};
        for (uint32_t k = 0; k < r->voters; k++)
            m->listed[k] = SIM_SOLO_PEER_PORT;
        if (is_broker(s, i))
            s->bootstrap[brokers++] = m->host;
    }
    const struct sim_client_options client = {.topics = &no_topics,
                                              .bootstrap = s->bootstrap,
                                              .bootstrap_count = brokers,
                                              .port = SIM_SOLO_PORT,
                                              .request_timeout_ms = 1000,
                                              .client_id = name};
    (void)snprintf(client_host, sizeof(client_host), "%s-client", name);
    s->client = sim_client_new(sim_env_kb(sim_world_add_env(r->world, client_host)), &client);
}

void sim_copy_run(const struct sim_run_options *options, struct sim_result *ret)
{
    static const uint32_t voters[] = {1, 3, 3, 3, 5};
    struct run *r = kb_new(struct run);
    struct sim_story story = {0};
    r->world = sim_world_new(options->seed);
    sim_story_begin(&story, r->world, options);
    sim_story_watch(&story, &r->checks);
    kb_prng_init(&r->prng, options->seed);
    r->voters = voters[below(r, sizeof(voters) / sizeof(voters[0]))];
    r->nodes = r->voters + below(r, NODES_MAX - r->voters + 1);
    r->separate = r->nodes > r->voters && below(r, 2) == 0;
    r->by_address = below(r, 3) == 0;
    open_site(r, &r->original, "prod", options);
    open_site(r, &r->copy, "copy", options);
    sim_net_on_frame(r->world, on_frame, r);
    bool ok = settle(&r->original) && maybe_move(&r->original);
    if (ok)
        copy_disks(r);
    if (ok && run_side_by_side(r) && maybe_move(&r->original)) {
        check_lacks_newest_topic(&r->copy, &r->original);
        check_lacks_newest_topic(&r->original, &r->copy);
    }
    sim_result_add_world(ret, r->world);
    ret->nodes = r->nodes;
    ret->voters = r->voters;
    ret->hash = sim_world_trace_hash(r->world);
    (void)sim_client_free(r->original.client);
    (void)sim_client_free(r->copy.client);
    kill_all(&r->original);
    kill_all(&r->copy);
    (void)sim_world_free(r->world);
    sim_result_add_checks(ret, &r->checks, "");
    sim_story_end(&story);
    (void)kb_free(r);
}
