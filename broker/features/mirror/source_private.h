#ifndef FEATURES_MIRROR_SOURCE_PRIVATE_H
#define FEATURES_MIRROR_SOURCE_PRIVATE_H

/* Shared by the files of the Kafka client. Events only change state and wake the source. Its timer
 * then sends what can be sent, and runs at most one caller's done, as its last act. */

#include "broker/features/mirror/settings.h"
#include "broker/features/mirror/source.h"
#include "broker/node/task/retry.h"
#include "proto/client/handshake.h"

/* For "%.*s" of the source's text. */
#define MIRROR_TEXT(s) ((s).size < 200 ? (int)(s).size : 200), ((s).data != NULL ? (s).data : "")

enum mirror_connection_state {
    MIRROR_CLOSED,
    MIRROR_OPENING, /* TCP, TLS, ApiVersions, the login, and the check of the cluster id */
    MIRROR_READY,
    MIRROR_RENEWING, /* logs in again before its session ends (KIP-368) */
};

struct mirror_connection;
typedef void mirror_step_fn(struct mirror_connection *c, struct mirror_response *response);

/* A connection has at most one request in flight, because a Kafka broker serves no more at a
 * time. */
struct mirror_connection {
    struct mirror_source *source;
    TAILQ_ENTRY(mirror_connection) entries;
    struct mirror_address address;
    uint8_t channel;
    enum mirror_connection_state state;
    struct kb_conn *conn; /* NULL while closed */
    /* The settings that conn was opened with; NULL while closed. */
    struct mirror_settings *settings;
    uint64_t id; /* of conn */
    struct kcl_handshake handshake;
    struct kw_request_header header; /* of the last request */
    mirror_step_fn *step;            /* takes the response; NULL = none is awaited */
    uint64_t deadline_ms;            /* of that response */
    /* How much of the response had arrived when the deadline was last extended. */
    size_t arrived_bytes;
    uint64_t used_ms;
    struct node_retry retry; /* the connection stays closed until the retry is due */
};

/* A call in progress. */
struct mirror_job {
    struct mirror_source *source;
    struct mirror_call *call;
    TAILQ_ENTRY(mirror_job) entries;
    uint64_t deadline_ms;
    bool to_any;          /* as is the FindCoordinator that precedes a call to a coordinator */
    size_t first_address; /* with to_any */
    size_t attempts;
    int32_t broker_id;
    struct mirror_connection *connection; /* NULL until it is routed, and once it is finished */
    bool sent;
    bool all_topics;                 /* the call is a Metadata request for all topics */
    struct mirror_response *failure; /* the most telling one among the addresses tried */
    /* Set when the call is finished; `done` then runs at deadline_ms. */
    struct mirror_response *response;
};

struct mirror_source {
    struct node *node;
    char *client_id;
    char *path;   /* of its properties file; NULL = there can be none */
    char *remedy; /* "PATH", or how to provide that file, for messages */
    char *bootstrap;
    uint64_t mirror_id;               /* whose addresses it follows; 0 = none */
    char *remembered;                 /* the mirror's source_brokers */
    struct mirror_address *addresses; /* of the bootstrap list, then those; NULL = bad arguments */
    size_t bootstrap_count, addresses_count;
    uint64_t session;
    struct kb_timer *timer;
    TAILQ_HEAD(, mirror_job) jobs; /* oldest first */
    TAILQ_HEAD(, mirror_connection) connections;
    size_t any_address; /* counts through the addresses, then the brokers */
    bool searching;     /* the last attempt to reach any broker failed */
    uint64_t rotated_ms;
    uint64_t opened_count; /* connections */

    struct mirror_settings *settings; /* NULL until they are loaded */
    struct mirror_load *load;
    uint64_t fingerprint;
    uint64_t loaded_ms;

    char *cluster_id;
    struct mirror_source_broker *brokers;
    size_t brokers_count;
    struct mirror_topic_entry *topics;
    size_t topics_bytes;
};

/* ---- source.c ---- */

void mirror_source_wake(struct mirror_source *s);
/* A new response that reports a failure. */
struct mirror_response *mirror_failure(enum mirror_result result, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* The connection has just been closed. failure is borrowed. */
void mirror_source_lost(struct mirror_connection *c, bool was_ready,
                        struct mirror_response *failure);

/* ---- connection.c ---- */

/* The source's settings must be usable. */
void mirror_connection_open(struct mirror_connection *c);
/* Without telling the source. Accepts a closed one. */
void mirror_connection_close(struct mirror_connection *c);
/* Close it, back off, and tell the source why. The message gets the address as a prefix. */
void mirror_connection_fail(struct mirror_connection *c, enum mirror_result result,
                            const char *format, ...) __attribute__((format(printf, 3, 4)));
/* 0, or negative if this version cannot express the request. The caller sets deadline_ms. */
int mirror_connection_send(struct mirror_connection *c, int16_t api_key, int16_t version,
                           const void *request, mirror_step_fn *step);
/* Of a ready connection without a request in flight. */
void mirror_connection_renew(struct mirror_connection *c);

/* ---- source_metadata.c ---- */

/* Whether it is safe in a path and a log line, as topic names are. */
bool mirror_name_is_plain(struct kw_str text);
/* False: the response is not from the expected cluster, and the connection has failed. */
bool mirror_metadata_take(struct mirror_connection *c, const struct kw_metadata_response *m);
void mirror_metadata_forget_brokers(struct mirror_source *s);
void mirror_metadata_forget_topics(struct mirror_source *s);
void mirror_metadata_free(struct mirror_source *s);

#endif
