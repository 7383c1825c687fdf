#ifndef COORD_EFFECTS_H
#define COORD_EFFECTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/arena.h"
#include "proto/base/bytes.h"
#include "proto/base/queue.h"

/* The response to a parked request. It is the first member of a coordinator's own heap-allocated
 * reply struct, and its arena holds everything that struct points to. */
struct coord_reply {
    TAILQ_ENTRY(coord_reply) entries;
    uint64_t token;
    struct kb_arena arena;
};
TAILQ_HEAD(coord_replies, coord_reply);
/* Frees the enclosing struct. Accepts NULL; returns NULL. */
struct coord_reply *coord_reply_free(struct coord_reply *r);

struct coord_producer {
    int64_t id;
    int16_t epoch;
};

/* The result of a coordinator's command: records to append, and replies to send after the commit.
 * The caller owns it; commands add to it. */
struct coord_effects {
    struct coord_replies replies; /* may be moved out with TAILQ_CONCAT */
    size_t records_count;
    bool transactional; /* all records belong to the open transaction of producer */
    struct coord_producer producer;
    int limit; /* the coordinator's number of the limit that refused the command; 0 for none */
    uint64_t limit_value;
    /* Private. */
    struct kb_buf bytes_;
    struct coord_record_span *spans_;
    size_t spans_capacity_;
};
void coord_effects_init(struct coord_effects *fx);
/* Drop the records and the remaining replies, and keep the buffers. */
void coord_effects_clear(struct coord_effects *fx);
void coord_effects_release(struct coord_effects *fx);
/* Add a record: key_size bytes of key, then the value. Releases the chain, which is in memory. */
void coord_effects_add(struct coord_effects *fx, struct kb_chain *record, size_t key_size,
                       bool tombstone);
/* Initialise reply and take it over. */
void coord_effects_add_reply(struct coord_effects *fx, struct coord_reply *reply, uint64_t token);
/* Views into fx, valid until it changes. *ret_value has data NULL for a tombstone. */
void coord_effects_record(const struct coord_effects *fx, size_t index, struct kb_view *ret_key,
                          struct kb_view *ret_value);
/* Bytes of all keys and values. */
size_t coord_effects_bytes(const struct coord_effects *fx);

#endif
