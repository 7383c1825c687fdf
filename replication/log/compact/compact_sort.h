#ifndef LOG_COMPACT_SORT_H
#define LOG_COMPACT_SORT_H

#include "replication/log/compact/compact_map.h"

struct compact;

/* An external merge sort of slots: add all, finish, then read them in order. What does not fit
 * into memory goes to a spill file. It uses half of the run's map_bytes.
 *
 * Errors are those of the file calls, and -KB_ECORRUPT if the file returns other bytes than it was
 * given. After an error the sort can only be freed. */
struct compact_sort;

enum compact_order {
    COMPACT_BY_KEY,    /* equal hashes are adjacent, the highest offset first */
    COMPACT_BY_OFFSET, /* ascending; hashes are not stored */
};

/* A compaction has at most one sort of each order. */
struct compact_sort *compact_sort_new(struct compact *c, enum compact_order order);
/* Frees the sort, and removes its file if called inside a disk job. result->disk_failed tells
 * whether the removal failed. Accepts NULL, and returns NULL. */
struct compact_sort *compact_sort_free(struct compact_sort *s);
/* Closes the file of a finished sort until it is read again. Accepts NULL. */
void compact_sort_close(struct compact_sort *s);
int compact_sort_add(struct compact_sort *s, const struct compact_slot *slot);
/* Reorders the caller's slots and writes them at once, without memory of its own. */
int compact_sort_add_run(struct compact_sort *s, struct compact_slot *slots, size_t count);
int compact_sort_finish(struct compact_sort *s);
/* The next slot, valid until it is popped; NULL at the end. */
const struct compact_slot *compact_sort_peek(const struct compact_sort *s);
int compact_sort_pop(struct compact_sort *s);

#endif
