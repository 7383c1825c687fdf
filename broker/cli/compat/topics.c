/* kafka-topics. */
#include "broker/cli/compat/private.h"
#include "proto/base/scoped.h"

enum { LIST = 1, CREATE = 2, DESCRIBE = 4, ALTER = 8, DELETE = 16 };
enum { REGISTRATION_WAIT_MS = 3000 };

/* Scripts search stdout for this prefix and for "already exists" or "does not exist". */
#define ERROR_PREFIX "Error while executing topic command : "

static const struct compat_flag flags[] = {
    {{"list"}, NULL, "list topics", COMPAT_ACTION, LIST},
    {{"create"}, NULL, "create a topic", COMPAT_ACTION, CREATE},
    {{"describe"}, NULL, "show partitions, replicas and configs", COMPAT_ACTION, DESCRIBE},
    {{"alter"}, NULL, "add partitions or set configs", COMPAT_ACTION, ALTER},
    {{"delete"}, NULL, "delete topics without asking", COMPAT_ACTION, DELETE},
    {{"topic"}, "TOPIC", "a name for --create, otherwise a regular expression"},
    {{"partitions"}, "N", "number of partitions", .actions = CREATE | ALTER},
    {{"replication-factor"}, "N", "number of replicas", .actions = CREATE},
    {{"config"}, "KEY=VALUE", "a topic config; may be repeated", COMPAT_REPEATED, CREATE | ALTER},
    {{"if-not-exists"}, NULL, "succeed if the topic exists", .actions = CREATE},
    {{"if-exists"}, NULL, "succeed if no topic matches", .actions = DESCRIBE | ALTER | DELETE},
    {{"exclude-internal"}, NULL, "leave out internal topics"},
    {{"topics-with-overrides"},
     NULL,
     "only topics with configs that are not the default",
     .actions = DESCRIBE},
    {{"under-replicated-partitions"},
     NULL,
     "only partitions with replicas outside the ISR",
     .actions = DESCRIBE},
    {{"unavailable-partitions"}, NULL, "only partitions without a leader", .actions = DESCRIBE},
    {{"under-min-isr-partitions"},
     NULL,
     "only partitions below min.insync.replicas",
     .actions = DESCRIBE},
    {{"at-min-isr-partitions"},
     NULL,
     "only partitions at min.insync.replicas",
     .actions = DESCRIBE},
    {{NULL}},
};

/* An init container starts along with the brokers. Without a JVM's start time it can find the first
 * of them in service before the others. */
static void wait_for_replicas(struct cli_client *c)
{
    uint64_t until_ms = cli_now_ms() + REGISTRATION_WAIT_MS;
    while (c->metadata->brokers_count < c->args->topic.replication && cli_now_ms() < until_ms) {
        if (!cli_client_pause(c) || cli_client_refresh(c, NULL, 0) < 0)
            return;
    }
}

static int create(const struct compat_line *line, struct cli_args *args)
{
    const char *name = compat_value(line, "topic");
    json_t *result = NULL;
    args->operands[args->operands_count++] = name;
    args->topic.if_not_exists = true;
    int r = compat_call(cli_topic_create, args, &result);
    const json_t *topic = json_array_get(json_object_get(result, "topics"), 0);
    if (r == CLI_OK && strcmp(cli_json_text(topic, "status"), "created") == 0) {
        (void)printf("Created topic %s.\n", name);
    } else if (r == CLI_OK && !compat_has(line, "if-not-exists")) {
        (void)printf(ERROR_PREFIX "Topic '%s' already exists.\n", name);
        r = CLI_FAILED;
    }
    json_decref(result);
    return r;
}

/* ---- describe ---- */

static void print_ids(const char *label, const json_t *ids)
{
    (void)printf("\t%s: %s", label, json_is_array(ids) ? "" : "N/A");
    for (size_t i = 0; i < json_array_size(ids); i++)
        (void)printf("%s%d", i > 0 ? "," : "", (int)json_integer_value(json_array_get(ids, i)));
}

static void print_partition(const char *topic, const json_t *p)
{
    const json_t *adding = json_object_get(p, "adding");
    const json_t *removing = json_object_get(p, "removing");
    int64_t leader = cli_json_number(p, "leader");
    (void)printf("\tTopic: %s\tPartition: %lld", topic, cli_json_number(p, "partition"));
    (void)printf(leader >= 0 ? "\tLeader: %" PRId64 : "\tLeader: none", leader);
    print_ids("Replicas", json_object_get(p, "replicas"));
    print_ids("Isr", json_object_get(p, "isr"));
    if (json_array_size(adding) + json_array_size(removing) > 0) {
        print_ids("Adding Replicas", adding);
        print_ids("Removing Replicas", removing);
    }
    print_ids("Elr", json_object_get(p, "elr"));
    print_ids("LastKnownElr", json_object_get(p, "last_known_elr"));
    (void)putchar('\n');
}

static void print_summary(const json_t *topic, bool only_with_overrides)
{
    const json_t *partitions = json_object_get(topic, "partitions");
    const json_t *configs = json_object_get(topic, "configs");
    KB_SCOPED_BUF text = {0};
    for (size_t i = 0; i < json_array_size(configs); i++) {
        const json_t *c = json_array_get(configs, i);
        if (strcmp(cli_json_text(c, "source"), "DEFAULT_CONFIG") != 0)
            kb_buf_printf(&text, "%s%s=%s", text.size > 0 ? "," : "", cli_json_text(c, "name"),
                          cli_json_text(c, "value"));
    }
    if (text.size > 0 || !only_with_overrides) {
        (void)printf(
            "Topic: %s\tTopicId: %s\tPartitionCount: %zu\tReplicationFactor: %zu\tConfigs: ",
            cli_json_text(topic, "name"), cli_json_text(topic, "topic_id"),
            json_array_size(partitions),
            json_array_size(json_object_get(json_array_get(partitions, 0), "replicas")) -
                json_array_size(json_object_get(json_array_get(partitions, 0), "adding")));
        compat_print_text((struct kw_str){(const char *)text.data, (int32_t)text.size});
        (void)putchar('\n');
    }
}

static bool is_filtered(const struct cli_args *args)
{
    return args->topic.under_replicated || args->topic.unavailable || args->topic.under_min_isr ||
           args->topic.at_min_isr;
}

static void print_topics(const struct compat_line *line, const struct cli_args *args,
                         const json_t *topics)
{
    bool overrides = compat_has(line, "topics-with-overrides");
    for (size_t i = 0; i < json_array_size(topics); i++) {
        const json_t *topic = json_array_get(topics, i);
        const json_t *partitions = json_object_get(topic, "partitions");
        if (!is_filtered(args))
            print_summary(topic, overrides);
        for (size_t k = 0; !overrides && k < json_array_size(partitions); k++)
            print_partition(cli_json_text(topic, "name"), json_array_get(partitions, k));
    }
}

/* ---- actions on the topics that match ---- */

/* Run the command on these topics, at most `step` in one call. */
static int apply(const struct compat_line *line, struct cli_args *args, const json_t *names,
                 int (*command)(const struct cli_args *), size_t step)
{
    int r = CLI_OK;
    for (size_t at = 0; at < json_array_size(names) && r == CLI_OK;) {
        json_t *result = NULL;
        args->operands_count = 0;
        while (args->operands_count < step && at < json_array_size(names))
            args->operands[args->operands_count++] = json_string_value(json_array_get(names, at++));
        r = compat_call(command, args, &result);
        if (line->action == DESCRIBE)
            print_topics(line, args, json_object_get(result, "topics"));
        json_decref(result);
    }
    return r;
}

static int list(const json_t *names)
{
    for (size_t i = 0; i < json_array_size(names); i++)
        (void)puts(json_string_value(json_array_get(names, i)));
    if (json_array_size(names) == 0)
        (void)putchar('\n');
    return CLI_OK;
}

static int select_topics(const struct compat_line *line, struct cli_client *c, json_t *names)
{
    const char *pattern = compat_value(line, "topic");
    bool internal = (line->action & (LIST | DESCRIBE)) != 0 &&
                    !compat_has(line, "exclude-internal");
    int r = compat_match_topics(c, pattern != NULL ? pattern : ".*", internal, names);
    if (r != CLI_OK || pattern == NULL || json_array_size(names) > 0)
        return r;
    /* The topic may just have been created through another broker. */
    r = cli_refresh_for(c, "cannot list topics", &pattern, 1);
    if (r == CLI_OK)
        r = compat_match_topics(c, pattern, internal, names);
    if (r != CLI_OK || json_array_size(names) > 0 || line->action == LIST)
        return r;
    if (strpbrk(pattern, "*+?|,^$\\([{") == NULL) /* a name, and not a regular expression */
        r = cli_check_not_hidden(c, pattern);
    if (r != CLI_OK || c->args->topic.if_exists)
        return r;
    (void)printf(ERROR_PREFIX "Topic '%s' does not exist as expected\n", pattern);
    return CLI_NOT_FOUND;
}

static int act(const struct compat_line *line, struct cli_args *args, const json_t *names)
{
    switch (line->action) {
    case CREATE:
        return create(line, args);
    case DESCRIBE:
        return apply(line, args, names, cli_topic_describe, CLI_OPERANDS_MAX);
    case ALTER:
        return apply(line, args, names, cli_topic_alter, 1);
    case DELETE:
        return apply(line, args, names, cli_topic_rm, CLI_OPERANDS_MAX);
    default:
        return list(names);
    }
}

static bool translate(const struct compat_line *line, struct cli_args *args)
{
    args->yes = true;
    args->topic.if_exists = compat_has(line, "if-exists");
    args->topic.under_replicated = compat_has(line, "under-replicated-partitions");
    args->topic.unavailable = compat_has(line, "unavailable-partitions");
    args->topic.under_min_isr = compat_has(line, "under-min-isr-partitions");
    args->topic.at_min_isr = compat_has(line, "at-min-isr-partitions");
    if (is_filtered(args) && compat_has(line, "topics-with-overrides")) {
        cli_error("--topics-with-overrides cannot be used with a partition filter");
        return false;
    }
    if (!compat_values(line, "config", args->configs, CLI_CONFIGS_MAX, &args->configs_count))
        return false;
    for (size_t i = 0; i < args->configs_count; i++) {
        if (strchr(args->configs[i], '=') == NULL) {
            cli_error("--config: \"%s\" is not KEY=VALUE", args->configs[i]);
            return false;
        }
    }
    return ((line->action & (LIST | DESCRIBE)) != 0 || compat_require(line, "topic")) &&
           compat_number(line, "partitions", 1, INT32_MAX, &args->topic.partitions) &&
           compat_number(line, "replication-factor", 1, INT16_MAX, &args->topic.replication);
}

static int run(const struct compat_line *line, struct cli_args *args)
{
    struct cli_client c;
    if (!translate(line, args))
        return CLI_USAGE;
    json_auto_t *names = json_array();
    int r = compat_connect(&c, args);
    if (r == CLI_OK && line->action == CREATE)
        wait_for_replicas(&c);
    else if (r == CLI_OK)
        r = select_topics(line, &c, names);
    cli_client_release(&c);
    if (r == CLI_OK)
        r = act(line, args, names);
    return r;
}

const struct compat_tool compat_topics = {
    "kafka-topics", "List, create, describe, alter and delete topics.", run, flags};
