/* Records of _schemas, and requests on the state that they make.
 * Input: lines. "KEY<tab>VALUE" is a record, and "KEY" a tombstone. A line that starts with '!' is
 * a packed RegistryRequest, in which '~' stands for the byte of a newline. */
#include <jansson.h>

#include "coordinator/schemas/json_text.h"
#include "coordinator/schemas/shard.h"
#include "proto/base/assert.h"
#include "proto/cluster/unpack.h"
#include "tests/fuzz/input.h"

struct stage {
    struct reg_shard *shard;
    struct kb_arena arena;
    int64_t offset;
    bool inherited_ambiguity; /* commands must not give an id two meanings */
};

static bool allows(void *arg, enum kw_acl_operation operation, const char *subject, bool decisive)
{
    return subject == NULL || !kw_str_is(reg_subject_topic(subject), "secret");
}

/* What a command writes must be readable, and its response must pack. */
static Kvorum__RegistryResponse run(struct stage *s, const Kvorum__RegistryRequest *request)
{
    const struct reg_stats before = *reg_shard_stats(s->shard);
    Kvorum__RegistryResponse response;
    struct coord_effects fx;
    struct kb_buf packed = {0};
    const struct reg_command c = {.request = request,
                                  .response = &response,
                                  .arena = &s->arena,
                                  .fx = &fx,
                                  .allows = allows,
                                  .bytes_max = 1 << 20,
                                  .record_bytes_max = 1 << 20,
                                  .reserved_id = 1000 + (int32_t)s->offset,
                                  .recorded_id = 1000 + (int32_t)s->offset};
    coord_effects_init(&fx);
    bool succeeded = reg_shard_run(s->shard, &c) == REG_DONE && response.code == KC_REGISTRY_OK;
    KB_ASSERT(succeeded || fx.records_count == 0);
    reg_shard_no_op(&fx);
    for (size_t i = 0; i < fx.records_count; i++) {
        struct kb_view key;
        struct kb_view value;
        coord_effects_record(&fx, i, &key, &value);
        reg_shard_replay(s->shard, s->offset++, key, value);
    }
    KB_ASSERT(reg_shard_stats(s->shard)->unreadable == before.unreadable);
    KB_ASSERT(s->inherited_ambiguity || reg_shard_stats(s->shard)->ambiguous_id < 0);
    (void)kc_pack(&packed, &response.base);
    kb_buf_release(&packed);
    coord_effects_release(&fx);
    return response;
}

/* What the quick reader accepts, jansson prints unchanged, unless it is not UTF-8. */
static void check_object(const uint8_t *data, size_t size)
{
    const uint8_t *end = reg_json_skip_object(data, data + size);
    json_t *text = end != NULL ? json_stringn((const char *)data, (size_t)(end - data)) : NULL;
    if (text == NULL)
        return;
    json_t *object = json_loads(json_string_value(text), 0, NULL);
    char *printed = json_dumps(object, JSON_COMPACT | JSON_SORT_KEYS);
    KB_ASSERT(printed != NULL);
    KB_ASSERT(strcmp(printed, json_string_value(text)) == 0);
    free(printed);
    json_decref(object);
    json_decref(text);
}

static void take_line(struct stage *s, const uint8_t *data, size_t size)
{
    uint8_t *line = kb_arena_memdup(&s->arena, data, size);
    const uint8_t *tab = memchr(line, '\t', size);
    size_t key_size = tab != NULL ? (size_t)(tab - line) : size;
    ProtobufCMessage *request = NULL;
    check_object(data, size);
    if (line[0] != '!') {
        reg_shard_replay(s->shard, s->offset++, kb_view_of(line, key_size),
                         tab != NULL ? kb_view_of(tab + 1, size - key_size - 1)
                                     : (struct kb_view){0});
        s->inherited_ambiguity |= reg_shard_stats(s->shard)->ambiguous_id >= 0;
        return;
    }
    for (size_t i = 0; i < size; i++)
        line[i] = line[i] == '~' ? '\n' : line[i];
    if (kc_unpack(&kvorum__registry_request__descriptor, &s->arena, kb_view_of(line + 1, size - 1),
                  size, &request) == 0)
        (void)run(s, (const Kvorum__RegistryRequest *)request);
}

static void delete_all(struct stage *s)
{
    Kvorum__RegistryFind all = {.deleted = true, .with_text = true, .with_dependencies = true};
    Kvorum__RegistryRequest request = {.kind_case = KVORUM__REGISTRY_REQUEST__KIND_FIND,
                                       .find = &all};
    const Kvorum__RegistryResponse found = run(s, &request);
    for (size_t i = 0; i < found.n_schemas; i++) {
        const Kvorum__RegistrySchema *m = found.schemas[i];
        Kvorum__RegistryRemove q = {
            .subject = m->subject, .has_version = true, .version = m->version};
        size_t count = reg_shard_stats(s->shard)->versions;
        KB_ASSERT(m->id <= reg_shard_stats(s->shard)->highest_id);
        request.kind_case = KVORUM__REGISTRY_REQUEST__KIND_REMOVE;
        request.remove = &q;
        (void)run(s, &request);
        q.permanent = true;
        count -= run(s, &request).n_schemas;
        KB_ASSERT(reg_shard_stats(s->shard)->versions == count);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct stage s = {.shard = reg_shard_new()};
    kb_arena_init(&s.arena, SIZE_MAX / 2);
    for (size_t at = 0; at < size;) {
        const uint8_t *end = memchr(data + at, '\n', size - at);
        size_t line_size = end != NULL ? (size_t)(end - data) - at : size - at;
        if (line_size > 0)
            take_line(&s, data + at, line_size);
        at += line_size + 1;
    }
    delete_all(&s);
    (void)reg_shard_free(s.shard);
    kb_arena_release(&s.arena);
    return 0;
}
