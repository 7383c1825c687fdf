#ifndef FEATURES_TIER_LOAD_H
#define FEATURES_TIER_LOAD_H

/* Downloads manifests, footers and batches, and verifies them. Nothing here is cached. The broker
 * must have a bucket.
 *
 * A load is a child task, which ends with its callback. Arguments are copied. Corrupt bytes are
 * downloaded again, as node_tier_attempt says. Other failures are the caller's to retry. A result
 * is 0, -KB_ECORRUPT, -KB_ENOENT, -KB_EUNSUPPORTED (a later format) or -KB_EIO (the bucket failed).
 * A child of node_root_task serves a request, so it counts as a client's download.
 */

#include "broker/node/task/calls.h"
#include "replication/tier/object.h"

/* With result 0 the callee owns the contents of *m, and releases them. Otherwise m is NULL. */
typedef void node_tier_manifest_fn(void *arg, int result, struct tier_manifest *m);
struct node_tier_load *node_tier_load_manifest(struct node_task *parent, const char *name,
                                               node_tier_manifest_fn *fn, void *arg);
struct node_tier_load *node_tier_load_page(struct node_task *parent, const struct tier_entry *page,
                                           node_tier_manifest_fn *fn, void *arg);

/* Likewise for *f. */
typedef void node_tier_footer_fn(void *arg, int result, struct tier_footer *f);
struct node_tier_load *node_tier_load_footer(struct node_task *parent,
                                             const struct tier_entry *object,
                                             node_tier_footer_fn *fn, void *arg);

/* Completes an entry as tier_footer_describe does. e is borrowed, and NULL after an error. */
typedef void node_tier_entry_fn(void *arg, int result, const struct tier_entry *e);
struct node_tier_load *node_tier_load_entry(struct node_task *parent,
                                            const struct tier_entry *object, node_tier_entry_fn *fn,
                                            void *arg);

/* With result 0 the callee owns the only reference to the block, which holds exactly the chunks. */
typedef void node_tier_chunks_fn(void *arg, int result, struct kb_block *batches);
/* The block is charged to budget (may be NULL) from now on, also above its limit. */
struct node_tier_load *node_tier_load_chunks(struct node_task *parent, const struct tier_footer *f,
                                             size_t first, size_t count, struct kb_budget *budget,
                                             node_tier_chunks_fn *fn, void *arg);

/* The downloads of one range. Zero-initialize to start. */
struct node_tier_attempts {
    unsigned count;
    uint32_t crc;
    bool differ;
};
/* Takes what a download's bytes were parsed to, and returns the result; -KB_EAGAIN: download again.
 * An object is corrupt only if the same bytes arrive three times. Otherwise the transfer has
 * failed. */
int node_tier_attempt(struct node *n, struct node_tier_attempts *a,
                      const struct kb_bucket_result *r, int result);
/* The result says that the object is missing or corrupt. */
bool node_tier_is_damage(int result);

/* The cause of a failure, for a message after the object's name. Valid during the callback. */
const char *node_tier_load_why(const struct node *n, int result);

#endif
