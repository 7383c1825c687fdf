#include "broker/cli/cmd/deletions.h"

#include <stdlib.h>
#include <unistd.h>

#include "broker/cli/cmd/freed_space.h"
#include "broker/cli/cmd/topic.h"
#include "broker/admin/report/cluster.h"
#include "proto/base/scoped.h"

enum { EARLIEST_LOCAL = -4, TOPICS_PER_REQUEST = 500 };

struct topic {
    const struct kw_metadata_response_topic *metadata;
    struct cli_cleanup_change cleanup;
    bool described;
    /* Counted in offsets, over the partitions that are known. */
    uint64_t records, deleted;
    int32_t unknown_partitions;
    bool upload_fails;
    struct cli_freed freed;
};

/* Borrows from the client's metadata, so nothing may refresh that meanwhile. */
struct survey {
    struct cli_client *client;
    struct kb_arena *arena;
    const struct cli_config_change *change;
    int64_t broker_id; /* the only one that changes, or -1 */
    struct topic *topics;
    size_t count;
    struct cli_cluster cluster;
    const Kvorum__StatusPartition **led; /* as their leaders report them, sorted */
    size_t led_count, led_capacity;
};

bool cli_deletions_are_shown(const struct cli_args *args)
{
    return args->dry_run || (!args->yes && isatty(STDIN_FILENO) && isatty(STDERR_FILENO));
}

static bool is_stricter(const struct cli_cleanup_change *c)
{
    return c->retention_ms >= 0 || c->retention_bytes >= 0 || c->compacts || c->drops_remote;
}

/* ---- configs ---- */

/* False if the broker does not respond. */
static bool describe_on(const struct survey *s, int32_t node_id, struct topic *topics, size_t count)
{
    struct kw_str keys[CLI_CLEANUP_KEYS];
    struct kw_describe_configs_request request;
    struct cli_request r = {
        .node_id = node_id, .api_key = KW_API_DESCRIBE_CONFIGS, .request = &request};
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    cli_cleanup_keys(keys);
    kw_describe_configs_request_init(&request);
    request.include_synonyms = true;
    request.resources = kb_new_array(struct kw_describe_configs_request_resource, count);
    for (size_t i = 0; i < count; i++)
        request.resources[request.resources_count++] =
            (struct kw_describe_configs_request_resource){
                .resource_type = CLI_CONFIG_TOPIC,
                .resource_name = topics[i].metadata->name,
                .configuration_keys = keys,
                .configuration_keys_count = CLI_CLEANUP_KEYS};
    cli_client_renew(s->client);
    (void)cli_client_call(s->client, &arena, &r, 1);
    const struct kw_describe_configs_response *got = r.response;
    for (int32_t i = 0; got != NULL && i < got->results_count; i++) {
        for (size_t k = 0; got->results[i].error_code == KW_NONE && k < count; k++) {
            if (!kw_str_equal(got->results[i].resource_name, topics[k].metadata->name))
                continue;
            cli_cleanup_change_add(s->change, &got->results[i], &topics[k].cleanup);
            topics[k].described = topics[k].metadata->error_code == KW_NONE;
        }
    }
    (void)kb_free(request.resources);
    return r.result == 0;
}

static void describe_topics(const struct survey *s)
{
    const struct kw_metadata_response *m = s->client->metadata;
    for (int32_t i = 0; i < m->brokers_count; i++) {
        bool goes_on = s->broker_id < 0 || s->broker_id == m->brokers[i].node_id;
        for (size_t at = 0; goes_on && at < s->count; at += TOPICS_PER_REQUEST) {
            size_t left = s->count - at;
            goes_on = describe_on(s, m->brokers[i].node_id, &s->topics[at],
                                  left < TOPICS_PER_REQUEST ? left : TOPICS_PER_REQUEST);
        }
    }
}

/* ---- sizes ---- */

static void gather_status(struct survey *s, json_t *names)
{
    if (json_object_size(names) == 1)
        s->cluster.topic = json_object_iter_key(json_object_iter(names));
    (void)cli_cluster_probe(s->client->args, &s->cluster);
    for (size_t i = 0; i < s->cluster.nodes_count; i++) {
        const Kvorum__StatusResponse *node = s->cluster.nodes[i].status;
        for (size_t k = 0; node != NULL && k < node->n_partitions; k++) {
            if (node->partitions[k]->leader != node->node_id)
                continue;
            kb_array_reserve(s->led, s->led_count, s->led_capacity);
            s->led[s->led_count++] = node->partitions[k];
        }
    }
    if (s->led_count > 0)
        qsort(s->led, s->led_count, sizeof(void *), cli_status_order);
}

static int compare_with_offset(const void *key, const void *item)
{
    const struct cli_offset *o = key;
    const Kvorum__StatusPartition *p = *(void *const *)item;
    return cli_partition_compare(o->topic, o->partition, kw_str_of(p->topic), p->index);
}

static const Kvorum__StatusPartition *status_of(const struct survey *s, const struct cli_offset *o)
{
    void *const *found = s->led_count > 0
                             ? bsearch(o, s->led, s->led_count, sizeof(void *), compare_with_offset)
                             : NULL;
    return found != NULL ? *found : NULL;
}

/* Assumes records of equal size. -1: unknown. */
static int64_t records_over(const Kvorum__StatusPartition *p, int64_t records, int64_t limit_bytes)
{
    if (p == NULL || !p->has_size_bytes)
        return -1;
    uint64_t bytes = p->size_bytes;
    if (p->tier != NULL)
        bytes = p->tier->remote_bytes +
                (p->tier->has_pending_bytes ? p->tier->pending_bytes : bytes);
    if (bytes <= (uint64_t)limit_bytes)
        return 0;
    double kept = (double)records * (double)limit_bytes / (double)bytes;
    return kept < (double)records ? records - (int64_t)kept : 1;
}

/* ---- records ---- */

enum position { START, END, FIRST_KEPT, LOCAL_START, POSITIONS };

static bool is_affected(const struct survey *s, const struct topic *t, int32_t at)
{
    const struct kw_metadata_response_partition *p = &t->metadata->partitions[at];
    bool hosted = s->broker_id < 0;
    for (int32_t i = 0; i < p->replica_nodes_count; i++)
        hosted = hosted || p->replica_nodes[i] == s->broker_id;
    return hosted && is_stricter(&t->cleanup);
}

/* A position that does not matter for this topic is the start, so it deletes nothing. */
static int64_t timestamp_of(const struct cli_cleanup_change *c, enum position position)
{
    int64_t now_ms = cli_wall_ms();
    if (position == FIRST_KEPT && c->retention_ms >= 0 && c->retention_ms < now_ms)
        return now_ms - c->retention_ms;
    if (position == LOCAL_START && c->drops_remote)
        return EARLIEST_LOCAL;
    return position == END ? CLI_LATEST : CLI_EARLIEST;
}

/* A new array, with an entry for each affected partition. */
static struct cli_offset *fetch_offsets(const struct survey *s, enum position position,
                                        size_t partitions)
{
    struct cli_offset *list = kb_new_array(struct cli_offset, partitions + 1);
    size_t count = 0;
    for (const struct topic *t = s->topics; t < s->topics + s->count; t++) {
        for (int32_t i = 0; i < t->metadata->partitions_count; i++) {
            if (is_affected(s, t, i))
                list[count++] =
                    (struct cli_offset){.topic = t->metadata->name,
                                        .partition = t->metadata->partitions[i].partition_index,
                                        .timestamp = timestamp_of(&t->cleanup, position)};
        }
    }
    cli_client_renew(s->client);
    cli_offsets_fetch(s->client, s->arena, list, count, false);
    return list;
}

/* Returns the number of records that go, or 0 if that is unknown. */
static int64_t count_partition(const struct survey *s, struct topic *t,
                               struct cli_offset *const offsets[POSITIONS], size_t at)
{
    const Kvorum__StatusPartition *p = status_of(s, &offsets[START][at]);
    int64_t start = offsets[START][at].offset;
    int64_t end = offsets[END][at].offset;
    int64_t deleted = 0;
    bool known = start >= 0 && end >= start;
    t->upload_fails |= p != NULL && p->tier != NULL && p->tier->error != NULL;
    for (size_t i = 0; i < POSITIONS; i++)
        known = known && offsets[i][at].result == 0;
    if (known && t->cleanup.compacts)
        deleted = end - start;
    else if (known && t->cleanup.retention_bytes >= 0 && end > start)
        deleted = records_over(p, end - start, t->cleanup.retention_bytes);
    if (!known || deleted < 0) {
        t->unknown_partitions++;
        return 0;
    }
    for (size_t i = FIRST_KEPT; i < POSITIONS; i++) {
        int64_t kept = offsets[i][at].offset;
        int64_t below = (kept < 0 || kept > end ? end : kept) - start;
        deleted = below > deleted ? below : deleted;
    }
    t->records += (uint64_t)(end - start);
    t->deleted += (uint64_t)deleted;
    return deleted;
}

static void count_records(const struct survey *s, size_t partitions)
{
    struct cli_offset *offsets[POSITIONS];
    struct cli_deletion *deletions = kb_new_array(struct cli_deletion, partitions + 1);
    size_t count = 0;
    size_t at = 0;
    for (size_t i = 0; i < POSITIONS; i++)
        offsets[i] = fetch_offsets(s, (enum position)i, partitions);
    for (struct topic *t = s->topics; t < s->topics + s->count; t++) {
        for (int32_t i = 0; i < t->metadata->partitions_count; i++) {
            if (!is_affected(s, t, i))
                continue;
            const struct cli_offset *start = &offsets[START][at];
            int64_t deleted = count_partition(s, t, offsets, at);
            if (deleted > 0 && !t->cleanup.compacts)
                deletions[count++] = (struct cli_deletion){.topic = start->topic,
                                                           .partition = start->partition,
                                                           .start = start->offset,
                                                           .target = start->offset + deleted,
                                                           .end = offsets[END][at].offset,
                                                           .by_retention = true,
                                                           .sum = &t->freed};
            at++;
        }
        t->freed.unknown = !t->described || t->unknown_partitions > 0 || t->cleanup.compacts;
    }
    cli_freed_estimate(s->client, s->arena, deletions, count);
    (void)kb_free(deletions);
    for (size_t i = 0; i < POSITIONS; i++)
        (void)kb_free(offsets[i]);
}

/* ---- the plan ---- */

static void describe_causes(const struct cli_cleanup_change *c, struct kb_buf *text)
{
    char amount[32];
    if (c->retention_ms >= 0) {
        if (c->retention_ms < 1000)
            (void)snprintf(amount, sizeof(amount), "%" PRId64 " ms", c->retention_ms);
        else
            cli_duration_text(c->retention_ms, amount);
        kb_buf_printf(text, " Records older than %s expire.", amount);
    }
    if (c->retention_bytes >= 0) {
        cli_bytes_text((uint64_t)c->retention_bytes, amount);
        kb_buf_printf(text, " Each partition keeps its newest %s.", amount);
    }
    if (c->compacts)
        kb_buf_append_str(text, " Compaction keeps only the last record of each key, and none "
                                "without a key.");
    if (c->drops_remote)
        kb_buf_append_str(text, " Records that are only in the bucket are lost.");
}

static json_t *topic_json(const struct topic *t)
{
    KB_SCOPED_BUF text = {0};
    bool known = t->described && t->unknown_partitions == 0;
    bool estimated = t->cleanup.retention_bytes >= 0 && !t->cleanup.compacts;
    kw_escape_controls(t->metadata->name, &text);
    kb_buf_append_str(&text, " loses ");
    if (t->deleted > 0)
        kb_buf_printf(&text, "%s %" PRIu64 " of %" PRIu64 " records%s",
                      estimated ? "about" : "up to", t->deleted, t->records,
                      known ? "." : ", and ");
    if (!t->described)
        kb_buf_append_str(&text, "an unknown number of records: its configs cannot be read.");
    else if (!known)
        kb_buf_printf(&text,
                      "an unknown number of records in %d partition%s whose offsets or sizes "
                      "cannot be read.",
                      t->unknown_partitions, CLI_PLURAL(t->unknown_partitions));
    describe_causes(&t->cleanup, &text);
    struct cli_freed freed = t->freed;
    if (t->upload_fails && !t->cleanup.drops_remote) {
        kb_buf_append_str(&text, " Its uploads fail, so this may free no disk space.");
        freed.unknown = true;
    } else if (known) {
        kb_buf_append_str(&text, " ");
        cli_freed_describe(&freed, &text);
    }
    json_t *o =
        json_pack("{s:o, s:o, s:o}", "topic", cli_str_json(t->metadata->name), "deleted_records",
                  known ? json_integer((json_int_t)t->deleted) : json_null(), "text",
                  cli_str_json((struct kw_str){(const char *)text.data, (int32_t)text.size}));
    cli_freed_json(&freed, o);
    return o;
}

/* Returns the number of their partitions. */
static size_t select_topics(struct survey *s, const json_t *names)
{
    size_t count = 0;
    size_t partitions = 0;
    const struct kw_metadata_response_topic **all = cli_topics_sorted(s->client, true, &count);
    s->topics = kb_new_array(struct topic, count + 1);
    for (size_t i = 0; i < count; i++) {
        if (names != NULL &&
            json_object_getn(names, all[i]->name.data, (size_t)all[i]->name.size) == NULL)
            continue;
        s->topics[s->count++] = (struct topic){
            .metadata = all[i], .cleanup = {.retention_ms = -1, .retention_bytes = -1}};
        partitions += (size_t)all[i]->partitions_count;
    }
    (void)kb_free(all);
    return partitions;
}

/* False if there may be more topics than it has seen. Metadata omits those that ACLs hide. */
static bool add_topics(struct survey *s, json_t *names, json_t *plan)
{
    size_t partitions = select_topics(s, names);
    describe_topics(s);
    gather_status(s, names);
    count_records(s, partitions);
    for (const struct topic *t = s->topics; t < s->topics + s->count; t++) {
        if (!t->described || t->unknown_partitions > 0 || t->deleted > 0)
            (void)json_array_append_new(plan, topic_json(t));
    }
    if (names != NULL)
        return s->count == json_object_size(names);
    const Kvorum__StatusResponse *best = s->cluster.best;
    return best != NULL && best->has_partitions_total && best->partitions_total <= partitions;
}

static void add_uncounted(json_t *plan, const char *text)
{
    cli_row_add(plan, "{s:n, s:n, s:n, s:n, s:s}", "topic", "deleted_records", "freed_bytes",
                "freed_later_bytes", "text", text);
}

json_t *cli_deletions_plan(struct cli_client *c, struct kb_arena *arena,
                           const struct cli_config_change *change, json_t *topics)
{
    CLI_GAPS_EXCUSED; /* the plan says what it could not count */
    struct survey s = {.client = c, .arena = arena, .change = change, .broker_id = -1};
    json_t *plan = json_array();
    const char *loss = NULL;
    for (size_t i = 0; (loss = cli_config_change_other_loss(change, i)) != NULL; i++)
        add_uncounted(plan, loss);
    if (!cli_config_change_may_delete(change))
        return plan;
    if (change->target.type == CLI_CONFIG_BROKER)
        (void)cli_parse_number(change->target.name, 0, INT32_MAX, &s.broker_id);
    if (cli_client_refresh(c, NULL, -1) < 0 || !add_topics(&s, topics, plan))
        add_uncounted(plan, "Topics that you cannot list may lose an unknown number of records.");
    cli_cluster_release(&s.cluster);
    (void)kb_free(s.led);
    (void)kb_free(s.topics);
    cli_client_renew(c);
    return plan;
}

void cli_deletions_print(const json_t *plan, FILE *out)
{
    for (size_t i = 0; i < json_array_size(plan); i++)
        cli_print(out, "%s\n", json_string_value(json_object_get(json_array_get(plan, i), "text")));
    if (json_array_size(plan) == 0)
        (void)fprintf(out, "This deletes no records now.\n");
}
