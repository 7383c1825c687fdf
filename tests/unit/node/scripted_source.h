#ifndef TESTS_NODE_SCRIPTED_SOURCE_H
#define TESTS_NODE_SCRIPTED_SOURCE_H

/* A Kafka broker that a test controls, and one simulated node that can mirror it. The broker is
 * "kafka:9092" and has the topic "orders" with one partition. It declines fetch sessions, and like
 * Kafka it sends no offsets with an error. */

#include "broker/features/mirror/mirror.h"
#include "coordinator/metadata/mirror/mirror.h"
#include "proto/sasl/server.h"
#include "tests/sim/sim_solo.h"

#define SCRIPTED_ADDRESS "kafka:9092"
#define SCRIPTED_FILE "/mirrors/old.properties"
enum { SCRIPTED_BATCHES_MAX = 256, SCRIPTED_CANNED_MAX = 8 };

/* A further API, which always gets the same response. */
struct scripted_canned {
    int16_t api_key, version_max;
    const void *response; /* NULL: this entry is not used */
};

struct scripted_source {
    struct sim_solo solo;
    struct sim_host *host; /* the broker's */
    /* The test may change these at any time. */
    const char *cluster_id;
    const char *advertised_host;
    struct kb_uuid topic_id; /* zero: the topic does not exist */
    int16_t fetch_version_max;
    int32_t leader_epoch;
    int64_t start, end;
    int64_t high_watermark_lag;
    int16_t fetch_error;
    int32_t throttle_time_ms;
    const char *delete_retention_ms; /* NULL: the topic is not compacted */
    bool silent;
    bool copies_acls;     /* for scripted_mirror */
    const char *password; /* of the PLAIN user "mirror"; NULL = no SASL */
    int64_t session_ms;
    struct kb_block *batches[SCRIPTED_BATCHES_MAX];
    size_t batches_count;
    struct scripted_canned canned[SCRIPTED_CANNED_MAX];
    /* May change a response frame, which begins with its size. */
    void (*tamper)(struct scripted_source *s, int16_t api_key, struct kb_buf *frame);
    void *arg;
    /* What it has seen. */
    uint32_t accepted, logins, fetches;
    uint64_t sent_bytes;     /* of records */
    uint32_t sessions_asked; /* fetches that asked for a new session */
    int32_t last_fetched_epoch;
    /* Private. */
    struct kb_env *env_;
    struct kb_listener *listener_;
    LIST_HEAD(, scripted_client) clients_;
};

/* The node runs afterwards, and has no mirror yet. */
void scripted_begin(struct scripted_source *s, uint64_t seed);
void scripted_end(struct scripted_source *s);
void scripted_run_for(struct scripted_source *s, uint64_t ms);
void scripted_disconnect(struct scripted_source *s);
/* A batch at the end of the log, with records of this size. */
void scripted_produce(struct scripted_source *s, int32_t records, size_t value_bytes);
/* Remove the batches that begin in [from, to). */
void scripted_remove(struct scripted_source *s, int64_t from, int64_t to);

/* Create the mirror "old" and its copy of the topic. retention_ms: its delete.retention.ms, which
 * makes it compacted, or NULL. */
void scripted_mirror(struct scripted_source *s, uint64_t throttle_bytes, const char *retention_ms);
/* One of the commands without arguments, `failover` of everything, or `resume` of the topic. */
void scripted_command(struct scripted_source *s, int action);
const struct meta_partition *scripted_metadata(const struct scripted_source *s);
/* NULL until the node leads it. */
struct node_partition *scripted_copy(const struct scripted_source *s);

#endif
