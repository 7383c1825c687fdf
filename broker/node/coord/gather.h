#ifndef COORD_GATHER_H
#define COORD_GATHER_H

/* Requests that span several shards, or that wait for a shard to load. */

#include "broker/node/coord/runtime.h"

/* A response whose parts come from several shards. The shards are visited in turn: a shard's parts
 * are filled in, and its replayed records are committed before the next shard (rule 6.3). request
 * and body live in the request's arena. */
struct coord_gather {
    const struct coord_type *type;
    int32_t count;
    /* Also confirm that each shard was still the leader after the read (rule 6.10). part must then
     * use coord_find_writable. */
    bool confirm;
    /* Fill in part i of body and set *ret to the shard it read, if any. 0 or -KB_ENOMEM. */
    int (*part)(struct node_request *rq, const struct coord_gather *s, int32_t i,
                struct coord_shard **ret);
    /* The key of part i. NULL: part i belongs to partition i. */
    struct kw_str (*key)(const void *request, int32_t i);
    const void *request;
    void *body;
    coord_result_fn *fail;
    /* Optional. Takes over the request in place of node_request_respond. */
    void (*then)(struct node_request *rq, void *body);
    /* Private. */
    struct coord_gather_part *parts_; /* sorted by shard */
    int32_t next_;
};
/* Copies what, and takes over rq. */
void coord_gather(struct node_request *rq, const struct coord_gather *what);

/* If error says that the key's shard is loading, take over rq and dispatch it again when the shard
 * is active, or after one second (five in a rebalance). A client that gets the error would back off
 * for longer. key points into the request's frame. Returns false when the caller must respond with
 * the error. */
bool coord_wait_for_load(struct node_request *rq, const struct coord_type *type, struct kw_str key,
                         enum kw_error error);

#endif
