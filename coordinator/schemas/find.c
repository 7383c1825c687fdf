/* Reads, who may make them, and the parts of a response. */
#include <stdarg.h>
#include <stdio.h>

#include "coordinator/schemas/private.h"

enum {
    PAGE_BYTES = 1 << 20,       /* of the arena; a response ends with the schema that passes it */
    TAIL_BYTES = 256 << 10,     /* the size of a page that ends at before_version */
    PROBLEMS_MAX = 1000,        /* of a survey */
    DEPTH_MAX = 1000,           /* of references. Other registries have no limit */
    HASHED_BYTES_MAX = 4 << 20, /* by one request, because it holds up the state thread */
    JSON_COST = 20,             /* a byte of metadata or rules counts as so many */
};

/* ---- responses ---- */

static char *copy(const struct reg_command *c, const char *text)
{
    return text != NULL ? kb_arena_strndup(c->arena, text, strlen(text)) : NULL;
}

bool reg_refuse(const struct reg_command *c, enum kc_registry_code code, const char *format, ...)
{
    char text[4 * KC_REGISTRY_SUBJECT_BYTES_MAX];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    KC_SET(c->response, code, (int32_t)code);
    c->response->message = copy(c, text);
    return false;
}

static void copy_contents(const struct reg_command *c, Kvorum__RegistrySchema *to,
                          const Kvorum__RegistrySchema *from)
{
    to->text = copy(c, from->text);
    to->metadata = copy(c, from->metadata);
    to->rule_set = copy(c, from->rule_set);
    to->references = kb_arena_new_array(c->arena, Kvorum__RegistryReference *, from->n_references);
    for (size_t i = 0; to->references != NULL && i < from->n_references; i++) {
        Kvorum__RegistryReference *r = kb_arena_memdup(c->arena, from->references[i], sizeof(*r));
        if (r == NULL)
            return;
        r->name = copy(c, r->name);
        r->subject = copy(c, r->subject);
        to->references[to->n_references++] = r;
    }
}

/* A response waits for a commit, so it cannot point into the shard. The list doubles when its count
 * is a power of two. */
static void append(const struct reg_command *c, Kvorum__RegistrySchema ***list, size_t *count,
                   const Kvorum__RegistrySchema *from, bool with_text)
{
    Kvorum__RegistrySchema **items = *list;
    Kvorum__RegistrySchema *to = kb_arena_memdup(c->arena, from, sizeof(*to));
    if ((*count & (*count - 1)) == 0)
        items = kb_arena_new_array(c->arena, Kvorum__RegistrySchema *, 2 * *count + 1);
    if (to == NULL || items == NULL)
        return;
    if (items != *list && *count > 0)
        memcpy(items, *list, *count * sizeof(void *));
    to->subject = copy(c, from->subject);
    to->type = copy(c, from->type);
    to->text = to->metadata = to->rule_set = NULL;
    to->references = NULL;
    to->n_references = 0;
    if (with_text)
        copy_contents(c, to, from);
    items[(*count)++] = to;
    *list = items;
}

void reg_respond_schema(const struct reg_command *c, const Kvorum__RegistrySchema *schema,
                        bool with_text)
{
    append(c, &c->response->schemas, &c->response->n_schemas, schema, with_text);
}

void reg_respond_settings(const struct reg_shard *s, const struct reg_command *c,
                          const char *subject)
{
    Kvorum__RegistrySettings *to = kb_arena_new(c->arena, Kvorum__RegistrySettings);
    if (to == NULL)
        return;
    kvorum__registry_settings__init(to);
    KC_SET(c->response, highest_legacy_id, c->highest_legacy_id);
    if (subject != NULL) {
        to->config = copy(c, reg_setting_get(s, subject, REG_CONFIG)->value);
        to->mode = copy(c, reg_setting_get(s, subject, REG_MODE)->value);
    }
    to->global_config = copy(c, s->global.settings[REG_CONFIG].value);
    to->global_mode = copy(c, s->global.settings[REG_MODE].value);
    c->response->settings = to;
    KC_SET(c->response, changed_at, reg_changed_at(s, subject));
}

/* ---- references ---- */

/* Visits each version once: inherited references may form a cycle. */
struct walk {
    const struct reg_shard *shard;
    const struct reg_command *command;
    struct kb_map seen;
};

static bool is_first_visit(struct walk *w, struct reg_version *v)
{
    return kb_map_put(&w->seen, (uintptr_t)v, v) == NULL;
}

/* NOLINTNEXTLINE(misc-no-recursion): DEPTH_MAX bounds it */
static void add_dependencies(struct walk *w, const Kvorum__RegistrySchema *schema, int depth)
{
    Kvorum__RegistryResponse *response = w->command->response;
    for (size_t i = 0; depth < DEPTH_MAX && i < schema->n_references; i++) {
        const Kvorum__RegistryReference *r = schema->references[i];
        struct reg_version *v = reg_version_find(w->shard, r->subject, r->version, true);
        if (v == NULL || !is_first_visit(w, v))
            continue;
        add_dependencies(w, &v->schema, depth + 1);
        append(w->command, &response->dependencies, &response->n_dependencies, &v->schema, true);
    }
}

static void leave_out_known(struct walk *w, const Kvorum__RegistryFind *q)
{
    for (size_t i = 0; i < q->n_known; i++) {
        const Kvorum__RegistryReference *r = q->known[i];
        struct reg_version *v = r->subject != NULL
                                    ? reg_version_find(w->shard, r->subject, r->version, true)
                                    : NULL;
        if (v != NULL)
            (void)is_first_visit(w, v);
    }
}

/* ---- authorization ---- */

struct kw_str reg_subject_topic(const char *subject)
{
    const char *suffix = strrchr(subject, '-');
    if (suffix == NULL || suffix == subject ||
        (strcmp(suffix, "-key") != 0 && strcmp(suffix, "-value") != 0))
        return kw_str_of(subject);
    return (struct kw_str){subject, (int32_t)(suffix - subject)};
}

bool reg_authorize(const struct reg_command *c, enum kw_acl_operation operation,
                   const char *subject)
{
    const char *name = kw_acl_operation_name((int)operation);
    if (c->allows(c->arg, operation, subject, true))
        return true;
    if (subject == NULL)
        return reg_refuse(c, KC_REGISTRY_DENIED,
                          "Global settings and imports need the %s permission on the cluster.",
                          name);
    return reg_refuse(c, KC_REGISTRY_DENIED,
                      "For subject '%s', this needs the %s permission on topic '%.*s'.", subject,
                      name, reg_subject_topic(subject).size, subject);
}

/* A deserializer fetches the references of a schema one by one.
 * NOLINTNEXTLINE(misc-no-recursion): DEPTH_MAX bounds it */
static bool is_readable(struct walk *w, const char *subject, int32_t version, int depth)
{
    if (w->command->allows(w->command->arg, KW_ACL_DESCRIBE, subject, false))
        return true;
    struct reg_list list = reg_referrers(w->shard, subject, version);
    for (size_t i = 0; depth < DEPTH_MAX && i < list.count; i++) {
        const Kvorum__RegistrySchema *m = &list.items[i]->schema;
        if (is_first_visit(w, list.items[i]) && is_readable(w, m->subject, m->version, depth + 1))
            return true;
    }
    return false;
}

bool reg_authorize_read(const struct reg_shard *s, const struct reg_command *c, const char *subject,
                        int32_t version)
{
    struct walk w = {.shard = s, .command = c};
    bool readable = version > 0 && is_readable(&w, subject, version, 0);
    kb_map_release(&w.seen);
    return readable || reg_authorize(c, KW_ACL_DESCRIBE, subject);
}

/* ---- finding ---- */

const struct reg_version *reg_need_version(const struct reg_shard *s, const struct reg_command *c,
                                           const char *subject, int32_t version, bool also_deleted)
{
    const struct reg_version *v = reg_version_find(s, subject, version, also_deleted);
    if (v != NULL)
        return v;
    if (reg_version_find(s, subject, KC_REGISTRY_LATEST, also_deleted) == NULL)
        (void)reg_refuse(c, KC_REGISTRY_NO_SUBJECT, "Subject '%s' not found.", subject);
    else
        (void)reg_refuse(c, KC_REGISTRY_NO_VERSION, "Version %d not found.", version);
    return NULL;
}

/* The first position that can match. */
static size_t start_of(struct reg_list list, const Kvorum__RegistryFind *q)
{
    size_t first = q->subject_prefix != NULL ? reg_list_position(list, q->subject_prefix, 0) : 0;
    size_t next = q->after_subject != NULL
                      ? reg_list_position(list, q->after_subject, (int64_t)q->after_version + 1)
                      : 0;
    return first > next ? first : next;
}

/* Returns a subject that would match if the caller could read it, or NULL. */
static const char *collect(struct walk *w, struct reg_list list, const Kvorum__RegistryFind *q)
{
    const struct reg_command *c = w->command;
    const char *prefix = q->subject_prefix != NULL ? q->subject_prefix : "";
    const char *subject = NULL;
    const char *denied = NULL;
    const struct reg_version *wanted = NULL;
    size_t full_bytes = c->arena->used_bytes + PAGE_BYTES;
    leave_out_known(w, q);
    for (size_t i = start_of(list, q); i < list.count && !c->arena->failed; i++) {
        const Kvorum__RegistrySchema *m = &list.items[i]->schema;
        if (strncmp(m->subject, prefix, strlen(prefix)) != 0 ||
            (q->limit > 0 && c->response->skipped + c->response->n_schemas == q->limit))
            break;
        if ((m->deleted && !q->deleted) || (q->text != NULL && strcmp(q->text, m->text) != 0))
            continue;
        if (subject == NULL || strcmp(subject, m->subject) != 0) {
            subject = m->subject;
            if (q->subject == NULL && !c->allows(c->arg, KW_ACL_DESCRIBE, subject, false))
                denied = subject;
            if (q->has_version)
                wanted = reg_version_find(w->shard, subject, q->version, q->deleted);
        }
        if (subject == denied || (q->has_version && wanted != list.items[i]))
            continue;
        if (c->response->skipped < q->skip) {
            c->response->has_skipped = true;
            c->response->skipped++;
            continue;
        }
        if (c->arena->used_bytes > full_bytes) {
            c->response->has_more = c->response->more = true;
            break;
        }
        reg_respond_schema(c, m, q->with_text);
        if (q->with_dependencies)
            add_dependencies(w, m, 0);
    }
    return denied;
}

/* Narrows the list to the subject's versions that have the rarest of the query's references. */
static struct reg_list with_rarest_reference(const struct reg_shard *s,
                                             const Kvorum__RegistryFind *q, struct reg_list list)
{
    for (size_t i = 0; i < q->n_refers_to; i++) {
        const Kvorum__RegistryReference *r = q->refers_to[i];
        if (r->subject == NULL)
            continue;
        struct reg_list with = reg_list_of_subject(reg_referrers(s, r->subject, r->version),
                                                   q->subject);
        if (with.count < list.count)
            list = with;
    }
    return list;
}

/* Returns the page of a subject's versions that ends just below before_version. */
static struct reg_list tail_of(const struct reg_command *c, const Kvorum__RegistryFind *q,
                               struct reg_list list)
{
    size_t end = reg_list_position(list, q->subject, q->before_version);
    size_t first = end;
    for (size_t bytes = 0; first > 0 && bytes < TAIL_BYTES;) {
        const struct reg_version *v = list.items[--first];
        if (q->deleted || !v->schema.deleted)
            bytes += reg_version_memory(v) + v->text_bytes;
    }
    c->response->has_earlier = c->response->earlier = first > 0;
    return (struct reg_list){.items = end > first ? &list.items[first] : NULL,
                             .count = end - first};
}

/* Narrows the list to the query's subject, and adapts the query to it. False: refused. */
static bool select_subject(const struct reg_shard *s, const struct reg_command *c,
                           Kvorum__RegistryFind *q, struct reg_list *list)
{
    int32_t version = q->has_version ? q->version : KC_REGISTRY_LATEST;
    const struct reg_version *v = reg_need_version(s, c, q->subject, version, q->deleted);
    if (v == NULL)
        return false;
    *list = reg_list_of_subject(*list, q->subject);
    if (q->referenced_by) {
        *list = reg_referrers(s, q->subject, v->schema.version);
        q->subject = NULL;
        q->has_version = q->has_id = false;
    } else if (q->has_version && !q->has_id) {
        list->items += reg_list_position(*list, q->subject, v->schema.version);
        list->count = 1;
    } else if (!q->has_id) {
        *list = with_rarest_reference(s, q, *list);
        if (q->has_before_version)
            *list = tail_of(c, q, *list);
    }
    return true;
}

static size_t hashing_cost(const Kvorum__RegistrySchema *m)
{
    size_t text_bytes = strlen(m->text);
    return text_bytes + JSON_COST * (reg_contents_bytes(m) - text_bytes + m->n_references + 16);
}

/* Fills a list that the caller frees. False: refused. */
static bool select_guid(const struct reg_shard *s, const struct reg_command *c,
                        ProtobufCBinaryData guid, struct reg_list *ret)
{
    size_t hashed_bytes = 0;
    for (size_t i = 0; i < s->all.count && guid.len == sizeof(struct kb_uuid); i++) {
        struct reg_version *v = s->all.items[i];
        if (!v->has_guid && hashed_bytes > HASHED_BYTES_MAX)
            return reg_refuse(c, KC_REGISTRY_STALE, "The GUIDs are still being computed.");
        if (!v->has_guid) {
            hashed_bytes += hashing_cost(&v->schema);
            v->has_guid = kc_guid_of(&v->schema, &v->guid);
        }
        if (!v->has_guid)
            return reg_refuse(c, KC_REGISTRY_NOT_PERMITTED,
                              "OpenSSL offers no MD5, which GUIDs need.");
        if (memcmp(v->guid.bytes, guid.data, guid.len) == 0) {
            kb_array_reserve(ret->items, ret->count, ret->capacity);
            ret->items[ret->count++] = v;
        }
    }
    return true;
}

static void find_by_guid(const struct reg_shard *s, const struct reg_command *c)
{
    Kvorum__RegistryFind q = *c->request->find;
    struct reg_list list = {0};
    struct walk w = {.shard = s, .command = c};
    q.subject = NULL; /* with one, collect would leave the ACLs to its caller */
    reg_respond_settings(s, c, NULL);
    bool selected = select_guid(s, c, q.guid, &list);
    const char *denied = selected ? collect(&w, list, &q) : NULL;
    kb_map_release(&w.seen);
    (void)kb_free((void *)list.items);
    if (!selected || c->response->n_schemas > 0)
        return;
    if (denied != NULL && !c->allows(c->arg, KW_ACL_DESCRIBE, denied, true))
        (void)reg_refuse(c, KC_REGISTRY_DENIED,
                         "Reading this schema needs the Describe permission on the topic of one of "
                         "its subjects.");
    else
        (void)reg_refuse(c, KC_REGISTRY_NO_SCHEMA, "Schema not found");
}

/* Adds to the response the range of unused ids around `id`. A reader of keys that only look like
 * schema ids would otherwise ask for thousands of ids, one by one. */
static void respond_unused_ids(const struct reg_shard *s, const struct reg_command *c, int32_t id)
{
    Kvorum__RegistryResponse *r = c->response;
    KC_SET(r, first_unused_id, 1);
    KC_SET(r, last_unused_id, INT32_MAX);
    for (size_t i = 0; i < s->all.count; i++) {
        int32_t used = s->all.items[i]->schema.id;
        if (used < id && used >= r->first_unused_id)
            r->first_unused_id = used + 1;
        else if (used > id && used <= r->last_unused_id)
            r->last_unused_id = used - 1;
    }
}

void reg_find(const struct reg_shard *s, const struct reg_command *c)
{
    if (c->request->find->has_guid) {
        find_by_guid(s, c);
        return;
    }
    Kvorum__RegistryFind q = *c->request->find;
    struct reg_list list = q.has_id ? reg_with_id(s, q.id) : s->all;
    struct walk w = {.shard = s, .command = c};
    if (q.subject != NULL && !reg_authorize_read(s, c, q.subject, q.has_version ? q.version : 0))
        return;
    reg_respond_settings(s, c, q.subject);
    if (q.unconfirmed && q.id > 0 && list.count == 0)
        respond_unused_ids(s, c, q.id);
    if (q.subject != NULL && !select_subject(s, c, &q, &list))
        return;
    const char *denied = collect(&w, list, &q);
    kb_map_release(&w.seen);
    if (c->response->skipped + c->response->n_schemas > 0 || q.after_subject != NULL)
        return;
    if (q.has_id && denied != NULL && !c->allows(c->arg, KW_ACL_DESCRIBE, denied, true))
        (void)reg_refuse(c, KC_REGISTRY_DENIED,
                         "Reading schema %d needs the Describe permission on the topic of one of "
                         "its subjects.",
                         q.id);
    else if (q.has_id)
        (void)reg_refuse(c, KC_REGISTRY_NO_SCHEMA, "Schema %d not found", q.id);
    else if (q.subject != NULL)
        (void)reg_refuse(c, KC_REGISTRY_NO_SCHEMA, "Schema not found");
}

/* ---- the survey ---- */

void reg_respond_problem(const struct reg_command *c, const char *subject, const char *text)
{
    Kvorum__RegistryResponse *r = c->response;
    if (r->n_problems == PROBLEMS_MAX) {
        KC_SET(r, more, true);
        return;
    }
    Kvorum__RegistryProblem *problem = kb_arena_new(c->arena, Kvorum__RegistryProblem);
    if (r->problems == NULL)
        r->problems = kb_arena_new_array(c->arena, Kvorum__RegistryProblem *, PROBLEMS_MAX);
    if (problem == NULL || r->problems == NULL)
        return;
    kvorum__registry_problem__init(problem);
    problem->subject = copy(c, subject);
    problem->text = kc_str(text);
    r->problems[r->n_problems++] = problem;
}

static void survey_config(const struct reg_command *c, const struct reg_subject *subject)
{
    const struct reg_setting *config = &subject->settings[REG_CONFIG];
    if (!config->has_ignored ||
        (subject->name != NULL && !c->allows(c->arg, KW_ACL_DESCRIBE, subject->name, false)))
        return;
    char *names = reg_config_ignored(config->value);
    reg_respond_problem(c, subject->name,
                        kb_arena_printf(c->arena, "These settings have no effect: %.500s", names));
    (void)kb_free(names);
}

void reg_survey(const struct reg_shard *s, const struct reg_command *c)
{
    survey_config(c, &s->global);
    for (const struct reg_subject *at = s->subjects; at != NULL && !c->response->more;
         at = at->hh.next)
        survey_config(c, at);
}
