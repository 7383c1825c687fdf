#ifndef FEATURES_TIER_CACHE_PRIVATE_H
#define FEATURES_TIER_CACHE_PRIVATE_H

#include "broker/node/base/state.h"
#include "broker/features/tier/cache.h"
#include "broker/features/tier/load.h"
#include "broker/features/tier/share.h"

enum {
    CACHE_PENDING = 1,     /* a download runs; cache_continue follows it */
    CACHE_IDLE_MS = 15000, /* what nobody uses for so long is dropped */
};

struct node_tier_cache {
    struct node *node;
    struct kb_timer *timer;
    uint64_t timer_ms;          /* when it fires, if it is armed */
    struct kb_budget responses; /* the copies and evicted extents that only responses keep */
    struct cache_failures *failures;
    struct cache_index *index;
    struct cache_extents *extents;
    struct cache_misses *misses;
    struct cache_searches *searches;
};

/* ---- cache.c ---- */

/* NULL, with a notice, if this broker has no bucket. */
struct node_tier_cache *cache_of(struct node_partition *p);
/* NULL if this broker has no such replica. */
struct node_partition *cache_partition_of(struct node *n, const struct node_partition_key *key);
/* Start what can start now. */
void cache_continue(struct node_tier_cache *c);
/* The same from a timer, at the latest after delay_ms. */
void cache_continue_in(struct node_tier_cache *c, uint64_t delay_ms);

/* ---- cache_failures.c: pauses, logs and reports downloads that fail ---- */

struct cache_failures *cache_failures_new(struct node *n);
void cache_failures_free(struct cache_failures *f);
/* Call with the result of every download. Only the name and the range of `what` are read. */
void cache_failures_note(struct cache_failures *f, const struct tier_entry *what, int result,
                         const struct node_partition_key *key);
/* The last error while downloads of this name must pause; otherwise 0. */
int cache_failures_pause(const struct cache_failures *f, const char *name);
/* The last download of this name has failed. */
bool cache_failures_has(const struct cache_failures *f, const char *name);
/* Forget old failures. Returns whether any remain. */
bool cache_failures_expire(struct cache_failures *f);

/* ---- cache_index.c: manifests, pages and footers ---- */

/* A place on the way from a partition's manifest to a footer. Each step needs only one download, so
 * a cursor advances however small the cache is. */
struct cache_cursor {
    struct node_partition_key key;
    enum tier_kind kind;
    struct tier_entry entry; /* of a manifest, only the name, range and largest timestamp */
};
/* At the committed manifest. False if the partition has none. */
bool cache_cursor_init(struct node *n, const struct node_partition_key *key,
                       struct cache_cursor *ret);
void cache_cursor_descend(struct cache_cursor *at, const struct tier_entry *entry);

struct cache_listing {
    struct tier_manifest manifest; /* or page */
    struct tier_footer footer;
};
struct cache_index *cache_index_new(struct node_tier_cache *c);
void cache_index_set_limit(struct cache_index *x, size_t limit_bytes);
void cache_index_free(struct cache_index *x);
/* What the cursor is at, borrowed for this event. 0, CACHE_PENDING or an error of load.h. */
int cache_index_get(struct cache_index *x, const struct cache_cursor *at,
                    const struct cache_listing **ret);
/* The same for the footer of the object with this offset. Moves the cursor towards it. */
int cache_index_locate(struct cache_index *x, struct cache_cursor *at, int64_t offset,
                       const struct tier_footer **ret);
/* Whether downloads that nobody waits for should be left out. */
bool cache_index_is_busy(const struct cache_index *x, const struct node_partition_key *key);
/* Drop what is idle or exceeds the limit. Returns whether anything remains. */
bool cache_index_trim(struct cache_index *x);
size_t cache_index_bytes(const struct cache_index *x);

/* ---- cache_extents.c: batches ---- */

/* One download: all batches of an offset range. It needs no footer to be served. */
struct cache_extent {
    int64_t start_offset, end_offset;
    struct kb_view batches;
    struct log_aborted aborted;
    bool ready;
    bool ahead; /* nobody had asked for it */
    /* Private to cache_extents.c. */
    struct cache_extents *owner;
    struct cache_partition *partition;
    char object[TIER_NAME_SIZE];
    struct node_tier_load *load;
    struct kb_block *block;
    size_t charged_bytes;
    uint64_t used_ms;
    bool unread;
    TAILQ_ENTRY(cache_extent) by_offset, by_use;
};
struct cache_extents *cache_extents_new(struct node_tier_cache *c);
/* What exceeds it is evicted, once its readers have had their time. */
void cache_extents_set_limit(struct cache_extents *x, size_t limit_bytes);
void cache_extents_free(struct cache_extents *x);
/* NULL if no extent has this offset. */
struct cache_extent *cache_extent_find(struct cache_extents *x,
                                       const struct node_partition_key *key, int64_t offset);
/* A reader has taken its batches up to next_offset. */
void cache_extent_used(struct cache_extent *e, int64_t next_offset);

/* The block of its batches, borrowed, if a response may refer to it. NULL: copy them. A client that
 * does not read its response keeps the whole block, so one extent at a time is shared. */
struct kb_block *cache_extent_share(struct cache_extent *e);

/* Whether this topic's downloads in progress leave room for another (share.h). */
bool cache_extents_admit(const struct cache_extents *x, const struct node_partition_key *key);

struct cache_download {
    struct node_partition_key key;
    int64_t offset; /* no extent has it */
    size_t max_bytes;
    bool ahead;
};
/* Start to download from the object with this footer. NULL: there is no room, or the throttle says
 * no. It may evict other extents. */
struct cache_extent *cache_extent_start(struct cache_extents *x, const struct tier_footer *f,
                                        const struct cache_download *d);
/* How far to read ahead of a reader of this extent, and the size of each of those downloads. */
size_t cache_extent_window_bytes(const struct cache_extent *e);
size_t cache_extent_ahead_bytes(const struct cache_extent *e);
/* Drop what is idle. Returns whether anything remains. */
bool cache_extents_expire(struct cache_extents *x);
/* Drop the extents of partitions without a manifest, or those of all partitions. */
void cache_extents_forget(struct cache_extents *x, bool all);
size_t cache_extents_bytes(const struct cache_extents *x);

/* ---- cache_read.c: reads, and the queue of those that missed ---- */

struct cache_misses *cache_misses_new(void);
void cache_misses_free(struct cache_misses *m);
/* Returns whether any still wait. */
bool cache_misses_continue(struct node_tier_cache *c);
int64_t cache_read(struct node_read_op *op, int64_t bound);

/* ---- cache_search.c: searches by timestamp ---- */

struct cache_searches *cache_searches_new(void);
void cache_searches_free(struct cache_searches *s);
/* Returns whether any remain. */
bool cache_searches_continue(struct node_tier_cache *c);
void cache_search(struct node_partition *p, struct node_remote_search *request);
void cache_search_cancel(struct node_remote_search *request);

#endif
