/* The specification's "Schema Resolution". The rules have the names that Apache Avro gives them. */
#include "broker/schema/avro/avro.h"

static bool reads(struct sch_comparison *c, const struct avro_type *r, const struct avro_type *w);

static bool promotes(enum avro_kind from, enum avro_kind to)
{
    return (from >= AVRO_INT && from < to && to <= AVRO_DOUBLE) ||
           (from == AVRO_BYTES && to == AVRO_STRING) || (from == AVRO_STRING && to == AVRO_BYTES);
}

static bool names_match(const struct avro_type *r, const struct avro_type *w)
{
    return strcmp(r->name, w->name) == 0 || json_object_get(r->aliases, w->full_name) != NULL;
}

static bool reads_field(struct sch_comparison *c, const struct avro_member *field,
                        const struct avro_type *w)
{
    const struct avro_member *written = sch_avro_member(w, field->name);
    const json_t *aliases = json_object_get(field->json, "aliases");
    for (size_t i = 0; i < json_array_size(aliases) && sch_step(&c->walk, 0); i++) {
        const struct avro_member *other = sch_avro_member(w, sch_text(json_array_get(aliases, i)));
        if (other != NULL && written != NULL && other != written)
            return sch_differ(c, "AMBIGUOUS_ALIAS",
                              "this field matches both %s and %s of the %s schema", written->name,
                              other->name, c->writer);
        if (other != NULL)
            written = other;
    }
    if (written != NULL)
        return reads(c, field->type, written->type);
    return json_object_get(field->json, "default") != NULL ||
           sch_differ(c, "READER_FIELD_MISSING_DEFAULT_VALUE",
                      "the %s schema has this field without a default, and the %s schema lacks it",
                      c->reader, c->writer);
}

static bool reads_record(struct sch_comparison *c, const struct avro_type *r,
                         const struct avro_type *w)
{
    bool ok = true;
    for (size_t i = 0; i < r->count && sch_step(&c->walk, 0); i++) {
        size_t mark = c->walk.path.size;
        if (mark == 0)
            sch_push(&c->walk, r->name);
        sch_push(&c->walk, r->members[i].name);
        ok &= reads_field(c, &r->members[i], w);
        sch_pop(&c->walk, mark);
    }
    return ok;
}

static bool reads_enum(struct sch_comparison *c, const struct avro_type *r,
                       const struct avro_type *w)
{
    bool ok = true;
    if (sch_avro_member(r, sch_text(json_object_get(r->json, "default"))) != NULL)
        return true;
    for (size_t i = 0; i < w->count && sch_step(&c->walk, 0); i++)
        if (sch_avro_member(r, w->members[i].name) == NULL)
            ok = sch_differ(c, "MISSING_ENUM_SYMBOLS",
                            "the %s schema's enum %s lacks the symbol %s, and has no default",
                            c->reader, r->name, w->members[i].name);
    return ok;
}

static bool union_reads(struct sch_comparison *c, const struct avro_type *r,
                        const struct avro_type *w)
{
    const struct avro_type *closest = NULL;
    bool ok = false;
    c->walk.quiet++;
    for (size_t i = 0; i < r->count && !ok && sch_step(&c->walk, 0); i++) {
        const struct avro_type *branch = r->members[i].type;
        if (branch->kind == w->kind && names_match(branch, w)) {
            closest = branch;
            ok = reads(c, branch, w);
        } else {
            ok = promotes(w->kind, branch->kind);
        }
    }
    c->walk.quiet--;
    if (!ok && closest != NULL)
        return reads(c, closest, w); /* for its messages */
    return ok || sch_differ(c, "MISSING_UNION_BRANCH",
                            "the %s schema's union has no branch for the %s schema's %s", c->reader,
                            c->writer, w->full_name);
}

static bool compare_pair(struct sch_comparison *c, struct sch_pair pair)
{
    const struct avro_type *r = pair.reader;
    const struct avro_type *w = pair.writer;
    bool ok = true;
    if (w->kind == AVRO_UNION) {
        for (size_t i = 0; i < w->count; i++)
            ok &= reads(c, r, w->members[i].type);
        return ok;
    }
    if (r->kind == AVRO_UNION)
        return union_reads(c, r, w);
    if (r->kind != w->kind)
        return promotes(w->kind, r->kind) ||
               sch_differ(c, "TYPE_MISMATCH", "the %s schema's %s cannot read the %s schema's %s",
                          c->reader, sch_avro_kind_name(r->kind), c->writer,
                          sch_avro_kind_name(w->kind));
    if (!names_match(r, w))
        return sch_differ(c, "NAME_MISMATCH",
                          "the %s schema's %s has no alias for the %s schema's %s", c->reader,
                          r->full_name, c->writer, w->full_name);
    if (r->kind == AVRO_RECORD)
        return reads_record(c, r, w);
    if (r->kind == AVRO_ENUM)
        return reads_enum(c, r, w);
    if (r->kind == AVRO_FIXED && r->count != w->count)
        return sch_differ(c, "FIXED_SIZE_MISMATCH",
                          "%s has %zu bytes in the %s schema, and %zu in the %s schema", r->name,
                          r->count, c->reader, w->count, c->writer);
    if (r->items != NULL) {
        size_t mark = sch_push(&c->walk, "[]");
        ok = reads(c, r->items, w->items);
        sch_pop(&c->walk, mark);
    }
    return ok;
}

static bool reads(struct sch_comparison *c, const struct avro_type *r, const struct avro_type *w)
{
    return sch_compare_once(c, (struct sch_pair){r, w, 0}, compare_pair);
}

bool sch_avro_compare(struct sch_comparison *c, const void *reader, const void *writer)
{
    const struct avro_schema *r = reader;
    const struct avro_schema *w = writer;
    return reads(c, r->root, w->root);
}
