#ifndef KB_SCOPED_H
#define KB_SCOPED_H

/* Local variables that are released when their scope ends, so that an early return cannot leak:
 *
 *   KB_SCOPED_ARENA arena = kb_arena_empty(LIMIT_BYTES);
 *   KB_SCOPED_BUF text = {0};
 *   json_auto_t *rows = json_array();    (from jansson.h)
 *
 * Initialise such a variable where it is declared, and never jump past it with goto or a case. Use
 * the plain type for a value whose ownership is passed on. */

#include "proto/base/arena.h"
#include "proto/base/bytes.h"

#define KB_SCOPED_ARENA [[gnu::cleanup(kb_arena_release)]] struct kb_arena
#define KB_SCOPED_BUF [[gnu::cleanup(kb_buf_release)]] struct kb_buf

/* kb_arena_init as an initialiser. */
static inline struct kb_arena kb_arena_empty(size_t limit_bytes)
{
    struct kb_arena arena;
    kb_arena_init(&arena, limit_bytes);
    return arena;
}

#endif
