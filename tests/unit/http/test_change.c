/* Who may send a change, what it may say, and what becomes of its text in the command and the log.
 */
#include "broker/cli/command.h"
#include "broker/http/listener/guard.h"
#include "broker/http/query/change.h"
#include "proto/base/mem.h"
#include "proto/sasl/jwt.h"
#include "tests/unit/unit.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define JSON "application/json"

static const struct srv_config config = {
    .http = {.urls = {{true, "console.example", 443}}, .urls_count = 1}};

START_TEST(sender__own_page_and_programs_pass)
{
    const struct http_sender good[] = {
        {"localhost:1", "http://localhost:1", "same-origin", "empty", JSON, "1"},
        {"10.0.0.1:1", "http://10.0.0.1:1", NULL, NULL, JSON, "1"},
        {"10.0.0.1:1", "https://console.example", "same-origin", "empty", JSON, "1"}, /* a proxy */
        {"localhost:1", NULL, NULL, NULL, "Application/JSON; charset=utf-8", "1"},
    };
    for (size_t i = 0; i < COUNT(good); i++)
        ck_assert_pstr_eq(http_change_refusal(&config, &good[i]), NULL);
}
END_TEST

START_TEST(sender__each_sign_of_another_site_is_enough)
{
    const struct http_sender bad[] = {
        {"localhost:1", "http://localhost:2", NULL, NULL, JSON, "1"},
        {"localhost:1", "https://localhost:1", NULL, NULL, JSON, "1"},
        {"localhost:1", "null", NULL, NULL, JSON, "1"},
        {"localhost:1", "", NULL, NULL, JSON, "1"},
        {"localhost:1", NULL, "same-site", NULL, JSON, "1"},
        {"localhost:1", NULL, "none", NULL, JSON, "1"},
        {"localhost:1", "http://127.0.0.1:1", "cross-site", "empty", JSON, "1"},
        {"localhost:1", NULL, "same-origin", "document", JSON, "1"},
        {"localhost:1", NULL, NULL, NULL, JSON, NULL},
        {"localhost:1", NULL, NULL, NULL, JSON, ""},
        {"localhost:1", NULL, NULL, NULL, NULL, "1"},
        {"localhost:1", NULL, NULL, NULL, "text/plain; " JSON, "1"},
        {"localhost:1", NULL, NULL, NULL, JSON "p", "1"},
    };
    for (size_t i = 0; i < COUNT(bad); i++)
        ck_assert_msg(http_change_refusal(&config, &bad[i]) != NULL, "sender %zu", i);
}
END_TEST

/* The text has ' for ". *ret_why is NULL or new. */
static json_t *parse(const char *text, char **ret_why)
{
    char *json = kb_strdup(text);
    for (char *at = strchr(json, '\''); at != NULL; at = strchr(at, '\''))
        *at = '"';
    *ret_why = NULL;
    json_t *change = http_change_parse(json, strlen(json), ret_why);
    (void)kb_free(json);
    return change;
}

static json_t *accepted(const char *text)
{
    char *why = NULL;
    json_t *change = parse(text, &why);
    ck_assert_pstr_eq(why, NULL);
    return change;
}

START_TEST(parse__refuses_what_is_not_listed)
{
    static const char *const cases[][2] = {
        {"", "JSON object"},
        {"[]", "JSON object"},
        {"{'command':'topic rm','operands':['a\\u0000b']}", "NUL"},
        {"{'command':'topic rm','operands':['\xff']}", "UTF-8"},
        {"{'command':'topic rm','operands':['a'],'operands':['b']}", "repeated"},
        {"{'command':'trash purge','operands':['a']}", "command"},
        {"{'command':'acl rm','operands':['allow']}", "a principal"},
        {"{'command':'quota rm','operands':['user:a']}", "quotas"},
        {"{'command':'user set','operands':['a']}", "password"},
        {"{'command':'user set','operands':['a'],'password':1}", "password"},
        {"{'command':'user set','operands':['a'],'password':'a\\nb'}", "one line"},
        {"{'command':'user rm','operands':['a'],'password':'b'}", "only"},
        {"{'command':'topic alter','operands':['a'],'options':{'all':true}}", "no option"},
        {"{'command':'topic rm','operands':'a'}", "operands"},
        {"{'command':'topic rm','operands':[1]}", "operands"},
        {"{'command':'topic rm','operands':['a','b']}", "one operand"},
        {"{'command':'config set','operands':['topic','a']}", "configs"},
        {"{'command':'topic rm','operands':['a'],'id':1}", "id"},
        {"{'command':'topic rm','operands':['a'],'options':[]}", "options"},
        {"{'command':'topic rm','operands':['a'],'options':{'purge':true}}", "purge"},
        {"{'command':'topic rm','operands':['a'],'options':{'command-config':'f'}}", "no option"},
        {"{'command':'group reset','operands':['a'],'options':{'yes':true}}", "no option"},
        {"{'command':'group reset','operands':['a'],'options':{'to-latest':false}}", "true"},
        {"{'command':'group reset','operands':['a'],'option':{'topic':['t']}}", "only"},
        {"{'command':'topic create','operands':['a'],'options':{'partitions':3}}", "a string"},
        {"{'command':'topic create','operands':['a'],'options':{'config':'a=b'}}", "an array"},
        {"{'command':'produce','operands':['a'],'options':{'key':'k'}}", "value"},
        {"{'command':'topic rm','operands':['a'],'expect':{'exists':true}}", "expect"},
        {"{'command':'produce','operands':['a'],'expect':{'exists':false}}", "expect"},
        {"{'command':'user set','operands':['a'],'password':'b','expect':{'exist':true}}",
         "expect"},
        {"{'command':'group reset','operands':['a'],'expect':{'offsets':[1]}}", "expect"},
        {"{'command':'group reset','operands':['a'],'expect':{'fingerprint':'','offsets':[-1]}}",
         "expect"},
        {"{'command':'group reset','operands':['a'],'expect':{'fingerprint':'','offsets':[null]}}",
         "expect"},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        char *why = NULL;
        ck_assert_msg(parse(cases[i][0], &why) == NULL, "%s", cases[i][0]);
        ck_assert_msg(strstr(why, cases[i][1]) != NULL, "%s: %s", cases[i][0], why);
        (void)kb_free(why);
    }
    json_decref(accepted("\xef\xbb\xbf{'command':'topic rm','operands':['a']} \r\n"));
}
END_TEST

static void expect_words(const char *text, bool plan, const char *expected)
{
    json_t *change = accepted(text);
    json_t *words = http_change_words(change, plan);
    char *dump = json_dumps(words, JSON_COMPACT);
    ck_assert_pstr_eq(dump, expected);
    (void)kb_free(dump);
    json_decref(words);
    json_decref(change);
}

START_TEST(words__a_plan_changes_nothing)
{
    const char *rm = "{'command':'topic rm','operands':['a']}";
    const char *reset = "{'command':'group reset','operands':['g'],'options':{'shift-by':'-1'}}";
    expect_words("{'command':'user set','operands':['a'],'password':'b'}", true, NULL);
    expect_words(rm, false, "[\"topic\",\"rm\",\"--yes\",\"--\",\"a\"]");
    expect_words(rm, true, "[\"topic\",\"rm\",\"--dry-run\",\"--\",\"a\"]");
    expect_words(reset, false, "[\"group\",\"reset\",\"--shift-by=-1\",\"--yes\",\"--\",\"g\"]");
    expect_words(reset, true, "[\"group\",\"reset\",\"--shift-by=-1\",\"--\",\"g\"]");
    expect_words("{'command':'topic create','operands':['a']}", true, NULL);
    expect_words("{'command':'config set','operands':['topic','a','b=c']}", true,
                 "[\"config\",\"set\",\"--dry-run\",\"--\",\"topic\",\"a\",\"b=c\"]");
    expect_words("{'command':'config set','operands':['broker','1','ssl.key.password=c']}", true,
                 NULL);
    expect_words("{'command':'group rm','operands':['g']}", true,
                 "[\"group\",\"rm\",\"--dry-run\",\"--\",\"g\"]");
    expect_words("{'command':'produce','operands':['a'],'options':{'value':''}}", true, NULL);
}
END_TEST

START_TEST(words__text_is_never_an_option)
{
    json_t *change = accepted("{'command':'produce','operands':['--help'],'options':"
                              "{'key':'-bother:1','value':'','header':['--tls=1']}}");
    json_t *words = http_change_words(change, false);
    char *argv[7] = {0};
    struct cli_args args;
    int named = 0;
    ck_assert_uint_eq(json_array_size(words), 6);
    for (size_t i = 0; i < 6; i++)
        argv[i] = kb_strdup(json_string_value(json_array_get(words, i)));
    ck_assert_int_eq(cli_args_parse(cli_command_find(6, argv, &named), 6, argv, &args), CLI_OK);
    ck_assert(args.given_count == 3 && CLI_GIVEN(&args, records.key) &&
              CLI_GIVEN(&args, records.value) && CLI_GIVEN(&args, records.headers));
    ck_assert_str_eq(args.operands[0], "--help");
    ck_assert_str_eq(args.records.key, "-bother:1");
    ck_assert_str_eq(args.records.value, "");
    for (size_t i = 0; i < 6; i++)
        (void)kb_free(argv[i]);
    json_decref(words);
    json_decref(change);
}
END_TEST

START_TEST(summary__has_no_secrets_and_stays_one_line)
{
    static const char *const cases[][2] = {
        {"{'command':'user set','operands':['a'],'password':'secret'}",
         "command=\"user set\" target=\"a\" details=\"\""},
        {"{'command':'config set','operands':['broker','1','a.password=se=cret','b=c']}",
         "command=\"config set\" target=\"broker 1\" details=\"a.password b\""},
        {"{'command':'topic "
         "create','operands':['t'],'options':{'config':['a=b'],'partitions':'3'}}",
         "command=\"topic create\" target=\"t\" details=\"partitions=3 config=a\""},
        {"{'command':'produce','operands':['t'],'options':{'key':'k','value':'v','header':['h=']}}",
         "command=\"produce\" target=\"t\" details=\"\""},
        {"{'command':'group reset','operands':['\\' a=\\n'],'options':{'to-latest':true}}",
         "command=\"group reset\" target=\"\\x22 a=\\x0a\" details=\"to-latest\""},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        json_t *change = accepted(cases[i][0]);
        char *summary = http_change_summary(change);
        ck_assert_str_eq(summary, cases[i][1]);
        (void)kb_free(summary);
        json_decref(change);
    }
}
END_TEST

START_TEST(user__is_the_name_or_the_tokens_subject)
{
    static const char *const cases[][3] = {
        {"Basic YTpiOmM=", NULL, "a"},
        {"Bearer e30.eyJzdWIiOiJhcHAifQ.", NULL, "app"},
        {"Bearer e30.eyJzdWIiOiJhcHAifQ.", "email", ""},
        {"Bearer opaque", NULL, ""},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        json_t *login = http_parse_authorization(cases[i][0]);
        struct ks_jwt_policy tokens = {.subject_claim = cases[i][1] != NULL ? kb_strdup(cases[i][1])
                                                                            : NULL};
        char *user = http_login_user(login, &tokens);
        ks_jwt_policy_release(&tokens);
        ck_assert_str_eq(user, cases[i][2]);
        (void)kb_free(user);
        json_decref(login);
    }
}
END_TEST

UNIT_MAIN("http_change", sender__own_page_and_programs_pass,
          sender__each_sign_of_another_site_is_enough, parse__refuses_what_is_not_listed,
          words__a_plan_changes_nothing, words__text_is_never_an_option,
          summary__has_no_secrets_and_stays_one_line, user__is_the_name_or_the_tokens_subject)
