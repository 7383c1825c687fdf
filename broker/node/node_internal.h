#ifndef NODE_INTERNAL_H
#define NODE_INTERNAL_H

/* What the files of this room share. One struct node holds everything; each module owns the part
 * named after it and is entered through the functions listed under its name, here or in link.h,
 * partition.h and client.h. Effects of one module become inputs of another only here: replication/
 * and coordinator/ never see each other. */

#include <uthash.h>

#include "broker/node/request/client.h"
#include "broker/node/base/events.h"
#include "broker/node/base/limits.h"
#include "broker/node/peer/link.h"
#include "broker/node/node.h"
#include "broker/node/partition/partition.h"
#include "coordinator/common/clock.h"
#include "coordinator/metadata/controller.h"
#include "coordinator/metadata/image.h"
#include "coordinator/metadata/query.h"
#include "coordinator/metadata/topic_config.h"
#include "coordinator/raft/raft.h"
#include "proto/base/arena.h"
#include "proto/base/assert.h"
#include "proto/base/err.h"
#include "proto/base/log.h"
#include "proto/base/map.h"
#include "proto/base/prng.h"
#include "proto/base/queue.h"
#include "proto/base/uuid.h"
#include "proto/cluster/peer.pb-c.h"
#include "proto/cluster/unpack.h"
#include "proto/kafka/api.h"
#include "proto/kafka/batch.h"
#include "proto/kafka/error.h"
#include "proto/kafka/messages.h"
#include "replication/log/dir/dir.h"
#include "replication/log/format/epochs.h"
#include "replication/log/log.h"
#include "replication/log/format/producers.h"
#include "replication/replica/replica.h"
#include "broker/node/coord/group.h"

#define NODE_FOUNDING_FILE LOG_DIR_FILE_FOUNDING
/* Follows the name of a file or record. */
#define NODE_NEWER_FORMAT                                                                          \
    "was written by a newer release of Kvorum; run that release or a later one"

/* ---- limits ------------------------------------------------------------------------------------
 */
enum {
    NODE_PEER_HEADER_BYTES_MAX = 4 << 20, /* protobuf part of a peer frame */
    NODE_PEER_FRAME_BYTES_MAX = 64 << 20, /* with payload; answers to fetches may be larger */
    NODE_PEER_RPCS_MAX = 4096,            /* unanswered requests per link */
    NODE_COMMAND_BYTES_MAX = 8 << 20,     /* a client's request for the controller: control links
                                             carry it */
    NODE_BROKERS_MAX = 256,
    NODE_DISK_RETRY_MS = 1000, /* after a full disk */
    NODE_VOTERS_MAX = RAFT_VOTERS_MAX,
    NODE_FETCH_PARTITION_BYTES = 1 << 20, /* follower fetch: per partition */
    NODE_FETCH_BYTES = 8 << 20,           /* follower fetch: per answer */
    NODE_FETCH_WAIT_MS = 500,
    NODE_RAFT_APPEND_BYTES = 1 << 20,
    NODE_SNAPSHOT_CHUNK_BYTES = 256 << 10,
};

/* config.c: the feature levels that a node with this configuration supports. */
struct meta_supported node_config_supported(const struct node_config *c);

/* ---- identity.c: founding and joining (rule 11) -------------------------------------------------
 */

/* founding_text: the founding file's content, NULL when there is none. -KB_ECORRUPT when it is
 * damaged, -KB_EUNSUPPORTED when its format is newer. */
int node_identity_start(struct node *n, const char *founding_text);
/* The Raft core may be made: we have founded, belong to a cluster, or met one. When that comes true
 * later, node_quorum_begin() is called from here. */
bool node_identity_ready(const struct node *n);
void node_identity_check(struct node *n);         /* found at once when nobody else is needed */
bool node_identity_founded(const struct node *n); /* a founding voter list is persisted */
void node_identity_hello(struct node *n, struct node_peer *p, const Kvorum__PeerHello *h);
/* The cluster id was replayed: adopt it durably. */
void node_identity_adopt(struct node *n, const char *cluster_id);
/* Founding voters with directory ids, valid once founded. */
size_t node_identity_voters(const struct node *n, const struct node_founding_voter **ret);
/* The cluster id that this node or another founder is configured with, or NULL. Borrowed. */
const char *node_identity_agreed_id(const struct node *n);
/* Add records for the newest feature levels that all founders met so far support. */
void node_identity_founding_levels(struct node *n, struct meta_records *ret);
void node_identity_free(struct node *n);

/* ---- quorum.c, snapshot.c: the Raft driver ------------------------------------------------------
 */

/* 1. What the directory holds of the Raft log. 2. Open log, vote file and newest snapshot;
 * node_quorum_ready() follows (node.c). 3. Make the core and take part: once, when the identity is
 * settled. */
void node_quorum_found(struct node *n, const struct log_dir_found *found);
int node_quorum_start(struct node *n);
void node_quorum_ready(struct node *n, int result, const char *reason); /* node.c */
void node_quorum_begin(struct node *n);
void node_quorum_message(struct node *n, const struct node_message *msg); /* all Raft bodies */
void node_quorum_link_open(struct node *n, struct node_peer *peer);
void node_quorum_link_closed(struct node *n, struct node_peer *p, struct node_link *closed);
void node_quorum_peer_dead(struct node *n, struct node_peer *peer); /* rule 7.2 */
void node_quorum_tick(struct node *n, uint64_t now_ms, uint64_t gap_ms);
/* Stop: hand leadership over if we have it, close the log cleanly. */
void node_quorum_close(struct node *n, void (*done)(struct node *));
void node_quorum_free(struct node *n);
/* Leader only: append one batch of metadata records; fn runs when it is committed and applied here
 * (result 0), or when leadership was lost first (-KB_ECLOSED). Returns the last index, or negative
 * (-KB_EAGAIN: too much uncommitted; -KB_EPERM: not the leader). */
typedef void node_committed_fn(void *arg, int result);
int64_t node_quorum_propose(struct node *n, const struct meta_records *records,
                            node_committed_fn *fn, void *arg);
/* fn runs when everything proposed so far is committed (read-only answers, rule 6.3). */
void node_quorum_barrier(struct node *n, node_committed_fn *fn, void *arg);
/* The same, and when a majority has followed later than now: nobody else led when the answer was
 * made. -KB_EPERM: not the leader, fn is not called. */
int node_quorum_confirm(struct node *n, node_committed_fn *fn, void *arg);
/* fn runs when index is applied here, or with -KB_ETIMEDOUT. */
void node_quorum_wait_applied(struct node *n, uint64_t index, uint64_t timeout_ms,
                              node_committed_fn *fn, void *arg);
/* General form: term 0 = only the index counts; else fn gets -KB_ECLOSED when the leadership of
 * term ends first. */
void node_quorum_wait(struct node *n, uint64_t index, uint64_t term, uint64_t deadline_ms,
                      node_committed_fn *fn, void *arg);
/* Forget the waits with this arg. */
void node_quorum_forget(struct node *n, const void *arg);
void node_quorum_fail_waits(struct node *n); /* node_free: everybody who waits hears -KB_ECLOSED */
void node_quorum_transfer(struct node *n);   /* hand Raft leadership to any voter; best effort */
const struct raft_core *node_quorum_core(const struct node *n); /* NULL before it takes part */
uint64_t node_quorum_term(const struct node *n);
/* A vote, entries or a leader's snapshot wait for space: the image stands still meanwhile. */
bool node_quorum_is_full(const struct node *n);
/* Of the founding that this directory's metadata go back to, also before replay; 0 = not known. */
uint64_t node_quorum_founding_id(const struct node *n);
void node_quorum_peer_accepting(struct node *n, struct node_peer *peer);
/* Leader in office, its first own-term entry applied (rules 6.2, R7). */
bool node_quorum_is_leader(const struct node *n);
int32_t node_quorum_leader_id(const struct node *n); /* -1 unknown */
uint64_t node_quorum_applied(const struct node *n);

/* voters.c: a voter whose directory was lost is replaced by the one it has now (rule 11.3). */
void node_voters_tick(struct node *n, uint64_t now_ms);

/* ---- controller.c: what only the active controller does -----------------------------------------
 */

void node_controller_elected(
    struct node *n); /* first own-term entry applied: make the speculative image */
void node_controller_resigned(struct node *n);
void node_controller_message(
    struct node *n, const struct node_message *msg); /* Register, Heartbeat, AlterPartition, … */
void node_controller_link(struct node *n,
                          struct node_peer *peer); /* its control link opened, closed, died */
void node_controller_tick(struct node *n, uint64_t now_ms, uint64_t gap_ms);
void node_controller_free(struct node *n);
/* Take a handler's result (released in any case), append its records as one batch, and when that is
 * committed and applied (without records: when all before is) call fn with result 0, or -KB_ECLOSED
 * when leadership was lost first. Negative at once: nothing was appended and fn is not called. */
typedef void node_command_fn(void *arg, int result, uint64_t index);
int node_controller_submit(struct node *n, struct meta_result *result, node_command_fn *fn,
                           void *arg);
/* The same for a client's command: without records it says what is so, and a controller that was
 * cut off and has a successor does not know. fn then runs when a majority has followed since. */
int node_controller_command(struct node *n, struct meta_result *result, node_command_fn *fn,
                            void *arg);
struct meta_controller *node_controller_get(struct node *n); /* NULL out of office */
void node_controller_heard(struct node *n, struct node_peer *p);
void node_reply_send(struct node *n, const struct node_reply *to, Kvorum__PeerMessage *m,
                     struct kb_chain *payload);
/* Call the active controller, which may be this node. -KB_ECLOSED or -KB_ELIMIT: fn is not called.
 */
int node_controller_call(struct node *n, Kvorum__PeerMessage *m, struct kb_chain *payload,
                         node_answer_fn *fn, void *arg);

/* ---- lifecycle.c: this broker as the controller's client
 * ------------------------------------------ */

void node_lifecycle_start(struct node *n);
void node_lifecycle_free(struct node *n);
void node_recovered(struct node *n); /* all logs are open: registration may go out */
void node_lifecycle_applied(struct node *n);
void node_lifecycle_committed(struct node *n); /* a batch was applied */
void node_lifecycle_leader(struct node *n);    /* Raft leader or its office changed */
/* When the last heartbeat was sent that was acknowledged and found this broker unfenced. A fenced
 * one has lost its leaderships, also those of which it does not know that yet (3.7). */
uint64_t node_lifecycle_heard_ms(const struct node *n);
void node_lifecycle_link(
    struct node *n, struct node_peer *peer); /* a control link opened or closed, leader changed */
void node_lifecycle_tick(struct node *n, uint64_t now_ms);
void node_lifecycle_stop(struct node *n, uint64_t timeout_ms, void (*done)(struct node *));
/* Unlike disk_full, which heartbeats update, this is also right before the registration. */
bool node_lifecycle_disk_is_full(const struct node *n);
void node_lifecycle_disk_failed(struct node *n, int error);
/* A block of producer ids; fn(first, count) or count 0 on failure. */
typedef void node_producer_ids_fn(void *arg, int64_t first, int32_t count);
void node_lifecycle_producer_ids(struct node *n, node_producer_ids_fn *fn, void *arg);

/* ---- proposals.c: what the replicas here want of the controller
 * ------------------------------------ */

void node_proposals_start(struct node *n);
void node_proposals_free(struct node *n);
/* registered: the controller knows us, so standing reports may go out (again). */
void node_proposals_tick(struct node *n, uint64_t now_ms, bool registered);
/* Its replica's proposal (rep_proposal) goes out with this round's others. */
void node_propose(struct node_partition *p);
/* A new controller: what was proposed to the old one is proposed again. */
void node_propose_again(struct node *n);
void node_report(struct node_partition *p, enum rep_report report);
/* Its log finds no space: another leader is wanted, not more often than it may be asked for. */
void node_report_disk_full(struct node_partition *p);
/* The same wish for another reason. The replica stays in the ISR. */
void node_hand_over(struct node_partition *p);

/* ---- apply.c: the committed image moves
 * --------------------------------------------------------------- */

/* Questions this room asks the image. */
void node_static_configs_init(struct node *n);
void node_default_log_config(struct node *n, struct log_config *ret);
void node_topic_log_config(struct node *n, const struct kb_uuid *topic_id,
                           struct meta_log_config *ret);
void node_partition_log_config(struct node_partition *p, struct log_config *ret);
void node_partition_batch_rules(struct node_partition *p, struct kw_batch_rules *ret);
bool node_image_assigns(struct node *n, const struct kb_uuid *topic_id, int32_t index);
typedef void node_assigned_fn(void *arg, const char *topic, const struct kb_uuid *topic_id,
                              int32_t index);
void node_image_each_assigned(struct node *n, node_assigned_fn *fn, void *arg);
/* Fill ret and replicas[REP_REPLICAS_MAX] from the image; false when it has no such partition. */
bool node_image_partition(struct node *n, const struct kb_uuid *topic_id, int32_t index,
                          struct rep_image *ret, struct rep_image_replica *replicas);
void node_founding_records(struct node *n, struct meta_records *ret);
/* Warn of voters and topic defaults that are others than this node's configuration says: the
 * cluster keeps those of its founding (3.2, 11.2). */
void node_tell_differences(const struct node *n);

/* Called by quorum.c for each committed batch in order, after the image has replayed it. */
void node_applied(struct node *n, const struct meta_delta *delta);

/* ---- watch.c: what happened lately, for people (events.h) -------------------------------------
 */

struct node_watch;
void node_watch_init(struct node *n);
void node_watch_free(struct node *n);
void node_watch_link(struct node *n, struct node_peer *p); /* a control link opened or closed */
void node_watch_peer_dead(struct node *n, struct node_peer *p, const char *why); /* static */
void node_watch_controller(struct node *n, int32_t id, uint64_t term);
void node_watch_applied(struct node *n, const struct meta_delta *delta);
const struct node_events *node_watch_events(const struct node *n);

/* ---- hold.c: answers that wait for the controller's decision (rule 10.5) ----------------------
 */

struct node_hold_table;
/* fn runs once when the image moved or the deadline passed, in an event of its own; it may register
 * again. */
struct node_hold {
    void (*fn)(struct node_hold *h);
    uint64_t deadline_ms;
    struct node *node;
    bool registered;
    TAILQ_ENTRY(node_hold) entries;
};
void node_hold_add(struct node *n, struct node_hold *h);
void node_hold_remove(struct node_hold *h);
void node_holds_run(struct node *n); /* something they may wait for has come: they run soon */
/* Our link to this leader closed and the controller may still replace it: do not name it before
 * *ret_until_ms. */
bool node_leader_held(struct node *n, int32_t leader, uint64_t *ret_until_ms);
/* Until when a question of asked_ms waits for committed records that the image is known to lack, as
 * after a start or a cut (400 ms at most); 0 = answer. */
uint64_t node_image_held_until(struct node *n, uint64_t asked_ms);
/* This leader lives or lived after the node's proof_sequence was since: it answered a ping that was
 * sent later. If not, one is on its way: holds run again when it is answered. false also for
 * ourselves, and when no link to it is open (then the two others here decide). A client can hear
 * of a leader's end before we do; its question must not be answered from before that end. */
bool node_leader_unproven(struct node *n, int32_t leader, uint64_t since);
void node_leader_proven(struct node *n, struct node_peer *p, uint64_t sequence);
/* Its link closed and its process is dead by rule 7.2: answer LEADER_NOT_AVAILABLE. */
bool node_leader_dead(struct node *n, int32_t leader);
/* It was fenced within the last second, after its link had closed. Not one that fell silent:
 * clients give up what they sent to such a broker only when Metadata no longer lists it. */
bool node_leader_just_replaced(struct node *n, int32_t leader);
/* No controller is heard, or what it says has not reached our image: leads and configs may have
 * changed. */
bool node_image_may_be_outdated(const struct node *n);
/* No peer is heard, and for so short a time that the clients are still failing over. */
bool node_just_lost_all_peers(struct node *n);
/* This broker is out of touch, and what it sees of the partition itself does not bear out that its
 * leader still leads: cut off by rule 3.7 when that is itself, else no answers to its follower
 * here; without a replica, no peer is heard or one has a newer image; before it has registered,
 * always. Clients without leader epochs believe whoever they ask last: one that names a former
 * leader again and again keeps them from the present one (librdkafka 2.0.2 may even stay with it).
 */
bool node_leader_doubtful(struct node *n, const struct meta_partition *m);
void node_holds_free(struct node *n);

/* ---- load.c: the bytes of a chain in one piece ----------------------------------------------- */

/* File ranges are read without blocking the loop. done runs once, maybe before node_load_start
 * returns. */
struct node_load {
    void (*done)(struct node_load *load, int result);
    void *user;
    struct kb_buf bytes;
    /* Private. */
    struct node *node_;
    struct kb_chain chain_;
    size_t next_;
    struct kb_read read_;
    bool reading_;
};
/* Takes the chain. */
void node_load_start(struct node *n, struct node_load *load, struct kb_chain *chain);
/* Free what it holds. Legal in done; not while a read is under way unless env delivers nothing any
 * more. */
void node_load_release(struct node_load *load);

/* ---- node
 * ------------------------------------------------------------------------------------------------
 */

struct node_identity;
struct node_quorum;
struct node_control;
struct node_lifecycle;
struct node_proposals;
struct node_client_table;
struct api_creations;
struct api_producer_ids;
struct node_yields;
struct node_validator;
struct api_fetch_sessions;
struct node_retention;
struct node_scrub;

/* Counters for status and metrics. */
struct node_counters {
    uint64_t requests;
    uint64_t requests_rejected;
    uint64_t produce_bytes;
    uint64_t produce_records;
    uint64_t fetch_bytes;
    uint64_t isr_shrinks;
    uint64_t isr_expands;
    uint64_t elections_seen;
};

struct node {
    struct kb_env *env;
    struct node_config config;
    enum node_state state;
    char *fail_reason;
    uint64_t incarnation;
    uint64_t started_ms;
    struct coord_clock clock; /* read by node_wall_ms */

    struct log_dir *dir; /* identity, lock, checkpoints */
    struct kb_uuid directory_id;
    char *cluster_id; /* NULL = blank */
    bool blank;
    void *founding_job;
    int64_t previous_broker_epoch; /* what the directory said at the start; -1 = none */
    bool clean_start;
    bool same_boot;
    bool fresh_directory;
    uint64_t creations_index;
    struct log_cache *cache; /* tail cache of all logs */
    struct kb_pool *read_pool;
    size_t epoch_saves; /* logs that write their epoch file now */

    struct kb_budget client_budget;  /* client frames */
    struct kb_budget rewrite_budget; /* counts batches that validation jobs have rewritten */
    struct kb_budget data_budget;    /* data-link frames */
    struct kb_budget read_budget;    /* what clients' reads brought into memory */
    struct kb_budget answer_budget;  /* requests in work, answers until they are sent */

    /* links */
    struct kb_map peers; /* id -> struct node_peer */
    LIST_HEAD(, node_link) accepted_links;
    struct kb_listener *peer_listener;
    bool links_stopped;
    uint64_t pinged_ms;
    uint64_t ping_heard_ms; /* of any peer; 0 = never */
    uint64_t peers_index;   /* the furthest that the image of any has got, by their pings */
    struct kb_log_rate link_rate;
    struct meta_levels required_levels; /* of every peer */
    struct node_discovery *discovery;   /* NULL if the voters are configured with their ids */
    struct node_identity *identity;
    const struct node_listener_config *controller_listener;

    struct meta_image *image; /* committed */
    uint64_t configs_changed; /* how often the settings of all topics may have */
    uint64_t broker_epoch;    /* of this incarnation, as replayed; 0 = not registered */
    bool fenced;

    struct node_partition *partitions; /* uthash by key */
    size_t partitions_opening;
    bool caught_up; /* has once replayed its own registration and was unfenced: no longer older than
                       what its clients know */
    bool recovered;
    size_t partitions_creating;
    TAILQ_HEAD(node_line, node_partition) creating_line; /* logs to be made, … */
    struct node_line leaving_line;                       /* … and to go: a few at a time */
    size_t line_running;
    bool refresh_soon; /* a path was freed that one waits for: node_partitions_refresh_all at the
                          next tick */
    uint64_t
        path_taken; /* a former topic's log is where one assigned at this index is to be; 0: none */
    struct kb_log_rate create_rate;
    struct kb_log_rate sequence_rate;
    bool creations_writing;
    uint64_t creations_retry_ms; /* more logs, or a full disk: again then; 0 = no */
    bool disk_full;              /* some log found no space */
    bool disk_stalled;           /* full, or a sync hangs (9.4): as leaders were told */
    uint64_t creations_upto;     /* what is being written … */
    uint64_t
        creations_recorded; /* … and what was: the logs assigned up to this Raft index are made */
    uint64_t creations_ms;  /* not before, while more logs are being made */
    size_t partitions_leaving;
    size_t partitions_closing;
    void (*partitions_closed)(struct node *);
    bool close_failed;
    struct meta_config_entry *static_configs; /* borrows from config */
    size_t static_configs_count;
    bool freeing; /* node_free runs: nothing is sent any more */
    uint64_t link_serial;

    struct node_quorum *quorum;
    struct node_control *control; /* non-NULL while active controller */
    struct node_lifecycle *lifecycle;
    struct node_proposals *proposals;
    struct node_client_table *clients;
    struct coord_runtime *coord;
    struct node_hold_table *holds;
    uint64_t proof_sequence;                   /* of the last ping that asked for a sign of life */
    struct api_creations *creations;           /* broker/api's: topics being created on demand */
    struct api_fetch_sessions *fetch_sessions; /* broker/api's */
    void (*free_fetch_sessions)(struct node *n);
    struct api_producer_ids *producer_ids; /* broker/api's */
    void (*free_producer_ids)(struct node *n);
    struct node_yields *yields;
    struct node_validator *validator;
    struct node_retention *retention;
    struct node_scrub *scrub;
    struct node_storage *storage;
    struct node_watch *watch;
    struct node_counters counters;
    struct node_limit_hits limits[NODE_LIMIT_COUNT_];

    struct kb_timer *tick; /* every 50 ms: lag checks, sessions, retention */
    uint64_t tick_ms;      /* last run, to see standstills (rule 7.3) */
    uint64_t still_ms;     /* when the last one was seen; 0 none */
    node_started_fn *started;
    void *started_arg;
    node_stopped_fn *stopped;
    void *stopped_arg;
};

void node_set_state(struct node *n, enum node_state state);
/* Cannot go on: log, then leave the process (rule 9.3). */
void node_panic_disk(struct node *n, const char *what, int err);
/* The loop stands still, or did at most within_ms ago: what is read now may have been sent before
 * that (rule 7.3). */
bool node_stood_still(struct node *n, uint64_t within_ms);
static inline uint64_t node_now(struct node *n)
{
    return kb_env_now_ms(n->env);
}
/* The wall clock without its jumps, whatever it says once the node has started: by it records and
 * offsets grow old (fault row 48). */
int64_t node_wall_ms(struct node *n);
/* What is deleted for its age must be old by this: the same, or what the wall clock says now if
 * that is earlier. One that was ahead when the node started is set right later. */
int64_t node_due_ms(struct node *n);
/* What is written down to count an age from: the later of both. A clock that was behind when the
 * node started is set right later, and to whoever reads it then it must not look old. */
int64_t node_latest_ms(struct node *n);

#endif
