/* Replacing a voter that lost its directory (rules 11.3, 5.7). A node that comes back blank joins
 * as an observer. When its old directory is silent and the new one holds all that is committed, the
 * leader takes the old one out of the voter set, and once that is committed it puts the new one in:
 * two directories of one id are never in the set together, so they cannot be part of two disjoint
 * majorities. A leader that dies in between leaves the retired directory in the
 * image; its successor goes on from there. A retired directory that comes back stays an observer.
 */
#include <inttypes.h>

#include "proto/base/mutant.h"
#include "broker/node/controller/private.h"
#include "broker/node/controller/voter_set.h"
#include "broker/node/quorum/quorum.h"
#include "broker/node/base/timeouts.h"

/* The pause before a retired voter is reported again. It is long, because the condition lasts until
 * an operator acts. */
enum { RETIRED_AGAIN_MS = 3600000 };

static bool is_retired(const struct node *n, int32_t id, const struct kb_uuid *directory)
{
    const struct meta_voter *retired = NULL;
    size_t count = meta_image_retired(n->image, &retired);
    for (size_t i = 0; i < count; i++) {
        if (retired[i].id == id && kb_uuid_equal(&retired[i].directory, directory))
            return true;
    }
    return false;
}

static void tell_retired(struct node *n, const struct node_peer *p)
{
    char text[KB_UUID_TEXT_SIZE];
    uint64_t suppressed = 0;
    if (!kb_log_rate_allow(&n->control->voters_rate, node_now(n), RETIRED_AGAIN_MS, &suppressed))
        return;
    kb_uuid_format(&p->directory, text);
    kb_log_warn(
        "quorum",
        "event=retired_directory node=%d directory=%s why=\"another data directory has replaced "
        "this one as the voter\" hint=\"stop the node, move the directory aside and keep it, and "
        "start the node\"",
        p->id, text);
}

bool node_voter_status(const struct node *n, struct raft_node node, struct raft_peer_status *ret)
{
    struct raft_peer_status peers[NODE_BROKERS_MAX];
    size_t count = raft_core_peers(node_quorum_core(n), peers, NODE_BROKERS_MAX);
    for (size_t i = 0; i < count && i < NODE_BROKERS_MAX; i++) {
        if (raft_node_equal(peers[i].node, node)) {
            *ret = peers[i];
            return ret->link_state == RAFT_LINK_UP && !ret->barred && !ret->snapshot;
        }
    }
    return false;
}

bool node_voters_changing(const struct node *n)
{
    struct raft_status status;
    raft_core_status(node_quorum_core(n), &status);
    return status.voters.index > node_quorum_applied(n);
}

/* Linked for a session, configured as a voter, and it has all that is committed. */
static bool is_candidate(struct node *n, struct node_peer *p)
{
    struct raft_status own;
    struct raft_peer_status status;
    struct node_link *l = p != NULL ? node_peer_link(p, NODE_CONTROL) : NULL;
    if (l == NULL || p->host == NULL || !p->wants_vote || p->directory_since_ms == 0 ||
        node_now(n) - p->directory_since_ms < node_silence_ms(n))
        return false;
    if (is_retired(n, p->id, &p->directory)) {
        tell_retired(n, p);
        return false;
    }
    raft_core_status(node_quorum_core(n), &own);
    struct raft_node node = {.id = p->id, .directory = p->directory};
    return node_voter_status(n, node, &status) && status.end_index >= own.commit_index;
}

static void propose(struct node *n, const struct node_voter_set *set)
{
    struct meta_result result = {0};
    node_voter_set_write(set, &result.records);
    (void)node_controller_submit(n, &result, NULL, NULL); /* else in the next tick */
}

static struct meta_voter voter_of(const struct node_peer *p)
{
    return (struct meta_voter){
        .id = p->id, .directory = p->directory, .host = p->host, .port = p->port};
}

/* The voter at this place has another directory now: out with the old one. */
static void retire(struct node *n, struct node_voter_set *set, size_t at, const struct node_peer *p)
{
    char old_text[KB_UUID_TEXT_SIZE];
    char new_text[KB_UUID_TEXT_SIZE];
    kb_uuid_format(&set->voters[at].directory, old_text);
    kb_uuid_format(&p->directory, new_text);
    node_voter_set_retire(set, p->id);
    if (KB_MUTANT("raft-two-changes-at-once"))
        node_voter_set_add(set, voter_of(p));
    kb_log_warn("quorum",
                "event=voter_lost_its_directory node=%d old_directory=%s new_directory=%s "
                "action=\"the old one loses its vote, then the new one gets it\"",
                p->id, old_text, new_text);
    propose(n, set);
}

static void admit(struct node *n, struct node_voter_set *set, const struct node_peer *p)
{
    char text[KB_UUID_TEXT_SIZE];
    node_voter_set_add(set, voter_of(p));
    kb_uuid_format(&p->directory, text);
    kb_log_warn("quorum", "event=voter_admitted node=%d directory=%s voters=%zu", p->id, text,
                set->voters_count);
    propose(n, set);
}

/* False if no replacement is half done. That of an unregistered node is not waited for. */
static bool finish_replacement(struct node *n, struct node_voter_set *set)
{
    for (size_t i = 0; i < set->retired_count && set->voters_count < RAFT_VOTERS_MAX; i++) {
        int32_t id = set->retired[i].id;
        if (node_voter_set_find(set, id) != NULL ||
            meta_image_broker(meta_controller_image(n->control->c), id) == NULL)
            continue;
        struct node_peer *p = node_peer_find(n, id);
        if (is_candidate(n, p))
            admit(n, set, p);
        return true;
    }
    return false;
}

void node_voters_tick(struct node *n, uint64_t now_ms)
{
    struct node_voter_set set;
    (void)now_ms;
    if (n->control == NULL || node_voters_changing(n))
        return;
    node_voter_set_init(&set, n->image);
    if (finish_replacement(n, &set))
        return;
    for (size_t i = 0; i < set.voters_count; i++) {
        struct node_peer *p = node_peer_find(n, set.voters[i].id);
        if (set.voters[i].id == n->config.node_id || p == NULL || !p->has_directory ||
            kb_uuid_equal(&p->directory, &set.voters[i].directory) || !is_candidate(n, p))
            continue;
        retire(n, &set, i, p);
        return;
    }
}
