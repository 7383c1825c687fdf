#ifndef FEATURES_MIRROR_SOURCE_H
#define FEATURES_MIRROR_SOURCE_H

/* A Kafka client for a mirror's source, over env.h. It connects on demand, with the TLS and SASL
 * settings in the mirror's properties file, and closes connections that are idle. Each user makes
 * its own, so that its requests never wait behind another's. It retries nothing but connecting. */

#include "broker/node/base/state.h"

enum {
    MIRROR_ERROR_BYTES = 512,
    MIRROR_CALL_TIMEOUT_MS = 30000,
    /* What a response may have beyond socket.request.max.bytes, which limits one batch. */
    MIRROR_RESPONSE_SLACK_BYTES = 16 << 20,
};

struct meta_mirror;
struct mirror_source;

/* The strings are copied. bootstrap: HOST:PORT,… cluster_id: what the source must be called, or
 * NULL to keep the first id that it reports. Bad arguments make every call fail. */
struct mirror_source *mirror_source_new(struct node *n, const char *mirror_name,
                                        const char *bootstrap, const char *cluster_id);
/* For a mirror that exists. It follows the mirror's addresses in the image. */
struct mirror_source *mirror_source_of(struct node *n, const struct meta_mirror *m);
/* Cancels all calls. Legal inside a call's done. NULL accepted; returns NULL. */
struct mirror_source *mirror_source_free(struct mirror_source *s);

/* Calls to any broker go to another one from now on, as when its metadata seems stale. */
void mirror_source_rotate(struct mirror_source *s);

/* A number that rises when the client loses a connection, or connects after it had none. While the
 * number stays the same, the source has kept running, so nobody has rebuilt or restored it. */
uint64_t mirror_source_session(const struct mirror_source *s);

/* ---- calls ---- */

enum mirror_result {
    MIRROR_OK,            /* a response arrived; it may hold Kafka errors */
    MIRROR_UNREACHABLE,   /* no connection, a lost one, an unknown broker or no coordinator */
    MIRROR_TIMED_OUT,     /* the request may have been executed */
    MIRROR_BAD_SETTINGS,  /* the properties file or the bootstrap list */
    MIRROR_REFUSED,       /* TLS or the login failed, or the group may not be described */
    MIRROR_UNSUPPORTED,   /* no common version, or that version cannot express the request */
    MIRROR_BAD_RESPONSE,  /* corrupt or too large; its connection was closed */
    MIRROR_OTHER_CLUSTER, /* the cluster id is not the expected one, or is this cluster's */
};

struct mirror_response {
    enum mirror_result result;
    /* Unless MIRROR_OK: the condition and the remedy, in printable ASCII and without secrets. */
    char error[MIRROR_ERROR_BYTES];
    int32_t broker_id;      /* -1 for an address of the bootstrap list */
    uint64_t connection_id; /* with MIRROR_OK: never 0, and new after each reconnect */
    int16_t version;
    const void *message; /* the kw_…_response, which points into frame; NULL unless MIRROR_OK */
    struct kb_block *frame; /* charged to the node's flow.requests */
    /* Private. */
    struct kb_arena arena_;
    uint32_t refs_;
};
/* Keep a response beyond done. It does not depend on its source. */
struct mirror_response *mirror_response_ref(struct mirror_response *r);
/* NULL accepted; returns NULL. */
struct mirror_response *mirror_response_unref(struct mirror_response *r);

enum mirror_target {
    MIRROR_TO_ANY,         /* tries each known address once */
    MIRROR_TO_BROKER,      /* broker_id, which an earlier response must have listed */
    MIRROR_TO_COORDINATOR, /* of group; costs one more round trip */
};

/* One request. The caller sets the first group of members and zeroes the rest. The struct and all
 * that it points to stay valid until done runs or the call is cancelled. */
struct mirror_call {
    enum mirror_target target;
    int32_t broker_id;
    const char *group;
    uint8_t channel; /* each has its own connection to a broker, which serves its calls in order */
    int16_t api_key;
    int16_t version_min; /* the newest version that both sides have within these is used */
    int16_t version_max; /* 0 = the newest of our schema */
    const void *request; /* a kw_…_request */
    /* Optional. Returns the request in place of `request`, just before it is written. It must not
     * call into the source. */
    const void *(*prepare)(struct mirror_call *call, int16_t version);
    /* The time for connecting, waiting and the response; 0 = MIRROR_CALL_TIMEOUT_MS. The deadline
     * is extended while a response arrives on the call's connection. */
    uint32_t timeout_ms;
    /* Runs once, in a later event. The response is borrowed. The call may be sent again or freed.
     * A call that fails takes some time, so a retry needs no pause. */
    void (*done)(struct mirror_call *call, struct mirror_response *response);
    void *arg;
    /* Private. */
    struct mirror_job *job_;
};
void mirror_call_send(struct mirror_source *s, struct mirror_call *call);
/* done will not run. Accepts a zeroed or finished call. */
void mirror_call_cancel(struct mirror_call *call);
static inline bool mirror_call_pending(const struct mirror_call *call)
{
    return call->job_ != NULL;
}

/* ---- metadata ----
 * What the Metadata responses to this source's calls said; it is updated before their done runs.
 * Every new connection also learns the brokers. Results are valid until the next event. A Metadata
 * request must clear allow_auto_topic_creation. */

struct mirror_source_broker {
    int32_t id;
    char *host;
    uint16_t port;
};
struct mirror_source_partition {
    int32_t leader; /* -1 = none */
    int32_t leader_epoch;
};
struct mirror_source_topic {
    const char *name;
    struct kb_uuid id; /* zero if the source has no topic ids, or with an error */
    int16_t error;     /* a kw_error */
    int32_t partitions_count;
    struct mirror_source_partition *partitions; /* by index */
};

/* NULL before the first connection. Only letters, digits and "-_.". */
const char *mirror_source_cluster_id(const struct mirror_source *s);
/* The user name of the mirror's login; NULL without a password, or before the first call. */
const char *mirror_source_user(const struct mirror_source *s);
const struct mirror_source_broker *mirror_source_brokers(const struct mirror_source *s,
                                                         size_t *ret_count);
/* NULL if no response has named it since the last one about all topics. */
const struct mirror_source_topic *mirror_source_topic(const struct mirror_source *s,
                                                      const char *name);
/* Leader -1 if it is unknown. */
struct mirror_source_partition mirror_source_leader(const struct mirror_source *s,
                                                    const char *topic, int32_t partition);

#endif
