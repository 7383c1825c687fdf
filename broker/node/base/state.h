#ifndef NODE_BASE_STATE_H
#define NODE_BASE_STATE_H

/* The values that all layers of a node share. Every layer may read them; each has one writer. See
 * broker/node/README.md for the layers. */

#include "broker/node/base/clock.h"
#include "broker/node/base/config.h"
#include "broker/node/base/dirs.h"
#include "broker/node/base/limits.h"
#include "coordinator/common/clock.h"
#include "coordinator/metadata/controller.h"
#include "coordinator/metadata/image.h"
#include "coordinator/metadata/query.h"
#include "coordinator/metadata/topic_config.h"
#include "coordinator/raft/raft.h"
#include "proto/base/arena.h"
#include "proto/base/assert.h"
#include "proto/base/err.h"
#include "proto/base/histogram.h"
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

#define NODE_OFFSETS_TOPIC "__consumer_offsets"
enum {
    NODE_TICK_MS = 50,
    NODE_PEER_HEADER_BYTES_MAX = 4 << 20, /* protobuf part of a peer frame */
    NODE_PEER_FRAME_BYTES_MAX = 64 << 20, /* with payload; answers to fetches may be larger */
    NODE_PEER_RPCS_MAX = 4096,            /* unanswered requests per link */
    NODE_COMMAND_BYTES_MAX = 8 << 20,     /* a client's request for the controller: control links
                                             carry it */
    NODE_BROKERS_MAX = 256,
    NODE_TIMED_APIS = 96,      /* above Kafka's highest API key */
    NODE_DISK_RETRY_MS = 1000, /* after a full disk */
    NODE_VOTERS_MAX = RAFT_VOTERS_MAX,
    NODE_FETCH_PARTITION_BYTES = 1 << 20, /* follower fetch: per partition */
    NODE_FETCH_BYTES = 8 << 20,           /* follower fetch: per answer */
    NODE_FETCH_WAIT_MS = 500,
    NODE_RAFT_APPEND_BYTES = 1 << 20,
    NODE_SNAPSHOT_CHUNK_BYTES = 256 << 10,
};

/* Counters for status and metrics. */
struct node_counters {
    uint64_t requests;
    uint64_t requests_rejected;
    uint64_t failed_logins; /* by SASL, of clients and nodes */
    uint64_t denials;
    uint64_t produce_bytes;
    uint64_t produce_records;
    uint64_t fetch_bytes;
    uint64_t remote_fetch_bytes; /* downloaded for consumers of tiered topics */
    uint64_t remote_read_errors; /* such downloads that failed */
    uint64_t corrupt_downloads;  /* of any kind, also if the next attempt succeeded */
    uint64_t client_appends;     /* as leader or follower; all but a mirror's */
    uint64_t isr_shrinks;
    uint64_t isr_expands;
    uint64_t elections_seen;
    uint64_t unclean_elections; /* committed while this node was the active controller */
    struct kb_histogram request_times[NODE_TIMED_APIS]; /* by API key */
    struct kb_histogram failover_times; /* seen as active controller, so each counts once */
};

struct node {
    /* Set by node.c while the node starts. */
    struct kb_env *env;
    struct node_config config;
    const struct node_listener_config *controller_listener;
    struct meta_config_entry *static_configs; /* borrows from config */
    size_t static_configs_count;
    uint64_t incarnation; /* known only to nodes, which identify each other by it */
    uint64_t process_id;  /* identifies this incarnation to anybody else */
    uint64_t started_ms;
    struct node_dir *dirs; /* the metadata directory first */
    size_t dirs_count;
    struct kb_uuid directory_id; /* of the metadata directory, which identifies a voter */
    bool dirs_recorded;          /* a restart would know all their ids, so they may be registered */
    struct log_saturation_group saturation_group;
    struct log_cache *cache; /* tail cache of all logs */
    struct kb_pool *read_pool;
    /* Call when a write or sync has failed. The directory goes offline. If the node cannot do
     * without it, the broker hands over and exits later (rule 9.3). */
    void (*disk_failed)(struct node_dir *d, int error);
    bool freeing; /* node_free runs: nothing is sent any more */

    /* Written by base/. */
    enum node_state state;
    uint64_t tick_ms;             /* last tick, to see standstills (rule 7.3) */
    uint64_t still_ms;            /* when a tick last found a standstill; 0 = never */
    uint64_t paused_ms;           /* read by node_paused_ms */
    uint64_t resumed_ms;          /* read by node_resumed_ms */
    uint64_t last_pause_ms;       /* the length of the longest recent pause, ... */
    uint64_t last_pause_until_ms; /* ... which counts as recent until then */
    struct node_limit_hits limits[NODE_LIMIT_COUNT_];
    struct node_notice *notices; /* oldest first */
    struct node_expiry *expiries;

    /* Written by quorum/. */
    struct meta_image *image; /* committed */
    char *cluster_id;         /* NULL = blank */
    bool blank;

    /* Written by request/. */
    LIST_HEAD(, node_request) requests; /* all, with or without a connection */

    /* Written by lifecycle/. */
    uint64_t broker_epoch; /* of this incarnation, as replayed; 0 = not registered */
    bool fenced;
    bool caught_up; /* has once replayed its own registration and was unfenced: no longer older than
                       what its clients know */
    /* When the last heartbeat was sent that the controller acknowledged as unfenced (rule 3.7). */
    uint64_t heartbeat_ms;
    uint64_t looked_dead_ms; /* private to timeouts.c */
    bool awaits_followers;   /* a stop has begun, and waits for the followers (rule 4.16) */

    /* Accounting, by any layer. */
    struct kb_flow flow;                /* the memory of clients */
    struct kb_budget data_budget;       /* data-link frames */
    struct kb_budget background_budget; /* tasks and their indexes; the limit is for each task */
    struct kb_budget rewrite_budget;    /* counts batches that validation jobs have rewritten */
    struct node_counters counters;
    struct kb_log_rate link_rate; /* of warnings about bad peer messages */

    /* Private state, from the lowest layer up. Only its owner sees the definition. */
    struct node_agreement *agreement;
    struct node_defaults *defaults;
    struct node_hold_table *holds;
    struct node_controller_settings *controller_settings; /* NULL before the first registration */
    struct node_network *network;
    struct node_identity *identity;
    struct node_quorum *quorum;
    struct node_control *control; /* non-NULL while active controller */
    struct node_tasks *tasks;     /* NULL until it is needed */
    struct node_replicas *replicas;
    struct node_upkeep *upkeep;
    struct node_lifecycle *lifecycle;
    struct node_client_table *clients;
    struct coord_runtime *coord;
    struct node_transactions *transactions;
    struct node_share_groups *share_groups;
    struct node_watch *watch;
    struct node_directories *directories;
    struct node_process *process;
    struct api_state *api;
    void (*api_free)(struct node *n);

    /* The same for features. Each is NULL until it is needed, and the core never uses it. */
    struct node_tier_cache *tier_cache;
    struct node_tier *tier;
    struct node_tier_copies *tier_copies;
    struct node_tier_pins *tier_pins;
    struct node_backups *backups;
    struct node_restores *restores;
    struct mirror_loads *mirror_loads;
    struct node_mirrors *mirrors;
    struct node_mirror_sync *mirror_sync;
};

/* Call every NODE_TICK_MS. Returns for how many ms the loop was paused, or 0 (rule 7.3). */
uint64_t node_clock_tick(struct node *n, uint64_t now_ms);
/* A listener is open. If it was to take any free port, that port is advertised from now on. */
void node_listener_bound(struct node *n, const struct node_listener_config *config,
                         const struct kb_listener *bound);
void node_set_state(struct node *n, enum node_state state);
/* Cannot go on: log, then leave the process (rule 9.3). */
void node_panic_disk(struct node *n, const char *what, int err);
/* The loop stands still, or did at most within_ms ago: what is read now may have been sent before
 * that (rule 7.3). */
bool node_stood_still(struct node *n, uint64_t within_ms);
/* For how long the loop has been paused in all. node_now minus this never falls. */
uint64_t node_paused_ms(struct node *n);
/* When the last pause ended that was long enough to make the peers seem silent; 0: never. */
uint64_t node_resumed_ms(struct node *n, uint64_t now_ms);
/* The open metadata directory. */
static inline struct log_dir *node_metadata_store(const struct node *n)
{
    return n->dirs[0].store;
}
/* Whether a stop is moving the leaders away, so that a fetch should not wait here. Before that, an
 * immediate response would only make the consumer ask this broker again. */
static inline bool node_is_leaving(const struct node *n)
{
    return n->state == NODE_STOPPING && !n->awaits_followers;
}
static inline uint64_t node_now(struct node *n)
{
    return kb_env_now_ms(n->env);
}

#endif
