#ifndef KB_MEM_H
#define KB_MEM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Small bookkeeping: ends the process when memory is gone (a restart is a tested path). Allocations
 * whose size a peer decides go through an arena or a budget, which may refuse. */
void *kb_alloc(size_t size_bytes);                /* zeroed; size 0 gives a valid pointer */
void *kb_realloc(void *p, size_t size_bytes);     /* new part is not zeroed */
void *kb_calloc(size_t count, size_t size_bytes); /* overflow ends the process */
char *kb_strdup(const char *s);
char *kb_strndup(const char *s, size_t size); /* size bytes and a NUL; with 0, s may be NULL */
/* printf into a new heap string. */
char *kb_asprintf(const char *format, ...) __attribute__((format(printf, 1, 2)));
void *kb_memdup(const void *p, size_t size_bytes);
/* free(p) and return NULL, so that `x = kb_free(x)` clears the pointer. */
void *kb_free(void *p);

#define kb_new(type) ((type *)kb_alloc(sizeof(type)))
#define kb_new_array(type, count) ((type *)kb_calloc((count), sizeof(type)))

/* Make room for one more element in a growing array: doubles *capacity (elements) when count
 * has reached it. Single evaluation is the caller's duty for `array`. */
#define kb_array_reserve(array, count, capacity)                                                   \
    /* NOLINTNEXTLINE(bugprone-sizeof-expression): elements may be pointers */                     \
    ((array) = kb_array_grow_((array), (count), &(capacity), sizeof(*(array))))
void *kb_array_grow_(void *array, size_t count, size_t *capacity, size_t element_size);

/* A counted limit on bytes that peers can make us keep. One thread owns it. */
struct kb_budget {
    size_t limit_bytes;
    size_t used_bytes;
    size_t peak_bytes;
    size_t awaited_bytes; /* a frame waits until so much is free; the owner reads and clears it */
    /* When a give leaves less than this in use, it becomes 0 and wake (may be NULL) runs. */
    size_t wake_below_bytes;
    void (*wake)(void *arg);
    void *wake_arg;
};
/* 0 and charged, or -KB_ELIMIT and nothing charged. */
int kb_budget_take(struct kb_budget *b, size_t size_bytes);
void kb_budget_give(struct kb_budget *b, size_t size_bytes);
/* Charged also above the limit: for what exists already. Who makes more looks at used_bytes first.
 */
void kb_budget_charge(struct kb_budget *b, size_t size_bytes);
static inline void kb_budget_await(struct kb_budget *b, size_t size_bytes)
{
    if (size_bytes > b->awaited_bytes)
        b->awaited_bytes = size_bytes;
}
/* More than one part in `parts` of it is used. */
static inline bool kb_budget_above(const struct kb_budget *b, size_t parts)
{
    return b->used_bytes > b->limit_bytes / parts;
}

#endif
