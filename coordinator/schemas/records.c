/* The records of _schemas: JSON as Confluent's registry writes it. README.md lists them. */
#include <jansson.h>

#include "coordinator/schemas/json_text.h"
#include "coordinator/schemas/private.h"

#define HIGHEST_ID_SUBJECT "kvorum.max.id"
#define LEGACY_ID_SUBJECT "kvorum.legacy.id"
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

/* The large members of a version, in the order in which registries write them. */
enum member { METADATA, RULE_SET, SCHEMA, MEMBERS };
static const char *const member_names[MEMBERS] = {"metadata", "ruleSet", "schema"};
#define PLACEHOLDER "-7654321" /* the member's number follows */

/* Moves the input up to this member to `rest`, with a placeholder as its value. Returns its text as
 * a new string, or NULL without a change. */
static json_t *cut_member(enum member member, struct kb_view *in, struct kb_buf *rest)
{
    char name[16];
    size_t size = (size_t)snprintf(name, sizeof(name), "\"%s\":", member_names[member]);
    const uint8_t *end = in->data + in->size;
    const uint8_t *first = memmem(in->data, in->size, name, size);
    if (first == NULL)
        return NULL;
    for (first += size; first < end && *first == ' ';)
        first++;
    char *text = member == SCHEMA ? kb_alloc(in->size) : NULL;
    const uint8_t *last = member == SCHEMA ? reg_json_read_string(first, end, text)
                                           : reg_json_skip_object(first, end);
    json_t *cut = NULL;
    if (last != NULL)
        cut = member == SCHEMA ? json_string(text)
                               : json_stringn((const char *)first, (size_t)(last - first));
    if (cut != NULL) {
        kb_buf_append(rest, in->data, (size_t)(first - in->data));
        kb_buf_printf(rest, PLACEHOLDER "%d ", (int)member);
        *in = kb_view_of(last, (size_t)(end - last));
    }
    (void)kb_free(text);
    return cut;
}

/* As parse, but "metadata" and "ruleSet" are their object_text, or absent. */
static json_t *parse_version(struct kb_view bytes)
{
    if (bytes.size == 0 || bytes.size > JSON_BYTES_MAX)
        return NULL;
    json_t *cut[MEMBERS];
    struct kb_view in = bytes;
    struct kb_buf rest = {0};
    for (enum member m = METADATA; m < MEMBERS; m++)
        cut[m] = cut_member(m, &in, &rest);
    kb_buf_append(&rest, in.data, in.size);
    json_t *value = parse(kb_view_of(rest.data, rest.size));
    /* What was cut out may have been in a nested object. */
    bool usable = memmem(bytes.data, bytes.size, PLACEHOLDER, strlen(PLACEHOLDER)) == NULL;
    for (enum member m = METADATA; m < MEMBERS; m++)
        usable &= cut[m] == NULL || json_integer_value(json_object_get(value, member_names[m])) ==
                                        strtol(PLACEHOLDER "0", NULL, 10) - (long)m;
    if (!usable) {
        json_decref(value);
        value = parse(bytes);
    }
    for (enum member m = METADATA; m < MEMBERS; m++) {
        if (usable && cut[m] != NULL) {
            (void)json_object_set(value, member_names[m], cut[m]);
        } else if (m != SCHEMA) {
            char *text = object_text(json_object_get(value, member_names[m]));
            (void)json_object_del(value, member_names[m]);
            (void)json_object_set_new(value, member_names[m], json_string(text));
            (void)kb_free(text);
        }
        json_decref(cut[m]);
    }
    kb_buf_release(&rest);
    return value;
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
    m.subject = kc_str(subject);
    KC_SET(&m, version, version);
    KC_SET(&m, id, number_member(value, "id"));
    KC_SET(&m, deleted, json_is_true(json_object_get(value, "deleted")));
    if (text_member(value, "schemaType") != NULL)
        m.type = text_member(value, "schemaType");
    m.text = text_member(value, "schema");
    m.metadata = text_member(value, "metadata");
    m.rule_set = text_member(value, "ruleSet");
    m.references = kb_new_array(Kvorum__RegistryReference *, count);
    /* Numbers can grow in print, and a soft deletion must be able to parse the objects again. */
    bool valid = m.id >= 0 && m.text != NULL && reg_contents_bytes(&m) <= JSON_BYTES_MAX;
    for (size_t i = 0; valid && i < count; i++) {
        Kvorum__RegistryReference *r = m.references[m.n_references++] = &references[i];
        kvorum__registry_reference__init(r);
        r->name = text_member(json_array_get(list, i), "name");
        r->subject = text_member(json_array_get(list, i), "subject");
        KC_SET(r, version, number_member(json_array_get(list, i), "version"));
        valid = r->name != NULL && r->subject != NULL;
    }
    struct reg_version *v = valid ? reg_version_new(&m) : NULL;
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

/* Notes the id of a value that jansson refuses, as it does for a lone surrogate, because the
 * record's writer may have given that id out. */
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
    s->stats.had_protobuf |= strcmp(v->schema.type, "PROTOBUF") == 0;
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

static void replay_legacy_mark(struct reg_shard *s, const struct record *r)
{
    s->stats.highest_legacy_id = number_member(r->value, "highest");
    s->stats.has_legacy_mark = s->stats.highest_legacy_id >= 0;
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
    else if (strcmp(type, "NOOP") == 0 && kw_str_is(kw_str_of(r->subject), LEGACY_ID_SUBJECT))
        replay_legacy_mark(s, r);
    return true;
}

void reg_shard_replay(struct reg_shard *s, int64_t offset, struct kb_view key, struct kb_view value)
{
    struct record r = {.offset = offset, .key_bytes = key, .key = parse(key)};
    const char *type = text_member(r.key, "keytype");
    bool is_version = type != NULL && strcmp(type, "SCHEMA") == 0;
    r.value = is_version ? parse_version(value) : parse(value);
    r.subject = text_member(r.key, "subject");
    /* Karapace writes an empty value as its tombstone. */
    bool parsed = type != NULL && (r.value != NULL || value.size == 0);
    if (!(parsed && replay_record(s, &r, type)) && value.size > 0) {
        s->stats.unreadable++;
        s->stats.unreadable_offset = offset;
        if (is_version)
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

/* False if the text is no object. */
static bool append_object(struct kb_buf *to, enum member member, const char *text)
{
    if (text == NULL)
        return true;
    const struct kb_view in = kb_view_str(text);
    bool is_usual = reg_json_skip_object(in.data, in.data + in.size) == in.data + in.size;
    json_t *object = is_usual ? NULL : parse(in);
    char *printed = object_text(object);
    bool valid = is_usual || printed != NULL;
    kb_buf_printf(to, ",\"%s\":", member_names[member]);
    kb_buf_append_str(to, printed != NULL ? printed : text);
    json_decref(object);
    (void)kb_free(printed);
    return valid;
}

/* The small members. NULL if a text is missing or is not UTF-8. */
static json_t *version_head(const Kvorum__RegistrySchema *m)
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
    if (failed == 0)
        return value;
    json_decref(value);
    return NULL;
}

/* A new string, which only parse_version checks for UTF-8. NULL if a member is missing or wrong. */
static char *version_value(const Kvorum__RegistrySchema *m)
{
    json_t *head = m->text != NULL ? version_head(m) : NULL;
    if (head == NULL)
        return NULL;
    struct kb_buf value = {0};
    char *text = print(head, 0);
    kb_buf_append(&value, text, strlen(text) - strlen("}"));
    bool valid = append_object(&value, METADATA, m->metadata) &&
                 append_object(&value, RULE_SET, m->rule_set);
    kb_buf_append_str(&value, ",\"schema\":");
    reg_json_write_string(m->text, &value);
    kb_buf_printf(&value, ",\"deleted\":%s}", m->deleted ? "true" : "false");
    kb_buf_append(&value, "", 1);
    json_decref(head);
    (void)kb_free(text);
    return valid ? (char *)value.data : kb_free(value.data);
}

struct reg_version *reg_version_as_stored(const Kvorum__RegistrySchema *schema, size_t *ret_bytes)
{
    enum { KEY_AND_NUMBERS_BYTES = 100 };
    char *text = version_value(schema);
    if (text == NULL)
        return NULL;
    json_t *value = parse_version(kb_view_str(text));
    struct reg_version *v = read_version(schema->subject, schema->version, value);
    *ret_bytes = strlen(text) + 2 * strlen(schema->subject) + KEY_AND_NUMBERS_BYTES;
    json_decref(value);
    (void)kb_free(text);
    return v;
}

void reg_write_version(struct coord_effects *fx, const Kvorum__RegistrySchema *schema)
{
    json_t *key = json_pack("{ss ss si si}", "keytype", "SCHEMA", "subject", schema->subject,
                            "version", schema->version, "magic", 1);
    char *key_text = print(key, 0);
    char *value = version_value(schema);
    KB_ASSERT(value != NULL);
    add_text(fx, key_text, value);
    (void)kb_free(key_text);
    (void)kb_free(value);
    json_decref(key);
}

char *reg_config_ignored(const char *config)
{
    json_t *members = parse(kb_view_str(config));
    struct kb_buf names = {0};
    (void)json_object_del(members, "compatibilityLevel");
    (void)json_object_del(members, "normalize");
    (void)json_object_del(members, "validateNewSchemas");
    for (void *at = json_object_iter(members); at != NULL;
         at = json_object_iter_next(members, at)) {
        const json_t *value = json_object_iter_value(at);
        if (json_is_true(value) || json_string_length(value) > 0 || json_object_size(value) > 0)
            kb_buf_printf(&names, "%s%s", names.size > 0 ? ", " : "", json_object_iter_key(at));
    }
    char *text = names.size > 0 ? kb_strndup((const char *)names.data, names.size) : NULL;
    kb_buf_release(&names);
    json_decref(members);
    return text;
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

void reg_shard_mark_legacy(struct coord_effects *fx, int32_t highest_id)
{
    KB_ASSERT(highest_id >= 0);
    add_json(fx, subject_key("NOOP", LEGACY_ID_SUBJECT), json_pack("{si}", "highest", highest_id));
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
