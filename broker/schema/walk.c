/* Limits, paths and messages of all formats. */
#include "broker/schema/format.h"

#include <stdarg.h>
#include <stdio.h>

enum {
    STEP_BYTES = 16,
    SHOWN_NAME_BYTES = 80,
    SHOWN_PATH_BYTES = 240,
    /* Named types refer to each other, so a comparison goes deeper than the text does. */
    COMPARISON_DEPTH_MAX = 1000,
    /* About what jansson allocates. */
    MEMBER_BYTES = 96,
    CONTAINER_BYTES = 224,
};

/* Messages quote the input, and end up in terminals and in JSON. */
static char *printable(char *text)
{
    json_t *valid = json_string(text);
    for (unsigned char *c = (unsigned char *)text; *c != '\0'; c++) {
        if (c[0] == 0xc2 && c[1] >= 0x80 && c[1] < 0xa0)
            c[0] = c[1] = '?';
        if (*c < ' ' || *c == 0x7f || (*c > 0x7f && valid == NULL))
            *c = '?';
    }
    json_decref(valid);
    return text;
}

static char *describe(const struct sch_walk *w, const char *format, va_list arguments)
{
    char text[512];
    (void)vsnprintf(text, sizeof(text), format, arguments);
    if (w->path.size == 0)
        return printable(kb_strdup(text));
    size_t skipped = w->path.size > SHOWN_PATH_BYTES ? w->path.size - SHOWN_PATH_BYTES : 0;
    return printable(kb_asprintf("%s%.*s: %s", skipped > 0 ? "..." : "",
                                 (int)(w->path.size - skipped), w->path.data + skipped, text));
}

bool sch_fail(struct sch_walk *w, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    if (w->why == NULL && w->quiet == 0)
        w->why = describe(w, format, arguments);
    va_end(arguments);
    return false;
}

bool sch_stop(struct sch_walk *w, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    if (w->why == NULL)
        w->why = describe(w, format, arguments);
    va_end(arguments);
    w->stopped = true;
    return false;
}

bool sch_expected(struct sch_walk *w, const char *what, const json_t *value)
{
    if (w->quiet > 0 || w->why != NULL)
        return false;
    if (value == NULL)
        return sch_fail(w, "expected %s", what);
    struct kb_buf text = {0};
    sch_json_print(value, 0, &text);
    bool is_long = text.size > SHOWN_NAME_BYTES;
    sch_fail(w, "expected %s, not %.*s%s", what, is_long ? SHOWN_NAME_BYTES : (int)text.size,
             text.data, is_long ? "..." : "");
    kb_buf_release(&text);
    return false;
}

size_t sch_push(struct sch_walk *w, const char *name)
{
    size_t mark = w->path.size;
    if (mark > 0 && name[0] != '[')
        kb_buf_append_str(&w->path, ".");
    kb_buf_append(&w->path, name, strnlen(name, SHOWN_NAME_BYTES));
    return mark;
}

size_t sch_push_index(struct sch_walk *w, size_t index)
{
    char text[SHOWN_NAME_BYTES];
    (void)snprintf(text, sizeof(text), "[%zu]", index);
    return sch_push(w, text);
}

void sch_pop(struct sch_walk *w, size_t mark)
{
    w->path.size = mark;
}

bool sch_step(struct sch_walk *w, size_t bytes)
{
    w->steps += 1 + bytes / STEP_BYTES;
    if (w->steps > SCH_STEPS_MAX)
        return sch_stop(w, "this takes more than %d steps", SCH_STEPS_MAX);
    return !w->stopped;
}

bool sch_count_element(struct sch_walk *w, size_t name_bytes)
{
    if (name_bytes > SCH_NAME_BYTES_MAX)
        return sch_stop(w, "a full name is longer than %d bytes", SCH_NAME_BYTES_MAX);
    if (++w->elements > SCH_ELEMENTS_MAX)
        return sch_stop(w, "the schema has more than %d elements", SCH_ELEMENTS_MAX);
    return !w->stopped;
}

bool sch_descend(struct sch_walk *w)
{
    if (w->depth >= SCH_DEPTH_MAX)
        return sch_stop(w, "nested more than %d levels deep", SCH_DEPTH_MAX);
    w->depth += !w->stopped;
    return !w->stopped;
}

json_t *sch_decoded(struct sch_walk *w, json_t *value, size_t key_bytes)
{
    w->decoded_bytes += MEMBER_BYTES + key_bytes + json_string_length(value) +
                        (json_is_object(value) || json_is_array(value) ? CONTAINER_BYTES : 0);
    if (++w->values > SCH_VALUES_MAX)
        sch_stop(w, "the record has more than %d values", SCH_VALUES_MAX);
    if (w->decoded_bytes > SCH_DECODED_BYTES_MAX)
        sch_stop(w, "the decoded record needs more than %d MiB", SCH_DECODED_BYTES_MAX >> 20);
    if (w->why == NULL)
        return value;
    json_decref(value);
    return NULL;
}

bool sch_differ(struct sch_comparison *c, const char *rule, const char *format, ...)
{
    if (c->walk.quiet > 0 || c->walk.stopped || json_array_size(c->messages) >= SCH_MESSAGES_MAX)
        return false;
    va_list arguments;
    va_start(arguments, format);
    char *text = describe(&c->walk, format, arguments);
    va_end(arguments);
    json_t *message = json_sprintf("%s (%s)", text, rule);
    bool is_new = true;
    for (size_t i = 0; i < json_array_size(c->messages); i++)
        is_new = is_new && !json_equal(message, json_array_get(c->messages, i));
    if (is_new)
        (void)json_array_append(c->messages, message);
    json_decref(message);
    (void)kb_free(text);
    return false;
}

/* A pair counts as compatible while it is being compared. If that turns out wrong, so may every
 * success since then, and those are forgotten. Failures are final: null until a message has
 * explained them, and then false. */
bool sch_compare_once(struct sch_comparison *c, struct sch_pair pair,
                      bool (*compare)(struct sch_comparison *, struct sch_pair))
{
    struct sch_walk *w = &c->walk;
    const char *key = (const char *)&pair;
    const json_t *known = json_object_getn(c->verdicts, key, sizeof(pair));
    if (!sch_step(w, known == NULL ? MEMBER_BYTES : 0))
        return false;
    if (json_is_boolean(known) || (known != NULL && w->quiet > 0))
        return json_is_true(known);
    if (w->depth >= COMPARISON_DEPTH_MAX)
        return sch_stop(w, "types refer to each other more than %d deep", COMPARISON_DEPTH_MAX);
    size_t mark = c->assumed.size;
    kb_buf_append(&c->assumed, key, sizeof(pair));
    (void)json_object_setn_new_nocheck(c->verdicts, key, sizeof(pair), json_true());
    w->depth++;
    bool compatible = compare(c, pair) && known == NULL;
    w->depth--;
    if (compatible)
        return true;
    for (size_t at = mark; at < c->assumed.size; at += sizeof(pair))
        (void)json_object_deln(c->verdicts, (const char *)c->assumed.data + at, sizeof(pair));
    c->assumed.size = mark;
    (void)json_object_setn_new_nocheck(c->verdicts, key, sizeof(pair),
                                       w->quiet > 0 ? json_null() : json_false());
    return false;
}
