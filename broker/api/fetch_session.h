#ifndef API_FETCH_SESSION_H
#define API_FETCH_SESSION_H

#include <uthash.h>

#include "broker/api/internal.h"
#include "broker/node/partition/partition.h"
#include "broker/node/request/client.h"

/* Fetch sessions (KIP-227): what a consumer asked for is remembered, requests name only changes,
 * answers leave out what has not changed. The cache is bounded in sessions and in bytes. When it is
 * full, a new session evicts only idle ones, old and smaller ones, and those of a client that has
 * most of the cache; otherwise its client goes on with full requests.
 *
 * Each partition of a session is either due or quiet. A fetch reads only those that are due. A
 * quiet one had nothing to report at its last read, and has a registered wait that makes it due
 * again.
 *
 * Most clients open no session, and name all partitions in each request. The session of such a
 * request is kept for the next one of its connection, in which only the changed partitions become
 * due. Those sessions use what the others leave of the cache, and their loss costs only time. */

enum {
    FETCH_SESSION_PARTITIONS_MAX = 10000, /* of one session; larger requests get no session */
    FETCH_SESSION_PROTECTED_MS = 120000,
};

struct fetch_key {
    struct kb_uuid topic_id; /* a hash of the name, if the session uses names */
    int32_t index;
};

struct fetch_partition {
    struct node_fetch_wait wait; /* first */
    struct fetch_session *session;
    struct fetch_item *item; /* what the current round has read of a due partition, or NULL */
    struct fetch_key key;
    int32_t current_leader_epoch;
    int32_t last_fetched_epoch;
    int32_t max_bytes;
    int64_t offset;
    /* As last answered. */
    int64_t sent_hw;
    int64_t sent_last_stable;
    int64_t sent_log_start;
    TAILQ_ENTRY(fetch_partition) order; /* while it is due */
    struct fetch_partition *next_named; /* in the last full request */
    uint32_t named_in;                  /* the number of the last full request that had it */
    UT_hash_handle hh;
    int32_t topic_size;
    bool due;
    char topic[]; /* not terminated */
};

struct fetch_session {
    struct node_close_watch watch; /* first; registered while it may be kept for its connection */
    struct node *node;
    uint64_t connection;
    uint32_t client_hash; /* of what else decides the response for a partition */
    int32_t id;           /* 0 = the client knows of no session */
    int32_t epoch;
    /* Of a cached session, with its own strings. No other principal may use or close it. */
    struct node_sender owner;
    uint32_t application;
    bool uses_ids;
    bool incremental; /* this request was */
    bool in_use;      /* a request is being answered */
    bool dropped;     /* that request must not wait, and the session ends with it */
    /* Set by that request. Runs when a partition may have changed, or the session is dropped. */
    void (*on_change)(void *arg);
    void *arg;
    struct fetch_scan { /* when all partitions last became due */
        uint64_t at_ms;
        uint64_t metadata_index;
        uint64_t connection;
        int8_t isolation_level;
        uint32_t roles_hash;
    } scan;
    uint64_t created_ms;
    uint64_t used_ms;
    size_t count;
    size_t bytes;
    size_t charged_bytes; /* to the budget of answers: of one that is not kept */
    struct fetch_partition *map;
    struct fetch_partition *first_named; /* in the last full request */
    uint32_t full_requests;
    TAILQ_HEAD(, fetch_partition) due; /* in answering order */
    TAILQ_ENTRY(fetch_session) lru;
    UT_hash_handle hh;
};

/* Null if the session uses topic ids. */
static inline struct kw_str fetch_partition_topic(const struct fetch_partition *p)
{
    return p->session->uses_ids ? kw_str_null() : (struct kw_str){p->topic, p->topic_size};
}

/* Follows a request's partitions through the session that is kept for its connection. It is valid
 * during one event. */
struct fetch_cursor {
    const struct fetch_session *session; /* NULL if none is kept */
    struct fetch_partition *expected;
    struct kb_uuid topic_id;
};
struct fetch_cursor fetch_cursor_of(struct node_request *rq);
void fetch_cursor_enter(struct fetch_cursor *c, const struct kw_fetch_request_topic *t);
/* Whether this partition of that topic is quiet, and is requested as before. */
bool fetch_cursor_is_quiet(struct fetch_cursor *c, const struct kw_fetch_request_partition *q);

/* The session this request belongs to, updated by it: KW_NONE and *ret (an in-use session: give it
 * back with fetch_session_done), or the top-level error; KW_UNKNOWN_SERVER_ERROR: it asks for more
 * than one request may, and is to be rejected. */
enum kw_error fetch_session_open(struct node_request *rq, const struct kw_fetch_request *req,
                                 struct fetch_session **ret);
void fetch_session_done(struct node *n, struct fetch_session *s);
/* A partition that gave data goes to the end, so that others come first next time. */
void fetch_session_rotate(struct fetch_session *s, struct fetch_partition *p);
/* p must be due, and its wait registered. */
void fetch_session_set_quiet(struct fetch_session *s, struct fetch_partition *p);
/* Before each round of reads: makes all partitions due after a change that wakes none of them. */
void fetch_session_refresh(struct fetch_session *s, const struct node_request *rq);

#endif
