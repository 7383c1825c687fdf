#ifndef API_SHARE_FETCH_PRIVATE_H
#define API_SHARE_FETCH_PRIVATE_H

/* A ShareFetch request in progress. ShareAcknowledge runs as one that fetches nothing. */

#include "broker/api/leader_wait.h"
#include "broker/api/share/share_fetch.h"
#include "broker/node/request/pressure.h"
#include "broker/node/share/session.h"

struct share_fetch_item {
    struct node_share_op share; /* first */
    struct share_fetch *fetch;
    struct share_key key;
    struct node_fetch_wait wait;
    struct share_acks acks;
    bool in_session; /* the session fetches this partition */
    bool in_request;
    bool quiet; /* the last read found nothing, and the partition has had no event since */
    enum kw_error error;
};

/* Lives in the request's arena. */
struct share_fetch {
    struct node_read_op read; /* first */
    struct node_request *rq;
    struct kw_share_fetch_request req;
    struct api_leader_wait leaders;
    enum kw_error error; /* of the whole request */
    const char *error_text;
    uint32_t lock_ms;
    struct share_fetch_item *items; /* sorted by key */
    size_t count;
    size_t charged_bytes; /* the acquired records, until the connection has them */
    size_t first;         /* the item that each round reads first */

    enum {
        SHARE_FETCH_READING,    /* in a round over the items */
        SHARE_FETCH_WAITING,    /* for records */
        SHARE_FETCH_COMMITTING, /* the request acquires no more records */
    } state;
    struct node_waiting waiting;
    uint64_t metadata_index; /* at the last round */
    uint64_t deadline_ms;    /* of the wait, or of the commit */
    bool measuring;          /* rounds acquire nothing until min_bytes are there */
    /* Of the current round. */
    struct share_fetch_round {
        size_t done; /* items */
        size_t bytes;
        int32_t records;
        bool all; /* the round also reads the quiet partitions */
        bool failed;
        bool more;  /* a read left records behind */
        bool stale; /* an item may have changed since it was read */
        bool retry; /* a read failed for a passing reason */
        bool no_memory;
        bool read_pending;
        bool in_loop;
    } round;
};

/* ---- share_fetch_request.c ---- */

/* KW_NONE if the client may read the partition and this broker leads it. */
enum kw_error share_fetch_check(const struct share_fetch_item *it);

/* ---- share_fetch.c ---- */

/* Take over the request, whose items have their partitions, and apply its acknowledgements. */
void share_fetch_begin(struct share_fetch *f);
/* Then fetch the items of the session and respond. Without any, respond after wait_ms. */
void share_fetch_run(struct share_fetch *f, int32_t wait_ms);
/* Free what the arena does not. */
void share_fetch_release(struct share_fetch *f, bool delivered);

/* ---- share_fetch_response.c ---- */

/* Releases f and ends the request. */
void share_fetch_respond(struct share_fetch *f);

#endif
