/* ACL entries: decisions, filters, limits and snapshots. */
#include <stdio.h>

#include "coordinator/metadata/access/acl_admin.h"
#include "coordinator/metadata/access/acl_private.h"
#include "tests/unit/metadata/toy.h"
#include "tests/unit/unit.h"

#define CREATION struct kw_create_acls_request_creation
#define FILTER struct kw_delete_acls_request_filter
#define PICK(prng, list) (list)[kb_prng_below((prng), sizeof(list) / sizeof((list)[0]))]

static const FILTER everything = {.resource_type_filter = KW_ACL_ANY,
                                  .pattern_type_filter = KW_ACL_ANY,
                                  .operation = KW_ACL_ANY,
                                  .permission_type = KW_ACL_ANY};

static struct toy *start(void)
{
    struct toy *t = toy_up(1);
    return t;
}

static CREATION rule(int permission, int operation, int pattern, const char *topic)
{
    return (CREATION){.resource_type = KW_ACL_TOPIC,
                      .resource_name = kw_str_of(topic),
                      .resource_pattern_type = (int8_t)pattern,
                      .principal = KW_STR("User:a"),
                      .host = KW_STR("*"),
                      .operation = (int8_t)operation,
                      .permission_type = (int8_t)permission};
}

/* Returns the last one's error. */
static int create_all(struct toy *t, CREATION *list, int32_t count)
{
    struct kw_create_acls_request req = {.creations = list, .creations_count = count};
    struct kw_create_acls_response resp;
    ck_assert_int_eq(meta_controller_create_acls(t->c, &req, &t->arena, &t->result, &resp), 0);
    int error = resp.results[count - 1].error_code;
    (void)toy_commit(t);
    return error;
}

static int create(struct toy *t, CREATION one)
{
    return create_all(t, &one, 1);
}

/* Returns the last filter's matches, or its negated error. */
static int delete_all(struct toy *t, FILTER *list, int32_t count)
{
    struct kw_delete_acls_request req = {.filters = list, .filters_count = count};
    struct kw_delete_acls_response resp;
    ck_assert_int_eq(meta_controller_delete_acls(t->c, &req, &t->arena, &t->result, &resp), 0);
    struct kw_delete_acls_response_filter_result last = resp.filter_results[count - 1];
    (void)toy_commit(t);
    return last.error_code != KW_NONE ? -last.error_code : last.matching_acls_count;
}

static int describe(struct toy *t, int pattern, const char *name)
{
    struct kw_describe_acls_request req = {.resource_type_filter = KW_ACL_TOPIC,
                                           .resource_name_filter = kw_str_of(name),
                                           .pattern_type_filter = (int8_t)pattern,
                                           .operation = KW_ACL_ANY,
                                           .permission_type = KW_ACL_ANY};
    struct kw_describe_acls_response resp;
    int count = 0;
    ck_assert_int_eq(meta_describe_acls(t->committed, &req, &t->arena, &resp), 0);
    for (int32_t i = 0; i < resp.resources_count; i++)
        count += resp.resources[i].acls_count;
    return resp.error_code != KW_NONE ? -resp.error_code : count;
}

static bool allowed(const struct meta_image *image, const char *host,
                    enum kw_acl_operation operation, const char *topic)
{
    struct meta_acl_client client = {.principal = "User:a", .host = host};
    return meta_acl_decide(image, &client, operation, KW_ACL_TOPIC, kw_str_of(topic)).allowed;
}

/* The rules of the manual, by a scan of all entries. */
static bool reference(const CREATION *list, int count, const struct meta_acl_client *c,
                      int operation, const char *topic)
{
    bool covered = false;
    bool allow = false;
    for (const CREATION *a = list; a < list + count; a++) {
        struct kw_str name = a->resource_name;
        if (a->resource_type != KW_ACL_TOPIC ||
            (a->resource_pattern_type == KW_ACL_PREFIXED
                 ? strncmp(topic, name.data, (size_t)name.size) != 0
                 : !kw_str_is(name, topic) && !kw_str_is(name, "*")))
            continue;
        covered = true;
        if ((!kw_str_is(a->principal, c->principal) && !kw_str_is(a->principal, "User:*")) ||
            (!kw_str_is(a->host, c->host) && !kw_str_is(a->host, "*")))
            continue;
        bool same = a->operation == operation || a->operation == KW_ACL_ALL;
        if (a->permission_type == KW_ACL_DENY && same)
            return false;
        allow |= a->permission_type == KW_ACL_ALLOW &&
                 (same || (operation == KW_ACL_DESCRIBE && a->operation == KW_ACL_READ));
    }
    return allow || (!covered && c->allow_if_no_acl);
}

START_TEST(decide__agrees_with_a_scan_of_all_entries)
{
    static const char *const names[] = {"*",   "a",    "aa", "aab", "ab",      "aba",
                                        "abb", "abba", "b",  "ba",  "\xc3\xa4"};
    static const char *const principals[] = {"User:a", "User:ab", "User:*"};
    static const char *const hosts[] = {"*", "*", "10.0.0.1", "10.0.0.2"};
    static const enum kw_acl_operation operations[] = {KW_ACL_ALL, KW_ACL_READ, KW_ACL_CREATE,
                                                       KW_ACL_DESCRIBE};
    struct toy *t = start();
    struct kb_prng prng;
    FILTER all = everything;
    int wrong = 0;
    kb_prng_init(&prng, 1);
    for (int round = 0; round < 400; round++) {
        CREATION list[20];
        int count = 1 + round % 20;
        for (int i = 0; i < count; i++) {
            list[i] = rule(i % 4 == 3 ? KW_ACL_DENY : KW_ACL_ALLOW, (int)PICK(&prng, operations),
                           (int)kb_prng_range(&prng, KW_ACL_LITERAL, KW_ACL_PREFIXED),
                           PICK(&prng, names));
            list[i].principal = kw_str_of(PICK(&prng, principals));
            list[i].host = kw_str_of(PICK(&prng, hosts));
            list[i].resource_type = i % 5 == 4 ? KW_ACL_GROUP : KW_ACL_TOPIC;
        }
        ck_assert_int_eq(create_all(t, list, count), KW_NONE);
        for (int i = 0; i < 100; i++) {
            struct meta_acl_client c = {principals[i % 2], "10.0.0.1", i % 4 < 2};
            enum kw_acl_operation operation = operations[1 + i % 3];
            const char *topic = PICK(&prng, names);
            wrong += meta_acl_decide(t->committed, &c, operation, KW_ACL_TOPIC, kw_str_of(topic))
                         .allowed != reference(list, count, &c, (int)operation, topic);
        }
        ck_assert_int_gt(delete_all(t, &all, 1), 0);
    }
    ck_assert_int_eq(wrong, 0);
    (void)toy_free(t);
}
END_TEST

/* With few and with many entries for roles, which are searched in different ways. */
START_TEST(decide__a_deny_for_any_principal_wins)
{
    static const char *const principals[] = {"User:a", "User:*", "Role:a", "Role:b c"};
    const struct meta_acl_client with = {"User:a", "::1", false, "Role:b c\nRole:a\n"};
    const struct meta_acl_client other = {"User:b", "::1", false, "Role:b\nRole:ab\nRole:*\n"};
    struct toy *t = start();
    FILTER all = everything;
    for (int i = 0; i < 32; i++) {
        char names[20][16];
        CREATION list[20];
        int count = i < 16 ? 2 : 20;
        for (int k = 0; k < count; k++) {
            (void)snprintf(names[k], sizeof(names[k]), "Role:a%d", k);
            list[k] = rule(k == 1 ? KW_ACL_ALLOW : KW_ACL_DENY, KW_ACL_READ, KW_ACL_PREFIXED, "t");
            list[k].principal = kw_str_of(k > 1 ? names[k] : principals[(i >> (2 * k)) % 4]);
        }
        ck_assert_int_eq(create_all(t, list + 1, count - 1), KW_NONE);
        ck_assert(meta_acl_allows_some(t->committed, &with, KW_ACL_READ, KW_ACL_TOPIC));
        ck_assert(meta_acl_allows_some(t->committed, &other, KW_ACL_READ, KW_ACL_TOPIC) ==
                  kw_str_is(list[1].principal, "User:*"));
        ck_assert_int_eq(create_all(t, list, 1), KW_NONE);
        ck_assert(
            !meta_acl_decide(t->committed, &with, KW_ACL_READ, KW_ACL_TOPIC, KW_STR("t")).allowed);
        ck_assert_int_eq(delete_all(t, &all, 1), count);
    }
    (void)toy_free(t);
}
END_TEST

START_TEST(hosts__addresses_and_subnets_match_by_value)
{
    static const char *const cases[][3] = {
        /* pattern, inside, outside */
        {"10.1.2.3", "10.1.2.3", "10.1.2.30"}, {"10.1.16.0/20", "10.1.31.255", "10.1.32.0"},
        {"0.0.0.0/0", "192.0.2.1", "::1"},     {"0:0:0:0:0:0:0:1", "::1", "::2"},
        {"fd00::/9", "fd7f::1", "fd80::1"},    {"::1/128", "::1", ""}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        ck_assert(kw_acl_host_covers(kw_str_of(cases[i][0]), cases[i][1]));
        ck_assert(!kw_acl_host_covers(kw_str_of(cases[i][0]), cases[i][2]));
    }
}
END_TEST

START_TEST(allows_some__unless_every_permission_is_overridden)
{
    static const struct {
        int permission, pattern;
        const char *name;
        bool expected;
    } steps[] = {
        {KW_ACL_DENY, KW_ACL_LITERAL, "ab", false},  {KW_ACL_ALLOW, KW_ACL_LITERAL, "ab", false},
        {KW_ACL_ALLOW, KW_ACL_PREFIXED, "ab", true}, {KW_ACL_DENY, KW_ACL_PREFIXED, "a", false},
        {KW_ACL_ALLOW, KW_ACL_LITERAL, "*", true},   {KW_ACL_DENY, KW_ACL_LITERAL, "*", false}};
    struct meta_acl_client client = {.principal = "User:a", .host = "::1"};
    struct toy *t = start();
    for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
        ck_assert_int_eq(
            create(t, rule(steps[i].permission, KW_ACL_WRITE, steps[i].pattern, steps[i].name)),
            KW_NONE);
        ck_assert(meta_acl_allows_some(t->committed, &client, KW_ACL_WRITE, KW_ACL_TOPIC) ==
                  steps[i].expected);
    }
    (void)toy_free(t);
}
END_TEST

START_TEST(create__needs_a_valid_entry)
{
    const CREATION good = rule(KW_ACL_ALLOW, KW_ACL_READ, KW_ACL_LITERAL, "t");
    CREATION bad[] = {good, good, good, good, good, good, good, good, good, good};
    struct toy *t = toy_up(1);
    bad[0].resource_name = KW_STR("");
    bad[1].resource_name = KW_STR("t\0u");
    bad[2].principal = KW_STR("a");
    bad[3].host = KW_STR("10.0.0.0/33");
    bad[4].host = KW_STR("10.0.0.0/");
    bad[5].resource_pattern_type = KW_ACL_MATCH;
    bad[6].resource_type = KW_ACL_CLUSTER;
    bad[7].resource_type = 8;
    bad[8].operation = -1;
    bad[9].permission_type = 0;
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
        ck_assert_int_eq(create(t, bad[i]), KW_INVALID_REQUEST);
    ck_assert_int_eq(describe(t, KW_ACL_ANY, NULL), 0);
    ck_assert_int_eq(create(t, good), KW_NONE);
    uint64_t index = meta_image_last_index(t->committed);
    ck_assert_int_eq(create(t, good), KW_NONE);
    ck_assert_uint_eq(meta_image_last_index(t->committed), index);
    (void)toy_free(t);
}
END_TEST

START_TEST(entries__are_filtered_and_survive_a_snapshot)
{
    CREATION list[] = {rule(KW_ACL_ALLOW, KW_ACL_READ, KW_ACL_LITERAL, "*"),
                       rule(KW_ACL_ALLOW, KW_ACL_ALTER_CONFIGS, KW_ACL_LITERAL, "ab"),
                       rule(KW_ACL_DENY, KW_ACL_READ, KW_ACL_PREFIXED, "ab"),
                       rule(KW_ACL_ALLOW, KW_ACL_WRITE, KW_ACL_PREFIXED, "abc")};
    struct toy *t = start();
    struct kb_buf bytes = {0};
    struct meta_image *loaded = NULL;
    FILTER denials = everything;
    ck_assert_int_eq(create_all(t, list, 4), KW_NONE);
    ck_assert_int_eq(describe(t, KW_ACL_LITERAL, "ab"), 1);
    ck_assert_int_eq(describe(t, KW_ACL_ANY, "ab"), 2);
    ck_assert_int_eq(describe(t, KW_ACL_MATCH, "ab"), 3);
    ck_assert_int_eq(describe(t, KW_ACL_MATCH, "abd"), 2);
    ck_assert_int_eq(describe(t, KW_ACL_PREFIXED, NULL), 2);
    ck_assert_int_eq(describe(t, 0, NULL), -KW_INVALID_REQUEST);
    meta_snapshot_write(t->committed, &bytes);
    ck_assert_int_eq(meta_snapshot_read(kb_view_of(bytes.data, bytes.size), &loaded), 0);
    struct meta_image *copy = meta_image_clone(loaded);
    (void)meta_image_free(loaded);
    ck_assert(allowed(copy, "::1", KW_ACL_DESCRIBE_CONFIGS, "ab"));
    ck_assert(!allowed(copy, "::1", KW_ACL_READ, "ab"));
    denials.permission_type = KW_ACL_DENY;
    ck_assert_int_eq(delete_all(t, &denials, 1), 1);
    ck_assert(allowed(t->committed, "::1", KW_ACL_READ, "ab"));
    (void)meta_image_free(copy);
    kb_buf_release(&bytes);
    (void)toy_free(t);
}
END_TEST

START_TEST(limits__refuse_the_excess_and_keep_the_rest)
{
    static CREATION list[META_ACL_CHANGES_MAX + 1];
    static char names[META_ACL_CHANGES_MAX + 1][16];
    FILTER filters[51];
    struct toy *t = start();
    for (int total = 0; total < META_ACLS_MAX; total += META_ACL_CHANGES_MAX) {
        for (int i = 0; i <= META_ACL_CHANGES_MAX; i++) {
            (void)snprintf(names[i], sizeof(names[i]), "%06d", total + i);
            list[i] = rule(KW_ACL_ALLOW, KW_ACL_READ, KW_ACL_PREFIXED, names[i]);
        }
        ck_assert_int_eq(create_all(t, list, META_ACL_CHANGES_MAX + 1), KW_POLICY_VIOLATION);
    }
    ck_assert_int_eq(create(t, list[META_ACL_CHANGES_MAX]), KW_POLICY_VIOLATION);
    for (int i = 0; i < 51; i++) {
        filters[i] = everything;
        filters[i].operation = i == 0 ? KW_ACL_ANY : KW_ACL_WRITE;
    }
    ck_assert_int_eq(delete_all(t, filters, 1), -KW_POLICY_VIOLATION);
    ck_assert_int_eq(delete_all(t, filters, 51), -KW_POLICY_VIOLATION);
    ck_assert_int_eq(describe(t, KW_ACL_ANY, NULL), META_ACLS_MAX);
    ck_assert(allowed(t->committed, "::1", KW_ACL_READ, "054321-orders"));
    (void)toy_free(t);
}
END_TEST

UNIT_MAIN("acls", decide__agrees_with_a_scan_of_all_entries, decide__a_deny_for_any_principal_wins,
          hosts__addresses_and_subnets_match_by_value,
          allows_some__unless_every_permission_is_overridden, create__needs_a_valid_entry,
          entries__are_filtered_and_survive_a_snapshot, limits__refuse_the_excess_and_keep_the_rest)
