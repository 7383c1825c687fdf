/* Decides whether a recovery, a rejoin or an undo may go ahead. Pure. */
#include "broker/node/peer/hello.h"
#include "broker/node/peer/route.h"
#include "broker/node/quorum/recovery_private.h"
#include "coordinator/metadata/recover.h"

#define REFUSE(c, ...) conclude((c), NODE_RECOVERY_REFUSED, kb_asprintf(__VA_ARGS__))
#define UNCHANGED(c, ...) conclude((c), NODE_RECOVERY_UNCHANGED, kb_asprintf(__VA_ARGS__))

static enum node_recovery_outcome conclude(const struct recovery_case *c,
                                           enum node_recovery_outcome outcome, char *reason)
{
    KB_ASSERT(c->report->reason == NULL);
    c->report->reason = reason;
    return outcome;
}

const struct meta_voter *recovery_find_voter(const struct meta_image *image, int32_t id,
                                             const struct kb_uuid *directory)
{
    const struct meta_voter *voters = NULL;
    size_t count = meta_image_voters(image, &voters);
    for (size_t i = 0; i < count; i++) {
        if (voters[i].id == id && kb_uuid_equal(&voters[i].directory, directory))
            return &voters[i];
    }
    return NULL;
}

static size_t voters_count(const struct recovery_case *c)
{
    const struct meta_voter *voters = NULL;
    return meta_image_voters(c->disk->image, &voters);
}

/* Rule 5.5. A start that finds corruption records it in the vote file. */
static bool can_vote(const struct recovery_case *c)
{
    const struct recovery_disk *d = c->disk;
    return recovery_find_voter(d->image, c->config->node_id, &d->voter_directory) != NULL &&
           !d->hard.barred && d->plan.log_state != RAFT_LOG_DAMAGED &&
           (!d->plan.vote_lost || voters_count(c) == 1);
}

/* ---- the directory ---- */

static bool supports_levels(const struct recovery_case *c, char why[META_FEATURE_TEXT_SIZE])
{
    struct meta_supported own = node_config_supported(c->config);
    struct meta_levels finalized = meta_features_finalized(c->disk->image);
    return meta_supported_check(&own, c->config->node_id, &finalized, why);
}

static enum node_recovery_outcome check_recover(const struct recovery_case *c)
{
    const struct recovery_disk *d = c->disk;
    char why[META_FEATURE_TEXT_SIZE];
    if (d->record.state == QUORUM_RECOVERED && can_vote(c) && voters_count(c) == 1)
        return UNCHANGED(c, "node %d is already the only voter of the recovered cluster",
                         c->config->node_id);
    if (d->identity.cluster_id[0] == '\0' || c->report->old_bootstrap_id == 0)
        return REFUSE(c, "%s has no readable metadata. Run this command on another survivor",
                      c->config->log_dir);
    if (!supports_levels(c, why))
        return REFUSE(c, "%s", why);
    if (c->config->observer)
        return REFUSE(c,
                      "node %d is only a broker, so it cannot become the voter. Set "
                      "process.roles=broker,controller, and add the controller listener to "
                      "listeners",
                      c->config->node_id);
    if (!meta_image_can_recover(d->image, d->hard.term))
        return REFUSE(c, "the cluster's epochs are too high for another recovery. Copy the topics "
                         "to a new cluster");
    if (d->record.state == QUORUM_RECOVERING)
        c->report->new_bootstrap_id = d->record.new_id;
    return NODE_RECOVERY_PLANNED;
}

static enum node_recovery_outcome check_rejoin(const struct recovery_case *c)
{
    const struct recovery_disk *d = c->disk;
    if (d->record.state == QUORUM_SUPERSEDED || d->record.state == QUORUM_REJOINING) {
        c->report->old_bootstrap_id = d->record.old_id;
        c->report->new_bootstrap_id = d->record.new_id;
    } else if (c->report->old_bootstrap_id == 0) {
        c->report->old_bootstrap_id = d->record.new_id;
    }
    if (c->report->old_bootstrap_id == 0)
        return UNCHANGED(c, "%s has no readable metadata, so the node joins when it starts",
                         c->config->log_dir);
    return NODE_RECOVERY_PLANNED;
}

static bool has_taken_part(const struct recovery_disk *d)
{
    if (d->record.state == QUORUM_REJOINED)
        return d->has_content;
    return d->record.state == QUORUM_RECOVERED &&
           (meta_image_last_index(d->image) != d->record.index || d->truncated ||
            d->hard.term != meta_image_last_term(d->image));
}

static enum node_recovery_outcome check_undo(const struct recovery_case *c)
{
    const struct recovery_disk *d = c->disk;
    c->report->old_bootstrap_id = d->record.old_id;
    c->report->new_bootstrap_id = d->record.new_id;
    if (d->record.state == QUORUM_NO_RECOVERY)
        return UNCHANGED(c, "%s has no recovery to undo", c->config->log_dir);
    if (has_taken_part(d))
        return REFUSE(c,
                      "node %d has already run in the recovered cluster. To return it to the old "
                      "one, start it with a new, empty data directory. Keep this one, which has "
                      "the records written since the recovery",
                      c->config->node_id);
    if (quorum_recovery_obstacle(d->record.state) == NULL && !d->has_old_log)
        return REFUSE(c, "the old metadata log is no longer in %s", c->config->log_dir);
    return NODE_RECOVERY_PLANNED;
}

static bool continues(enum node_recovery_action action, enum quorum_recovery_state state)
{
    return action == NODE_RECOVER ? state == QUORUM_RECOVERING
                                  : state == QUORUM_SUPERSEDED || state == QUORUM_REJOINING;
}

enum node_recovery_outcome recovery_check_disk(const struct recovery_case *c)
{
    const char *obstacle = quorum_recovery_obstacle(c->disk->record.state);
    if (c->options.action == NODE_RECOVERY_UNDO)
        return check_undo(c);
    if (c->options.action == NODE_RECOVER && c->disk->record.state == QUORUM_SUPERSEDED)
        return REFUSE(c, "%s. If that cluster is gone too, run this command with --undo first",
                      obstacle);
    if (obstacle != NULL && !continues(c->options.action, c->disk->record.state))
        return REFUSE(c, "%s", obstacle);
    c->report->old_bootstrap_id = meta_image_founding_id(c->disk->image);
    return c->options.action == NODE_RECOVER ? check_recover(c) : check_rejoin(c);
}

/* ---- the other nodes ---- */

/* Where several apply, the last one decides a recovery. */
enum finding {
    FOUND_NOTHING,
    FOUND_OTHER_CLUSTER,
    FOUND_EMPTY,
    FOUND_MEMBER,
    FOUND_UNPROBED, /* at a voter's address */
    FOUND_NEWER,
    FOUND_SUCCESSOR,
    FOUND_LEADER,
    FOUND_SELF,
    FINDINGS
};

static enum finding classify(const struct recovery_case *c, const struct node_survey_result *r)
{
    const Kvorum__PeerHello *h = r->hello;
    uint64_t term = meta_image_last_term(c->disk->image);
    if (h == NULL)
        return r->accepted && r->voter ? FOUND_UNPROBED : FOUND_NOTHING;
    const char *own = c->disk->identity.cluster_id;
    if (h->cluster_id != NULL && own[0] != '\0' && strcmp(h->cluster_id, own) != 0)
        return FOUND_OTHER_CLUSTER;
    if (h->cluster_id == NULL)
        return FOUND_EMPTY;
    if (h->node_id == c->config->node_id)
        return FOUND_SELF;
    if (node_hello_replaces(h, c->report->old_bootstrap_id))
        return FOUND_SUCCESSOR;
    if (h->founding_id != 0 && h->founding_id != c->report->old_bootstrap_id)
        return FOUND_OTHER_CLUSTER;
    if (h->has_leader_id)
        return FOUND_LEADER;
    bool newer = h->last_term != term ? h->last_term > term
                                      : h->last_index > meta_image_last_index(c->disk->image);
    return newer ? FOUND_NEWER : FOUND_MEMBER;
}

static const char *describe(enum finding finding, const struct node_survey_result *r)
{
    static const char *const states[FINDINGS] = {
        [FOUND_OTHER_CLUSTER] = "running, in another cluster",
        [FOUND_EMPTY] = "running, without metadata",
        [FOUND_MEMBER] = "running, without a quorum",
        [FOUND_NEWER] = "running, with newer metadata",
        [FOUND_SUCCESSOR] = "running, in the recovered cluster",
        [FOUND_LEADER] = "running, with a quorum",
        [FOUND_SELF] = "running, on another data directory",
    };
    return r->hello != NULL ? states[finding] : node_close_reason_text(r->reason);
}

struct findings {
    const struct node_survey_result *example[FINDINGS]; /* NULL = none */
    int32_t voters[RAFT_VOTERS_MAX];                    /* the voters that run and may vote */
    size_t voters_count;
};

static void count_voter(const struct recovery_case *c, const Kvorum__PeerHello *h,
                        struct findings *f)
{
    struct kb_uuid directory;
    KB_ASSERT(h != NULL);
    memcpy(directory.bytes, h->directory_id.data, sizeof(directory.bytes));
    if (!h->barred && f->voters_count < RAFT_VOTERS_MAX &&
        recovery_find_voter(c->disk->image, h->node_id, &directory) != NULL &&
        !meta_ids_contain(f->voters, f->voters_count, h->node_id))
        f->voters[f->voters_count++] = h->node_id;
}

static void collect(const struct recovery_case *c, const struct node_survey *survey,
                    struct findings *f)
{
    struct node_recovery_report *report = c->report;
    report->peers = kb_new_array(struct node_recovery_peer, node_survey_count(survey));
    for (size_t i = 0; i < node_survey_count(survey); i++) {
        const struct node_survey_result *r = node_survey_at(survey, i);
        enum finding finding = classify(c, r);
        if (r->hello == NULL && r->expected_id == c->config->node_id)
            continue;
        f->example[finding] = r;
        if (finding == FOUND_MEMBER || finding == FOUND_NEWER)
            count_voter(c, r->hello, f);
        report->peers[report->peers_count++] = (struct node_recovery_peer){
            .id = r->hello != NULL ? r->hello->node_id : r->expected_id,
            .host = kb_strdup(r->host),
            .port = r->port,
            .state = describe(finding, r),
        };
    }
}

static enum node_recovery_outcome check_lost(const struct recovery_case *c,
                                             const struct findings *f)
{
    const struct node_survey_result *r = NULL;
    size_t able = f->voters_count + can_vote(c);
    if ((r = f->example[FOUND_LEADER]) != NULL)
        return REFUSE(c,
                      "the cluster still has a quorum: node %d is its leader. Start this node "
                      "again",
                      r->hello->leader_id);
    if ((r = f->example[FOUND_SUCCESSOR]) != NULL)
        return REFUSE(c,
                      "the quorum has already been recovered, and node %d runs in it. Run: kvorum "
                      "quorum rejoin --config FILE",
                      r->hello->node_id);
    if (able > voters_count(c) / 2)
        return REFUSE(c,
                      "the cluster still has a quorum: with this node running, %zu of its %zu "
                      "voters can vote. Start this node again%s",
                      able, voters_count(c),
                      voters_count(c) == 1 && can_vote(c)
                          ? ". If it exits with metadata_outdated, recover on a broker"
                          : "");
    if ((r = f->example[FOUND_NEWER]) != NULL)
        return REFUSE(
            c,
            "node %d has newer metadata, up to offset %llu. Recover on that node, or stop "
            "it to do without those changes",
            r->hello->node_id, (unsigned long long)r->hello->last_index);
    if ((r = f->example[FOUND_UNPROBED]) != NULL && !c->options.force)
        return REFUSE(c,
                      "a voter may still be running at %s:%u: %s. Check this node's TLS settings, "
                      "or stop that process. If it is only a proxy, add --force",
                      r->host, r->port, node_close_reason_text(r->reason));
    return NODE_RECOVERY_PLANNED;
}

static enum node_recovery_outcome check_replaced(const struct recovery_case *c,
                                                 const struct findings *f)
{
    enum quorum_recovery_state state = c->disk->record.state;
    const struct node_survey_result *r = f->example[FOUND_SUCCESSOR];
    if (state == QUORUM_REJOINING)
        return NODE_RECOVERY_PLANNED; /* the old log's name has the id */
    if (r != NULL)
        c->report->new_bootstrap_id = r->hello->founding_id;
    if (c->report->new_bootstrap_id == 0 && state != QUORUM_NO_RECOVERY)
        return UNCHANGED(c, "node %d already belongs to the recovered cluster", c->config->node_id);
    if ((r = f->example[FOUND_LEADER]) != NULL)
        return REFUSE(c,
                      "this node's cluster still has a quorum: node %d is its leader. If a "
                      "recovered cluster is to replace it, stop all its nodes first",
                      r->hello->leader_id);
    if (c->report->new_bootstrap_id == 0)
        return REFUSE(c, "no node responds that has replaced this node's metadata by a recovery. "
                         "Start the node on which kvorum quorum recover was run");
    return NODE_RECOVERY_PLANNED;
}

enum node_recovery_outcome recovery_check_peers(const struct recovery_case *c,
                                                const struct node_survey *survey)
{
    struct findings f = {0};
    KB_ASSERT(c->options.action != NODE_RECOVERY_UNDO);
    collect(c, survey, &f);
    if (f.example[FOUND_SELF] != NULL)
        return REFUSE(c,
                      "node %d is running at %s:%u, on another data directory than %s. Check "
                      "log.dirs, or stop it",
                      c->config->node_id, f.example[FOUND_SELF]->host, f.example[FOUND_SELF]->port,
                      c->config->log_dir);
    return c->options.action == NODE_RECOVER ? check_lost(c, &f) : check_replaced(c, &f);
}
