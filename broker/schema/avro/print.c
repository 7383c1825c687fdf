/* Prints as Java's Schema.toString() does, because that is the text that other registries store. */
#include "broker/schema/avro/avro.h"

#include <stdlib.h>
#include <strings.h>

struct printer {
    json_t *defined; /* a set of full names */
    bool normalize;
    bool resolve;
    unsigned depth; /* a chain of references can be deeper than any one text */
};

static json_t *print_type(struct printer *p, const struct avro_type *type, const char *space);

static int compare_texts(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* A new array that ends with NULL. */
static const char **keys_of(const struct printer *p, json_t *object)
{
    const char **keys = kb_new_array(const char *, json_object_size(object) + 1);
    size_t count = 0;
    for (void *it = json_object_iter(object); it != NULL; it = json_object_iter_next(object, it))
        keys[count++] = json_object_iter_key(it);
    if (p->normalize)
        qsort(keys, count, sizeof(*keys), compare_texts);
    return keys;
}

/* JavaScript clients send a default of 1.0 as 1, so normalizing removes that difference too. */
static void copy(const struct printer *p, const json_t *from, const char *key, json_t *to)
{
    json_t *value = json_object_get(from, key);
    if (value == NULL || !p->normalize) {
        (void)json_object_set(to, key, value);
        return;
    }
    struct kb_buf text = {0};
    sch_json_print(value, SCH_JSON_SORTED, &text);
    value = json_loadb((const char *)text.data, text.size, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
    (void)json_object_set_new(to, key, value);
    kb_buf_release(&text);
}

static void copy_string(const json_t *from, const char *key, json_t *to)
{
    if (json_is_string(json_object_get(from, key)))
        (void)json_object_set(to, key, json_object_get(from, key));
}

static void copy_properties(const struct printer *p, json_t *from, const char *const *reserved,
                            json_t *to)
{
    const char **keys = keys_of(p, from);
    for (const char **key = keys; *key != NULL; key++) {
        const char *const *r = reserved;
        while (*r != NULL && strcmp(*r, *key) != 0)
            r++;
        if (*r == NULL)
            copy(p, from, *key, to);
    }
    (void)kb_free(keys);
}

/* Without the namespace, if that is `space`. */
static const char *relative(const char *full_name, const char *space)
{
    const char *dot = strrchr(full_name, '.');
    bool inside = dot != NULL && kb_view_equal(kb_view_of(full_name, (size_t)(dot - full_name)),
                                               kb_view_str(space));
    return inside && dot[1] != '\0' && sch_avro_kind(dot + 1) > AVRO_STRING ? dot + 1 : full_name;
}

/* `space` is NULL for those of a field. */
static void print_aliases(const struct printer *p, json_t *set, const char *space, json_t *to)
{
    if (json_object_size(set) == 0)
        return;
    const char **keys = keys_of(p, set);
    json_t *list = json_array();
    for (const char **key = keys; *key != NULL; key++) {
        bool global = space != NULL && (*space != '\0' || **key == '\0') &&
                      strchr(*key, '.') == NULL;
        const char *name = space != NULL ? relative(*key, space) : *key;
        (void)json_array_append_new(list, json_sprintf("%s%s", global ? "." : "", name));
    }
    (void)json_object_set_new(to, "aliases", list);
    (void)kb_free(keys);
}

static json_t *print_field(struct printer *p, const struct avro_member *field, const char *space)
{
    static const char *const reserved[] = {"name",  "type",    "doc", "default",
                                           "order", "aliases", NULL};
    const char *order = sch_text(json_object_get(field->json, "order"));
    const json_t *aliases = json_object_get(field->json, "aliases");
    json_t *out = json_pack("{ssso}", "name", field->name, "type",
                            print_type(p, field->type, space));
    copy_string(field->json, "doc", out);
    copy(p, field->json, "default", out);
    if (order != NULL && strcasecmp(order, "ascending") != 0)
        copy_string(field->json, "order", out);
    json_t *set = json_object();
    for (size_t i = 0; i < json_array_size(aliases); i++)
        (void)json_object_set_new(set, sch_text(json_array_get(aliases, i)), json_true());
    print_aliases(p, set, NULL, out);
    json_decref(set);
    copy_properties(p, field->json, reserved, out);
    return out;
}

static void print_named(struct printer *p, const struct avro_type *type, const char *space,
                        json_t *out)
{
    (void)json_object_set_new(p->defined, type->full_name, json_true());
    (void)json_object_set_new(out, "name", json_string(type->name));
    if (strcmp(type->space, space) != 0)
        (void)json_object_set_new(out, "namespace", json_string(type->space));
    copy_string(type->json, "doc", out);
    if (type->kind == AVRO_FIXED) {
        copy(p, type->json, "size", out);
    } else if (type->kind == AVRO_ENUM) {
        copy(p, type->json, "symbols", out);
        copy_string(type->json, "default", out);
    } else {
        json_t *fields = json_array();
        for (size_t i = 0; i < type->count; i++)
            (void)json_array_append_new(fields, print_field(p, &type->members[i], type->space));
        (void)json_object_set_new(out, "fields", fields);
    }
}

static json_t *print_type(struct printer *p, const struct avro_type *type, const char *space)
{
    /* Only an enum reserves the first. */
    static const char *const reserved[] = {"default", "type",   "name",    "namespace",
                                           "doc",     "fields", "items",   "size",
                                           "symbols", "values", "aliases", NULL};
    if (type->kind == AVRO_UNION) {
        json_t *branches = json_array();
        for (size_t i = 0; i < type->count; i++)
            (void)json_array_append_new(branches, print_type(p, type->members[i].type, space));
        return branches;
    }
    bool is_elsewhere = type->document > 0 && (!p->resolve || p->depth > SCH_DEPTH_MAX);
    if (type->space != NULL &&
        (is_elsewhere || json_object_get(p->defined, type->full_name) != NULL))
        return json_string(relative(type->full_name, space));
    json_t *out = json_object();
    copy_string(type->json, "type", out);
    p->depth++;
    if (type->space != NULL)
        print_named(p, type, space, out);
    if (type->items != NULL)
        (void)json_object_set_new(out, type->kind == AVRO_MAP ? "values" : "items",
                                  print_type(p, type->items, space));
    p->depth--;
    copy_properties(p, type->json, reserved + (type->kind != AVRO_ENUM), out);
    print_aliases(p, type->aliases, type->space, out);
    if (json_object_size(out) > 1)
        return out;
    json_decref(out);
    return json_string(type->name);
}

void sch_avro_print(const void *schema, enum sch_form form, struct kb_buf *to)
{
    struct printer p = {.defined = json_object(),
                        .normalize = form == SCH_NORMALIZED || form == SCH_IDENTITY,
                        .resolve = form == SCH_RESOLVED || form == SCH_IDENTITY};
    json_t *json = print_type(&p, ((const struct avro_schema *)schema)->root, "");
    sch_json_print(json, form == SCH_PRETTY ? SCH_JSON_INDENTED : 0, to);
    json_decref(json);
    json_decref(p.defined);
}
