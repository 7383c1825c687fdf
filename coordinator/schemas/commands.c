/* Commands that write: each checks the state, and adds records only if it succeeds. */
#include "coordinator/schemas/private.h"

enum {
    CONFIG_BYTES_MAX = 64 << 10,
    RECORD_OVERHEAD_BYTES = 32,   /* in a batch, beside the key and the value */
    IMPORTED_ID_MAX = 2000000000, /* ids never go down, so an import must leave some */
};

static bool is(const char *text, const char *word)
{
    return text != NULL && strcmp(text, word) == 0;
}

static const char *mode_of(const struct reg_shard *s, const char *subject)
{
    const char *global = s->global.settings[REG_MODE].value;
    const char *own = reg_setting_get(s, subject, REG_MODE)->value;
    if (own != NULL && !is(global, "READONLY_OVERRIDE"))
        return own;
    return global != NULL ? global : "READWRITE";
}

/* ---- checks; false: the request was refused ---- */

static bool check_topic(const struct reg_command *c)
{
    return c->read_only == NULL || reg_refuse(c, KC_REGISTRY_NOT_PERMITTED, "%s", c->read_only);
}

static bool check_mode(const struct reg_shard *s, const struct reg_command *c, const char *subject)
{
    if (is(mode_of(s, subject), "READWRITE") || is(mode_of(s, subject), "IMPORT"))
        return check_topic(c);
    if (subject == NULL)
        return reg_refuse(c, KC_REGISTRY_NOT_PERMITTED, "The registry is in read-only mode.");
    return reg_refuse(c, KC_REGISTRY_NOT_PERMITTED, "Subject %s is in read-only mode.", subject);
}

static bool check_subject(const struct reg_command *c, const char *subject)
{
    size_t size = subject != NULL ? strlen(subject) : 0;
    bool valid = size > 0 && size <= KC_REGISTRY_SUBJECT_BYTES_MAX && reg_is_utf8(subject);
    for (size_t i = 0; valid && i < size; i++)
        valid = (uint8_t)subject[i] >= ' ' && subject[i] != 0x7f;
    if (!valid)
        return reg_refuse(c, KC_REGISTRY_INVALID_SUBJECT,
                          "A subject must have 1 to %d bytes of UTF-8, without control characters.",
                          KC_REGISTRY_SUBJECT_BYTES_MAX);
    return !reg_is_in_context(subject) ||
           reg_refuse(c, KC_REGISTRY_INVALID_SUBJECT,
                      "Contexts are not supported, so a subject cannot start with ':.'.");
}

static bool check_memory(const struct reg_shard *s, const struct reg_command *c, size_t bytes)
{
    if (s->stats.bytes + bytes <= c->bytes_max)
        return true;
    c->fx->limit = REG_LIMIT_BYTES;
    c->fx->limit_value = c->bytes_max;
    return reg_refuse(c, KC_REGISTRY_NOT_PERMITTED,
                      "The registry is full. Delete schemas permanently, or raise "
                      "kvorum.registry.max.bytes (%zu).",
                      c->bytes_max);
}

/* ---- adding a version ---- */

static bool check_request(const struct reg_command *c, const Kvorum__RegistrySchema *m)
{
    if (!check_subject(c, m->subject) || !reg_authorize(c, KW_ACL_WRITE, m->subject))
        return false;
    if (reg_contents_bytes(m) > KC_REGISTRY_SCHEMA_BYTES_MAX ||
        m->n_references > KC_REGISTRY_REFERENCES_MAX)
        return reg_refuse(c, KC_REGISTRY_INVALID_SCHEMA,
                          "A schema can have at most %d bytes and %d references.",
                          KC_REGISTRY_SCHEMA_BYTES_MAX, KC_REGISTRY_REFERENCES_MAX);
    if (!is(m->type, "AVRO") && !is(m->type, "PROTOBUF") && !is(m->type, "JSON"))
        return reg_refuse(c, KC_REGISTRY_INVALID_SCHEMA,
                          "The type must be AVRO, PROTOBUF or JSON.");
    if (m->has_id && (m->id < 0 || m->id > IMPORTED_ID_MAX))
        return reg_refuse(c, KC_REGISTRY_INVALID_SCHEMA, "An id must be between 0 and %d.",
                          IMPORTED_ID_MAX);
    return !m->has_version || m->version > 0 ||
           reg_refuse(c, KC_REGISTRY_INVALID_VERSION, "A version must be at least 1.");
}

static bool check_references(const struct reg_shard *s, const struct reg_command *c,
                             const Kvorum__RegistrySchema *m, bool also_deleted)
{
    for (size_t i = 0; i < m->n_references; i++) {
        const Kvorum__RegistryReference *r = m->references[i];
        /* Otherwise a reference would give its author the right to read it. */
        if (!reg_authorize_read(s, c, r->subject, r->version))
            return false;
        if (r->version <= 0 || reg_version_find(s, r->subject, r->version, also_deleted) == NULL)
            return reg_refuse(c, KC_REGISTRY_INVALID_SCHEMA,
                              "The referenced version %d of subject '%s' does not exist.",
                              r->version, r->subject);
    }
    return true;
}

static bool check_import(const struct reg_shard *s, const struct reg_command *c,
                         const Kvorum__RegistrySchema *m, bool has_id)
{
    if (has_id != is(mode_of(s, m->subject), "IMPORT"))
        return reg_refuse(c, KC_REGISTRY_NOT_PERMITTED,
                          has_id ? "Subject %s is not in import mode."
                                 : "Subject %s is in import mode, so a new schema needs an id.",
                          m->subject);
    if (!has_id)
        return true;
    if (!reg_authorize(c, KW_ACL_ALTER, NULL))
        return false;
    struct reg_list taken = reg_with_id(s, m->id);
    if (taken.count > 0 && !reg_contents_equal(&taken.items[0]->schema, m) &&
        !KB_MUTANT("schemas-import-overwrites-id"))
        return reg_refuse(c, KC_REGISTRY_NOT_PERMITTED, "Id %d belongs to another schema.", m->id);
    return true;
}

static bool choose_version(const struct reg_shard *s, const struct reg_command *c,
                           Kvorum__RegistrySchema *m)
{
    const Kvorum__RegistrySchema *given = c->request->add->schema;
    if (given->has_id && given->has_version) {
        const struct reg_version *old = reg_version_find(s, m->subject, m->version, true);
        return old == NULL || old->schema.id == m->id ||
               reg_refuse(c, KC_REGISTRY_NOT_PERMITTED, "Version %d of subject '%s' has id %d.",
                          m->version, m->subject, old->schema.id);
    }
    const struct reg_version *last = reg_version_find(s, m->subject, KC_REGISTRY_LATEST, true);
    int64_t next = last != NULL ? (int64_t)last->schema.version + 1 : 1;
    /* To take the place of a lost version would change the meaning of those that refer to it. */
    while (next <= INT32_MAX && reg_referrers(s, m->subject, (int32_t)next).count > 0 &&
           !KB_MUTANT("schemas-replace-lost-reference"))
        next++;
    if (next > INT32_MAX || (given->has_version && given->version != next))
        return reg_refuse(c, KC_REGISTRY_INVALID_SCHEMA,
                          "The next version of subject '%s' would be %lld.", m->subject,
                          (long long)next);
    m->version = (int32_t)next;
    return true;
}

static const Kvorum__RegistrySchema *find_registered(const struct reg_shard *s,
                                                     const struct reg_version *v,
                                                     const Kvorum__RegistrySchema *given)
{
    struct reg_list list = reg_list_of_subject(reg_with_text(s, v), given->subject);
    for (size_t i = list.count; i-- > 0;) {
        const Kvorum__RegistrySchema *m = &list.items[i]->schema;
        if (!m->deleted && (!given->has_id || given->id == m->id) &&
            (!given->has_version || given->version == m->version) &&
            reg_contents_equal(m, &v->schema))
            return m;
    }
    return NULL;
}

/* An id whose lookup returns these contents, else the reserved one, else -1. */
static int32_t choose_id(const struct reg_shard *s, const struct reg_command *c,
                         const struct reg_version *v)
{
    struct reg_list list = reg_with_text(s, v);
    for (size_t i = 0; i < list.count; i++) {
        int32_t id = list.items[i]->schema.id;
        if (reg_contents_equal(&reg_with_id(s, id).items[0]->schema, &v->schema))
            return id;
    }
    if (KB_MUTANT("schemas-id-from-topic"))
        return s->stats.highest_id + 1;
    return c->reserved_id > s->stats.highest_id ? c->reserved_id : -1;
}

static bool check_new_version(const struct reg_shard *s, const struct reg_command *c,
                              const struct reg_version *v, size_t record_bytes)
{
    const Kvorum__RegistryAdd *q = c->request->add;
    const Kvorum__RegistrySchema *m = &v->schema;
    if (!check_mode(s, c, m->subject) || !check_import(s, c, m, q->schema->has_id))
        return false;
    if (q->has_changed_at && q->changed_at != reg_changed_at(s, m->subject) &&
        !KB_MUTANT("schemas-stale-check-accepted"))
        return reg_refuse(c, KC_REGISTRY_STALE, "Subject '%s' has just changed.", m->subject);
    if (record_bytes > c->record_bytes_max)
        return reg_refuse(c, KC_REGISTRY_INVALID_SCHEMA,
                          "The schema takes %zu bytes in " KC_REGISTRY_TOPIC
                          ". Raise that topic's max.message.bytes or segment.bytes.",
                          record_bytes);
    return check_references(s, c, m, q->schema->has_id) &&
           check_memory(
               s, c, reg_version_memory(v) + (reg_text_sharer(s, v) != NULL ? 0 : v->text_bytes));
}

/* The new version serves the id from now on, so the subject's soft-deleted versions with that id
 * are removed. Versions whose tombstones do not fit into the new version's batch stay until the
 * next registration. */
static void remove_superseded(const struct reg_shard *s, const struct reg_command *c,
                              const Kvorum__RegistrySchema *m, size_t batch_bytes)
{
    struct reg_list list = reg_list_of_subject(reg_with_id(s, m->id), m->subject);
    for (size_t i = 0; i < list.count && list.items[i]->schema.version < m->version; i++) {
        const struct reg_version *old = list.items[i];
        if (!old->schema.deleted || !reg_contents_equal(&old->schema, m) ||
            reg_referrers(s, m->subject, old->schema.version).count > 0)
            continue;
        for (const struct reg_key *key = old->keys; key != NULL; key = key->next)
            batch_bytes += strlen(key->text) + RECORD_OVERHEAD_BYTES;
        if (batch_bytes > c->record_bytes_max)
            return;
        reg_write_tombstones(c->fx, old->keys);
    }
}

static enum reg_outcome add_version(const struct reg_shard *s, const struct reg_command *c,
                                    struct reg_version *v, size_t record_bytes)
{
    const Kvorum__RegistrySchema *given = c->request->add->schema;
    const Kvorum__RegistrySchema *registered = find_registered(s, v, given);
    if (registered != NULL) {
        reg_respond_schema(c, registered, false);
        return REG_DONE;
    }
    if (!check_new_version(s, c, v, record_bytes) || !choose_version(s, c, &v->schema))
        return REG_DONE;
    if (given->has_id && given->id > c->recorded_id && !KB_MUTANT("schemas-import-unrecorded"))
        return REG_NEEDS_RECORDED_ID;
    v->schema.id = given->has_id ? given->id : choose_id(s, c, v);
    if (v->schema.id < 0 && c->recorded_id < INT32_MAX)
        return REG_NEEDS_RESERVED_ID;
    if (v->schema.id < 0) {
        (void)reg_refuse(c, KC_REGISTRY_NOT_PERMITTED, "All ids are used up.");
        return REG_DONE;
    }
    v->schema.deleted = false;
    reg_write_version(c->fx, &v->schema);
    remove_superseded(s, c, &v->schema, record_bytes);
    reg_respond_schema(c, &v->schema, false);
    return REG_DONE;
}

static enum reg_outcome run_add(const struct reg_shard *s, const struct reg_command *c)
{
    const Kvorum__RegistrySchema *given = c->request->add->schema;
    size_t record_bytes = 0;
    if (given != NULL && !check_request(c, given))
        return REG_DONE;
    struct reg_version *v = given != NULL ? reg_version_as_stored(given, &record_bytes) : NULL;
    if (v == NULL) {
        (void)reg_refuse(c, KC_REGISTRY_INVALID_SCHEMA,
                         "A schema and its references must be complete and in UTF-8. Its metadata "
                         "and rules must be JSON objects.");
        return REG_DONE;
    }
    enum reg_outcome outcome = add_version(s, c, v, record_bytes);
    (void)reg_version_free(v);
    return outcome;
}

/* ---- deleting ---- */

static size_t count_live(struct reg_list list)
{
    size_t count = 0;
    for (size_t i = 0; i < list.count; i++)
        count += !list.items[i]->schema.deleted;
    return count;
}

/* A deletion has two steps: soft, then permanent. */
static bool check_step(const struct reg_command *c, struct reg_list list)
{
    const Kvorum__RegistryRemove *q = c->request->remove;
    const char *why = q->permanent ? "was not deleted first before being permanently deleted"
                                   : "was soft deleted. Set permanent=true to delete permanently";
    if ((count_live(list) == 0) == (q->permanent != 0))
        return true;
    if (!q->has_version)
        return reg_refuse(c,
                          q->permanent ? KC_REGISTRY_SUBJECT_NOT_SOFT_DELETED
                                       : KC_REGISTRY_SUBJECT_SOFT_DELETED,
                          "Subject '%s' %s.", q->subject, why);
    return reg_refuse(
        c, q->permanent ? KC_REGISTRY_VERSION_NOT_SOFT_DELETED : KC_REGISTRY_VERSION_SOFT_DELETED,
        "Subject '%s' version %d %s.", q->subject, list.items[0]->schema.version, why);
}

/* A soft-deleted schema is still read by its id, so it needs its references too. */
static bool check_unreferenced(const struct reg_shard *s, const struct reg_command *c,
                               const Kvorum__RegistrySchema *m)
{
    const Kvorum__RegistryRemove *q = c->request->remove;
    struct reg_list list = reg_referrers(s, m->subject, m->version);
    for (size_t i = 0; i < list.count; i++) {
        const Kvorum__RegistrySchema *by = &list.items[i]->schema;
        bool goes_too = !q->has_version && is(by->subject, m->subject);
        if (!goes_too && (q->permanent || !by->deleted))
            return reg_refuse(c, KC_REGISTRY_REFERENCED,
                              "The %sschema with id %d refers to version %d of subject '%s'.",
                              by->deleted ? "soft-deleted " : "", by->id, m->version, m->subject);
    }
    return true;
}

static void write_removal(const struct reg_shard *s, const struct reg_command *c,
                          struct reg_list list)
{
    const Kvorum__RegistryRemove *q = c->request->remove;
    Kvorum__RegistrySchema last = list.items[list.count - 1]->schema;
    if (q->permanent) {
        if (!KB_MUTANT("schemas-highest-id-not-stored"))
            reg_write_highest_id(c->fx, s->stats.highest_id);
        for (size_t i = 0; i < list.count; i++)
            reg_write_tombstones(c->fx, list.items[i]->keys);
        return;
    }
    last.deleted = true;
    if (q->has_version)
        reg_write_version(c->fx, &last);
    else
        reg_write_subject_deletion(c->fx, q->subject, last.version);
    if (count_live(reg_list_of_subject(s->all, q->subject)) == count_live(list)) {
        reg_write_tombstones(c->fx, reg_setting_get(s, q->subject, REG_CONFIG)->keys);
        reg_write_tombstones(c->fx, reg_setting_get(s, q->subject, REG_MODE)->keys);
    }
}

static void run_remove(const struct reg_shard *s, const struct reg_command *c)
{
    const Kvorum__RegistryRemove *q = c->request->remove;
    int32_t version = q->has_version ? q->version : KC_REGISTRY_LATEST;
    bool latest_live = q->has_version && version == KC_REGISTRY_LATEST && !q->permanent;
    /* An inherited subject may have a name that we would refuse. */
    if (q->subject == NULL ? !check_subject(c, NULL) : !reg_authorize(c, KW_ACL_DELETE, q->subject))
        return;
    const struct reg_version *v = reg_need_version(s, c, q->subject, version, !latest_live);
    if (v == NULL)
        return;
    struct reg_list list = reg_list_of_subject(s->all, q->subject);
    if (q->has_version) {
        list.items += reg_list_position(list, q->subject, v->schema.version);
        list.count = 1;
    }
    if (!check_step(c, list) || !check_mode(s, c, q->subject))
        return;
    for (size_t i = 0; i < list.count; i++) {
        if (!check_unreferenced(s, c, &list.items[i]->schema))
            return;
    }
    for (size_t i = 0; i < list.count; i++) {
        if (q->permanent || !list.items[i]->schema.deleted)
            reg_respond_schema(c, &list.items[i]->schema, false);
    }
    write_removal(s, c, list);
}

/* ---- settings ---- */

static bool check_new_mode(const struct reg_shard *s, const struct reg_command *c)
{
    const Kvorum__RegistryConfigure *q = c->request->configure;
    if (!is(q->mode, "IMPORT"))
        return is(q->mode, "") || is(q->mode, "READWRITE") || is(q->mode, "READONLY") ||
               is(q->mode, "READONLY_OVERRIDE") ||
               reg_refuse(c, KC_REGISTRY_INVALID_MODE,
                          "The mode must be READWRITE, READONLY, READONLY_OVERRIDE or IMPORT.");
    if (!reg_authorize(c, KW_ACL_ALTER, NULL))
        return false;
    return q->force || is(mode_of(s, q->subject), "IMPORT") ||
           count_live(q->subject != NULL ? reg_list_of_subject(s->all, q->subject) : s->all) == 0 ||
           reg_refuse(c, KC_REGISTRY_NOT_PERMITTED,
                      "Cannot import, because there are schemas already. Use force to allow it.");
}

static bool check_settings(const struct reg_shard *s, const struct reg_command *c,
                           const char *config)
{
    const Kvorum__RegistryConfigure *q = c->request->configure;
    bool sets = (config != NULL && *config != '\0') || (q->mode != NULL && *q->mode != '\0');
    if (q->config != NULL && (config == NULL || strlen(config) > CONFIG_BYTES_MAX))
        return reg_refuse(c, KC_REGISTRY_INVALID_CONFIG,
                          "A config must be a JSON object of at most %d bytes.", CONFIG_BYTES_MAX);
    if (q->mode != NULL && !check_new_mode(s, c))
        return false;
    if (q->mode != NULL ? !check_topic(c) : !check_mode(s, c, q->subject))
        return false;
    if (q->subject == NULL || !sets)
        return true;
    /* A full registry still takes the level or mode of a subject that it has. */
    enum { SMALL_BYTES = 100 };
    size_t bytes = config != NULL ? strlen(config) : 0;
    if (reg_list_of_subject(s->all, q->subject).count > 0)
        return bytes <= SMALL_BYTES || check_memory(s, c, bytes);
    return check_subject(c, q->subject) && check_memory(s, c, bytes);
}

static void write_setting(const struct reg_shard *s, const struct reg_command *c,
                          enum reg_setting_kind kind, const char *value)
{
    const char *subject = c->request->configure->subject;
    const struct reg_setting *stored = reg_setting_get(s, subject, kind);
    if (is(value, ""))
        reg_write_tombstones(c->fx, stored->keys);
    else if (value != NULL && !is(stored->value, value))
        reg_write_setting(c->fx, subject, kind, value);
}

static void run_configure(const struct reg_shard *s, const struct reg_command *c)
{
    const Kvorum__RegistryConfigure *q = c->request->configure;
    if (q->config == NULL && q->mode == NULL) {
        if (q->subject == NULL || reg_authorize(c, KW_ACL_DESCRIBE, q->subject))
            reg_respond_settings(s, c, q->subject);
        return;
    }
    if (!reg_authorize(c, q->subject != NULL ? KW_ACL_ALTER_CONFIGS : KW_ACL_ALTER, q->subject))
        return;
    char *config = NULL;
    if (is(q->config, ""))
        config = kb_strdup("");
    else if (q->config != NULL && strlen(q->config) <= CONFIG_BYTES_MAX)
        config = reg_config_merge(reg_setting_get(s, q->subject, REG_CONFIG)->value, q->config);
    reg_respond_settings(s, c, q->subject);
    if (check_settings(s, c, config)) {
        write_setting(s, c, REG_CONFIG, config);
        write_setting(s, c, REG_MODE, q->mode);
    }
    (void)kb_free(config);
}

enum reg_outcome reg_shard_run(const struct reg_shard *s, const struct reg_command *c)
{
    kvorum__registry_response__init(c->response);
    switch (c->request->kind_case) {
    case KVORUM__REGISTRY_REQUEST__KIND_ADD:
        return run_add(s, c);
    case KVORUM__REGISTRY_REQUEST__KIND_FIND:
        reg_find(s, c);
        break;
    case KVORUM__REGISTRY_REQUEST__KIND_REMOVE:
        run_remove(s, c);
        break;
    case KVORUM__REGISTRY_REQUEST__KIND_CONFIGURE:
        run_configure(s, c);
        break;
    case KVORUM__REGISTRY_REQUEST__KIND_SURVEY:
        reg_survey(s, c);
        break;
    default:
        (void)reg_refuse(c, KC_REGISTRY_NOT_PERMITTED, "This broker does not know the request.");
    }
    return REG_DONE;
}
