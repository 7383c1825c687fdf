#include "broker/node/controller/membership.h"

#include "broker/node/controller/private.h"
#include "broker/node/controller/voter_set.h"
#include "broker/node/quorum/quorum.h"
#include "broker/node/base/timeouts.h"
#include "proto/base/mutant.h"

#define REFUSE(change, error, ...)                                                                 \
    refuse((change), (error), kb_arena_printf((change)->arena, __VA_ARGS__))

static enum kw_error refuse(struct node_voter_change *change, enum kw_error error, const char *why)
{
    change->why = kw_str_of(why);
    return error;
}

static bool is_recent(struct node *n, uint64_t at_ms)
{
    return at_ms != 0 && node_now(n) < at_ms + node_silence_ms(n);
}

static bool is_caught_up(struct node *n, const struct meta_voter *v)
{
    struct raft_peer_status s;
    return v->id == n->config.node_id ||
           (node_voter_status(n, (struct raft_node){.id = v->id, .directory = v->directory}, &s) &&
            !s.fallen && is_recent(n, s.last_caught_up_ms));
}

/* A new set takes effect when it is appended. Without a majority of it nothing commits any more,
 * not even the reverse change. */
static enum kw_error check_majority(struct node *n, const struct node_voter_set *set,
                                    struct node_voter_change *change)
{
    size_t working = 0;
    int32_t absent = -1;
    for (size_t i = 0; i < set->voters_count; i++) {
        if (is_caught_up(n, &set->voters[i]))
            working++;
        else
            absent = set->voters[i].id;
    }
    if (working > set->voters_count / 2 || KB_MUTANT("voter-change-loses-quorum"))
        return KW_NONE;
    /* A newly elected controller may not have heard from all voters yet. */
    if (is_recent(n, n->control->elected_ms))
        return KW_NOT_CONTROLLER;
    return REFUSE(change, KW_INVALID_REQUEST,
                  "The change would lose the quorum: only %zu of the resulting %zu voters would be "
                  "up and caught up. Start or remove node %d first.",
                  working, set->voters_count, absent);
}

static enum kw_error check_directory(struct node_voter_change *change, const struct kb_uuid *actual,
                                     enum kw_error error)
{
    char text[KB_UUID_TEXT_SIZE];
    const struct kb_uuid *given = &change->voter.directory;
    if (kb_uuid_is_zero(given) || kb_uuid_equal(given, actual))
        return KW_NONE;
    kb_uuid_format(actual, text);
    return REFUSE(change, error, "The directory id of node %d is %s, not the one in the request.",
                  change->voter.id, text);
}

/* The address is the registered one, which the open data link proves to work. Kafka's tool would
 * send "localhost" for a listener without a host. */
static enum kw_error find_candidate(struct node *n, struct node_voter_change *change,
                                    struct meta_voter *ret)
{
    int32_t id = change->voter.id;
    struct node_peer *p = node_peer_find(n, id);
    const struct meta_broker *b = meta_image_broker(meta_controller_image(n->control->c), id);
    if (p == NULL || node_peer_link(p, NODE_CONTROL) == NULL)
        return REFUSE(change, KW_REQUEST_TIMED_OUT,
                      "Node %d is not connected. Start it with a running node of this cluster in "
                      "controller.quorum.bootstrap.servers.",
                      id);
    if (!p->wants_vote)
        return REFUSE(change, KW_INVALID_REQUEST,
                      "Node %d is only a broker. Restart it with process.roles=broker,controller.",
                      id);
    *ret =
        (struct meta_voter){.id = id, .directory = p->directory, .host = p->host, .port = p->port};
    bool caught_up = b != NULL && !b->fenced && p->host != NULL && is_caught_up(n, ret);
    if (caught_up && p->dialled[NODE_DATA] != NULL &&
        p->dialled[NODE_DATA]->state == NODE_LINK_OPEN)
        return check_directory(change, &p->directory, KW_INVALID_REQUEST);
    if (is_recent(n, p->directory_since_ms) || is_recent(n, n->control->elected_ms))
        return KW_NOT_CONTROLLER;
    if (!caught_up)
        return REFUSE(change, KW_REQUEST_TIMED_OUT,
                      "Node %d has not caught up with the metadata log. Try again when it has.",
                      id);
    return REFUSE(change, KW_REQUEST_TIMED_OUT,
                  "The controller cannot reach node %d at %.255s:%u. Check the address of its "
                  "controller listener in advertised.listeners.",
                  id, p->host, p->port);
}

static void write_change(const struct node_voter_set *set, struct node_voter_change *change,
                         const char *event)
{
    node_voter_set_write(set, &change->result.records);
    kb_buf_printf(&change->result.notes, "event=%s node=%d voters=%zu\n", event, change->voter.id,
                  set->voters_count);
}

enum kw_error node_voter_add(struct node *n, struct node_voter_change *change)
{
    struct node_voter_set set;
    struct meta_voter candidate = {0};
    if (node_voters_changing(n))
        return KW_NOT_CONTROLLER;
    node_voter_set_init(&set, n->image);
    if (node_voter_set_find(&set, change->voter.id) != NULL)
        return REFUSE(change, KW_DUPLICATE_VOTER, "Node %d is already a voter.", change->voter.id);
    if (set.voters_count == RAFT_VOTERS_MAX)
        return REFUSE(change, KW_INVALID_REQUEST,
                      "A cluster has at most %d voters. Remove one first.", RAFT_VOTERS_MAX);
    enum kw_error error = find_candidate(n, change, &candidate);
    if (error != KW_NONE)
        return error;
    node_voter_set_add(&set, candidate);
    error = check_majority(n, &set, change);
    if (error == KW_NONE)
        write_change(&set, change, "voter_added");
    return error;
}

enum kw_error node_voter_remove(struct node *n, struct node_voter_change *change)
{
    struct node_voter_set set;
    int32_t id = change->voter.id;
    if (node_voters_changing(n))
        return KW_NOT_CONTROLLER;
    node_voter_set_init(&set, n->image);
    const struct meta_voter *voter = node_voter_set_find(&set, id);
    if (voter != NULL && check_directory(change, &voter->directory, KW_VOTER_NOT_FOUND) != KW_NONE)
        return KW_VOTER_NOT_FOUND;
    if (!node_voter_set_remove(&set, id))
        return REFUSE(change, KW_VOTER_NOT_FOUND, "Node %d is not a voter.", id);
    if (set.voters_count == 0)
        return REFUSE(change, KW_INVALID_REQUEST,
                      "Node %d is the only voter. Add another one first.", id);
    enum kw_error error = check_majority(n, &set, change);
    if (error != KW_NONE)
        return error;
    /* A leader that crashed as the only holder of its own removal would neither be a candidate nor
     * vote for a shorter log. So its successor removes it. */
    if (id == n->config.node_id) {
        node_quorum_transfer(n);
        return KW_NOT_CONTROLLER;
    }
    write_change(&set, change, "voter_removed");
    return KW_NONE;
}
