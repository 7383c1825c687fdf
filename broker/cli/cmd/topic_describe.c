/* kvorum topic describe: what clients are told of the partitions, where each replica's log ends,
 * and what was configured. */
#include <stdlib.h>

#include "broker/cli/cmd/cmd.h"
#include "broker/cli/cmd/configs.h"
#include "broker/cli/cmd/moving.h"
#include "broker/cli/cmd/topic.h"
#include "broker/admin/report/causes.h"
#include "broker/admin/report/client_text.h"
#include "broker/admin/report/conditions.h"
#include "broker/admin/report/mirrors.h"

enum { PAGE_PARTITIONS = 2000, PAGES_MAX = 1000 };

/* What is known of one partition, from several sources; those that do not answer leave gaps. */
struct partition {
    const struct kw_metadata_response_partition *meta;
    const struct kw_describe_topic_partitions_response_partition *elr; /* NULL: not told */
    const Kvorum__StatusPartition *status; /* the leader's, or else any replica's; NULL */
    int64_t log_start;                     /* -1: not known */
    int64_t high_watermark;                /* -1: not known */
    int64_t last_stable;                   /* -1: not known */
    int32_t min_isr;                       /* -1: not known */
    const struct kw_list_partition_reassignments_response_partition *move;
    int32_t factor; /* without the replicas that are being added */
};
struct topic {
    struct cli_moving moving;
    const struct kw_metadata_response_topic *meta;
    const struct kw_describe_configs_response_result *configs; /* NULL: not told */
    json_t *mirror; /* borrowed, of cli_mirrored_topics_json; NULL: it is not mirrored */
    struct partition *partitions;
    int64_t size_bytes;   /* of all replicas that responded; -1: none did */
    int64_t remote_bytes; /* -1: it is not tiered */
    size_t count;         /* partitions that pass the filters */
};

/* The nodes' partitions must be sorted with cli_status_order. */
static const Kvorum__StatusPartition *status_of(struct cli_cluster *cluster, int32_t node,
                                                struct kw_str topic, int32_t index)
{
    const struct cli_node *n = cli_cluster_node(cluster, node);
    char name[256];
    if (n == NULL || n->status == NULL || n->status->n_partitions == 0)
        return NULL;
    (void)snprintf(name, sizeof(name), "%.*s", CLI_STR(topic));
    const Kvorum__StatusPartition *key = &(Kvorum__StatusPartition){.topic = name, .index = index};
    const Kvorum__StatusPartition *const *p = bsearch(
        &key, n->status->partitions, n->status->n_partitions, sizeof(void *), cli_status_order);
    return p != NULL && (*p)->has_log_end ? *p : NULL;
}

/* ---- gathering --------------------------------------------------------------------------------
 */

static int by_index(const void *a, const void *b)
{
    int32_t x = ((const struct partition *)a)->meta->partition_index;
    int32_t y = ((const struct partition *)b)->meta->partition_index;
    return (x > y) - (x < y);
}

/* The topics to describe, by name. */
struct topics {
    struct topic *list;
    size_t count;
};

static int by_name(const void *name, const void *t)
{
    return kw_str_compare(*(const struct kw_str *)name, ((const struct topic *)t)->meta->name);
}

static struct topic *find_topic(struct topics all, struct kw_str name)
{
    return bsearch(&name, all.list, all.count, sizeof(all.list[0]), by_name);
}

/* Eligible leaders, a page at a time. Brokers that do not tell leave the pointers NULL. */
static void take_page(struct topic *t,
                      const struct kw_describe_topic_partitions_response_topic *got)
{
    for (int32_t k = 0; t != NULL && k < got->partitions_count; k++) {
        struct kw_metadata_response_partition meta = {
            .partition_index = got->partitions[k].partition_index};
        const struct partition key = {.meta = &meta};
        struct partition *p = bsearch(&key, t->partitions, t->count, sizeof(key), by_index);
        if (p != NULL)
            p->elr = &got->partitions[k];
    }
}

static void gather_elr(struct cli_client *c, struct kb_arena *arena, struct topics all)
{
    struct kw_describe_topic_partitions_request request = {
        .topics = kb_new_array(struct kw_describe_topic_partitions_request_topic, all.count),
        .response_partition_limit = PAGE_PARTITIONS};
    struct kw_describe_topic_partitions_request_cursor cursor = {0};
    for (size_t i = 0; i < all.count; i++)
        request.topics[request.topics_count++].name = all.list[i].meta->name;
    for (int page = 0; all.count > 0 && page < PAGES_MAX; page++) {
        struct cli_request r = {.api_key = KW_API_DESCRIBE_TOPIC_PARTITIONS, .request = &request};
        if (cli_client_ask(c, arena, &r) < 0)
            break;
        const struct kw_describe_topic_partitions_response *got = r.response;
        for (int32_t i = 0; i < got->topics_count; i++)
            take_page(find_topic(all, got->topics[i].name), &got->topics[i]);
        if (got->next_cursor == NULL)
            break;
        cursor.topic_name = got->next_cursor->topic_name;
        cursor.partition_index = got->next_cursor->partition_index;
        request.cursor = &cursor;
    }
    (void)kb_free(request.topics);
}

static void gather_offsets(struct cli_client *c, struct kb_arena *arena, struct topics all)
{
    static const int64_t kinds[] = {CLI_EARLIEST, CLI_LAST_STABLE,
                                    CLI_LATEST}; /* each is at most the next */
    struct cli_offset *list = NULL;
    size_t count = 0, capacity = 0;
    for (const struct topic *t = all.list; t < all.list + all.count; t++) {
        for (size_t i = 0; i < t->count; i++) {
            kb_array_reserve(list, count, capacity);
            list[count++] = (struct cli_offset){
                .topic = t->meta->name, .partition = t->partitions[i].meta->partition_index};
        }
    }
    for (size_t kind = 0; count > 0 && kind < 3; kind++) {
        for (size_t i = 0; i < count; i++)
            list[i].timestamp = kinds[kind];
        cli_offsets_fetch(c, arena, list, count, false);
        const struct cli_offset *got = list;
        for (const struct topic *t = all.list; t < all.list + all.count; t++) {
            for (struct partition *p = t->partitions; p < t->partitions + t->count; p++, got++) {
                int64_t *fields[] = {&p->log_start, &p->last_stable, &p->high_watermark};
                *fields[kind] = got->result == 0 ? got->offset : -1;
            }
        }
    }
    (void)kb_free(list);
}

static void gather_status(struct cli_cluster *cluster, struct topic *t)
{
    int32_t configured = -1;
    const struct kw_describe_configs_response_config *w = NULL;
    if (t->configs != NULL)
        w = cli_config_find(t->configs, "min.insync.replicas");
    if (w != NULL && w->value.size > 0 && w->value.size < 10)
        configured = (int32_t)strtol(w->value.data, NULL, 10);
    for (size_t i = 0; i < t->count; i++) {
        struct partition *p = &t->partitions[i];
        const struct kw_metadata_response_partition *m = p->meta;
        p->move = cli_moving_find(t->moving, t->meta->name, m->partition_index);
        p->factor = cli_moving_factor(t->moving, t->meta->name, m);
        p->status = status_of(cluster, m->leader_id, t->meta->name, m->partition_index);
        for (int32_t k = 0; p->status == NULL && k < m->replica_nodes_count; k++)
            p->status = status_of(cluster, m->replica_nodes[k], t->meta->name, m->partition_index);
        p->min_isr = p->status != NULL ? p->status->min_isr : configured;
        if (p->min_isr > m->replica_nodes_count)
            p->min_isr = m->replica_nodes_count;
    }
}

static int64_t size_of(const Kvorum__StatusPartition *replica)
{
    return replica != NULL && replica->size_bytes <= INT64_MAX ? (int64_t)replica->size_bytes : -1;
}

static int64_t total_size(struct cli_cluster *cluster, const struct kw_metadata_response_topic *t)
{
    uint64_t sum = 0;
    bool known = false;
    for (int32_t i = 0; i < t->partitions_count; i++) {
        const struct kw_metadata_response_partition *m = &t->partitions[i];
        for (int32_t k = 0; k < m->replica_nodes_count; k++) {
            int64_t size =
                size_of(status_of(cluster, m->replica_nodes[k], t->name, m->partition_index));
            sum += size > 0 ? (uint64_t)size : 0;
            known = known || size >= 0;
        }
    }
    return known && cli_sizes_are_known(cluster) && sum <= INT64_MAX ? (int64_t)sum : -1;
}

static int64_t remote_size(const struct topic *t)
{
    uint64_t sum = 0;
    bool is_tiered = false;
    for (size_t i = 0; i < t->count; i++) {
        const Kvorum__StatusPartition *p = t->partitions[i].status;
        if (p != NULL && p->tier != NULL) {
            sum += p->tier->remote_bytes;
            is_tiered = true;
        }
    }
    return is_tiered && sum <= INT64_MAX ? (int64_t)sum : -1;
}

static bool is_filtered(const struct cli_args *a)
{
    return a->topic.under_replicated || a->topic.unavailable || a->topic.under_min_isr ||
           a->topic.at_min_isr;
}

static bool passes(const struct cli_args *a, const struct partition *p)
{
    const struct kw_metadata_response_partition *m = p->meta;
    return !is_filtered(a) || (a->topic.under_replicated && m->isr_nodes_count < p->factor) ||
           (a->topic.unavailable && m->leader_id < 0) ||
           (a->topic.under_min_isr && m->isr_nodes_count < p->min_isr) ||
           (a->topic.at_min_isr && m->isr_nodes_count == p->min_isr);
}

/* Leaves out what the filters hold back. With `in_doubt`, a partition stays while only its topic's
 * configs can decide. Returns whether one has stayed for that reason. */
static bool filter(const struct cli_args *args, struct topics *all, bool in_doubt)
{
    const bool needs_min_isr = in_doubt && (args->topic.under_min_isr || args->topic.at_min_isr);
    bool doubts = false;
    size_t topics = 0;
    for (struct topic *t = all->list; t < all->list + all->count; t++) {
        size_t kept = 0;
        for (const struct partition *p = t->partitions; p < t->partitions + t->count; p++) {
            doubts |= needs_min_isr && p->min_isr < 0;
            if (passes(args, p) || (needs_min_isr && p->min_isr < 0))
                t->partitions[kept++] = *p;
        }
        t->count = kept;
        if (kept > 0 || !is_filtered(args))
            all->list[topics++] = *t;
        else
            (void)kb_free(t->partitions);
    }
    all->count = topics;
    return doubts;
}

static struct topics list_topics(struct cli_client *c, struct cli_cluster *cluster,
                                 struct cli_moving moving)
{
    const struct cli_args *args = c->args;
    size_t count = 0;
    const struct kw_metadata_response_topic **sorted = cli_topics_sorted(
        c, args->internal || args->operands_count > 0 || is_filtered(args), &count);
    struct topics all = {kb_new_array(struct topic, count + 1)};
    for (const struct cli_node *n = cluster->nodes; n < cluster->nodes + cluster->nodes_count;
         n++) {
        if (n->status != NULL && n->status->n_partitions > 0)
            qsort(n->status->partitions, n->status->n_partitions, sizeof(void *), cli_status_order);
    }
    for (size_t i = 0; i < count; i++) {
        if (!cli_topic_is_named(args, sorted[i]->name))
            continue;
        struct topic *t = &all.list[all.count++];
        *t = (struct topic){
            .moving = moving, .meta = sorted[i], .count = (size_t)sorted[i]->partitions_count};
        t->partitions = kb_new_array(struct partition, t->count);
        for (size_t k = 0; k < t->count; k++)
            t->partitions[k].meta = &t->meta->partitions[k];
        qsort(t->partitions, t->count, sizeof(t->partitions[0]), by_index);
        gather_status(cluster, t);
        t->size_bytes = total_size(cluster, t->meta);
        t->remote_bytes = remote_size(t);
    }
    (void)kb_free(sorted);
    return all;
}

/* Each request covers all topics. The leaders come last, because a dead one uses up the time. */
static struct topics gather(struct cli_client *c, struct kb_arena *arena,
                            struct cli_cluster *cluster)
{
    struct topics all = list_topics(c, cluster, cli_moving_load(c, arena));
    const uint64_t mark = cli_gaps_mark();
    const bool filters_by_configs = filter(c->args, &all, true);
    struct cli_topic_config *configs = kb_new_array(struct cli_topic_config, all.count);
    for (size_t i = 0; i < all.count; i++)
        configs[i].topic = all.list[i].meta->name;
    cli_configs_fetch(c, arena, configs, all.count, NULL);
    /* The configs of a topic that is denied, or has just been deleted, are shown as unknown. */
    cli_gaps_expect(mark, KW_UNKNOWN_TOPIC_OR_PARTITION);
    if (!filters_by_configs)
        cli_gaps_expect(mark, KW_TOPIC_AUTHORIZATION_FAILED);
    for (size_t i = 0; i < all.count; i++) {
        all.list[i].configs = configs[i].all;
        gather_status(cluster, &all.list[i]);
    }
    (void)kb_free(configs);
    (void)filter(c->args, &all, false);
    CLI_GAPS_EXCUSED; /* these values are shown as unknown */
    gather_elr(c, arena, all);
    gather_offsets(c, arena, all);
    return all;
}

/* ---- one replica ------------------------------------------------------------------------------
 */

struct replica {
    int64_t log_end; /* -1: not known */
    int64_t durable; /* -1: not known */
    int64_t lag;     /* -1: not known */
    const char *left_reason;
};

static struct replica replica_of(struct cli_cluster *cluster, const struct topic *t,
                                 const struct partition *p, int32_t node)
{
    struct replica r = {-1, -1, -1, NULL};
    const Kvorum__StatusPartition *leader = status_of(cluster, p->meta->leader_id, t->meta->name,
                                                      p->meta->partition_index);
    const Kvorum__StatusPartition *own = leader;
    if (node != p->meta->leader_id || leader == NULL)
        own = status_of(cluster, node, t->meta->name, p->meta->partition_index);
    for (size_t i = 0; leader != NULL && i < leader->n_peers; i++) {
        const Kvorum__StatusReplica *peer = leader->peers[i];
        if (peer->node_id != node)
            continue;
        r.log_end = peer->log_end;
        r.durable = peer->durable;
        r.left_reason = peer->left_reason;
    }
    if (own != NULL) { /* the replica's own report is the newest */
        r.log_end = own->log_end;
        r.durable = own->durable;
    }
    if (leader != NULL && r.log_end >= 0)
        r.lag = leader->log_end > r.log_end ? leader->log_end - r.log_end : 0;
    return r;
}

/* ---- printing ---------------------------------------------------------------------------------
 */

static void list_ids(struct kb_buf *out, const int32_t *ids, int32_t count)
{
    for (int32_t i = 0; i < count; i++)
        kb_buf_printf(out, "%s%d", i > 0 ? "," : "", ids[i]);
    if (count <= 0)
        kb_buf_append_str(out, "-");
}

static void log_end_cell(const json_t *replica, struct kb_buf *ret)
{
    kb_buf_printf(ret, "%lld:", cli_json_number(replica, "node_id"));
    if (json_is_null(json_object_get(replica, "log_end")))
        kb_buf_append_str(ret, "?");
    else
        kb_buf_printf(ret, "%lld", cli_json_number(replica, "log_end"));
    if (cli_json_number(replica, "lag") > 0)
        kb_buf_printf(ret, "(-%lld)", cli_json_number(replica, "lag"));
}

/* "3: fenced 0.9 s ago" for each replica that left. False: none did. */
static bool left_text(struct cli_cluster *cluster, const struct topic *t, const struct partition *p,
                      struct kb_buf *out)
{
    const Kvorum__StatusPartition *leader = status_of(cluster, p->meta->leader_id, t->meta->name,
                                                      p->meta->partition_index);
    bool any = false;
    for (size_t i = 0; leader != NULL && i < leader->n_peers; i++) {
        const Kvorum__StatusReplica *peer = leader->peers[i];
        if (peer->left_reason == NULL || peer->in_isr)
            continue;
        kb_buf_printf(out, "%s%d: %s %s", any ? ", " : "", peer->node_id,
                      cli_left_reason_text(peer->left_reason),
                      CLI_AGE_TEXT(peer->has_left_age_ms ? (int64_t)peer->left_age_ms : -1));
        any = true;
    }
    return any;
}

/* Columns that are there only when some row needs them. */
struct needed {
    bool move, elr, offline, ends, left;
};

static void finish_row(const struct cli_args *args, struct cli_cluster *cluster,
                       const struct topic *t, const struct partition *p, json_t *row,
                       struct needed *with)
{
    const struct kw_metadata_response_partition *m = p->meta;
    struct kb_buf left = {0};
    with->move |= p->move->replicas_count > 0;
    with->elr |= p->elr != NULL && p->elr->eligible_leader_replicas_count > 0;
    with->offline |= m->offline_replicas_count > 0;
    with->ends |= p->status != NULL;
    with->left |= left_text(cluster, t, p, &left);
    if (left.size > 0)
        cli_row_cell(args, row, "LEFT-ISR", "%.*s", (int)left.size, (const char *)left.data);
    if (m->leader_id < 0)
        cli_row_cell(args, row, "LEADER", "none");
    if (p->elr == NULL)
        cli_row_cell(args, row, "ELR", "%s", "");
    enum cli_color color = cli_partition_health(cluster, m, p->factor, p->min_isr).color;
    if (color != CLI_PLAIN)
        cli_row_color(args, row, color);
    kb_buf_release(&left);
}

static void print_configs(const struct cli_args *args, const struct topic *t)
{
    if (t->configs == NULL)
        cli_say(args, "  the configs are unknown. See: %s",
                KW_COMMAND("kvorum config get topic %.*s", CLI_STR(t->meta->name)));
    for (int32_t i = 0; t->configs != NULL && i < t->configs->configs_count; i++) {
        const struct kw_describe_configs_response_config *w = &t->configs->configs[i];
        if (!cli_config_is_default(w))
            cli_print(args->out, "  %.*s = %.*s  (%s)\n", CLI_STR(w->name), CLI_STR(w->value),
                      cli_config_source(w));
    }
}

static void print_mirror(const struct cli_args *args, const json_t *mirror)
{
    const char *name = json_string_value(json_object_get(mirror, "name"));
    if (name != NULL)
        cli_print(args->out, "  read-only copy of mirror %s (%s). See: %s\n", name,
                  json_string_value(json_object_get(mirror, "state")),
                  KW_COMMAND("kvorum mirror status %s", name));
}

static void print_heading(const struct cli_args *args, const struct topic *t)
{
    char id[KB_UUID_TEXT_SIZE];
    kb_uuid_format(&t->meta->topic_id, id);
    cli_print(args->out, "topic %.*s  %d partition%s", CLI_STR(t->meta->name),
              t->meta->partitions_count, CLI_PLURAL(t->meta->partitions_count));
    if (t->meta->partitions_count > 0)
        (void)fprintf(args->out, "  replication factor %d",
                      cli_moving_factor(t->moving, t->meta->name, &t->meta->partitions[0]));
    if (t->count > 0 && t->partitions[0].min_isr > 0)
        (void)fprintf(args->out, "  min ISR %d", t->partitions[0].min_isr);
    if (t->size_bytes >= 0) {
        cli_print(args->out, "  size %s", CLI_BYTES_TEXT((uint64_t)t->size_bytes));
    }
    if (t->remote_bytes >= 0) {
        cli_print(args->out, "  remote %s", CLI_BYTES_TEXT((uint64_t)t->remote_bytes));
    }
    cli_print(args->out, "  id %s%s\n", id, t->meta->is_internal ? "  internal" : "");
}

static void print_topic(const struct cli_args *args, struct cli_cluster *cluster,
                        const struct topic *t, json_t *rows)
{
    const bool tiered = t->remote_bytes >= 0;
    struct needed with = {0};
    print_heading(args, t);
    print_mirror(args, t->mirror);
    print_configs(args, t);
    for (size_t i = 0; i < t->count; i++)
        finish_row(args, cluster, t, &t->partitions[i], json_array_get(rows, i), &with);
    const struct cli_column columns[] = {
        {">PARTITION", "partition"},
        {">LEADER", "leader"},
        {">EPOCH", "leader_epoch"},
        {"REPLICAS", "replicas"},
        {"ISR", "isr"},
        {"ADDING", "adding", .hidden = !with.move},
        {"REMOVING", "removing", .hidden = !with.move},
        {"ELR", "elr", .hidden = !with.elr},
        {"OFFLINE", "offline", .hidden = !with.offline},
        {">LOG-START", "log_start"},
        {">LAST-STABLE", "last_stable_offset"},
        {">HIGH-WATERMARK", "high_watermark"},
        {">SIZE", "size_bytes", cli_cell_bytes, .hidden = !with.ends},
        {"LOG-END(LAG)", "log_ends", log_end_cell, .separator = " ", .hidden = !with.ends},
        {">LOCAL-START", "tier.local_start", .hidden = !tiered},
        {">REMOTE-END", "tier.remote_end", .hidden = !tiered},
        {">REMOTE-SIZE", "tier.remote_bytes", cli_cell_bytes, .hidden = !tiered},
        {">UPLOAD-LAG", "tier.upload_lag_bytes", cli_cell_bytes, .hidden = !tiered},
        {"LEFT-ISR", .absent = "", .hidden = !with.left},
        {NULL}};
    cli_rows_print(args, json_incref(rows), columns);
    for (size_t i = 0; i < t->count; i++) {
        const Kvorum__StatusPartition *p = t->partitions[i].status;
        if (p != NULL && p->tier != NULL && p->tier->error != NULL)
            cli_say(args, "  partition %d cannot upload: %s", p->index, p->tier->error);
    }
}

static json_t *tier_json(const Kvorum__StatusPartition *p)
{
    if (p == NULL || p->tier == NULL)
        return json_null();
    const Kvorum__StatusTier *t = p->tier;
    return json_pack("{s:I, s:o, s:I, s:o, s:o, s:o, s:o}", "local_start",
                     (json_int_t)t->local_start, "remote_end",
                     cli_number_json(t->has_remote_end, t->remote_end), "remote_bytes",
                     (json_int_t)t->remote_bytes, "pending_bytes",
                     cli_number_json(t->has_pending_bytes, t->pending_bytes), "upload_lag_bytes",
                     cli_number_json(t->has_lag_bytes, t->lag_bytes), "upload_lag_ms",
                     cli_number_json(t->has_lag_ms, t->lag_ms), "error", cli_text_json(t->error));
}

static json_t *partition_json(struct cli_cluster *cluster, const struct topic *t,
                              const struct partition *p)
{
    const struct kw_metadata_response_partition *m = p->meta;
    json_t *ends = json_array();
    for (int32_t i = 0; i < m->replica_nodes_count; i++) {
        struct replica r = replica_of(cluster, t, p, m->replica_nodes[i]);
        cli_row_add(ends, "{s:i, s:o, s:o, s:o, s:s?, s:s}", "node_id", m->replica_nodes[i],
                    "log_end", cli_known_json(r.log_end), "durable", cli_known_json(r.durable),
                    "lag", cli_known_json(r.lag), "left_reason", r.left_reason, "condition",
                    cli_replica_condition(cluster, m, m->replica_nodes[i]));
    }
    json_t *o = json_pack("{s:i, s:i, s:i, s:o, s:o, s:o}", "partition", m->partition_index,
                          "leader", m->leader_id, "leader_epoch", m->leader_epoch, "replicas",
                          cli_ids_json(m->replica_nodes, m->replica_nodes_count), "isr",
                          cli_ids_json(m->isr_nodes, m->isr_nodes_count), "offline",
                          cli_ids_json(m->offline_replicas, m->offline_replicas_count));
    (void)json_object_set_new(
        o, "adding", cli_ids_json(p->move->adding_replicas, p->move->adding_replicas_count));
    (void)json_object_set_new(
        o, "removing", cli_ids_json(p->move->removing_replicas, p->move->removing_replicas_count));
    json_t *elr = json_null();
    if (p->elr != NULL)
        elr = cli_ids_json(p->elr->eligible_leader_replicas,
                           p->elr->eligible_leader_replicas_count);
    (void)json_object_set_new(o, "elr", elr);
    (void)json_object_set_new(
        o, "last_known_elr",
        p->elr != NULL ? cli_ids_json(p->elr->last_known_elr, p->elr->last_known_elr_count)
                       : json_null());
    (void)json_object_set_new(o, "min_isr", cli_known_json(p->min_isr));
    (void)json_object_set_new(o, "log_start", cli_known_json(p->log_start));
    (void)json_object_set_new(o, "high_watermark", cli_known_json(p->high_watermark));
    (void)json_object_set_new(o, "last_stable_offset", cli_known_json(p->last_stable));
    (void)json_object_set_new(o, "size_bytes", cli_known_json(size_of(p->status)));
    (void)json_object_set_new(
        o, "condition",
        json_string(cli_partition_health(cluster, m, p->factor, p->min_isr).condition));
    (void)json_object_set_new(o, "log_ends", ends);
    (void)json_object_set_new(o, "tier", tier_json(p->status));
    return o;
}

static json_t *topic_json(struct cli_cluster *cluster, const struct topic *t)
{
    json_t *partitions = json_array();
    json_t *configs = t->configs != NULL ? json_array() : json_null();
    for (size_t i = 0; i < t->count; i++)
        (void)json_array_append_new(partitions, partition_json(cluster, t, &t->partitions[i]));
    for (int32_t i = 0; t->configs != NULL && i < t->configs->configs_count; i++)
        (void)json_array_append_new(configs, cli_config_json(&t->configs->configs[i]));
    return json_pack("{s:o, s:o, s:b, s:o, s:o, s:o, s:o, s:O?}", "name",
                     cli_str_json(t->meta->name), "topic_id", cli_uuid_json(&t->meta->topic_id),
                     "internal", t->meta->is_internal, "size_bytes", cli_known_json(t->size_bytes),
                     "remote_bytes", cli_known_json(t->remote_bytes), "partitions", partitions,
                     "configs", configs, "mirror", t->mirror);
}

/* ---- the command ------------------------------------------------------------------------------
 */

static void key_of(const struct topic *t, FILE *key)
{
    for (size_t i = 0; i < t->count; i++) {
        const struct kw_metadata_response_partition *m = t->partitions[i].meta;
        struct kb_buf text = {0};
        list_ids(&text, m->replica_nodes, m->replica_nodes_count);
        list_ids(&text, m->isr_nodes, m->isr_nodes_count);
        (void)fprintf(key, "%.*s %d %d %d %.*s\n", CLI_STR(t->meta->name), m->partition_index,
                      m->leader_id, m->leader_epoch, (int)text.size, (const char *)text.data);
        kb_buf_release(&text);
    }
}

static void describe(struct cli_client *c, struct kb_arena *arena, struct cli_cluster *cluster,
                     FILE *key)
{
    const struct cli_args *args = c->args;
    const struct topics all = gather(c, arena, cluster);
    json_auto_t *list = json_array();
    json_auto_t *mirrored = cli_mirrored_topics_json(cluster);
    for (struct topic *t = all.list; t < all.list + all.count; t++) {
        t->mirror = json_object_getn(mirrored, t->meta->name.data, (size_t)t->meta->name.size);
        json_t *report = cli_row_add(list, "o", topic_json(cluster, t));
        if (!args->json && t > all.list)
            (void)fputc('\n', args->out);
        if (!args->json)
            print_topic(args, cluster, t, json_object_get(report, "partitions"));
        key_of(t, key);
        (void)kb_free(t->partitions);
    }
    if (args->json)
        cli_json_print(args, json_pack("{s:O}", "topics", list));
    (void)kb_free(all.list);
}

static int render(const struct cli_args *args, FILE *key)
{
    struct cli_client c;
    struct kb_arena arena;
    struct cli_cluster cluster = {.with_mirrors = true};
    int r = cli_client_init(&c, args);
    kb_arena_init(&arena, CLI_ARENA_BYTES);
    if (r == CLI_OK)
        r = cli_need_topics(&c, "cannot describe");
    if (r == CLI_OK) {
        if (args->operands_count == 1)
            cluster.topic = args->operands[0];
        (void)cli_cluster_probe(args, &cluster); /* Apache Kafka does not answer it */
        cli_client_renew(&c);
        describe(&c, &arena, &cluster, key);
    }
    cli_cluster_release(&cluster);
    kb_arena_release(&arena);
    cli_client_release(&c);
    return r;
}

int cli_topic_describe(const struct cli_args *args)
{
    return cli_show(args, render);
}
