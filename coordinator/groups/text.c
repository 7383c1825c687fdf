#include "coordinator/groups/text.h"

enum { MESSAGE_ID_BYTES_MAX = 1000 }; /* the longest id would not fit into a message */

int group_str_order(const void *a, const void *b)
{
    return kw_str_compare(*(const struct kw_str *)a, *(const struct kw_str *)b);
}

bool group_str_is_blank(struct kw_str s)
{
    for (int32_t i = 0; i < s.size; i++) {
        if ((unsigned char)s.data[i] > ' ')
            return false;
    }
    return s.data != NULL;
}

struct kw_str group_str_copy(struct kb_arena *arena, struct kw_str s)
{
    if (s.data != NULL)
        s.data = kb_arena_strndup(arena, s.data, (size_t)s.size);
    return s;
}

const char *group_why_not_found(struct kw_str id, const char *type, bool exists,
                                struct kb_arena *arena)
{
    int size = id.size < MESSAGE_ID_BYTES_MAX ? id.size : MESSAGE_ID_BYTES_MAX;
    if (exists)
        return kb_arena_printf(arena, "Group %.*s is not a %s group.", size, id.data, type);
    return kb_arena_printf(arena, "Group %.*s not found.", size, id.data);
}

int group_str_keep(struct kb_arena *arena, struct kw_str *s)
{
    if (s->data == NULL || s->size == 0)
        return 0;
    s->data = kb_arena_strndup(arena, s->data, (size_t)s->size);
    return s->data != NULL ? 0 : -KB_ENOMEM;
}
