/* coordinator/schemas on a log that commits at once. JSON is written with ' for ". A result is its
 * code, or its versions as "subject/version=id", with "!" after a soft-deleted one. */
#include <jansson.h>

#include "coordinator/schemas/shard.h"
#include "proto/base/mem.h"
#include "proto/base/prng.h"
#include "proto/cluster/unpack.h"
#include "tests/unit/unit.h"

#define KIND(name) KVORUM__REGISTRY_REQUEST__KIND_##name
#define IS(result, expected) ck_assert_str_eq(result, expected)
#define FIND(...) find((Kvorum__RegistryFind){__VA_ARGS__})
#define ID(n) .has_id = true, .id = (n)
#define VERSION(n) .has_version = true, .version = (n)
#define SUBJECT(name) .subject = kc_str(name)

enum { RECORDS_MAX = 30000, ALL = 0, LATEST = KC_REGISTRY_LATEST };

static struct {
    const char *key, *value;
} records[RECORDS_MAX];
static size_t records_count;
static struct reg_shard *shard;
static struct kb_arena arena;
static struct reg_command command;
static Kvorum__RegistryResponse response;
static const char *rights; /* such as " Write:a  Alter: "; NULL allows all */
static size_t checks;      /* of rights */

static bool allows(void *arg, enum kw_acl_operation operation, const char *subject, bool decisive)
{
    checks++;
    return rights == NULL ||
           strstr(rights, kb_arena_printf(&arena, " %s:%s ", kw_acl_operation_name((int)operation),
                                          subject != NULL ? subject : "")) != NULL;
}

static void begin(void)
{
    shard = reg_shard_new();
    kb_arena_init(&arena, 1 << 30);
    records_count = 0;
    rights = NULL;
    command = (struct reg_command){.response = &response,
                                   .arena = &arena,
                                   .allows = allows,
                                   .bytes_max = 64 << 20,
                                   .record_bytes_max = 8 << 20};
}

static char *json(const char *text)
{
    char *copy = text != NULL ? kb_arena_printf(&arena, "%s", text) : NULL;
    for (char *at = copy; at != NULL && (at = strchr(at, '\'')) != NULL;)
        *at = '"';
    return copy;
}

static void replay(size_t offset)
{
    const char *value = records[offset].value;
    reg_shard_replay(shard, (int64_t)offset, kb_view_str(records[offset].key),
                     value != NULL ? kb_view_str(value) : (struct kb_view){0});
}

static void append(const char *key, const char *value)
{
    if (records_count == RECORDS_MAX)
        ck_abort();
    records[records_count].key = json(key);
    records[records_count].value = json(value);
    replay(records_count++);
}

static const char *describe(Kvorum__RegistrySchema *const *list, size_t count)
{
    struct kb_buf text = {0};
    for (size_t i = 0; i < count; i++)
        kb_buf_printf(&text, "%s%s/%d=%d%s", i > 0 ? " " : "", list[i]->subject, list[i]->version,
                      list[i]->id, list[i]->deleted ? "!" : "");
    const char *copy = count > 0 ? kb_arena_strndup(&arena, (char *)text.data, text.size) : "";
    kb_buf_release(&text);
    return copy;
}

/* The controller is as forgetful as rule 18.2 allows: it knows only what it was asked for. */
static const char *run(Kvorum__RegistryRequest request)
{
    struct coord_effects fx;
    struct reg_command c = command;
    coord_effects_init(&fx);
    c.request = &request;
    c.fx = &fx;
    enum reg_outcome outcome = reg_shard_run(shard, &c);
    if (outcome != REG_DONE) {
        int32_t highest = reg_shard_stats(shard)->highest_id;
        if (outcome == REG_NEEDS_RESERVED_ID)
            c.recorded_id = c.reserved_id = (highest > c.recorded_id ? highest : c.recorded_id) + 1;
        else
            c.recorded_id = request.add->schema->id;
        ck_assert_int_eq(reg_shard_run(shard, &c), REG_DONE);
        command.recorded_id = c.recorded_id;
    }
    ck_assert(response.code == 0 || (fx.records_count == 0 && response.message != NULL));
    for (size_t i = 0; i < fx.records_count; i++) {
        struct kb_view key;
        struct kb_view value;
        coord_effects_record(&fx, i, &key, &value);
        append(kb_arena_strndup(&arena, (const char *)key.data, key.size),
               value.data != NULL ? kb_arena_strndup(&arena, (const char *)value.data, value.size)
                                  : NULL);
    }
    coord_effects_release(&fx);
    return response.code != 0 ? kb_arena_printf(&arena, "%d", response.code)
                              : describe(response.schemas, response.n_schemas);
}

static const char *find(Kvorum__RegistryFind q)
{
    return run((Kvorum__RegistryRequest){.kind_case = KIND(FIND), .find = &q});
}

static Kvorum__RegistrySchema schema(const char *subject, const char *text)
{
    return (Kvorum__RegistrySchema){SUBJECT(subject), .type = kc_str("AVRO"), .text = kc_str(text)};
}

static const char *submit(Kvorum__RegistrySchema m)
{
    Kvorum__RegistryAdd q = {.schema = &m};
    return run((Kvorum__RegistryRequest){.kind_case = KIND(ADD), .add = &q});
}

static const char *add(const char *subject, const char *text)
{
    return submit(schema(subject, text));
}

static const char *add_referring(const char *subject, const char *to, int32_t version)
{
    Kvorum__RegistryReference reference = {.name = kc_str("n"), SUBJECT(to), VERSION(version)};
    Kvorum__RegistrySchema m = schema(subject, "r");
    m.references = (Kvorum__RegistryReference *[]){&reference, &reference};
    m.n_references = 2;
    return submit(m);
}

static const char *import(const char *subject, const char *text, int32_t version, int32_t id)
{
    Kvorum__RegistrySchema m = schema(subject, text);
    m.has_id = true;
    m.id = id;
    m.has_version = version != 0;
    m.version = version;
    return submit(m);
}

static const char *drop(const char *subject, int32_t version, bool permanent)
{
    Kvorum__RegistryRemove q = {SUBJECT(subject), .has_version = version != ALL, .version = version,
                                .permanent = permanent};
    return run((Kvorum__RegistryRequest){.kind_case = KIND(REMOVE), .remove = &q});
}

static const char *configure(const char *subject, const char *config, const char *mode)
{
    Kvorum__RegistryConfigure q = {SUBJECT(subject), .config = json(config), .mode = kc_str(mode)};
    return run((Kvorum__RegistryRequest){.kind_case = KIND(CONFIGURE), .configure = &q});
}

static const char *state(void)
{
    const char *text = kb_arena_printf(&arena, "%s, %d", FIND(.deleted = true),
                                       reg_shard_stats(shard)->highest_id);
    for (char name[] = "a"; name[0] <= 'c'; name[0]++) {
        (void)configure(name, NULL, NULL);
        const Kvorum__RegistrySettings *s = response.settings;
        const char *values[] = {s->config, s->mode, s->global_config, s->global_mode};
        for (size_t i = 0; i < 4; i++)
            text = kb_arena_printf(&arena, "%s %s", text, values[i] != NULL ? values[i] : "-");
    }
    return text;
}

/* Loads the last value of each key, and no tombstone. */
static void check_compaction(void)
{
    rights = NULL;
    const char *before = state();
    (void)reg_shard_free(shard);
    shard = reg_shard_new();
    for (size_t i = 0; i < records_count; i++) {
        bool kept = records[i].value != NULL;
        for (size_t later = i + 1; kept && later < records_count; later++)
            kept = strcmp(records[i].key, records[later].key) != 0;
        if (kept)
            replay(i);
    }
    IS(state(), before);
}

static void end(void)
{
    shard = reg_shard_free(shard);
    kb_arena_release(&arena);
}

START_TEST(add__gives_equal_contents_one_id)
{
    begin();
    IS(add("a", "x"), "a/1=1");
    IS(add("a", "y"), "a/2=2");
    IS(add("a", "x"), "a/1=1");
    IS(add("b", "y"), "b/1=2");
    ck_assert_uint_eq(records_count, 3);
    Kvorum__RegistrySchema m = schema("b", "y");
    m.type = kc_str("JSON");
    IS(submit(m), "b/2=3");
    m.metadata = json("{'p': 1, 'o': 2}");
    IS(submit(m), "b/3=4");
    m.metadata = json("{'o':2,'p':1}");
    IS(submit(m), "b/3=4");
    m.rule_set = json("{}");
    IS(submit(m), "b/4=5");
    IS(FIND(ID(5), .with_text = true), "b/4=5");
    IS(response.schemas[0]->metadata, m.metadata);
    IS(drop("a", 1, false), "a/1=1");
    IS(add("a", "x"), "a/3=1");
    command.recorded_id = 70; /* the topic has lost some */
    IS(add("a", "z"), "a/4=71");
    command.recorded_id = INT32_MAX;
    IS(add("a", "w"), "42205");
    end();
}

static size_t allocations;

static void *count_allocation(size_t size)
{
    allocations++;
    return malloc(size);
}

START_TEST(add__builds_no_tree_of_sorted_metadata)
{
    begin();
    struct kb_buf properties = {0};
    for (int i = 0; i < 50000; i++)
        kb_buf_printf(&properties, "'p%05d':'v',", i);
    Kvorum__RegistrySchema m = schema("a", "x");
    m.metadata = json(kb_arena_printf(&arena, "{'properties':{%.*s'schema':''},'tags':[]}",
                                      (int)properties.size, properties.data));
    json_set_alloc_funcs(count_allocation, free);
    IS(submit(m), "a/1=1");
    IS(FIND(ID(1), .with_text = true), "a/1=1");
    ck_assert(strcmp(response.schemas[0]->metadata, m.metadata) == 0);
    IS(drop("a", 1, false), "a/1=1");
    json_set_alloc_funcs(malloc, free);
    ck_assert_uint_lt(allocations, 1000);
    kb_buf_release(&properties);
    end();
}

START_TEST(add__stores_the_metadata_that_jansson_prints)
{
    static const char usual[] =
        "{'':0,'a':[10,true,{}],'ab':{'ruleSet':{},'schema':'\\n'},'b':null}";
    begin();
    for (size_t at = 0; at < strlen(usual); at++) {
        for (const char *c = "\"\\{}[],: 0-.ac\n\xff"; *c != '\0'; c++) {
            Kvorum__RegistrySchema m = schema(kb_arena_printf(&arena, "%zu.%d", at, *c), "x");
            m.metadata = json(usual);
            m.metadata[at] = *c;
            json_t *object = json_loads(m.metadata, 0, NULL);
            char *expected = json_dumps(object, JSON_COMPACT | JSON_SORT_KEYS);
            ck_assert((strcmp(submit(m), "42201") == 0) == (expected == NULL));
            (void)FIND(SUBJECT(m.subject), .with_text = true);
            ck_assert_pstr_eq(response.n_schemas > 0 ? response.schemas[0]->metadata : NULL,
                              expected);
            json_decref(object);
            free(expected);
        }
    }
    end();
}

START_TEST(add__refuses_bad_input)
{
    begin();
    char *large = kb_arena_alloc(&arena, KC_REGISTRY_SCHEMA_BYTES_MAX + 2);
    memset(large, 1, KC_REGISTRY_SCHEMA_BYTES_MAX + 1);
    const char *subjects[] = {NULL, "", "a\n", "\xff", ":.x:a", large};
    for (size_t i = 0; i < sizeof(subjects) / sizeof(subjects[0]); i++)
        IS(add(subjects[i], "x"), "42208");
    IS(add("a", NULL), "42201");
    IS(add("a", "\xff"), "42201");
    IS(add("a", large), "42201");
    IS(add("a", large + 1), "a/1=1");
    IS(FIND(ID(1)), "a/1=1");
    Kvorum__RegistrySchema m = schema("a", "x");
    m.metadata = json("[]");
    IS(submit(m), "42201");
    m.type = kc_str("XML");
    IS(submit(m), "42201");
    IS(add_referring("b", NULL, 1), "42201");
    IS(import("a", "x", -1, 5), "42202");
    IS(import("a", "x", 1, INT32_MAX), "42201");
    IS(run((Kvorum__RegistryRequest){0}), "42205");
    command.record_bytes_max = 100;
    IS(add("a", "x"), "42201");
    end();
}

START_TEST(add__is_stale_after_a_change_of_the_subject_or_the_defaults)
{
    Kvorum__RegistrySchema m = schema("a", "new");
    Kvorum__RegistryAdd q = {.schema = &m, .has_changed_at = true};
    begin();
    for (int change = 0; change < 4; change++) {
        (void)FIND(SUBJECT("a"));
        q.changed_at = response.changed_at;
        if (change % 3 == 0)
            (void)add(change == 0 ? "a" : "b", "x");
        else
            (void)configure(change == 1 ? "a" : NULL, "{'compatibilityLevel':'FULL'}", NULL);
        IS(run((Kvorum__RegistryRequest){.kind_case = KIND(ADD), .add = &q}),
           change < 3 ? "41201" : "a/2=2");
    }
    end();
}

START_TEST(limits__refuse_only_what_is_new)
{
    begin();
    IS(add("a", "x"), "a/1=1");
    command.read_only = "a copy";
    IS(add("a", "x"), "a/1=1");
    IS(add("a", "y"), "42205");
    IS(drop("a", ALL, false), "42205");
    IS(configure(NULL, NULL, "READWRITE"), "42205");
    command.read_only = NULL;
    command.bytes_max = reg_shard_stats(shard)->bytes;
    IS(add("a", "y"), "42205");
    IS(configure("b", "{'compatibilityLevel':'FULL'}", NULL), "42205");
    IS(configure("a", "{'compatibilityLevel':'FULL'}", NULL), "");
    IS(drop("a", ALL, false), "a/1=1");
    IS(drop("a", ALL, true), "a/1=1!");
    ck_assert_uint_eq(reg_shard_stats(shard)->bytes, 0);
    IS(add("a", "y"), "a/1=2");
    end();
}

START_TEST(remove__is_soft_and_then_permanent)
{
    begin();
    (void)add("a", "x");
    (void)add("a", "y");
    (void)add("a", "z");
    IS(drop("b", ALL, false), "40401");
    IS(drop("a", 4, false), "40402");
    IS(drop("a", 3, true), "40407");
    IS(drop("a", LATEST, false), "a/3=3");
    IS(drop("a", 3, false), "40406");
    IS(FIND(SUBJECT("a"), VERSION(LATEST)), "a/2=2");
    IS(FIND(SUBJECT("a"), VERSION(3)), "40402");
    IS(FIND(ID(3), .deleted = true), "a/3=3!");
    IS(drop("a", ALL, true), "40405");
    IS(drop("a", ALL, false), "a/1=1 a/2=2");
    IS(drop("a", ALL, false), "40404");
    IS(FIND(SUBJECT("a")), "40401");
    IS(drop("a", 3, true), "a/3=3!");
    IS(FIND(ID(3), .deleted = true), "40403");
    check_compaction();
    end();
}

START_TEST(add__removes_the_soft_deleted_versions_with_its_id)
{
    enum { RUNS_IN_A_YEAR = 365 * 24 * 12 };
    size_t bytes = 0;
    begin();
    (void)add("a", "x");
    (void)add("a", "y");
    (void)add("other", "x");
    (void)drop("other", ALL, false);
    (void)drop("a", ALL, false);
    IS(add("a", "x"), "a/3=1");
    IS(records[records_count - 1].key, records[0].key);
    ck_assert_ptr_null(records[records_count - 1].value);
    IS(FIND(.deleted = true), "a/2=2! a/3=1 other/1=1!");
    (void)add_referring("b", "a", 3);
    (void)drop("b", ALL, false);
    (void)drop("a", ALL, false);
    IS(add("a", "x"), "a/4=1");
    IS(FIND(SUBJECT("a"), .deleted = true), "a/2=2! a/3=1! a/4=1");
    check_compaction();
    for (int run = 1; run <= RUNS_IN_A_YEAR; run++) {
        records_count = 0;
        kb_arena_reset(&arena);
        (void)add("smoke", "s");
        (void)drop("smoke", ALL, false);
        bytes = run == 1 ? reg_shard_stats(shard)->bytes : bytes;
    }
    IS(FIND(SUBJECT("smoke"), .deleted = true), "smoke/105120=4!");
    ck_assert_uint_eq(reg_shard_stats(shard)->bytes, bytes + strlen("105120") - strlen("1"));
    end();
}

START_TEST(add__writes_only_the_tombstones_that_fit_into_its_batch)
{
    begin();
    for (int i = 1; i <= 100; i++)
        append(kb_arena_printf(&arena, "{'keytype':'SCHEMA','subject':'a','version':%d}", i),
               i == 2 ? "{'id':1,'schema':'another','deleted':true}"
                      : "{'id':1,'schema':'x','deleted':true}");
    command.record_bytes_max = 5000;
    IS(add("a", "x"), "a/101=1");
    ck_assert_uint_gt(reg_shard_stats(shard)->versions, 20);
    IS(FIND(SUBJECT("a"), .deleted = true, .limit = 1), "a/2=1!");
    (void)drop("a", 2, true);
    (void)drop("a", ALL, false);
    (void)add("a", "x");
    IS(FIND(.deleted = true), "a/102=1");
    end();
}

START_TEST(texts__are_charged_once)
{
    enum { BYTES = 80000 };
    struct reg_usage largest[3];
    begin();
    const char *text = kb_arena_printf(&arena, "%*d", BYTES, 1);
    command.bytes_max = 3 * BYTES / 2;
    IS(add("a", text), "a/1=1");
    IS(add("b", text), "b/1=1");
    IS(add("b", "x"), "b/2=2");
    IS(add("c", text + 1), "42205");
    reg_shard_largest(shard, largest, 3);
    IS(largest[0].subject, "b");
    IS(largest[1].subject, "a");
    ck_assert_uint_eq(largest[1].bytes / 1000, BYTES / 2 / 1000);
    ck_assert_ptr_null(largest[2].subject);
    (void)drop("a", ALL, false);
    (void)drop("a", ALL, true);
    IS(FIND(ID(1), .with_text = true), "b/1=1");
    IS(response.schemas[0]->text, text);
    ck_assert_uint_gt(reg_shard_stats(shard)->bytes, BYTES);
    end();
}

START_TEST(find__leaves_out_what_the_caller_does_not_need)
{
    Kvorum__RegistryReference a2 = {SUBJECT("a"), VERSION(2)};
    Kvorum__RegistryReference *list[] = {&a2};
    begin();
    for (int i = 1; i <= 5; i++) {
        (void)add("a", kb_arena_printf(&arena, "%150000d", i));
        (void)add_referring("b", "a", i);
    }
    IS(FIND(SUBJECT("a"), .has_before_version = true, .before_version = 5), "a/3=5 a/4=7");
    ck_assert(response.earlier);
    IS(FIND(SUBJECT("a"), .has_before_version = true, .before_version = 3), "a/1=1 a/2=3");
    ck_assert(!response.earlier);
    IS(FIND(SUBJECT("b"), .refers_to = list, .n_refers_to = 1), "b/2=4");
    (void)FIND(SUBJECT("b"), .limit = 3, .with_dependencies = true, .known = list, .n_known = 1);
    IS(describe(response.dependencies, response.n_dependencies), "a/1=1 a/3=5");
    rights = " Describe:b ";
    IS(FIND(.skip = 2, .limit = 4), "b/3=6 b/4=8");
    IS(FIND(SUBJECT("b"), .skip = 9), "");
    ck_assert_uint_eq(response.skipped, 5);
    end();
}

START_TEST(records__are_those_of_confluent)
{
    static const char *const expected[][2] = {
        {"{'keytype':'SCHEMA','subject':'a','version':1,'magic':1}",
         "{'subject':'a','version':1,'id':1,'schema':'x','deleted':false}"},
        {"{'keytype':'CONFIG','subject':'a','magic':0}",
         "{'compatibilityLevel':'NONE','subject':'a'}"},
        {"{'keytype':'MODE','magic':0}", "{'mode':'READWRITE'}"},
        {"{'keytype':'DELETE_SUBJECT','subject':'a','magic':0}", "{'subject':'a','version':1}"},
        {"{'keytype':'CONFIG','subject':'a','magic':0}", NULL},
        {"{'keytype':'NOOP','subject':'kvorum.max.id','magic':0}", "{'id':1}"},
        {"{'keytype':'SCHEMA','subject':'a','version':1,'magic':1}", NULL}};
    begin();
    (void)add("a", "x");
    (void)configure("a", "{'compatibilityLevel':'NONE'}", NULL);
    (void)configure(NULL, NULL, "READWRITE");
    (void)drop("a", ALL, false);
    (void)drop("a", ALL, true);
    ck_assert_uint_eq(records_count, sizeof(expected) / sizeof(expected[0]));
    for (size_t i = 0; i < records_count; i++) {
        IS(records[i].key, json(expected[i][0]));
        ck_assert_pstr_eq(records[i].value, json(expected[i][1]));
    }
    end();
}

START_TEST(remove__writes_a_tombstone_for_each_spelling)
{
    begin();
    append("{'keytype':'SCHEMA','subject':'a','version':1,'magic':1,'seq':0,'node':2}",
           "{'id':4,'schema':'x'}");
    append("{'subject':'a','version':1,'magic':1,'keytype':'SCHEMA'}", "{'id':4,'schema':'x'}");
    append("{'keytype':'CONFIG','subject':null,'magic':0}", "{'compatibilityLevel':'FULL'}");
    IS(configure(NULL, "{'normalize':true}", NULL), "");
    IS(configure(NULL, "", NULL), "");
    IS(response.settings->global_config, json("{'compatibilityLevel':'FULL','normalize':true}"));
    IS(drop("a", 1, false), "a/1=4");
    IS(drop("a", 1, true), "a/1=4!");
    check_compaction();
    end();
}

START_TEST(replay__counts_what_it_skips)
{
    begin();
    append("{'keytype':'SCHEMA','subject':'a','version':1}", "{'id':1,'schema':'x'}");
    append("{'keytype':'SCHEMA','subject':'a','version':1,'seq':0}", "{'id':2,'schema':'y'}");
    append("{'keytype':'SCHEMA','subject':':.c:a','version':1}", "{'id':90,'schema':'y'}");
    append("{'keytype':'CONTEXT'}", "{}");
    append("{'keytype':'NOOP','magic':0}", "");
    append("text", "text");
    append("{'keytype':'MODE'}", "{}");
    append("{'keytype':'SCHEMA','subject':'a','version':1}", "{'id':8,'schema':'\\ud800'}");
    append("{'keytype':'SCHEMA','subject':'b','version':1}", "{'id':1,'schema':'other'}");
    const struct reg_stats *stats = reg_shard_stats(shard);
    ck_assert(stats->misplaced == 1 && stats->in_contexts == 1 && stats->ambiguous_id == 1);
    ck_assert(stats->unreadable == 3 && stats->unreadable_offset == 7);
    IS(add("c", "other"), "c/1=9");
    append("{'keytype':'DELETE_SUBJECT','subject':'a'}", "{'subject':'a'}");
    append("{'keytype':'DELETE_SUBJECT','subject':'b'}", "{'version':1}");
    append("{'keytype':'DELETE_SUBJECT','subject':'c'}", NULL);
    append("{'keytype':'CLEAR_SUBJECT','subject':'a'}", "{}");
    IS(FIND(.deleted = true), "b/1=1! c/1=9");
    append("{'keytype':'CLEAR_SUBJECT'}", "{}");
    IS(FIND(.deleted = true), "c/1=9");
    end();
}

START_TEST(replay__reads_the_same_text_as_jansson)
{
    static const char *const parts[] = {"x",
                                        "\\'",
                                        "\\\\",
                                        "\\n",
                                        "\\t",
                                        "\\u00e9",
                                        "\xc3\xa9",
                                        "\xc3",
                                        "\\",
                                        "\n",
                                        "'",
                                        "','schema':'",
                                        "'},'schema':'",
                                        "'},'schema':-7654321,'a':'",
                                        "'0,'a':'"};
    static const char *const starts[] = {"'schema':'", "'schema': '", "'m':{'schema':'",
                                         "'\\'schema':'"};
    struct kb_prng prng;
    size_t accepted = 0;
    kb_prng_init(&prng, 1);
    begin();
    for (int32_t id = 1; id <= 4000; id++) {
        const char *value = starts[id % 4];
        for (uint64_t n = kb_prng_range(&prng, 0, 3); n > 0; n--)
            value = kb_arena_printf(
                &arena, "%s%s", value,
                parts[kb_prng_range(&prng, 0, sizeof(parts) / sizeof(parts[0]) - 1)]);
        value = json(kb_arena_printf(&arena, "{'id':%d,%s%s", id, value, id % 7 != 0 ? "'}" : ""));
        append("{'keytype':'SCHEMA','subject':'a','version':1}", value);
        (void)FIND(ID(id), .with_text = true);
        json_t *parsed = json_loads(value, 0, NULL);
        ck_assert_pstr_eq(response.n_schemas > 0 ? response.schemas[0]->text : NULL,
                          json_string_value(json_object_get(parsed, "schema")));
        accepted += response.n_schemas;
        json_decref(parsed);
    }
    ck_assert_uint_gt(accepted, 500);
    end();
}

START_TEST(references__keep_their_meaning)
{
    begin();
    IS(add_referring("b", "a", 1), "42201");
    (void)add("a", "x");
    IS(add_referring("b", "a", LATEST), "42201");
    IS(add_referring("b", "a", 1), "b/1=2");
    IS(add_referring("c", "b", 1), "c/1=3");
    IS(FIND(ID(3), .with_dependencies = true), "c/1=3");
    IS(describe(response.dependencies, response.n_dependencies), "a/1=1 b/1=2");
    IS(FIND(SUBJECT("a"), VERSION(LATEST), .referenced_by = true), "b/1=2");
    IS(FIND(SUBJECT("c"), VERSION(1), .referenced_by = true), "");
    IS(drop("b", 1, false), "42206");
    IS(drop("c", ALL, false), "c/1=3");
    IS(drop("b", ALL, false), "b/1=2");
    IS(drop("b", ALL, true), "42206");
    append(records[0].key, NULL); /* as if it had been trimmed */
    IS(add("a", "y"), "a/2=4");
    append(records[0].key,
           "{'id':1,'schema':'x','references':[{'name':'n','subject':'c','version':1}]}");
    IS(FIND(ID(1), .with_dependencies = true), "a/1=1");
    ck_assert_uint_eq(response.n_dependencies, 3);
    end();
}

START_TEST(modes__allow_imports_or_nothing)
{
    begin();
    IS(import("a", "x", 3, 50), "42205");
    IS(configure(NULL, NULL, "SOME"), "42204");
    IS(configure(NULL, "[]", NULL), "42203");
    IS(configure(NULL, NULL, "IMPORT"), "");
    IS(add("a", "x"), "42205");
    IS(import("a", "x", 3, 50), "a/3=50");
    ck_assert_int_eq(command.recorded_id, 50);
    IS(import("a", "x", 3, 50), "a/3=50");
    IS(import("b", "y", 1, 50), "42205");
    IS(import("a", "y", 3, 7), "42205");
    IS(import("a", "y", 0, 7), "a/4=7");
    IS(configure(NULL, NULL, "READONLY"), "");
    IS(configure("a", NULL, "IMPORT"), "42205");
    IS(configure(NULL, "{}", NULL), "42205");
    IS(drop("a", 3, false), "42205");
    IS(configure("a", NULL, "READWRITE"), "");
    IS(add("a", "z"), "a/5=51");
    IS(configure(NULL, NULL, "READONLY_OVERRIDE"), "");
    IS(add("a", "w"), "42205");
    check_compaction();
    end();
}

START_TEST(rights__cover_subjects_and_their_references)
{
    begin();
    (void)add("a", "x");
    (void)add("a", "secret");
    (void)add_referring("b", "a", 1);
    (void)add_referring("c", "b", 1);
    rights = " Describe:c Write:c AlterConfigs:d ";
    IS(FIND(.limit = 0), "c/1=4");
    IS(FIND(SUBJECT("a"), VERSION(1)), "a/1=1");
    IS(FIND(SUBJECT("a"), VERSION(1), .referenced_by = true), "");
    IS(FIND(SUBJECT("a"), VERSION(1), ID(2)), "40403");
    IS(FIND(SUBJECT("a"), VERSION(2)), "40301");
    IS(FIND(SUBJECT("a")), "40301");
    IS(FIND(SUBJECT("absent")), "40301");
    IS(FIND(ID(2)), "40301");
    IS(add_referring("c", "a", 2), "40301");
    IS(add("a", "x"), "40301");
    IS(add("c", "x"), "c/2=1");
    IS(FIND(ID(1)), "c/2=1");
    IS(drop("c", 2, false), "40301");
    IS(configure("a", NULL, NULL), "40301");
    IS(configure("c", "{}", NULL), "40301");
    IS(configure(NULL, "{}", NULL), "40301");
    IS(configure("d", NULL, "IMPORT"), "40301");
    IS(configure("d", NULL, "READONLY"), "");
    append("{'keytype':'MODE'}", "{'mode':'IMPORT'}");
    IS(import("c", "y", 0, 9), "40301");
    ck_assert(kw_str_is(reg_subject_topic("a-b-key"), "a-b"));
    ck_assert(kw_str_is(reg_subject_topic("a-key-value"), "a-key"));
    ck_assert(kw_str_is(reg_subject_topic("a-values"), "a-values"));
    end();
}

START_TEST(find__looks_only_at_what_it_returns)
{
    enum { COUNT = 20000 };
    Kvorum__RegistryFind page = {VERSION(LATEST)};
    size_t found = 0;
    begin();
    for (int i = 0; i < COUNT; i++)
        append(kb_arena_printf(&arena, "{'keytype':'SCHEMA','subject':'s%d','version':1}", i),
               kb_arena_printf(&arena, "{'id':%d,'schema':'x'}", i % 2 * i));
    checks = 0;
    IS(FIND(ID(9999)), "s9999/1=9999");
    IS(FIND(ID(0), .limit = 1), "s0/1=0");
    IS(FIND(SUBJECT("s7"), .text = kc_str("y")), "40403");
    IS(FIND(.subject_prefix = kc_str("s7777")), "s7777/1=7777");
    ck_assert_uint_eq(checks, 4);
    do {
        (void)find(page);
        ck_assert_uint_lt(response.n_schemas, COUNT);
        found += response.n_schemas;
        page.after_subject = response.schemas[response.n_schemas - 1]->subject;
        page.after_version = 1;
    } while (response.more);
    ck_assert_uint_eq(found, COUNT);
    end();
}

START_TEST(find__names_the_unused_ids_around_an_unconfirmed_one)
{
    static const int32_t cases[][3] = {{1, 1, 4}, {6, 6, 99}, {99, 6, 99}, {101, 101, INT32_MAX}};
    begin();
    append("{'keytype':'SCHEMA','subject':'b','version':1}", "{'id':5,'schema':'x'}");
    append("{'keytype':'SCHEMA','subject':'a','version':1}", "{'id':100,'schema':'y'}");
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        IS(FIND(ID(cases[i][0]), .unconfirmed = true), "40403");
        ck_assert_int_eq(response.first_unused_id, cases[i][1]);
        ck_assert_int_eq(response.last_unused_id, cases[i][2]);
    }
    IS(FIND(ID(5), .unconfirmed = true), "b/1=5");
    ck_assert(!response.has_first_unused_id);
    end();
}

START_TEST(compaction__changes_nothing)
{
    static const char *const names[] = {"a", "b", "c"};
    struct kb_prng prng;
    kb_prng_init(&prng, 1);
    begin();
    for (int step = 1; step <= 1500; step++) {
        const char *subject = names[kb_prng_range(&prng, 0, 2)];
        int32_t number = (int32_t)kb_prng_range(&prng, 0, 3);
        uint64_t action = kb_prng_range(&prng, 0, 7);
        if (action < 2)
            (void)add(subject, kb_arena_printf(&arena, "%d", step % 40));
        else if (action == 2)
            (void)add_referring("c", subject, number);
        else if (action == 3)
            (void)configure(number > 0 ? subject : NULL, step % 2 == 0 ? "{'a':1}" : "", NULL);
        else
            (void)drop(subject, number - 1, action > 5);
        if (step % 25 == 0)
            check_compaction();
    }
    ck_assert_int_gt(reg_shard_stats(shard)->highest_id, 30);
    end();
}

UNIT_MAIN("schemas_shard", add__gives_equal_contents_one_id, add__refuses_bad_input,
          add__builds_no_tree_of_sorted_metadata, add__stores_the_metadata_that_jansson_prints,
          add__is_stale_after_a_change_of_the_subject_or_the_defaults,
          limits__refuse_only_what_is_new, remove__is_soft_and_then_permanent,
          records__are_those_of_confluent, remove__writes_a_tombstone_for_each_spelling,
          replay__counts_what_it_skips, replay__reads_the_same_text_as_jansson,
          references__keep_their_meaning, modes__allow_imports_or_nothing,
          rights__cover_subjects_and_their_references, find__looks_only_at_what_it_returns,
          find__names_the_unused_ids_around_an_unconfirmed_one, compaction__changes_nothing,
          add__removes_the_soft_deleted_versions_with_its_id,
          add__writes_only_the_tombstones_that_fit_into_its_batch, texts__are_charged_once,
          find__leaves_out_what_the_caller_does_not_need)
