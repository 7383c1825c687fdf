/* What a file means, and the plan between two of them: one stands for the cluster. */
#include "broker/cli/apply/file.h"
#include "broker/cli/apply/plan.h"
#include "tests/unit/unit.h"

#define ACL(who, operation, resource, more)                                                        \
    "- {principals: '" who "', operations: " operation ", resources: '" resource "'" more "}\n"
#define ALTER(who, more) ACL(who, "alter", "cluster", more)
#define NOTHING(who) "- {principals: '" who "', operations: [], resources: []}\n"
#define TIMES_12(name, x) "- &" name " [" x x x x x x x x x x x x "]\n"

struct fixture {
    struct apply_state wanted;
    struct apply_plan plan;
};

static void parse(const char *section, const char *entries, struct apply_state *s)
{
    struct apply_error e = {0};
    ck_assert_msg(
        apply_file_parse(kb_view_str(APPLY_TEXT(&s->arena, "%s:\n%s", section, entries)), s, &e) &&
            apply_files_finish(s, &e),
        "%s: %s", entries, e.text);
}

static void start(struct fixture *f, const char *section, const char *present, const char *wanted)
{
    apply_state_init(&f->wanted);
    apply_plan_init(&f->plan, &f->wanted);
    parse(section, wanted, &f->wanted);
    parse(section, present, &f->plan.present);
    apply_plan_compare(&f->plan);
}

static void finish(struct fixture *f)
{
    apply_plan_release(&f->plan);
    apply_state_release(&f->wanted);
}

START_TEST(parse__names_the_line_and_the_mistake)
{
    static const struct {
        const char *text;
        unsigned line;
        const char *message;
    } cases[] = {
        {"# nothing\n", 1, "empty"},
        {"topics: [name: a]\n---\ntopics: [name: a]", 3, "already on line 1"},
        {"topics: []\ntopics: []", 2, "already on line 1"},
        {"topics:\n\t- name: a", 2, "not valid YAML"},
        {"topics:\n# caf\xe9 au lait", 2, "UTF-8"},
        {"topics:\xc2\xa0[]\nacls: []", 2, "no-break"},
        {"topics: &a []\n---\nusers: *a", 3, "earlier anchor"},
        {"topics: &a [*a]", 1, "earlier anchor"},
        {"topics:\n- &a {name: a}\n- *a", 3, "already on line 2"},
        {"topics:\n- {<<: defaults}", 2, "<< needs"},
        {"defaults: &a {}", 1, "start with x-"},
        {"topics:\n- {name: a, x-b: c}", 2, "unknown key"},
        {"- &a x\n" TIMES_12("b", "*a,") TIMES_12("c", "*b,") TIMES_12("d", "*c,")
             TIMES_12("e", "*d,") TIMES_12("f", "*e,") TIMES_12("g", "*f,"),
         7, "written out"},
        {"quotas:\n- {unchecked: true, quotas: {}}", 2, "needs a user"},
        {"topics: !include x", 1, "tags"},
        {"[[[[[[[[[[]]]]]]]]]]", 1, "levels"},
        {"topics:\n  a: {}", 1, "expected a list"},
        {"topics:\n- a", 2, "expected keys"},
        {"topics:\n-", 2, "needs the key \"name\""},
        {"topics:\n- name: a\n  partition: 3", 3, "\"partitions\"?"},
        {"topics:\n- name: a\n- name: a", 3, "already on line 2"},
        {"topics:\n- name: \"a\\0b\"", 2, "NUL"},
        {"topics:\n- name: ''", 2, "not a topic name"},
        {"topics:\n- name: __consumer_offsets", 2, "internal"},
        {"topics:\n- {name: a, delete: no}", 2, "true or false"},
        {"topics:\n- {name: a, partitions: 1.5}", 2, "whole number"},
        {"topics:\n- {name: a, config: {retention.ms: 604,800}}", 2, "has a comma"},
        {"topics:\n- {name: a, config: {leader.replication.throttled.replicas: ''}}", 2, "moves"},
        {"users:\n- {name: a, password: b}", 2, "unknown key"},
        {"users:\n- {name: a, quotas: {fetch: nan}}", 2, "above 0"},
        {"users:\n- name: a\nquotas:\n- {user: a, quotas: {}}", 4, "already on line 2"},
        {"acls:\n- principals: User:a", 2, "needs the key \"operations\""},
        {"acls:\n" ACL("User:a", "[]", "cluster", ""), 2, "empty"},
        {"acls:\n" ACL("User:a", "read", "topic", ""), 2, "topic:NAME"},
        {"acls:\n" ALTER("User:a", ", deny: "), 2, "true or false"},
        {"acls:\n" ALTER("User:a", ", host: 10.0.0.0/33"), 2, "subnet"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct apply_state s;
        struct apply_error e = {0};
        apply_state_init(&s);
        bool ok = apply_file_parse(kb_view_str(cases[i].text), &s, &e) &&
                  apply_files_finish(&s, &e);
        ck_assert_msg(!ok && e.line == cases[i].line && strstr(e.text, cases[i].message) != NULL,
                      "%s gives %u: %s", cases[i].text, e.line, e.text);
        apply_state_release(&s);
    }
}
END_TEST

START_TEST(parse__doubts_rules_that_match_nothing)
{
    static const char *const cases[][2] = {
        {ACL("User:a", "write", "group:g", ""), "no such operation"},
        {ACL("User:a", "read", "topic:a, topic:b", ""), "no topic can"},
        {ACL("User:a", "read", "topic:a[0-9]", ""), "no topic can"},
        {ACL("User:a", "read", "group:a, group:b", ""), "several resources"},
        {ACL("User:a", "read", "group:*-dev", ""), "only alone"},
        {ACL("User:a", "read", "topic:**", ""), "only alone"},
        {ACL("User:a", "read", "group:{{ env }}", ""), "variable"},
        {ALTER("user:a", ""), "User: or Role:"},
        {ALTER("User:Role:a", ""), "only one"},
        {ALTER("Role:*", ", deny: true"), "not a wildcard"},
        {ALTER("Role:ext-*", ""), "not a wildcard"},
        {ALTER("Role:a Role:b", ""), "several principals"},
        {ALTER("User:a,b", ""), "several users"},
        {ALTER("User:CN=a, O=b", ""), "no spaces"},
        {ALTER("User: a", ""), "white space"},
        {ALTER("User:a\u00a0", ""), "invisible"},
        {ALTER("User:a", ", host: office"), "not an IP address"},
        {ALTER("User:ext-*", ", unchecked: true")},
        {ALTER("User:CN=*.example.com,O=Shop\\, Inc.,C=US", "")},
        {ALTER("Role:Sales, Europe", "")},
        {ACL("User:*", "read", "topic:shop/money.*", "")},
        {ACL("User:auth0|1", "read", "group:a*", ", exact: true")},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct apply_state s;
        apply_state_init(&s);
        parse("acls", cases[i][0], &s);
        const char *doubt = s.lists[APPLY_ACLS].items[0].doubt;
        ck_assert_msg(cases[i][1] == NULL ? doubt == NULL
                                          : doubt != NULL && strstr(doubt, cases[i][1]) != NULL,
                      "%s", cases[i][0]);
        apply_state_release(&s);
    }
}
END_TEST

START_TEST(parse__own_keys_and_earlier_merges_win)
{
    struct fixture f;
    start(&f, "topics",
          "- {name: a, config: {x: 1, y: 1}}\n- {name: b, config: {x: 1, y: 2, z: 2}}\n"
          "- {name: c, config: {x: 3, y: 1, z: 2}}",
          "- {name: a, config: &a {x: &one 1, y: *one}}\n"
          "- &t {name: b, config: &b {<<: *a, y: 2, z: 2}}\n"
          "- {!!merge <<: *t, name: c, config: {x: 3, <<: [*a, *b]}}");
    ck_assert_uint_eq(f.wanted.lists[APPLY_TOPICS].count, 3);
    ck_assert_uint_eq(f.plan.drift, 0);
    finish(&f);
}
END_TEST

START_TEST(compare__values_by_their_meaning)
{
    struct fixture f;
    start(
        &f, "topics",
        "- {name: '010', config: {a: 0.5, b: true, c: 'x,y', d.ms: 1000, e: 9223372036854775807}}",
        "- {name: 010, config: {a: .50, b: TRUE, c: 'y , x', d.ms: 1s, e: 9223372036854775806}}");
    ck_assert_uint_eq(f.plan.drift, 1);
    const struct apply_change *c = apply_plan_find(&f.plan, APPLY_ALTER_CONFIGS, KW_STR("010"));
    ck_assert_uint_eq(c->edits_count, 1);
    ck_assert_str_eq(c->edits[0].key, "e");
    finish(&f);
}
END_TEST

START_TEST(compare__orders_acls_and_spares_other_principals)
{
    static const enum apply_step order[] = {APPLY_ADD_DENY, APPLY_ADD_ALLOW, APPLY_REMOVE_ALLOW,
                                            APPLY_REMOVE_DENY};
    struct fixture f;
    start(&f, "acls", ALTER("User:a", "") ALTER("User:a", ", deny: true") ALTER("User:b", ""),
          ACL("User:a", "read", "topic:*", "") ACL("User:a", "read", "topic:pay", ", deny: true"));
    ck_assert_uint_eq(f.plan.drift, 4);
    for (size_t i = 0; i < 4; i++) {
        ck_assert_uint_eq(f.plan.steps[order[i]].count, 1);
        ck_assert(i == 0 || order[i - 1] < order[i]);
    }
    finish(&f);
}
END_TEST

START_TEST(lockout__follows_principals_roles_and_hosts)
{
    const struct apply_caller me = {"User:me", "10.1.2.3", "Role:dev\nRole:ops\n"};
    const struct apply_caller on_open = {"User:me", "10.1.2.3", NULL, true};
    const struct apply_caller unknown = {0};
    const struct {
        const struct apply_caller *caller;
        const char *present, *wanted;
        bool locks_out;
    } cases[] = {
        {&me, ALTER("User:me", ""), NOTHING("User:me"), true},
        {&me, ALTER("User:*", ""), NOTHING("User:*"), true},
        {&me, ALTER("Role:ops", ""), NOTHING("Role:ops"), true},
        {&me, ALTER("User:me", ""), NOTHING("User:me") ALTER("Role:ops", ""), false},
        {&me, ALTER("User:me", "") ALTER("Role:op", ""), NOTHING("Role:op"), false},
        {&me, ALTER("User:me", ""), ALTER("Role:ops", ", deny: true"), true},
        {&me, ALTER("User:me", ""), ALTER("User:me", ", host: 10.0.0.0/15"), false},
        {&me, ALTER("User:me", ""), ALTER("User:me", ", host: 10.0.0.0/16"), true},
        {&on_open, "", ACL("User:b", "describe", "cluster", ""), true},
        {&on_open, "", ALTER("User:b", "") ALTER("User:me", ""), false},
        {&unknown, ALTER("User:a", ""), NOTHING("User:a") ALTER("User:b", ""), true},
        {&unknown, "", ALTER("User:*", ", deny: true"), false},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct fixture f;
        start(&f, "acls", cases[i].present, cases[i].wanted);
        const struct apply_lockout lockout = apply_plan_lockout(&f.plan, cases[i].caller);
        ck_assert_msg((lockout.cause != NULL) == cases[i].locks_out, "case %zu", i);
        finish(&f);
    }
}
END_TEST

UNIT_MAIN("apply", parse__names_the_line_and_the_mistake, parse__doubts_rules_that_match_nothing,
          parse__own_keys_and_earlier_merges_win, compare__values_by_their_meaning,
          compare__orders_acls_and_spares_other_principals,
          lockout__follows_principals_roles_and_hosts)
