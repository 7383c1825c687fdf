/* Turns a plan's changes into requests. */
#include <stdlib.h>

#include "broker/cli/apply/private.h"
#include "broker/cli/cmd/access/acl_requests.h"
#include "broker/cli/cmd/configs.h"

enum {
    RECORDS_MAX = 5000,     /* per request; a controller takes 10,000 */
    BYTES_PER_RECORD = 200, /* longer text counts as several */
    PARTITIONS_GUESS = 100, /* for the broker's default */
    OPERATION_DELETE = 1,
};

/* The changes of one request. */
struct batch {
    struct apply_run *run;
    struct kb_arena arena;
    enum apply_step step;
    bool validate_only;
    const struct apply_change *changes[APPLY_BATCH_MAX];
    int32_t count;
    /* Results. */
    const struct apply_change *again[APPLY_BATCH_MAX];
    int32_t again_count, results_count;
    bool throttled;
    int refusal; /* an exit code */
};

const char *apply_where(struct apply_run *run, const struct apply_change *c)
{
    return APPLY_TEXT(&run->plan.present.arena, "%s:%u: %s", c->source->path, c->source->line,
                      c->item->name);
}

static int ask(struct batch *b, int16_t api_key, const void *request, const void **ret)
{
    return apply_ask(b->run->client, &b->arena,
                     b->validate_only ? "cannot validate the changes" : "cannot make the changes",
                     api_key, request, ret);
}

static void take_result(struct batch *b, struct kw_str name, int16_t error, struct kw_str message)
{
    const struct apply_change *c = apply_plan_find(&b->run->plan, b->step, name);
    /* The request may have been sent twice. The final comparison judges the outcome. */
    bool repeated = !b->validate_only &&
                    (error == KW_TOPIC_ALREADY_EXISTS || error == KW_INVALID_PARTITIONS ||
                     error == KW_UNKNOWN_TOPIC_ID);
    if (c == NULL || ++b->results_count > b->count || error == KW_NONE || repeated)
        return;
    b->throttled |= error == KW_THROTTLING_QUOTA_EXCEEDED;
    if (error == KW_THROTTLING_QUOTA_EXCEEDED || error == KW_NOT_CONTROLLER)
        b->again[b->again_count++] = c;
    else
        b->refusal = cli_kafka_fail(apply_where(b->run, c), error, message);
}

/* ---- topics ---- */

static int create_topics(struct batch *b)
{
    struct kw_create_topics_request_topic topics[APPLY_BATCH_MAX];
    const struct kw_create_topics_request request = {
        topics, b->count, cli_server_timeout_ms(b->run->client), b->validate_only};
    const void *response = NULL;
    for (int32_t i = 0; i < b->count; i++) {
        const struct apply_change *c = b->changes[i];
        topics[i] = (struct kw_create_topics_request_topic){
            .name = kw_str_of(c->item->name),
            .num_partitions = c->item->topic.partitions,
            .replication_factor = (int16_t)c->item->topic.factor,
            .configs = APPLY_ARRAY(&b->arena, struct kw_create_topics_request_config,
                                   c->edits_count),
            .configs_count = (int32_t)c->edits_count};
        for (size_t k = 0; k < c->edits_count; k++)
            topics[i].configs[k] = (struct kw_create_topics_request_config){
                kw_str_of(c->edits[k].key), kw_str_of(c->edits[k].to)};
    }
    int r = ask(b, KW_API_CREATE_TOPICS, &request, &response);
    const struct kw_create_topics_response *got = response;
    for (int32_t i = 0; r == CLI_OK && i < got->topics_count; i++)
        take_result(b, got->topics[i].name, got->topics[i].error_code,
                    got->topics[i].error_message);
    return r;
}

static int alter_configs(struct batch *b)
{
    struct kw_incremental_alter_configs_request_resource topics[APPLY_BATCH_MAX];
    const struct kw_incremental_alter_configs_request request = {topics, b->count,
                                                                 b->validate_only};
    const void *response = NULL;
    for (int32_t i = 0; i < b->count; i++) {
        const struct apply_change *c = b->changes[i];
        topics[i] = (struct kw_incremental_alter_configs_request_resource){
            CLI_CONFIG_TOPIC, kw_str_of(c->item->name),
            APPLY_ARRAY(&b->arena, struct kw_incremental_alter_configs_request_config,
                        c->edits_count),
            (int32_t)c->edits_count};
        for (size_t k = 0; k < c->edits_count; k++)
            topics[i].configs[k] = (struct kw_incremental_alter_configs_request_config){
                kw_str_of(c->edits[k].key), c->edits[k].to == NULL ? OPERATION_DELETE : 0,
                kw_str_of(c->edits[k].to)};
    }
    int r = ask(b, KW_API_INCREMENTAL_ALTER_CONFIGS, &request, &response);
    const struct kw_incremental_alter_configs_response *got = response;
    for (int32_t i = 0; r == CLI_OK && i < got->responses_count; i++)
        take_result(b, got->responses[i].resource_name, got->responses[i].error_code,
                    got->responses[i].error_message);
    return r;
}

static int add_partitions(struct batch *b)
{
    struct kw_create_partitions_request_topic topics[APPLY_BATCH_MAX];
    const struct kw_create_partitions_request request = {
        topics, b->count, cli_server_timeout_ms(b->run->client), b->validate_only};
    const void *response = NULL;
    for (int32_t i = 0; i < b->count; i++)
        topics[i] = (struct kw_create_partitions_request_topic){
            .name = kw_str_of(b->changes[i]->item->name),
            .count = b->changes[i]->item->topic.partitions,
            .assignments_count = -1};
    int r = ask(b, KW_API_CREATE_PARTITIONS, &request, &response);
    const struct kw_create_partitions_response *got = response;
    for (int32_t i = 0; r == CLI_OK && i < got->results_count; i++)
        take_result(b, got->results[i].name, got->results[i].error_code,
                    got->results[i].error_message);
    return r;
}

/* By id, so that a late request spares a new topic of the same name. */
static int delete_topics(struct batch *b)
{
    struct kw_delete_topics_request_topic topics[APPLY_BATCH_MAX];
    const struct kw_delete_topics_request request = {
        .topics = topics,
        .topics_count = b->count,
        .timeout_ms = cli_server_timeout_ms(b->run->client)};
    const void *response = NULL;
    for (int32_t i = 0; i < b->count; i++)
        topics[i] =
            (struct kw_delete_topics_request_topic){.topic_id = b->changes[i]->present->topic.id};
    int r = ask(b, KW_API_DELETE_TOPICS, &request, &response);
    const struct kw_delete_topics_response *got = response;
    for (int32_t i = 0; r == CLI_OK && i < got->responses_count; i++) {
        const struct kw_delete_topics_response_topic *t = &got->responses[i];
        for (int32_t k = 0; k < b->count; k++) {
            if (kb_uuid_equal(&t->topic_id, &topics[k].topic_id))
                take_result(b, kw_str_of(b->changes[k]->item->name), t->error_code,
                            t->error_message);
        }
    }
    return r;
}

/* ---- access ---- */

static struct kw_alter_client_quotas_request_entry quota_entry(struct kb_arena *arena,
                                                               const struct apply_change *c)
{
    /* Apache Kafka knows an address only in the spelling that it has stored. */
    const char *const *names = (c->present != NULL ? c->present : c->item)->entity;
    struct kw_alter_client_quotas_request_entry e = {
        .entity = APPLY_ARRAY(arena, struct kw_alter_client_quotas_request_entity, APPLY_PARTS),
        .ops = APPLY_ARRAY(arena, struct kw_alter_client_quotas_request_op, c->edits_count)};
    for (size_t p = 0; p < APPLY_PARTS; p++) {
        if (names[p] != NULL)
            e.entity[e.entity_count++] = (struct kw_alter_client_quotas_request_entity){
                kw_str_of(apply_part_types[p]),
                kw_str_of(strcmp(names[p], "*") != 0 ? names[p] : NULL)};
    }
    for (size_t i = 0; i < c->edits_count; i++) {
        const char *to = c->edits[i].to;
        e.ops[e.ops_count++] = (struct kw_alter_client_quotas_request_op){
            kw_str_of(c->edits[i].key), to != NULL ? strtod(to, NULL) : 0, to == NULL};
    }
    return e;
}

/* alter_quotas and the next two functions get one change at a time. */
static int alter_quotas(struct batch *b)
{
    struct kw_alter_client_quotas_request_entry entry = quota_entry(&b->arena, b->changes[0]);
    const struct kw_alter_client_quotas_request request = {&entry, 1, b->validate_only};
    const void *response = NULL;
    int r = ask(b, KW_API_ALTER_CLIENT_QUOTAS, &request, &response);
    const struct kw_alter_client_quotas_response *got = response;
    if (r == CLI_OK && got->entries_count == 1)
        take_result(b, kw_str_of(b->changes[0]->item->name), got->entries[0].error_code,
                    got->entries[0].error_message);
    return r;
}

static int delete_user(struct batch *b)
{
    const struct apply_item *u = b->changes[0]->present;
    struct kw_alter_user_scram_credentials_request_deletion deletions[CLI_SCRAM_MECHANISMS];
    struct kw_alter_user_scram_credentials_request request = {.deletions = deletions};
    for (size_t i = 0; i < CLI_SCRAM_MECHANISMS && u->user.mechanisms[i] != 0; i++)
        deletions[request.deletions_count++] =
            (struct kw_alter_user_scram_credentials_request_deletion){
                .name = kw_str_of(u->name), .mechanism = u->user.mechanisms[i]};
    return cli_user_alter(b->run->client, &b->arena, &request);
}

static int set_password(struct batch *b)
{
    const struct apply_item *u = b->changes[0]->item;
    const struct apply_item *old = b->changes[0]->present;
    int32_t iterations = old != NULL && old->user.iterations > KS_ITERATIONS_MIN
                             ? old->user.iterations
                             : KS_ITERATIONS_MIN;
    struct kw_alter_user_scram_credentials_request_upsertion both[CLI_SCRAM_MECHANISMS] = {
        cli_user_credential(&b->arena, u->name, KS_SCRAM_SHA_256, iterations, u->user.password),
        cli_user_credential(&b->arena, u->name, KS_SCRAM_SHA_512, iterations, u->user.password)};
    const struct kw_alter_user_scram_credentials_request request = {
        .upsertions = both, .upsertions_count = CLI_SCRAM_MECHANISMS};
    return cli_user_alter(b->run->client, &b->arena, &request);
}

static int change_acls(struct batch *b)
{
    struct kw_acl acls[APPLY_BATCH_MAX];
    const struct cli_acl_list list = {.items = acls, .count = (size_t)b->count};
    for (int32_t i = 0; i < b->count; i++)
        acls[i] = b->changes[i]->item->acl;
    return (b->step <= APPLY_ADD_ALLOW ? cli_acls_create : cli_acls_delete)(b->run->client,
                                                                            &b->arena, &list);
}

/* ---- batches ---- */

static const struct {
    int (*send)(struct batch *b);
    int32_t count_max;
    bool validates;
} steps[APPLY_STEPS] = {
    [APPLY_ADD_DENY] = {change_acls, APPLY_BATCH_MAX},
    [APPLY_ADD_ALLOW] = {change_acls, APPLY_BATCH_MAX},
    [APPLY_CREATE_TOPIC] = {create_topics, APPLY_BATCH_MAX, true},
    [APPLY_ALTER_CONFIGS] = {alter_configs, APPLY_BATCH_MAX, true},
    [APPLY_ADD_PARTITIONS] = {add_partitions, APPLY_BATCH_MAX, true},
    [APPLY_ALTER_QUOTAS] = {alter_quotas, 1, true},
    [APPLY_DELETE_TOPIC] = {delete_topics, APPLY_BATCH_MAX},
    [APPLY_DELETE_USER] = {delete_user, 1},
    [APPLY_REMOVE_ALLOW] = {change_acls, APPLY_BATCH_MAX},
    [APPLY_REMOVE_DENY] = {change_acls, APPLY_BATCH_MAX},
    [APPLY_SET_PASSWORD] = {set_password, 1},
};

static size_t records_of(enum apply_step step, const struct apply_change *c)
{
    size_t records = 1 + c->edits_count + strlen(c->item->name) / BYTES_PER_RECORD;
    if (step == APPLY_CREATE_TOPIC || step == APPLY_ADD_PARTITIONS)
        records += c->item->topic.partitions > 0 ? (size_t)c->item->topic.partitions
                                                 : PARTITIONS_GUESS;
    return records;
}

/* Sends the batch, and repeats the items that can be retried. A quota is awaited however long that
 * takes, and a controller until the timeout. */
static int send_batch(struct batch *b)
{
    struct cli_client *c = b->run->client;
    uint64_t deadline_ms = 0;
    do {
        cli_client_renew(c);
        if (deadline_ms == 0 || b->throttled)
            deadline_ms = c->deadline_ms;
        b->again_count = b->results_count = 0;
        b->throttled = false;
        kb_arena_reset(&b->arena);
        int r = steps[b->step].send(b);
        if (r == CLI_OK && steps[b->step].validates && b->results_count != b->count)
            r = cli_kafka_fail("the response does not match the request", KW_UNKNOWN_SERVER_ERROR,
                               kw_str_null());
        if (r != CLI_OK || b->again_count == 0)
            return r;
        memcpy(b->changes, b->again, sizeof(b->changes));
        b->count = b->again_count;
    } while (cli_now_ms() < deadline_ms && cli_client_pause(c));
    return cli_kafka_fail(apply_where(b->run, b->changes[0]), KW_REQUEST_TIMED_OUT, kw_str_null());
}

static int send_steps(struct apply_run *run, bool validate_only)
{
    struct batch b = {.run = run, .validate_only = validate_only};
    int r = CLI_OK;
    kb_arena_init(&b.arena, CLI_ARENA_BYTES);
    for (b.step = APPLY_ADD_DENY; b.step < APPLY_STEPS; b.step++) {
        const struct apply_changes *list = &run->plan.steps[b.step];
        size_t next = 0;
        while (r == CLI_OK && next < list->count &&
               (validate_only ? steps[b.step].validates : b.refusal == CLI_OK)) {
            size_t records = 0;
            for (b.count = 0; next < list->count && b.count < steps[b.step].count_max; next++) {
                records += records_of(b.step, &list->items[next]);
                if (b.count > 0 && records > RECORDS_MAX)
                    break;
                b.changes[b.count++] = &list->items[next];
            }
            r = send_batch(&b);
        }
    }
    kb_arena_release(&b.arena);
    return r != CLI_OK ? r : b.refusal;
}

int apply_validate(struct apply_run *run)
{
    return send_steps(run, true);
}

int apply_send(struct apply_run *run)
{
    int r = CLI_OK;
    if (run->first_acl != NULL) {
        struct kw_acl acl = *run->first_acl;
        cli_client_renew(run->client);
        r = cli_acls_create(run->client, run->arena,
                            &(struct cli_acl_list){.items = &acl, .count = 1});
    }
    return r == CLI_OK ? send_steps(run, false) : r;
}
