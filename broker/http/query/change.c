#include "broker/http/query/change.h"

#include <string.h>

#include "broker/admin/util/secret.h"
#include "proto/base/assert.h"
#include "proto/base/bytes.h"
#include "proto/base/mem.h"
#include "proto/base/quote.h"
#include "proto/base/scoped.h"

enum { OPTIONS_MAX = 9, VALUES_MAX = 64, PASSWORD_BYTES_MAX = 4096 };

/* How much of a value may be logged. */
enum exposure { WHOLE, BEFORE_EQUALS, NOTHING };

struct option {
    const char *name;
    enum { SWITCH, SINGLE, REPEATED } form;
    enum exposure logged;
};

#define CONFIG_OPERANDS "a kind, a name and configs as operands"
#define ACL_OPERANDS "a principal, operations and a resource as operands"
#define QUOTA_OPERANDS "a user, client id or address, and quotas as operands"

/* ---- "expect": each check returns whether it is well-formed ---- */

static bool is_existence(json_t *expect)
{
    return json_unpack_ex(expect, NULL, JSON_VALIDATE_ONLY, "{s:b!}", "exists") == 0;
}

static bool is_presence(json_t *expect)
{
    return is_existence(expect) && json_is_true(json_object_get(expect, "exists"));
}

static bool is_previewed_reset(json_t *expect)
{
    const json_t *offsets = json_object_get(expect, "offsets");
    bool all = json_is_array(offsets) &&
               json_unpack_ex(expect, NULL, JSON_VALIDATE_ONLY, "{s:s, s:o!}", "fingerprint",
                              "offsets") == 0;
    for (size_t i = 0; all && i < json_array_size(offsets); i++)
        all = json_is_integer(json_array_get(offsets, i)) &&
              json_integer_value(json_array_get(offsets, i)) >= 0;
    return all;
}

/* ---- what the report of a failed command shows ---- */

static bool has_deleted(const json_t *report)
{
    return json_is_true(json_object_get(report, "deleted"));
}

static bool has_closed(const json_t *report)
{
    return json_integer_value(json_object_get(report, "connections")) > 0;
}

static bool has_written(const json_t *report)
{
    return json_object_get(report, "offset") != NULL;
}

static bool has_committed(const json_t *report)
{
    const json_t *rows = json_object_get(report, "partitions");
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const char *status = json_string_value(json_object_get(json_array_get(rows, i), "status"));
        if (status != NULL && strcmp(status, "done") == 0)
            return true;
    }
    return false;
}

/* ---- the commands ---- */

#define DRY_RUN "--dry-run"

/* Options that are not listed would let a visitor name files, brokers or credentials. */
static const struct command {
    const char *name;
    size_t targets;    /* operands that say what is changed */
    const char *takes; /* the operands in words; NULL: exactly one */
    bool with_more;    /* at least one further operand */
    bool with_password;
    enum exposure more_logged;
    struct option options[OPTIONS_MAX];
    const char *apply; /* the switch that makes the change, if it needs one */
    /* The switch for a dry run; NULL: none exists; "": leave out `apply`. */
    const char *plan;
    bool (*expects)(json_t *expect);          /* validates "expect"; NULL: the command takes none */
    bool (*had_effect)(const json_t *report); /* NULL: the command does all or nothing */
} commands[] = {
    {"topic create", 1,
     .options = {{"partitions", SINGLE, WHOLE},
                 {"replication-factor", SINGLE, WHOLE},
                 {"config", REPEATED, BEFORE_EQUALS}}},
    {"topic rm", 1, .apply = "--yes", .plan = DRY_RUN},
    {"topic alter", 1, .options = {{"partitions", SINGLE, WHOLE}}},
    {"config set", 2, CONFIG_OPERANDS, .with_more = true, .more_logged = BEFORE_EQUALS,
     .plan = DRY_RUN},
    {"config unset", 2, CONFIG_OPERANDS, .with_more = true, .more_logged = BEFORE_EQUALS,
     .plan = DRY_RUN},
    {"produce", 1,
     .options = {{"partition", SINGLE, WHOLE},
                 {"partitioner", SINGLE, WHOLE},
                 {"all-partitions", SWITCH, WHOLE},
                 {"key", SINGLE, NOTHING},
                 {"value", SINGLE, NOTHING},
                 {"tombstone", SWITCH, WHOLE},
                 {"schema", SINGLE, WHOLE},
                 {"schema-key", SINGLE, WHOLE},
                 {"header", REPEATED, NOTHING}},
     .expects = is_presence, .had_effect = has_written},
    {"group reset", 1,
     .options = {{"topic", REPEATED, WHOLE},
                 {"to-earliest", SWITCH, WHOLE},
                 {"to-latest", SWITCH, WHOLE},
                 {"to-offset", SINGLE, WHOLE},
                 {"to-datetime", SINGLE, WHOLE},
                 {"shift-by", SINGLE, WHOLE}},
     .apply = "--yes", .plan = "", .expects = is_previewed_reset, .had_effect = has_committed},
    {"group rm", 1, .apply = "--yes", .plan = DRY_RUN},
    {"user set", 1, .with_password = true, .options = {{"iterations", SINGLE, WHOLE}},
     .expects = is_existence},
    {"user rm", 1, .options = {{"disconnect", SWITCH, WHOLE}}, .apply = "--yes", .plan = DRY_RUN,
     .had_effect = has_deleted},
    {"client disconnect", 0, "a user, a client id or an address as operands", .with_more = true,
     .more_logged = WHOLE, .apply = "--yes", .plan = DRY_RUN, .had_effect = has_closed},
    {"acl allow", 3, ACL_OPERANDS, .options = {{"host", SINGLE, WHOLE}, {"exact", SWITCH, WHOLE}},
     .plan = DRY_RUN},
    {"acl deny", 3, ACL_OPERANDS, .options = {{"host", SINGLE, WHOLE}, {"exact", SWITCH, WHOLE}},
     .plan = DRY_RUN},
    {"acl rm", 4, "allow or deny, " ACL_OPERANDS,
     .options = {{"host", SINGLE, WHOLE}, {"exact", SWITCH, WHOLE}}, .apply = "--yes",
     .plan = DRY_RUN},
    {"quota set", 1, QUOTA_OPERANDS, .with_more = true, .more_logged = WHOLE},
    {"quota rm", 1, QUOTA_OPERANDS, .with_more = true, .more_logged = WHOLE},
};

/* NULL if it names none of the table. */
static const struct command *command_of(const json_t *change)
{
    const char *name = json_string_value(json_object_get(change, "command"));
    for (size_t i = 0; name != NULL && i < sizeof(commands) / sizeof(commands[0]); i++) {
        if (strcmp(commands[i].name, name) == 0)
            return &commands[i];
    }
    return NULL;
}

static const struct option *find_option(const struct command *c, const char *name)
{
    for (size_t i = 0; i < OPTIONS_MAX && c->options[i].name != NULL; i++) {
        if (strcmp(c->options[i].name, name) == 0)
            return &c->options[i];
    }
    return NULL;
}

/* ---- parsing: each check returns NULL or a new sentence ---- */

static bool is_strings(const json_t *list)
{
    bool all = json_is_array(list) && json_array_size(list) <= VALUES_MAX;
    for (size_t i = 0; all && i < json_array_size(list); i++)
        all = json_is_string(json_array_get(list, i));
    return all;
}

static char *check_options(const struct command *c, json_t *options)
{
    static const char *const forms[] = {
        [SWITCH] = "true", [SINGLE] = "a string", [REPEATED] = "an array of up to 64 strings"};
    if (options != NULL && !json_is_object(options))
        return kb_strdup("\"options\" must be an object");
    for (void *at = json_object_iter(options); at != NULL;
         at = json_object_iter_next(options, at)) {
        const struct option *o = find_option(c, json_object_iter_key(at));
        const json_t *value = json_object_iter_value(at);
        if (o == NULL)
            return kb_asprintf("the console's %s has no option %s", c->name,
                               KB_QUOTE(json_object_iter_key(at)));
        if (o->form == SWITCH   ? !json_is_true(value)
            : o->form == SINGLE ? !json_is_string(value)
                                : !is_strings(value))
            return kb_asprintf("the option \"%s\" must be %s", o->name, forms[o->form]);
    }
    /* The command would read its records from stdin. */
    if (find_option(c, "value") != NULL && json_object_get(options, "value") == NULL &&
        json_object_get(options, "tombstone") == NULL)
        return kb_strdup("a record needs the option \"value\" or \"tombstone\"");
    return NULL;
}

static bool is_password(const json_t *password)
{
    size_t size = json_string_length(password);
    return size > 0 && size <= PASSWORD_BYTES_MAX &&
           strpbrk(json_string_value(password), "\r\n") == NULL;
}

static char *list_commands(void)
{
    KB_SCOPED_BUF names = {0};
    for (size_t i = 0; i < sizeof(commands) / sizeof(commands[0]); i++)
        kb_buf_printf(&names, "%s%s", i > 0 ? ", " : "", commands[i].name);
    return kb_asprintf("\"command\" must be one of: %.*s", (int)names.size,
                       (const char *)names.data);
}

static char *check(json_t *change)
{
    const struct command *c = command_of(change);
    json_t *options = json_object_get(change, "options");
    const json_t *operands = json_object_get(change, "operands");
    const json_t *id = json_object_get(change, "id");
    json_t *expect = json_object_get(change, "expect");
    size_t count = json_array_size(operands);
    if (c == NULL)
        return list_commands();
    if (!is_strings(operands))
        return kb_strdup("\"operands\" must be an array of up to 64 strings");
    if (c->with_more ? count <= c->targets : count != c->targets)
        return kb_asprintf("%s takes %s", c->name,
                           c->takes != NULL ? c->takes : "exactly one operand");
    if (c->with_password && !is_password(json_object_get(change, "password")))
        return kb_strdup("\"password\" must be one line of 1 to 4096 bytes");
    if (id != NULL && (!json_is_string(id) || json_string_length(id) > HTTP_CHANGE_ID_BYTES_MAX))
        return kb_strdup("\"id\" must be a string of up to 64 bytes");
    if (expect != NULL && (c->expects == NULL || !c->expects(expect)))
        return kb_asprintf("%s takes no such \"expect\"", c->name);
    /* A misspelled "options" would otherwise widen a change, such as a reset of one topic. */
    if (json_object_size(change) !=
        2U + (options != NULL) + (id != NULL) + (expect != NULL) + c->with_password)
        return kb_strdup(
            "a change has only \"command\", \"operands\", \"options\", \"expect\" and \"id\"");
    return check_options(c, options);
}

json_t *http_change_parse(const char *text, size_t size, char **ret_why)
{
    static const char bom[] = "\xef\xbb\xbf";
    size_t skip = size >= strlen(bom) && memcmp(text, bom, strlen(bom)) == 0 ? strlen(bom) : 0;
    if (size > HTTP_CHANGE_BYTES_MAX) {
        *ret_why = kb_strdup("the change exceeds 64 KiB. Use the admin command");
        return NULL;
    }
    /* jansson refuses NUL in strings, so each is a C string. */
    json_t *change = size > 0 ? json_loadb(text + skip, size - skip, JSON_REJECT_DUPLICATES, NULL)
                              : NULL;
    char *why = json_is_object(change)
                    ? check(change)
                    : kb_strdup("a change must be one JSON object in UTF-8, without NUL characters "
                                "or repeated members");
    if (why == NULL)
        return change;
    json_decref(change);
    *ret_why = why;
    return NULL;
}

/* ---- words ---- */

static size_t values_count(const json_t *value)
{
    return json_is_array(value) ? json_array_size(value) : value != NULL;
}

/* NULL for a switch. */
static const char *value_at(const json_t *value, size_t index)
{
    return json_string_value(json_is_array(value) ? json_array_get(value, index) : value);
}

static void add_word(json_t *words, json_t *taken)
{
    int r = json_array_append_new(words, taken);
    KB_ASSERT(r == 0);
}

static bool sets_secret(const struct command *c, const json_t *operands)
{
    bool found = false;
    for (size_t i = c->targets; c->more_logged == BEFORE_EQUALS && i < json_array_size(operands);
         i++) {
        const char *entry = value_at(operands, i);
        char *key = kb_strndup(entry, strcspn(entry, "="));
        found |= strchr(entry, '=') != NULL && cli_config_is_secret(key);
        (void)kb_free(key);
    }
    return found;
}

json_t *http_change_words(const json_t *change, bool plan)
{
    const struct command *c = command_of(change);
    const json_t *operands = json_object_get(change, "operands");
    KB_ASSERT(c != NULL);
    if (plan && (c->plan == NULL || sets_secret(c, operands)))
        return NULL;
    const char *last = plan ? c->plan : c->apply;
    size_t noun = strcspn(c->name, " ");
    json_t *words = json_array();
    add_word(words, json_stringn(c->name, noun));
    if (c->name[noun] != '\0')
        add_word(words, json_string(c->name + noun + 1));
    for (size_t i = 0; i < OPTIONS_MAX && c->options[i].name != NULL; i++) {
        const struct option *o = &c->options[i];
        const json_t *value = json_object_get(json_object_get(change, "options"), o->name);
        for (size_t k = 0; k < values_count(value); k++)
            add_word(words, o->form == SWITCH
                                ? json_sprintf("--%s", o->name)
                                : json_sprintf("--%s=%s", o->name, value_at(value, k)));
    }
    if (last != NULL && *last != '\0')
        add_word(words, json_string(last));
    add_word(words, json_string("--"));
    for (size_t i = 0; i < json_array_size(operands); i++)
        add_word(words, json_incref(json_array_get(operands, i)));
    return words;
}

bool http_change_had_effect(const json_t *change, const json_t *report)
{
    const struct command *c = command_of(change);
    KB_ASSERT(c != NULL);
    return c->had_effect != NULL && c->had_effect(report);
}

/* ---- the log ---- */

static void add_logged(struct kb_buf *to, const char *before, const char *text, enum exposure e)
{
    if (to->size > 0)
        kb_buf_append_str(to, before);
    kb_buf_append(to, text, strcspn(text, e == BEFORE_EQUALS ? "=" : ""));
}

char *http_change_summary(const json_t *change)
{
    const struct command *c = command_of(change);
    const json_t *operands = json_object_get(change, "operands");
    KB_SCOPED_BUF target = {0};
    KB_SCOPED_BUF details = {0};
    KB_ASSERT(c != NULL);
    for (size_t i = 0; i < json_array_size(operands); i++)
        add_logged(i < c->targets ? &target : &details, " ", value_at(operands, i),
                   i < c->targets ? WHOLE : c->more_logged);
    for (size_t i = 0; i < OPTIONS_MAX && c->options[i].name != NULL; i++) {
        const struct option *o = &c->options[i];
        const json_t *value = json_object_get(json_object_get(change, "options"), o->name);
        for (size_t k = 0; o->logged != NOTHING && k < values_count(value); k++) {
            add_logged(&details, " ", o->name, WHOLE);
            if (o->form != SWITCH)
                add_logged(&details, "=", value_at(value, k), o->logged);
        }
    }
    return kb_asprintf("command=\"%s\" target=%s details=%s", c->name,
                       KB_QUOTE_BYTES((const char *)target.data, target.size),
                       KB_QUOTE_BYTES((const char *)details.data, details.size));
}
