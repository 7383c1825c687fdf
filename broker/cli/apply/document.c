#include "broker/cli/apply/document.h"

#include <yaml.h>

enum { DEPTH_MAX = 8 };

bool apply_fail(struct apply_error *e, unsigned line, const char *format, ...)
{
    va_list list;
    va_start(list, format);
    (void)vsnprintf(e->text, sizeof(e->text), format, list);
    va_end(list);
    e->line = line;
    return false;
}

/* ---- parsing ---- */

/* With aliases written out, because that is the work of whoever reads the nodes. */
struct extent {
    size_t values, bytes;
};

struct anchor {
    struct apply_node node;
    struct extent extent;
};

struct parser {
    yaml_parser_t yaml;
    yaml_event_t event; /* the current one */
    struct kb_view text;
    struct kb_arena *arena;
    struct apply_error *error;
    struct extent extent;
    struct anchor *anchors;
    size_t anchors_count, anchors_capacity;
    json_t *anchor_indexes; /* by name, of the current document's complete nodes */
};

/* Text that was copied from a web page has mistakes that libyaml does not name. */
static const char *hint_for(struct kb_view text)
{
    static const char *const hints[][2] = {
        {"\xc2\xa0", "Replace the file's no-break spaces (U+00A0)"},
        {"```", "Remove the lines with ```"},
        {"// ", "Start comments with #"}};
    for (size_t i = 0; i < sizeof(hints) / sizeof(hints[0]); i++) {
        if (memmem(text.data, text.size, hints[i][0], strlen(hints[i][0])) != NULL)
            return hints[i][1];
    }
    return "Indent with spaces, and put names with punctuation in quotes";
}

static bool advance(struct parser *p)
{
    const yaml_parser_t *y = &p->yaml;
    yaml_event_delete(&p->event);
    if (yaml_parser_parse(&p->yaml, &p->event))
        return true;
    const char *problem = y->problem != NULL ? y->problem : "out of memory";
    unsigned line = 1;
    if (y->error == YAML_READER_ERROR) {
        for (size_t i = 0; i < y->problem_offset && i < p->text.size; i++)
            line += p->text.data[i] == '\n';
        return apply_fail(p->error, line, "%s. Save the file as text in UTF-8", problem);
    }
    line += (unsigned)y->problem_mark.line;
    return apply_fail(p->error, line, "not valid YAML: %s%s. %s", problem,
                      y->context != NULL ? APPLY_TEXT(p->arena, " %s from line %zu", y->context,
                                                      y->context_mark.line + 1)
                                         : "",
                      hint_for(p->text));
}

static bool take_node(struct parser *p, unsigned depth, struct apply_node *n);

static bool grow(struct parser *p, unsigned line, struct extent by)
{
    p->extent.values += by.values;
    p->extent.bytes += by.bytes;
    return (p->extent.values <= APPLY_VALUES_MAX && p->extent.bytes <= APPLY_FILE_BYTES_MAX) ||
           apply_fail(p->error, line,
                      "a file can have %d values and %d MiB, with its aliases written out",
                      APPLY_VALUES_MAX, APPLY_FILE_BYTES_MAX >> 20);
}

static void add_anchor(struct parser *p, const char *name, const struct apply_node *n,
                       struct extent before)
{
    kb_array_reserve(p->anchors, p->anchors_count, p->anchors_capacity);
    (void)json_object_set_new_nocheck(p->anchor_indexes, name,
                                      json_integer((json_int_t)p->anchors_count));
    p->anchors[p->anchors_count++] =
        (struct anchor){*n, {p->extent.values - before.values, p->extent.bytes - before.bytes}};
}

static bool take_alias(struct parser *p, struct apply_node *n)
{
    const char *name = (const char *)p->event.data.alias.anchor;
    const json_t *index = json_object_get(p->anchor_indexes, name);
    unsigned line = n->line;
    if (index == NULL || p->anchors == NULL)
        return apply_fail(p->error, line,
                          "the alias *%.100s needs an earlier anchor in this document. If it is a "
                          "name, put it in quotes",
                          name);
    const struct anchor *a = &p->anchors[json_integer_value(index)];
    *n = a->node;
    n->line = line;
    return grow(p, line, a->extent);
}

/* Adds the members that the map lacks, from the value of its key "<<". */
static bool merge(struct parser *p, const struct apply_node *value, json_t *seen,
                  struct apply_node *map)
{
    for (const struct apply_node *from = value->type == APPLY_LIST ? value->first : value;
         from != NULL; from = from->next) {
        if (from->type != APPLY_MAP)
            return apply_fail(p->error, from->line,
                              "<< needs keys with values, as in \"<<: *defaults\"");
        for (const struct apply_node *m = from->first; m != NULL; m = m->next) {
            if (json_object_get(seen, m->key) != NULL)
                continue;
            (void)json_object_set_new_nocheck(seen, m->key, json_integer(m->line));
            struct apply_node *copy = apply_allocated(kb_arena_new(p->arena, struct apply_node));
            *copy = *m;
            copy->next = map->first;
            map->first = copy;
            map->count++;
        }
    }
    return true;
}

static bool take_scalar(struct parser *p, struct apply_node *n)
{
    const char *text = (const char *)p->event.data.scalar.value;
    size_t size = p->event.data.scalar.length;
    if (size > CLI_NAME_BYTES_MAX || strlen(text) != size)
        return apply_fail(p->error, n->line, "a value can have up to %d bytes, and no NUL",
                          CLI_NAME_BYTES_MAX);
    n->text = apply_copy(p->arena, kw_str_of(text));
    n->is_null = p->event.data.scalar.style == YAML_PLAIN_SCALAR_STYLE &&
                 (size == 0 || strcmp(text, "~") == 0 || strcmp(text, "null") == 0);
    return grow(p, n->line, (struct extent){.bytes = size});
}

/* `seen` has the lines of the map's earlier keys. */
/* NOLINTNEXTLINE(misc-no-recursion): up to DEPTH_MAX */
static bool take_member(struct parser *p, unsigned depth, json_t *seen, struct apply_node *n)
{
    struct apply_node key = {0};
    if (!take_node(p, depth, &key))
        return false;
    if (key.text == NULL)
        return apply_fail(p->error, key.line, "a key must be text");
    if (json_object_get(seen, key.text) != NULL)
        return apply_fail(p->error, key.line, "the key \"%.100s\" is already on line %lld",
                          key.text, cli_json_number(seen, key.text));
    (void)json_object_set_new_nocheck(seen, key.text, json_integer(key.line));
    bool ok = take_node(p, depth, n);
    n->key = key.text;
    n->line = key.line;
    return ok;
}

/* NOLINTNEXTLINE(misc-no-recursion): up to DEPTH_MAX */
static bool take_children(struct parser *p, unsigned depth, struct apply_node *n)
{
    json_auto_t *seen = json_object();
    struct apply_node **tail = &n->first;
    const struct apply_node *merged = NULL;
    bool ok = advance(p);
    while (ok && p->event.type != YAML_SEQUENCE_END_EVENT &&
           p->event.type != YAML_MAPPING_END_EVENT) {
        *tail = apply_allocated(kb_arena_new(p->arena, struct apply_node));
        ok = n->type == APPLY_MAP ? take_member(p, depth, seen, *tail) : take_node(p, depth, *tail);
        if ((*tail)->key != NULL && strcmp((*tail)->key, "<<") == 0) {
            merged = *tail;
            *tail = NULL;
        } else {
            tail = &(*tail)->next;
            n->count++;
        }
    }
    ok = ok && (merged == NULL || merge(p, merged, seen, n));
    return ok;
}

/* From the node's first event to the one after its last. */
/* NOLINTNEXTLINE(misc-no-recursion): up to DEPTH_MAX */
static bool take_node(struct parser *p, unsigned depth, struct apply_node *n)
{
    const yaml_event_t *e = &p->event;
    const struct extent before = p->extent;
    const yaml_char_t *tag = NULL;
    const yaml_char_t *anchor = NULL;
    n->line = (unsigned)e->start_mark.line + 1;
    if (e->type == YAML_ALIAS_EVENT)
        return take_alias(p, n) && advance(p);
    if (e->type == YAML_SCALAR_EVENT) {
        tag = e->data.scalar.tag;
        anchor = e->data.scalar.anchor;
    } else if (e->type == YAML_SEQUENCE_START_EVENT) {
        n->type = APPLY_LIST;
        tag = e->data.sequence_start.tag;
        anchor = e->data.sequence_start.anchor;
    } else if (e->type == YAML_MAPPING_START_EVENT) {
        n->type = APPLY_MAP;
        tag = e->data.mapping_start.tag;
        anchor = e->data.mapping_start.anchor;
    } else {
        return apply_fail(p->error, n->line, "not valid YAML: a value is missing");
    }
    /* yq writes "!!merge <<". */
    if (tag != NULL && strcmp((const char *)tag, "tag:yaml.org,2002:merge") != 0)
        return apply_fail(
            p->error, n->line,
            "tags are not supported. Write the value out, in quotes if it starts with !");
    if (depth > DEPTH_MAX)
        return apply_fail(p->error, n->line, "a file can have %d levels", DEPTH_MAX);
    const char *name = apply_copy(p->arena, kw_str_of((const char *)anchor));
    if (!grow(p, n->line, (struct extent){.values = 1}) ||
        !(n->type == APPLY_SCALAR ? take_scalar(p, n) : take_children(p, depth + 1, n)))
        return false;
    if (name != NULL)
        add_anchor(p, name, n, before);
    return advance(p);
}

static bool take_stream(struct parser *p, struct apply_node **first)
{
    if (!advance(p))
        return false;
    for (struct apply_node **tail = first; advance(p);) {
        if (p->event.type == YAML_STREAM_END_EVENT)
            return *first != NULL || apply_fail(p->error, 1, "the file is empty");
        struct apply_node *n = apply_allocated(kb_arena_new(p->arena, struct apply_node));
        if (!advance(p) || !take_node(p, 1, n))
            return false;
        json_decref(p->anchor_indexes);
        p->anchor_indexes = json_object();
        if (!n->is_null) {
            *tail = n;
            tail = &n->next;
        }
    }
    return false;
}

const struct apply_node *apply_document_parse(struct kb_arena *arena, struct kb_view text,
                                              struct apply_error *e)
{
    struct parser p = {.text = text, .arena = arena, .error = e, .anchor_indexes = json_object()};
    struct apply_node *root = NULL;
    if (!yaml_parser_initialize(&p.yaml))
        abort();
    yaml_parser_set_input_string(&p.yaml, text.size > 0 ? text.data : (const uint8_t *)"",
                                 text.size);
    bool ok = take_stream(&p, &root);
    json_decref(p.anchor_indexes);
    (void)kb_free(p.anchors);
    yaml_event_delete(&p.event);
    yaml_parser_delete(&p.yaml);
    return ok ? root : NULL;
}

/* ---- printing ---- */

static int add_scalar(yaml_document_t *d, const char *text, yaml_scalar_style_t style)
{
    return yaml_document_add_scalar(d, NULL, (const yaml_char_t *)text, -1, style);
}

/* The node's id, or 0. Strings get quotes, because other readers such as Helm convert `no` and
 * round large numbers. */
/* NOLINTNEXTLINE(misc-no-recursion): the command builds the JSON */
static int add_node(yaml_document_t *d, json_t *value, unsigned depth)
{
    char number[24];
    if (json_is_string(value))
        return add_scalar(d, json_string_value(value), YAML_DOUBLE_QUOTED_SCALAR_STYLE);
    if (json_is_true(value) || json_is_integer(value)) {
        (void)snprintf(number, sizeof(number), "%lld", json_integer_value(value));
        return add_scalar(d, json_is_true(value) ? "true" : number, YAML_PLAIN_SCALAR_STYLE);
    }
    int id = json_is_array(value)
                 ? yaml_document_add_sequence(d, NULL, YAML_ANY_SEQUENCE_STYLE)
                 : yaml_document_add_mapping(
                       d, NULL, depth > 0 ? YAML_FLOW_MAPPING_STYLE : YAML_BLOCK_MAPPING_STYLE);
    for (size_t i = 0; id != 0 && i < json_array_size(value); i++) {
        int child = add_node(d, json_array_get(value, i), depth + 1);
        if (child == 0 || !yaml_document_append_sequence_item(d, id, child))
            return 0;
    }
    for (void *it = json_object_iter(value); id != 0 && it != NULL;
         it = json_object_iter_next(value, it)) {
        int key = add_scalar(d, json_object_iter_key(it), YAML_ANY_SCALAR_STYLE);
        int child = add_node(d, json_object_iter_value(it), depth + 1);
        if (key == 0 || child == 0 || !yaml_document_append_mapping_pair(d, id, key, child))
            return 0;
    }
    return id;
}

static int on_output(void *to, unsigned char *bytes, size_t size)
{
    kb_buf_append(to, bytes, size);
    return 1;
}

bool apply_document_print(json_t *root, struct kb_buf *to)
{
    yaml_document_t d;
    yaml_emitter_t emitter;
    if (!yaml_document_initialize(&d, NULL, NULL, NULL, 1, 1) || !yaml_emitter_initialize(&emitter))
        abort();
    yaml_emitter_set_output(&emitter, on_output, to);
    yaml_emitter_set_width(&emitter, -1);
    yaml_emitter_set_unicode(&emitter, 1);
    bool ok = add_node(&d, root, 0) != 0;
    if (ok)
        ok = yaml_emitter_dump(&emitter, &d); /* frees the document */
    else
        yaml_document_delete(&d);
    yaml_emitter_delete(&emitter);
    return ok;
}
