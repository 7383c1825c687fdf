/* The MD5 of the text, the references, the metadata and the rules, without separators. Sets and
 * maps count in sorted order. tests/registry/test_guids.py has the whole layout in one example. */
#include "proto/cluster/guid.h"

#include <jansson.h>
#include <openssl/evp.h>
#include <stdlib.h>

#include "proto/base/bytes.h"
#include "proto/base/mem.h"

static void add_flag(struct kb_buf *to)
{
    kb_buf_append(to, "\1", 1);
}

/* Java reads a number or a boolean as a string where it expects one. */
static void add_scalar(const json_t *value, struct kb_buf *to)
{
    if (json_is_string(value)) {
        kb_buf_append(to, json_string_value(value), json_string_length(value));
    } else if (json_is_number(value) || json_is_boolean(value)) {
        char *text = json_dumps(value, JSON_ENCODE_ANY);
        kb_buf_append_str(to, text != NULL ? text : "");
        (void)kb_free(text);
    }
}

static int compare_texts(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static void add_set(const json_t *array, struct kb_buf *to)
{
    const char **texts = kb_new_array(const char *, json_array_size(array) + 1);
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(array); i++) {
        texts[count] = json_string_value(json_array_get(array, i));
        count += texts[count] != NULL;
    }
    qsort((void *)texts, count, sizeof(texts[0]), compare_texts);
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || strcmp(texts[i], texts[i - 1]) != 0)
            kb_buf_append_str(to, texts[i]);
    }
    (void)kb_free((void *)texts);
}

/* The registry stores objects with sorted members. */
static void add_map(json_t *object, void (*add_value)(const json_t *, struct kb_buf *),
                    struct kb_buf *to)
{
    for (void *at = json_object_iter(object); at != NULL; at = json_object_iter_next(object, at)) {
        kb_buf_append_str(to, json_object_iter_key(at));
        add_value(json_object_iter_value(at), to);
    }
}

static void add_member(const json_t *object, const char *name, const char *fallback,
                       struct kb_buf *to)
{
    const json_t *value = json_object_get(object, name);
    if (value == NULL || json_is_null(value))
        kb_buf_append_str(to, fallback);
    else
        add_scalar(value, to);
}

static void add_rules(const json_t *list, struct kb_buf *to)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *rule = json_array_get(list, i);
        add_member(rule, "name", "", to);
        add_member(rule, "doc", "", to);
        add_member(rule, "kind", "TRANSFORM", to);
        add_member(rule, "mode", "WRITEREAD", to);
        add_member(rule, "type", "", to);
        add_set(json_object_get(rule, "tags"), to);
        add_map(json_object_get(rule, "params"), add_scalar, to);
        add_member(rule, "expr", "", to);
        add_member(rule, "onSuccess", "", to);
        add_member(rule, "onFailure", "", to);
        if (json_is_true(json_object_get(rule, "disabled")))
            add_flag(to);
    }
}

static void add_contract(const Kvorum__RegistrySchema *s, struct kb_buf *to)
{
    json_t *metadata = s->metadata != NULL ? json_loads(s->metadata, 0, NULL) : NULL;
    json_t *rules = s->rule_set != NULL ? json_loads(s->rule_set, 0, NULL) : NULL;
    if (metadata != NULL) {
        add_flag(to);
        add_map(json_object_get(metadata, "tags"), add_set, to);
        add_map(json_object_get(metadata, "properties"), add_scalar, to);
        add_set(json_object_get(metadata, "sensitive"), to);
    }
    if (rules != NULL) {
        add_flag(to);
        add_rules(json_object_get(rules, "migrationRules"), to);
        add_rules(json_object_get(rules, "domainRules"), to);
        add_rules(json_object_get(rules, "encodingRules"), to);
        add_member(rules, "enableAt", "", to);
    }
    json_decref(metadata);
    json_decref(rules);
}

bool kc_guid_of(const Kvorum__RegistrySchema *s, struct kb_uuid *ret)
{
    struct kb_buf input = {0};
    uint8_t digest[EVP_MAX_MD_SIZE];
    kb_buf_append_str(&input, s->text);
    for (size_t i = 0; i < s->n_references; i++) {
        const Kvorum__RegistryReference *r = s->references[i];
        uint8_t version[sizeof(uint32_t)];
        kb_put_be32(version, (uint32_t)r->version);
        kb_buf_append_str(&input, r->name != NULL ? r->name : "");
        kb_buf_append_str(&input, r->subject != NULL ? r->subject : "");
        kb_buf_append(&input, version, sizeof(version));
    }
    add_contract(s, &input);
    /* A name needs no approved hash. */
    bool ok = EVP_Q_digest(NULL, "MD5", "-fips", input.data, input.size, digest, NULL) == 1;
    if (ok)
        memcpy(ret->bytes, digest, sizeof(ret->bytes));
    kb_buf_release(&input);
    return ok;
}

static bool follows_hyphen(size_t byte)
{
    return byte == 4 || byte == 6 || byte == 8 || byte == 10;
}

void kc_guid_format(const struct kb_uuid *guid, char ret[KC_GUID_TEXT_SIZE])
{
    static const char digits[] = "0123456789abcdef";
    for (size_t i = 0; i < sizeof(guid->bytes); i++) {
        if (follows_hyphen(i))
            *ret++ = '-';
        *ret++ = digits[guid->bytes[i] >> 4];
        *ret++ = digits[guid->bytes[i] & 0xf];
    }
    *ret = '\0';
}

bool kc_guid_parse(const char *text, struct kb_uuid *ret)
{
    struct kb_uuid guid;
    if (strlen(text) != KC_GUID_TEXT_SIZE - 1)
        return false;
    for (size_t i = 0; i < sizeof(guid.bytes); i++, text += 2) {
        if (follows_hyphen(i) && *text++ != '-')
            return false;
        int high = kb_hex_digit(text[0]);
        int low = kb_hex_digit(text[1]);
        if (high < 0 || low < 0)
            return false;
        guid.bytes[i] = (uint8_t)(high * 16 + low);
    }
    *ret = guid;
    return true;
}
