#ifndef GROUP_TEXT_H
#define GROUP_TEXT_H

/* String helpers for all types of group. If the arena refuses, results are null. */

#include "proto/base/arena.h"
#include "proto/kafka/codec.h"

/* kw_str_compare for qsort and bsearch over struct kw_str. */
int group_str_order(const void *a, const void *b);
/* Empty or only white space. Null is not blank. */
bool group_str_is_blank(struct kw_str s);
/* Null stays null. */
struct kw_str group_str_copy(struct kb_arena *arena, struct kw_str s);
/* Replaces *s by a copy. 0 or -KB_ENOMEM. */
int group_str_keep(struct kb_arena *arena, struct kw_str *s);
/* The message for GROUP_ID_NOT_FOUND. exists: a group of another type has the id. */
const char *group_why_not_found(struct kw_str id, const char *type, bool exists,
                                struct kb_arena *arena);

#endif
