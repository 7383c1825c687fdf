/* The records of _schemas: JSON as Confluent's registry writes it. README.md lists them. */
#include <jansson.h>

#include "coordinator/schemas/private.h"

#define HIGHEST_ID_SUBJECT "kvorum.max.id"
#define NO_OP_KEY "{\"keytype\":\"NOOP\",\"magic\":0}"

enum { JSON_BYTES_MAX = 8 << 20 }; /* the largest schema, with every character escaped */

static const char *const setting_types[] = {[REG_CONFIG] = "CONFIG", [REG_MODE] = "MODE"};

bool reg_is_in_context(const char *subject)
{
    return subject != NULL && strncmp(subject, ":.", 2) == 0;
}

bool reg_is_utf8(const char *text)
{
    json_t *string = json_string(text);
    bool valid = string != NULL;
    json_decref(string);
    return valid;
}

/* NULL unless the bytes are an object. */
static json_t *parse(struct kb_view bytes)
{
    if (bytes.size == 0 || bytes.size > JSON_BYTES_MAX || memchr(bytes.data, 0, bytes.size) != NULL)
        return NULL;
    json_t *json = json_loadb((const char *)bytes.data, bytes.size, 0, NULL);
    if (json_is_object(json))
        return json;
    json_decref(json);
    return NULL;
}

/* Copies the rest of a JSON string that has only common escapes. Returns its closing quote, or NULL
 * for any other text. */
static const uint8_t *unescape(const uint8_t *at, const uint8_t *end, char *to)
{
    static const char escapes[256] = {['"'] = '"', ['\\'] = '\\', ['n'] = '\n', ['t'] = '\t'};
    for (; at + 1 < end && *at != '"'; at++, to++) {
        *to = (char)(*at == '\\' ? escapes[*++at] : *at);
        if (*at < ' ' || *to == '\0')
            return NULL;
    }
    return at < end && *at == '"' ? at : NULL;
}

/* The same result as parse. jansson reads about 20 MB/s, which would be most of a failover's time,
 * so it gets the value with a placeholder for the schema's text. */
static json_t *parse_value(struct kb_view bytes)
{
    static const char name[] = "\"schema\":";
    static const char placeholder[] = "-7654321";
    if (bytes.size == 0 || bytes.size > JSON_BYTES_MAX)
        return NULL;
    const uint8_t *end = bytes.data + bytes.size;
    const uint8_t *first = memmem(bytes.data, bytes.size, name, strlen(name));
    if (first == NULL || memmem(bytes.data, bytes.size, placeholder, strlen(placeholder)) != NULL)
        return parse(bytes);
    for (first += strlen(name); first < end && *first == ' ';)
        first++;
    char *text = kb_alloc(bytes.size);
    const uint8_t *last = first < end && *first == '"' ? unescape(first + 1, end, text) : NULL;
    struct kb_buf rest = {0};
    if (last != NULL) {
        kb_buf_append(&rest, bytes.data, (size_t)(first - bytes.data));
        kb_buf_printf(&rest, "%s ", placeholder);
        kb_buf_append(&rest, last + 1, (size_t)(end - last - 1));
    }
    json_t *value = parse(kb_view_of(rest.data, rest.size));
    /* What was cut out may have been in a nested object. */
    if (json_integer_value(json_object_get(value, "schema")) != strtol(placeholder, NULL, 10) ||
        json_object_set_new(value, "schema", json_string(text)) != 0) {
        json_decref(value);
        value = parse(bytes);
    }
    kb_buf_release(&rest);
    (void)kb_free(text);
    return value;
}

static char *print(const json_t *object, size_t flags)
{
    char *text = json_dumps(object, JSON_COMPACT | flags);
    KB_ASSERT(text != NULL);
    return text;
}

/* Members are sorted, so that equal objects have equal texts. NULL unless it is an object. */
static char *object_text(const json_t *json)
{
    return json_is_object(json) ? print(json, JSON_SORT_KEYS) : NULL;
}

static char *text_member(const json_t *object, const char *name)
{
    return kc_str(json_string_value(json_object_get(object, name)));
}

/* -1 if it is absent or out of range. */
static int32_t number_member(const json_t *object, const char *name)
{
    const json_t *member = json_object_get(object, name);
    json_int_t number = json_is_integer(member) ? json_integer_value(member) : -1;
    return number >= 0 && number <= INT32_MAX ? (int32_t)number : -1;
}

/* ---- reading ---- */

/* NULL if the value is malformed. */
static struct reg_version *read_version(const char *subject, int32_t version, const json_t *value)
{
    const json_t *list = json_object_get(value, "references");
    size_t count = json_array_size(list);
    Kvorum__RegistryReference *references = kb_new_array(Kvorum__RegistryReference, count);
    Kvorum__RegistrySchema m = KVORUM__REGISTRY_SCHEMA__INIT;
    m.has_version = m.has_id = m.has_deleted = true;
    m.subject = kc_str(subject);
    m.version = version;
    m.id = number_member(value, "id");
    m.deleted = json_is_true(json_object_get(value, "deleted"));
    if (text_member(value, "schemaType") != NULL)
        m.type = text_member(value, "schemaType");
    m.text = text_member(value, "schema");
    m.metadata = object_text(json_object_get(value, "metadata"));
    m.rule_set = object_text(json_object_get(value, "ruleSet"));
    m.references = kb_new_array(Kvorum__RegistryReference *, count);
    /* Numbers can grow in print, and a soft deletion must be able to parse the objects again. */
    bool valid = m.id >= 0 && m.text != NULL && reg_contents_bytes(&m) <= JSON_BYTES_MAX;
    for (size_t i = 0; valid && i < count; i++) {
        Kvorum__RegistryReference *r = m.references[m.n_references++] = &references[i];
        kvorum__registry_reference__init(r);
        r->name = text_member(json_array_get(list, i), "name");
        r->subject = text_member(json_array_get(list, i), "subject");
        r->version = number_member(json_array_get(list, i), "version");
        r->has_version = true;
        valid = r->name != NULL && r->subject != NULL;
    }
    struct reg_version *v = valid ? reg_version_new(&m) : NULL;
    (void)kb_free(m.metadata);
    (void)kb_free(m.rule_set);
    (void)kb_free(m.references);
    (void)kb_free(references);
    return v;
}

struct record {
    int64_t offset;
    struct kb_view key_bytes;
    json_t *key;
    json_t *value;       /* NULL for a tombstone */
    const char *subject; /* of the key; NULL for none */
};

static void note_id(struct reg_shard *s, int64_t id)
{
    if (id > s->stats.highest_id && id <= INT32_MAX)
        s->stats.highest_id = (int32_t)id;
}

/* Its writer may have given the id although jansson refuses the value, as for a lone surrogate. */
static void note_id_of_unreadable(struct reg_shard *s, struct kb_view value)
{
    static const char name[] = "\"id\":";
    const uint8_t *at = value.size > 0 ? memmem(value.data, value.size, name, strlen(name)) : NULL;
    char digits[16] = "";
    if (at == NULL)
        return;
    at += strlen(name);
    size_t left = (size_t)(value.data + value.size - at);
    memcpy(digits, at, left < sizeof(digits) ? left : sizeof(digits) - 1);
    note_id(s, strtoll(digits, NULL, 10));
}

static bool replay_version(struct reg_shard *s, const struct record *r)
{
    int32_t version = number_member(r->key, "version");
    if (r->subject == NULL || version < 0)
        return false;
    struct reg_version *v = r->value != NULL ? read_version(r->subject, version, r->value)
                                             : reg_version_find(s, r->subject, version, true);
    if (v == NULL)
        return r->value == NULL;
    if (r->value != NULL)
        reg_version_put(s, v, r->key_bytes);
    else
        reg_version_remove(s, v);
    reg_subject_changed(s, r->subject, r->offset);
    return true;
}

/* Drops what describes the record and not the config. */
static char *config_text(json_t *config)
{
    (void)json_object_del(config, "subject");
    (void)json_object_del(config, "offset");
    (void)json_object_del(config, "ts");
    return object_text(config);
}

static bool replay_setting(struct reg_shard *s, const struct record *r, enum reg_setting_kind kind)
{
    char *config = kind == REG_CONFIG ? config_text(r->value) : NULL;
    const char *value = kind == REG_CONFIG ? config : text_member(r->value, "mode");
    if (value == NULL && r->value != NULL)
        return false;
    reg_setting_put(s, r->subject, kind, value, r->key_bytes);
    reg_subject_changed(s, r->subject, r->offset);
    (void)kb_free(config);
    return true;
}

static void replay_subject_deletion(struct reg_shard *s, const struct record *r)
{
    struct reg_list list = reg_list_of_subject(s->all, r->subject);
    int32_t last = number_member(r->value, "version"); /* Redpanda may give none */
    for (size_t i = 0; i < list.count; i++)
        list.items[i]->schema.deleted |= last <= 0 || list.items[i]->schema.version <= last;
    reg_subject_changed(s, r->subject, r->offset);
}

static void replay_clearing(struct reg_shard *s, const struct record *r)
{
    struct reg_list list = r->subject != NULL ? reg_list_of_subject(s->all, r->subject) : s->all;
    for (size_t i = list.count; i-- > 0;) { /* a removal moves only later entries */
        if (!list.items[i]->schema.deleted)
            continue;
        char *subject = kb_strdup(list.items[i]->schema.subject);
        reg_version_remove(s, list.items[i]);
        reg_subject_changed(s, subject, r->offset);
        (void)kb_free(subject);
    }
}

/* False: the record is malformed. */
static bool replay_record(struct reg_shard *s, const struct record *r, const char *type)
{
    const json_t *sequence = json_object_get(r->key, "seq");
    bool is_schema = strcmp(type, "SCHEMA") == 0;
    if (reg_is_in_context(r->subject)) {
        s->stats.in_contexts += is_schema && r->value != NULL;
        return true;
    }
    if (is_schema || strcmp(type, "NOOP") == 0)
        note_id(s, number_member(r->value, "id"));
    /* Redpanda's nodes race for an offset, and the loser's record does not count. */
    if (r->value != NULL && json_is_integer(sequence) && json_integer_value(sequence) != r->offset)
        s->stats.misplaced++;
    else if (is_schema)
        return replay_version(s, r);
    else if (strcmp(type, setting_types[REG_CONFIG]) == 0)
        return replay_setting(s, r, REG_CONFIG);
    else if (strcmp(type, setting_types[REG_MODE]) == 0)
        return replay_setting(s, r, REG_MODE);
    else if (strcmp(type, "DELETE_SUBJECT") == 0 && r->value != NULL && r->subject != NULL)
        replay_subject_deletion(s, r);
    else if (strcmp(type, "CLEAR_SUBJECT") == 0 && r->value != NULL)
        replay_clearing(s, r);
    return true;
}

void reg_shard_replay(struct reg_shard *s, int64_t offset, struct kb_view key, struct kb_view value)
{
    struct record r = {
        .offset = offset, .key_bytes = key, .key = parse(key), .value = parse_value(value)};
    const char *type = text_member(r.key, "keytype");
    r.subject = text_member(r.key, "subject");
    /* Karapace writes an empty value as its tombstone. */
    bool parsed = type != NULL && (r.value != NULL || value.size == 0);
    if (!(parsed && replay_record(s, &r, type)) && value.size > 0) {
        s->stats.unreadable++;
        s->stats.unreadable_offset = offset;
        if (type != NULL && strcmp(type, "SCHEMA") == 0)
            note_id_of_unreadable(s, value);
    }
    json_decref(r.key);
    json_decref(r.value);
}

/* ---- writing ---- */

static void add_text(struct coord_effects *fx, const char *key, const char *value)
{
    struct kb_chain record = {0};
    kb_chain_add_copy(&record, key, strlen(key));
    if (value != NULL)
        kb_chain_add_copy(&record, value, strlen(value));
    coord_effects_add(fx, &record, strlen(key), value == NULL);
}

/* Takes both objects. Their members keep their order, on which compaction depends for a key. */
static void add_json(struct coord_effects *fx, json_t *key, json_t *value)
{
    char *key_text = print(key, 0);
    char *value_text = print(value, 0);
    add_text(fx, key_text, value_text);
    (void)kb_free(key_text);
    (void)kb_free(value_text);
    json_decref(key);
    json_decref(value);
}

static json_t *subject_key(const char *type, const char *subject)
{
    return json_pack("{ss ss* si}", "keytype", type, "subject", subject, "magic", 0);
}

static int set_object(json_t *to, const char *name, const char *text)
{
    return text != NULL ? json_object_set_new(to, name, parse(kb_view_str(text))) : 0;
}

/* NULL if a text is missing, is not UTF-8, or is no object where it must be. */
static json_t *version_value(const Kvorum__RegistrySchema *m)
{
    json_t *value = json_pack("{ss si si}", "subject", m->subject, "version", m->version, "id",
                              m->id);
    int failed = 0;
    if (strcmp(m->type, "AVRO") != 0)
        failed |= json_object_set_new(value, "schemaType", json_string(m->type));
    if (m->n_references > 0)
        failed |= json_object_set_new(value, "references", json_array());
    for (size_t i = 0; i < m->n_references; i++) {
        const Kvorum__RegistryReference *r = m->references[i];
        failed |= json_array_append_new(
            json_object_get(value, "references"),
            json_pack("{ss ss si}", "name", r->name, "subject", r->subject, "version", r->version));
    }
    failed |= set_object(value, "metadata", m->metadata);
    failed |= set_object(value, "ruleSet", m->rule_set);
    failed |= json_object_set_new(value, "schema", json_string(m->text));
    failed |= json_object_set_new(value, "deleted", json_boolean(m->deleted));
    if (failed == 0)
        return value;
    json_decref(value);
    return NULL;
}

struct reg_version *reg_version_as_stored(const Kvorum__RegistrySchema *schema, size_t *ret_bytes)
{
    enum { KEY_AND_NUMBERS_BYTES = 100 };
    json_t *written = version_value(schema);
    if (written == NULL)
        return NULL;
    char *text = print(written, 0);
    json_t *value = parse_value(kb_view_str(text));
    struct reg_version *v = read_version(schema->subject, schema->version, value);
    *ret_bytes = strlen(text) + 2 * strlen(schema->subject) + KEY_AND_NUMBERS_BYTES;
    json_decref(value);
    json_decref(written);
    (void)kb_free(text);
    return v;
}

void reg_write_version(struct coord_effects *fx, const Kvorum__RegistrySchema *schema)
{
    add_json(fx,
             json_pack("{ss ss si si}", "keytype", "SCHEMA", "subject", schema->subject, "version",
                       schema->version, "magic", 1),
             version_value(schema));
}

char *reg_config_merge(const char *stored, const char *changes)
{
    json_t *config = parse(kb_view_str(stored != NULL ? stored : "{}"));
    json_t *members = parse(kb_view_str(changes));
    char *text = json_object_update(config, members) == 0 ? config_text(config) : NULL;
    json_decref(config);
    json_decref(members);
    return text;
}

void reg_write_setting(struct coord_effects *fx, const char *subject, enum reg_setting_kind kind,
                       const char *value)
{
    json_t *object = kind == REG_CONFIG ? parse(kb_view_str(value))
                                        : json_pack("{ss}", "mode", value);
    if (subject != NULL)
        (void)json_object_set_new(object, "subject", json_string(subject));
    add_json(fx, subject_key(setting_types[kind], subject), object);
}

void reg_write_subject_deletion(struct coord_effects *fx, const char *subject, int32_t version)
{
    add_json(fx, subject_key("DELETE_SUBJECT", subject),
             json_pack("{ss si}", "subject", subject, "version", version));
}

void reg_write_highest_id(struct coord_effects *fx, int32_t id)
{
    add_json(fx, subject_key("NOOP", HIGHEST_ID_SUBJECT), json_pack("{si}", "id", id));
}

void reg_write_tombstones(struct coord_effects *fx, const struct reg_key *keys)
{
    for (; keys != NULL; keys = keys->next)
        add_text(fx, keys->text, NULL);
}

void reg_shard_no_op(struct coord_effects *fx)
{
    add_text(fx, NO_OP_KEY, NULL);
}
