/* kvorum topic ls, create, alter, rm. */
#include <stdlib.h>
#include <sys/param.h>

#include "broker/admin/report/floor.h"
#include "broker/cli/cmd/cmd.h"
#include "broker/cli/cmd/deletions.h"
#include "broker/cli/cmd/local_retention.h"
#include "broker/cli/cmd/moving.h"
#include "broker/cli/cmd/topic.h"
#include "broker/cli/cmd/trash.h"
#include "broker/admin/report/client_text.h"
#include "broker/admin/report/conditions.h"
#include "broker/admin/report/mirrors.h"
#include "broker/cli/scale/scale.h"
#include "proto/cluster/field.h"

enum { CREATE_CAP = 6, DELETE_BY_ID = 6, ALTER_BATCH = 500, ALTER_RECORDS = 5000 };

/* What a command did to several topics: a table of them, or JSON. */
struct outcome {
    const struct cli_args *args;
    json_t *list;
    int exit; /* the first failure's */
};

static const struct cli_column outcome_columns[] = {
    {"TOPIC", "topic"}, {"STATUS", "status"}, {NULL}};

static void outcome_add(struct outcome *o, struct kw_str topic, const char *status, int16_t error,
                        const char *message)
{
    json_t *row = cli_row_add(
        o->list, "{s:o, s:s, s:s?, s:o}", "topic", cli_str_json(topic), "status", status, "error",
        error != KW_NONE ? kw_error_name(error) : NULL, "message", cli_text_json(message));
    if (error == KW_NONE)
        return;
    if (o->exit == CLI_OK)
        o->exit = cli_kafka_exit(error);
    cli_row_cell(o->args, row, "STATUS", "%s", kw_error_name(error));
    cli_row_color(o->args, row, CLI_RED);
}

static int outcome_print(struct outcome *o)
{
    cli_list_print(o->args, "topics", outcome_columns, o->list);
    return o->exit;
}

/* ---- ls ---------------------------------------------------------------------------------------
 */

struct topic_counts {
    int32_t replicas; /* of its first partition */
    int32_t under_replicated;
    int32_t leaderless;
};

static struct topic_counts count_topic(const struct cli_cluster *cluster, struct cli_moving moving,
                                       const struct kw_metadata_response_topic *t)
{
    struct topic_counts n = {0};
    for (int32_t i = 0; i < t->partitions_count; i++) {
        const struct kw_metadata_response_partition *p = &t->partitions[i];
        int32_t factor = cli_moving_factor(moving, t->name, p);
        if (n.replicas == 0)
            n.replicas = factor;
        const struct cli_partition_health health = cli_partition_health(cluster, p, factor, -1);
        n.under_replicated += health.under_replicated;
        n.leaderless += health.leaderless;
    }
    return n;
}

static int by_name(const void *a, const void *b)
{
    const struct kw_metadata_response_topic *x = *(void *const *)a;
    const struct kw_metadata_response_topic *y = *(void *const *)b;
    return kw_str_compare(x->name, y->name);
}

const struct kw_metadata_response_topic **cli_topics_sorted(const struct cli_client *c,
                                                            bool internal, size_t *ret_count)
{
    size_t n = 0;
    const struct kw_metadata_response_topic **list =
        kb_calloc((size_t)c->metadata->topics_count + 1, sizeof(void *));
    for (int32_t i = 0; i < c->metadata->topics_count; i++) {
        const struct kw_metadata_response_topic *t = &c->metadata->topics[i];
        if (t->name.data != NULL && (internal || !t->is_internal))
            list[n++] = t;
    }
    qsort(list, n, sizeof(void *), by_name);
    *ret_count = n;
    return list;
}

static void list_topics(const struct cli_client *c, struct cli_moving moving)
{
    const struct cli_args *args = c->args;
    struct cli_cluster cluster = {.with_mirrors = true};
    json_auto_t *sizes = cli_topic_sizes(args, &cluster);
    json_auto_t *mirrored = cli_mirrored_topics_json(&cluster);
    const struct cli_column columns[] = {
        {"TOPIC", "name"},
        {">PARTITIONS", "partitions"},
        {">REPLICAS", "replication_factor"},
        {">UNDER-REPL.", "under_replicated"},
        {">LEADERLESS", "leaderless"},
        {">SIZE", "size_bytes", cli_cell_bytes},
        {"MIRROR", "mirror.name", .hidden = json_object_size(mirrored) == 0},
        {NULL}};
    json_t *topics = json_array();
    size_t count = 0;
    const struct kw_metadata_response_topic **list = cli_topics_sorted(c, args->internal, &count);
    for (size_t i = 0; i < count; i++) {
        const struct kw_metadata_response_topic *t = list[i];
        if (!cli_name_matches(args, t->name))
            continue;
        struct topic_counts n = count_topic(&cluster, moving, t);
        json_t *bytes = json_object_getn(sizes, t->name.data, (size_t)t->name.size);
        json_t *mirror = json_object_getn(mirrored, t->name.data, (size_t)t->name.size);
        json_t *row = cli_row_add(topics, "{s:s%, s:o, s:b, s:i, s:i, s:i, s:i, s:O?, s:O?}",
                                  "name", t->name.data, (size_t)t->name.size, "topic_id",
                                  cli_uuid_json(&t->topic_id), "internal", t->is_internal,
                                  "partitions", t->partitions_count, "replication_factor",
                                  n.replicas, "under_replicated", n.under_replicated, "leaderless",
                                  n.leaderless, "size_bytes", bytes, "mirror", mirror);
        if (n.under_replicated > 0)
            cli_row_color(args, row, n.leaderless > 0 ? CLI_RED : CLI_YELLOW);
    }
    cli_list_print(args, "topics", columns, topics);
    cli_cluster_release(&cluster);
    (void)kb_free(list);
}

int cli_topic_ls(struct cli_client *c, struct kb_arena *arena)
{
    int r = cli_refresh_for(c, "cannot list topics", NULL, 0);
    if (r == CLI_OK)
        list_topics(c, cli_moving_load(c, arena));
    return r;
}

/* ---- create -----------------------------------------------------------------------------------
 */

static void fill_create(struct kb_arena *arena, const struct cli_args *args, int32_t timeout_ms,
                        struct kw_create_topics_request *r)
{
    kw_create_topics_request_init(r);
    r->timeout_ms = timeout_ms;
    r->validate_only = args->dry_run;
    r->topics = kb_arena_new_array(arena, struct kw_create_topics_request_topic,
                                   args->operands_count);
    for (size_t i = 0; i < args->operands_count; i++) {
        struct kw_create_topics_request_topic *t = &r->topics[r->topics_count++];
        kw_create_topics_request_topic_init(t);
        t->name = kw_str_of(args->operands[i]);
        t->num_partitions = (int32_t)args->topic.partitions;
        t->replication_factor = (int16_t)args->topic.replication;
        t->configs = kb_arena_new_array(arena, struct kw_create_topics_request_config,
                                        args->configs_count);
        for (size_t k = 0; k < args->configs_count; k++) {
            struct kw_create_topics_request_config *w = &t->configs[t->configs_count++];
            kw_create_topics_request_config_init(w);
            cli_split_config(args->configs[k], &w->name, &w->value);
        }
    }
}

static void tell_create(struct cli_client *c, const struct kw_create_topics_response_topic *t)
{
    char what[320];
    (void)snprintf(what, sizeof(what), "cannot create \"%.*s\"", CLI_STR(t->name));
    if (t->error_code == KW_INVALID_REPLICATION_FACTOR && c->args->topic.replication > 0 &&
        cli_client_refresh(c, NULL, 0) == 0 && c->metadata->brokers_count > 0 &&
        c->args->topic.replication > c->metadata->brokers_count)
        cli_error("%s with replication factor %d: the cluster has %d node%s "
                  "(INVALID_REPLICATION_FACTOR). Use --replication-factor %d.",
                  what, (int)c->args->topic.replication, c->metadata->brokers_count,
                  c->metadata->brokers_count == 1 ? "" : "s", c->metadata->brokers_count);
    else if (t->error_code == KW_INVALID_CONFIG)
        cli_config_fail(c, what, t->error_code, t->error_message);
    else
        (void)cli_kafka_fail(what, t->error_code, t->error_message);
}

static int create(struct cli_client *c, struct kb_arena *arena)
{
    struct kw_create_topics_request request;
    struct cli_request r = {
        .api_key = KW_API_CREATE_TOPICS, .version_cap = CREATE_CAP, .request = &request};
    const struct cli_args *args = c->args;
    fill_create(arena, args, cli_server_timeout_ms(c), &request);
    int result = cli_admin(c, arena, "cannot create topics", &r);
    if (result != CLI_OK)
        return result;
    const struct kw_create_topics_response *got = r.response;
    struct outcome o = {args, json_array()};
    for (int32_t i = 0; i < got->topics_count; i++) {
        const struct kw_create_topics_response_topic *t = &got->topics[i];
        bool exists = t->error_code == KW_TOPIC_ALREADY_EXISTS;
        char *message = NULL;
        if (t->error_code == KW_NONE || (exists && r.tries > 1 && !args->dry_run)) {
            outcome_add(&o, t->name, args->dry_run ? "planned" : "created", KW_NONE, NULL);
            cli_local_retention_check_created(t->name, args->configs, args->configs_count);
        } else if (exists && args->topic.if_not_exists) {
            outcome_add(&o, t->name, "exists", KW_NONE, NULL);
        } else {
            tell_create(c, t);
            if (t->error_message.data != NULL)
                message = kb_strndup(t->error_message.data, (size_t)t->error_message.size);
            outcome_add(&o, t->name, "failed", t->error_code, message);
            (void)kb_free(message);
        }
    }
    return outcome_print(&o);
}

int cli_topic_create(const struct cli_args *args)
{
    return cli_with_client(args, create);
}

/* ---- alter ------------------------------------------------------------------------------------
 */

/* With --all, -p is a minimum. */
static bool needs_partitions(const struct cli_args *args, int32_t has)
{
    return args->topic.partitions > (args->all ? has : 0);
}

/* A new object from the name of each topic to change to its number of partitions. It outlives the
 * metadata. */
static json_t *topics_to_alter(const struct cli_client *c)
{
    const struct cli_args *args = c->args;
    json_t *topics = json_object();
    size_t count = 0;
    const struct kw_metadata_response_topic **list = cli_topics_sorted(c, !args->all, &count);
    for (size_t i = 0; i < count; i++) {
        const struct kw_metadata_response_topic *t = list[i];
        if (cli_topic_is_named(args, t->name) &&
            (args->configs_count > 0 || needs_partitions(args, t->partitions_count)))
            (void)json_object_setn_new(topics, t->name.data, (size_t)t->name.size,
                                       json_integer(t->partitions_count));
    }
    (void)kb_free(list);
    return topics;
}

/* `codes` maps each topic to its exit code so far, which a refusal replaces. */
static int alter_partitions(struct cli_client *c, struct kb_arena *arena, const json_t *topics,
                            json_t *codes, bool validate_only)
{
    struct kw_create_partitions_request_topic list[ALTER_BATCH];
    struct kw_create_partitions_request request = {
        .topics = list, .timeout_ms = cli_server_timeout_ms(c), .validate_only = validate_only};
    struct cli_request r = {.api_key = KW_API_CREATE_PARTITIONS, .request = &request};
    char what[320];
    for (void *it = json_object_iter(codes); it != NULL; it = json_object_iter_next(codes, it)) {
        const char *name = json_object_iter_key(it);
        if (cli_json_number(codes, name) == CLI_OK &&
            needs_partitions(c->args, (int32_t)cli_json_number(topics, name)))
            list[request.topics_count++] =
                (typeof(*list)){.name = kw_str_of(name),
                                .count = (int32_t)c->args->topic.partitions,
                                .assignments_count = -1};
    }
    int result = request.topics_count > 0 ? cli_admin(c, arena, "cannot change the partitions", &r)
                                          : CLI_OK;
    const struct kw_create_partitions_response *got = r.response;
    for (int32_t i = 0; result == CLI_OK && got != NULL && i < got->results_count; i++) {
        const struct kw_str name = got->results[i].name;
        (void)snprintf(what, sizeof(what), "cannot change the partitions of \"%.*s\"",
                       CLI_STR(name));
        const int code = cli_kafka_check(what, got->results[i].error_code,
                                         got->results[i].error_message);
        (void)json_object_setn_new(codes, name.data, (size_t)name.size, json_integer(code));
    }
    return result;
}

static void print_planned(const struct cli_args *args, json_t *topics, json_t *deletions)
{
    struct outcome o = {args, json_array()};
    for (void *it = json_object_iter(topics); it != NULL; it = json_object_iter_next(topics, it))
        outcome_add(&o, kw_str_of(json_object_iter_key(it)), "planned", KW_NONE, NULL);
    cli_report_print(args, "topics", outcome_columns,
                     json_pack("{s:o, s:O*}", "topics", o.list, "deletions", deletions));
    (void)fflush(args->out);
}

/* On stderr, so that the table stays the only output. */
static void print_effects(const struct cli_args *args, json_t *topics, const json_t *deletions)
{
    for (void *it = json_object_iter(topics); it != NULL; it = json_object_iter_next(topics, it)) {
        int64_t has = json_integer_value(json_object_iter_value(it));
        if (args->topic.partitions > has)
            cli_print(stderr,
                      "%s grows from %" PRId64 " to %" PRId64
                      " partitions, which changes the partition of most keys.\n",
                      json_object_iter_key(it), has, args->topic.partitions);
    }
    if (json_array_size(deletions) > 0 || (args->dry_run && args->configs_count > 0))
        cli_deletions_print(deletions, stderr);
}

/* deletions is NULL in a script, which needs --yes only with --all. */
static int confirm_alter(const struct cli_args *args, json_t *topics, json_t *deletions)
{
    size_t count = json_object_size(topics);
    bool deletes = json_array_size(deletions) > 0;
    bool asks = args->all || deletes || (deletions != NULL && args->topic.partitions > 0);
    if (args->dry_run || (args->all && count > 0 && !args->yes && !args->json))
        print_planned(args, topics, deletions);
    if (deletions != NULL && !(args->dry_run && args->json))
        print_effects(args, topics, deletions);
    if (args->dry_run || count == 0 || !asks)
        return CLI_OK;
    return cli_confirm(args, "This changes %zu topic%s.%s%s", count, CLI_PLURAL(count),
                       args->topic.partitions > 0 ? " New partitions cannot be removed again." : "",
                       deletes ? " " CLI_DELETIONS_WARNING : "");
}

static int alter_each(struct cli_client *c, struct kb_arena *arena, json_t *topics,
                      bool validate_only)
{
    const struct cli_args *args = c->args;
    struct outcome o = {args, json_array()};
    /* A controller limits the records that one request may cause. */
    const size_t records = args->configs_count + (size_t)MAX(args->topic.partitions, 1);
    const size_t batch = MIN(ALTER_BATCH, ALTER_RECORDS / records + 1);
    bool outage = false;
    for (void *it = json_object_iter(topics); it != NULL;) {
        json_auto_t *codes = json_object();
        const struct cli_config_resource target = {CLI_CONFIG_TOPIC, json_object_iter_key(it),
                                                   CLI_ANY_NODE, codes};
        for (; it != NULL && json_object_size(codes) < batch;
             it = json_object_iter_next(topics, it))
            (void)json_object_set_new(codes, json_object_iter_key(it), json_integer(CLI_OK));
        int r = outage ? o.exit : CLI_OK;
        if (r == CLI_OK && args->configs_count > 0)
            r = (validate_only ? cli_configs_validate : cli_configs_change)(
                c, arena, &target, args->configs, args->configs_count);
        if (r == CLI_OK)
            r = alter_partitions(c, arena, topics, codes, validate_only);
        for (void *at = json_object_iter(codes); at != NULL;
             at = json_object_iter_next(codes, at)) {
            const char *name = json_object_iter_key(at);
            const int code = r != CLI_OK ? r : (int)cli_json_number(codes, name);
            outcome_add(&o, kw_str_of(name),
                        outage           ? "skipped"
                        : code == CLI_OK ? "altered"
                                         : "failed",
                        KW_NONE, NULL);
            o.exit = o.exit == CLI_OK ? code : o.exit;
        }
        outage |= r == CLI_TIMEOUT || r == CLI_NO_NODE;
    }
    if (!validate_only && (o.exit == CLI_OK || args->operands_count != 1))
        return outcome_print(&o);
    json_decref(o.list); /* for a single topic, the error has said it all */
    return o.exit;
}

static int plan_alter(struct cli_client *c, struct kb_arena *arena, json_t *topics)
{
    const struct cli_args *args = c->args;
    const struct cli_config_change change = {
        .target.type = CLI_CONFIG_TOPIC, .entries = args->configs, .count = args->configs_count};
    /* In a real run, a topic that refuses the change does not stop the others. */
    bool validates = args->operands_count == 1 || (args->dry_run && !args->all);
    const int refusal = validates ? alter_each(c, arena, topics, true) : CLI_OK;
    if (refusal != CLI_OK)
        return refusal;
    json_auto_t *deletions = cli_deletions_plan(c, arena, &change, topics);
    return confirm_alter(args, topics, deletions);
}

static int alter(struct cli_client *c, struct kb_arena *arena)
{
    int r = cli_need_topics(c, "cannot alter");
    if (r != CLI_OK)
        return r;
    json_auto_t *topics = topics_to_alter(c);
    r = cli_deletions_are_shown(c->args) ? plan_alter(c, arena, topics)
                                         : confirm_alter(c->args, topics, NULL);
    cli_client_renew(c); /* there may have been a question */
    if (r == CLI_OK && !c->args->dry_run)
        r = alter_each(c, arena, topics, false);
    return r;
}

int cli_topic_alter(const struct cli_args *args)
{
    const char *problem = NULL;
    if (args->all == (args->operands_count > 0))
        problem = "give either topics or --all";
    else if (args->topic.replication > 0 || args->cancel)
        return cli_topic_set_factor(args);
    else if (CLI_GIVEN(args, throttle))
        problem = "--throttle needs --replication-factor";
    else if (args->topic.partitions < 0 && args->configs_count == 0)
        problem =
            "nothing to change: give --partitions N, --replication-factor N or --config NAME=VALUE";
    if (problem == NULL)
        return cli_with_client(args, alter);
    cli_error("%s", problem);
    return CLI_USAGE;
}

/* ---- rm ---------------------------------------------------------------------------------------
 */

/* CLI_OK when all of them exist (or need not). */
static int check_names(struct cli_client *c)
{
    const struct cli_args *args = c->args;
    if (!args->topic.if_exists)
        return cli_need_topics(c, "cannot delete");
    int r = cli_refresh_for(c, "cannot delete", args->operands, args->operands_count);
    for (size_t i = 0; r == CLI_OK && i < args->operands_count; i++) {
        if (cli_client_topic(c, kw_str_of(args->operands[i])) == NULL)
            r = cli_check_not_hidden(c, args->operands[i]);
    }
    return r;
}

/* The topics as they were before the question. Their ids keep a request that is sent again, or
 * late, away from a new topic of the same name. */
struct doomed {
    struct kw_delete_topics_request_topic topics[CLI_OPERANDS_MAX];
    struct kw_str names[CLI_OPERANDS_MAX];
    size_t count;
    bool have_ids;
};

static void find_doomed(const struct cli_client *c, struct doomed *d)
{
    *d = (struct doomed){.have_ids = true};
    for (size_t i = 0; i < c->args->operands_count; i++) {
        struct kw_str name = kw_str_of(c->args->operands[i]);
        const struct kw_metadata_response_topic *t = cli_client_topic(c, name);
        if (t == NULL)
            continue;
        d->have_ids = d->have_ids && !kb_uuid_is_zero(&t->topic_id);
        d->topics[d->count] = (struct kw_delete_topics_request_topic){.topic_id = t->topic_id};
        d->names[d->count++] = name;
    }
}

/* NULL: the topic did not exist. */
static const struct kw_delete_topics_response_topic *
response_for(const struct doomed *d, const struct cli_request *r, struct kw_str name)
{
    const struct kw_delete_topics_response *got = r->response;
    for (size_t i = 0; i < d->count; i++) {
        for (int32_t k = 0; kw_str_equal(d->names[i], name) && k < got->responses_count; k++) {
            const struct kw_delete_topics_response_topic *t = &got->responses[k];
            if (r->version >= DELETE_BY_ID ? kb_uuid_equal(&t->topic_id, &d->topics[i].topic_id)
                                           : kw_str_equal(t->name, name))
                return t;
        }
    }
    return NULL;
}

static void tell_delete(struct outcome *o, const struct doomed *d, const struct cli_request *r,
                        const char *operand)
{
    struct kw_str name = kw_str_of(operand);
    const struct kw_delete_topics_response_topic *t = response_for(d, r, name);
    int16_t error = t != NULL ? t->error_code : (int16_t)KW_UNKNOWN_TOPIC_OR_PARTITION;
    bool gone = error == KW_UNKNOWN_TOPIC_OR_PARTITION || error == KW_UNKNOWN_TOPIC_ID;
    char what[320];
    if (error == KW_NONE || (gone && t != NULL && r->tries > 1)) {
        outcome_add(o, name, "deleted", KW_NONE, NULL);
    } else if (gone && o->args->topic.if_exists) {
        outcome_add(o, name, "absent", KW_NONE, NULL);
    } else {
        (void)snprintf(what, sizeof(what), "cannot delete \"%s\"", operand);
        (void)cli_kafka_fail(what, error, t != NULL ? t->error_message : kw_str_null());
        outcome_add(o, name, "failed", error, NULL);
    }
}

static int delete_topics(struct cli_client *c, struct kb_arena *arena, struct doomed *d)
{
    struct kw_delete_topics_request request;
    struct cli_request r = {.node_id = CLI_ANY_NODE,
                            .api_key = KW_API_DELETE_TOPICS,
                            .version_cap = d->have_ids ? DELETE_BY_ID : DELETE_BY_ID - 1,
                            .request = &request};
    kw_delete_topics_request_init(&request);
    cli_client_prepare(c, &r, 1);
    if (r.version >= DELETE_BY_ID) {
        request.topics = d->topics;
        request.topics_count = (int32_t)d->count;
    } else {
        r.version_cap = DELETE_BY_ID - 1;
        request.topic_names = d->names;
        request.topic_names_count = (int32_t)d->count;
    }
    request.timeout_ms = cli_server_timeout_ms(c);
    int result = d->count > 0 ? cli_admin(c, arena, "cannot delete topics", &r) : CLI_OK;
    if (result != CLI_OK)
        return result;
    struct outcome o = {c->args, json_array()};
    for (size_t i = 0; i < c->args->operands_count; i++)
        tell_delete(&o, d, &r, c->args->operands[i]);
    return outcome_print(&o);
}

static int purge_topics(struct cli_client *c, struct kb_arena *arena, struct doomed *d)
{
    ProtobufCBinaryData ids[CLI_OPERANDS_MAX];
    Kvorum__TrashPurge purge = KVORUM__TRASH_PURGE__INIT;
    Kvorum__TrashRequest request = KVORUM__TRASH_REQUEST__INIT;
    for (size_t i = 0; i < d->count; i++)
        ids[i] = (ProtobufCBinaryData){sizeof(struct kb_uuid), d->topics[i].topic_id.bytes};
    purge.n_topic_ids = d->count;
    purge.topic_ids = ids;
    KC_SET(&purge, live, true);
    request.kind_case = KVORUM__TRASH_REQUEST__KIND_PURGE;
    request.purge = &purge;
    int result = cli_trash_call(c, arena, "cannot delete topics", CLI_ANY_NODE, &request, NULL);
    if (result != CLI_OK)
        return result;
    struct outcome o = {c->args, json_array()};
    for (size_t i = 0, k = 0; i < c->args->operands_count; i++) {
        bool existed = k < d->count && kw_str_is(d->names[k], c->args->operands[i]);
        outcome_add(&o, kw_str_of(c->args->operands[i]), existed ? "deleted" : "absent", KW_NONE,
                    NULL);
        k += existed;
    }
    return outcome_print(&o);
}

/* With --yes nobody reads the plan, which takes several requests. */
static int plan_and_ask(struct cli_client *c, struct kb_arena *arena)
{
    const struct cli_args *args = c->args;
    json_t *plan = NULL;
    int r = CLI_OK;
    if (args->yes && !args->dry_run)
        return CLI_OK;
    char *text = cli_topic_rm_plan(c, arena, &plan);
    if (!args->dry_run)
        r = cli_confirm(args, "%s", text);
    else if (args->json)
        cli_json_print(args, json_pack("{s:O}", "plan", plan));
    else
        cli_print(args->out, "%s\n", text);
    json_decref(plan);
    (void)kb_free(text);
    return r;
}

static int rm(struct cli_client *c, struct kb_arena *arena)
{
    struct doomed d;
    int r = check_names(c);
    if (r != CLI_OK)
        return r;
    find_doomed(c, &d);
    r = plan_and_ask(c, arena);
    if (r != CLI_OK || c->args->dry_run)
        return r;
    cli_client_renew(c);
    if (c->args->topic.purge && cli_is_kvorum(c, arena))
        return purge_topics(c, arena, &d);
    return delete_topics(c, arena, &d);
}

int cli_topic_rm(const struct cli_args *args)
{
    return cli_with_client(args, rm);
}
