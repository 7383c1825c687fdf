#ifndef API_FETCH_SESSION_H
#define API_FETCH_SESSION_H

#include <uthash.h>

#include "broker/api/internal.h"
#include "broker/node/request/client.h"

/* Fetch sessions (KIP-227): what a consumer asked for is remembered, requests name only changes,
 * answers leave out what has not changed. The cache is bounded in sessions and in bytes. When it is
 * full, a new session evicts only idle ones and old, smaller ones; otherwise its client goes on
 * with full requests. */

enum {
    FETCH_SESSION_PARTITIONS_MAX = 10000, /* of one session; larger requests get no session */
    FETCH_SESSION_PROTECTED_MS = 120000,
};

struct fetch_partition {
    struct kb_uuid topic_id;
    struct kw_str topic; /* owned; null when the session uses topic ids */
    int32_t index;
    int32_t current_leader_epoch;
    int32_t last_fetched_epoch;
    int64_t offset;
    int32_t max_bytes;
    /* As last answered. */
    int64_t sent_hw;
    int64_t sent_log_start;
    TAILQ_ENTRY(fetch_partition) order;
    UT_hash_handle hh;
    uint8_t key[20];
};

struct fetch_session {
    int32_t id; /* 0 = only for this request */
    int32_t epoch;
    char *principal; /* of a cached session: nobody else may use or close it */
    bool uses_ids;
    bool incremental; /* this request was */
    bool in_use;      /* a request is being answered */
    bool dropped;     /* free it when that one is done */
    uint64_t created_ms;
    uint64_t used_ms;
    size_t count;
    size_t bytes;
    size_t charged_bytes;        /* to the budget of answers: of one that is not kept */
    struct fetch_partition *map; /* of named topics: keyed by position; see key */
    TAILQ_HEAD(, fetch_partition) partitions; /* in answering order */
    TAILQ_ENTRY(fetch_session) lru;
    UT_hash_handle hh;
};

/* The session this request belongs to, updated by it: KW_NONE and *ret (an in-use session: give it
 * back with fetch_session_done), or the top-level error; KW_UNKNOWN_SERVER_ERROR: it asks for more
 * than one request may, and is to be rejected. */
enum kw_error fetch_session_open(struct node_request *rq, const struct kw_fetch_request *req,
                                 struct fetch_session **ret);
void fetch_session_done(struct node *n, struct fetch_session *s);
/* A partition that gave data goes to the end, so that others come first next time. */
void fetch_session_rotate(struct fetch_session *s, struct fetch_partition *p);

#endif
