#include "broker/features/registry/registry.h"

#include "broker/node/base/hold.h"
#include "broker/node/base/defaults.h"
#include "broker/node/base/image.h"
#include "broker/node/base/notices.h"
#include "broker/node/task/calls.h"
#include "coordinator/metadata/mirror/mirror.h"
#include "coordinator/metadata/registry/schema_ids.h"
#include "coordinator/metadata/trash.h"
#include "proto/base/mutant.h"
#include "proto/base/quote.h"
#include "proto/cluster/unpack.h"

#define TOPIC KC_REGISTRY_TOPIC
#define NOTICE "schemas"
#define SIZE_NOTICE "schemas:size"
#define TRASH_NOTICE "schemas:trash"
#define NEEDS_ID "A new schema id needs the controller. See: kvorum status"
#define TOO_LARGE TOPIC " does not fit into the registry's memory. Raise kvorum.registry.max.bytes."

enum {
    BATCH_OVERHEAD_BYTES = 200 /* with room for the legacy mark */,
    RESPONSE_ARENA_BYTES = 4096,
    CONFIRM_PAUSE_US = 100000,
    WARNING_PERCENT = 80,
    NAMED_SUBJECTS = 3,
};

struct machine {
    struct node_task task; /* first */
    struct coord_shard *shard;
    struct reg_shard *state; /* NULL: the topic is too large */
    size_t *node_bytes;      /* of all machines: a deleted topic's may still exist */
    int64_t load_id;         /* identifies this load: the time when this machine was created */
    int32_t reserved_id;
    bool reserving;        /* the update in flight reserves a schema id */
    bool reported;         /* the controller has had an update in this epoch */
    uint64_t confirmed_us; /* when a lookup last appended a record */
    /* The size that SIZE_NOTICE states, in % of the limit; 0 without the notice. */
    size_t noticed_percent;
};

/* ---- the topic ---- */

static bool is_in_trash(const struct meta_image *image)
{
    for (size_t i = 0; i < meta_trash_count(image); i++) {
        if (strcmp(meta_trash_at(image, i)->name, TOPIC) == 0)
            return true;
    }
    return false;
}

static const char *topic_fault(struct node *n, const struct meta_topic *t)
{
    struct meta_log_config config;
    node_topic_log_config(n, &t->id, &config);
    if (t->partitions_count != 1)
        return "The registry is read-only, because " TOPIC " has more than one partition. It reads "
               "only partition 0. Copy that into a new topic of this name.";
    if (config.cleanup_delete || !config.cleanup_compact)
        return "The registry is read-only, because retention could delete its schemas. Run: kvorum "
               "config set topic " TOPIC " cleanup.policy=compact";
    return NULL;
}

const char *node_registry_read_only(struct node *n, const struct meta_topic *t)
{
    if (t != NULL && meta_topic_refuses_clients(t))
        return "The registry is read-only, because " TOPIC " is a mirror's copy. Change schemas on "
               "the source cluster, or promote the copy.";
    if (!node_writes_schemas(n))
        return "The built-in registry only reads " TOPIC ". To change schemas, stop any other "
               "registry and set kvorum.registry.listener on every broker.";
    if (t != NULL)
        return topic_fault(n, t);
    /* A serializer would otherwise take the name before the operator has noticed. */
    if (is_in_trash(n->image))
        return "The topic " TOPIC " was deleted. Get it back with `kvorum topic restore " TOPIC
               "`, or start without schemas after `kvorum trash rm " TOPIC "`.";
    return NULL;
}

void node_registry_check_trash(struct node *n)
{
    (void)node_notice_clear(n, TRASH_NOTICE);
    if (n->state == NODE_RUNNING && node_writes_schemas(n) &&
        meta_image_topic(n->image, TOPIC) == NULL && is_in_trash(n->image))
        (void)node_notice_set(n, TRASH_NOTICE, NODE_NOTICE_PROBLEM, "%s",
                              node_registry_read_only(n, NULL));
}

bool node_registry_differs(const struct node *n, const struct kb_uuid *topic_id)
{
    const struct meta_topic *t = meta_image_topic(n->image, TOPIC);
    return t != NULL && !kb_uuid_equal(&t->id, topic_id) &&
           (t->mirrored == NULL || !kb_uuid_equal(&t->mirrored->source_topic_id, topic_id));
}

static const struct meta_topic *topic_of(const struct machine *m)
{
    return meta_image_topic_by_id(m->task.node->image,
                                  node_partition_topic_id(coord_partition(m->shard)));
}

static void describe_records(const struct reg_stats *stats, struct kb_buf *text)
{
    if (stats->unreadable > 0)
        kb_buf_printf(text,
                      " The registry cannot read %llu of the records in " TOPIC
                      ", the last at offset %lld.",
                      (unsigned long long)stats->unreadable, (long long)stats->unreadable_offset);
    if (stats->in_contexts > 0)
        kb_buf_printf(text, " The registry does not serve the schemas in contexts (subjects that "
                            "start with ':.').");
    if (stats->misplaced > stats->versions) /* a few are normal */
        kb_buf_printf(text, " The registry skips Redpanda's records in " TOPIC ", because their "
                            "offsets have changed. Copy the topic with a mirror.");
    if (stats->ambiguous_id >= 0)
        kb_buf_printf(
            text, " " TOPIC " has different schemas with id %d. Delete the wrong ones permanently.",
            stats->ambiguous_id);
}

/* Each sentence follows a space. */
static void describe_topic(const struct machine *m, const struct meta_topic *t, struct kb_buf *text)
{
    const char *fault = m->state != NULL ? topic_fault(m->task.node, t) : TOO_LARGE;
    if (fault != NULL)
        kb_buf_printf(text, " %s", fault);
    if (m->state != NULL)
        describe_records(reg_shard_stats(m->state), text);
}

static void update_notice(struct machine *m, const struct meta_topic *t)
{
    struct node *n = m->task.node;
    struct kb_buf text = {0};
    describe_topic(m, t, &text);
    if (m->state != NULL && reg_shard_stats(m->state)->ignored_configs > 0)
        kb_buf_printf(&text,
                      " The registry ignores some inherited settings. See: kvorum schema verify");
    if (text.size == 0)
        (void)node_notice_clear(n, NOTICE);
    else if (node_notice_set(n, NOTICE,
                             m->state != NULL ? NODE_NOTICE_WARNING : NODE_NOTICE_PROBLEM, "%.*s",
                             (int)text.size - 1, text.data + 1))
        kb_log_warn("registry", "event=schemas_warning why=\"%.*s\"", (int)text.size - 1,
                    text.data + 1);
    kb_buf_release(&text);
}

/* ---- the size ---- */

/* The most memory that loading _schemas may take. Other writers of the topic observe no limit, and
 * must not exhaust the broker's memory. */
static uint64_t loadable_bytes(const struct node_config *config)
{
    return config->registry_bytes_max + config->memory_max_bytes / 4;
}

bool node_registry_size(struct node *n, size_t *ret_bytes)
{
    const struct meta_topic *t = meta_image_topic(n->image, TOPIC);
    const struct node_partition *p = t != NULL ? node_partition_find(n, &t->id, 0) : NULL;
    const struct coord_shard *s = p != NULL ? node_partition_shard(p) : NULL;
    const struct machine *m = s != NULL ? coord_machine(s) : NULL;
    if (m == NULL || m->state == NULL)
        return false;
    *ret_bytes = reg_shard_stats(m->state)->bytes;
    return true;
}

/* The size in percent of the limit, or 0 if that needs no warning. */
static size_t alarming_percent(const struct machine *m)
{
    size_t bytes = m->state != NULL ? reg_shard_stats(m->state)->bytes : 0;
    size_t percent = bytes * 100 / m->task.node->config.registry_bytes_max;
    return percent >= WARNING_PERCENT ? percent : 0;
}

/* Appends a description of the registry's size. With a command c, only the subjects that its caller
 * may read are named. */
static void describe_size(const struct machine *m, const struct reg_command *c, struct kb_buf *text)
{
    const double mib = 1 << 20;
    const struct node_config *config = &m->task.node->config;
    struct reg_usage largest[NAMED_SUBJECTS];
    const char *separator = " Among the largest subjects are ";
    kb_buf_printf(
        text,
        "The registry's schemas take %.1f MiB, which is %zu %% of "
        "kvorum.registry.max.bytes. From %.1f MiB it refuses new ones, and above %.1f MiB "
        "it cannot be read. Raise that setting, or delete schemas permanently.",
        (double)reg_shard_stats(m->state)->bytes / mib, alarming_percent(m),
        (double)config->registry_bytes_max / mib, (double)loadable_bytes(config) / mib);
    reg_shard_largest(m->state, largest, NAMED_SUBJECTS);
    for (size_t i = 0; i < NAMED_SUBJECTS && largest[i].subject != NULL; i++) {
        if (c != NULL && !c->allows(c->arg, KW_ACL_DESCRIBE, largest[i].subject, false))
            continue;
        kb_buf_printf(text, "%s%s (%zu KiB)", separator, KB_QUOTE(largest[i].subject),
                      largest[i].bytes >> 10);
        separator = ", ";
    }
    if (*separator == ',')
        kb_buf_append_str(text, ".");
}

/* Raises or clears the notice about the registry's size. A mirror's copy gets none, because it
 * accepts no new schemas and so needs no room. */
static void update_size_notice(struct machine *m, const struct meta_topic *t)
{
    struct node *n = m->task.node;
    struct kb_buf text = {0};
    size_t percent = meta_topic_refuses_clients(t) ? 0 : alarming_percent(m);
    if (percent == m->noticed_percent)
        return;
    m->noticed_percent = percent;
    if (percent == 0) {
        (void)node_notice_clear(n, SIZE_NOTICE);
        return;
    }
    describe_size(m, NULL, &text);
    (void)node_notice_set(n, SIZE_NOTICE, NODE_NOTICE_WARNING, "%.*s", (int)text.size, text.data);
    kb_log_warn("registry", "event=schemas_size percent=%zu", percent);
    kb_buf_release(&text);
}

/* ---- ids ---- */

static void on_ids(void *arg, int32_t error, struct kb_view response)
{
    struct machine *m = arg;
    struct kb_arena arena;
    ProtobufCMessage *message = NULL;
    kb_arena_init(&arena, RESPONSE_ARENA_BYTES);
    bool done = error == KW_NONE && kc_unpack(&kc__schema_ids_record__descriptor, &arena, response,
                                              response.size, &message) == 0;
    if (done) {
        int32_t highest = ((const Kc__SchemaIdsRecord *)message)->highest;
        if (m->reserving && highest < INT32_MAX)
            m->reserved_id = highest;
        m->reported = true;
    }
    kb_arena_release(&arena);
    (void)node_retry_update(m->task.node, &m->task.retry, done);
    node_holds_run(m->task.node);
}

/* One at a time, so that clients that register the same schema together waste no ids. */
static void update_ids(struct machine *m, int32_t imported_id, bool reserve)
{
    Kvorum__RegistryIdsUpdate q = KVORUM__REGISTRY_IDS_UPDATE__INIT;
    int32_t highest = reg_shard_stats(m->state)->highest_id;
    if (!node_task_is_ready(&m->task))
        return;
    q.has_reserve = true;
    KC_SET(&q, leader_epoch, node_partition_leader_epoch(coord_partition(m->shard)));
    KC_SET(&q, highest, imported_id > highest ? imported_id : highest);
    q.reserve = m->reserving = reserve;
    node_task_update(&m->task, NODE_UPDATE_SCHEMA_IDS, &q.base, on_ids, m);
}

/* The Protobuf schemas up to this id are read as release 0.6.0 read them. */
static int32_t highest_legacy_id(const struct machine *m)
{
    const struct reg_stats *stats = reg_shard_stats(m->state);
    struct node *n = m->task.node;
    int32_t own = meta_highest_legacy_schema_id(n->image);
    if (stats->has_legacy_mark)
        return stats->highest_legacy_id;
    /* A later release would have marked the topic with its first Protobuf schema. */
    if (own == 0 && meta_topic_is_from_backup(topic_of(m)) && node_writes_schemas(n))
        return stats->highest_id;
    return own;
}

/* Backups and standby clusters lack this cluster's metadata, so the topic must carry that id. */
static bool lacks_legacy_mark(const struct machine *m)
{
    return !reg_shard_stats(m->state)->has_legacy_mark;
}

static void mark_legacy_ids(struct machine *m)
{
    struct coord_effects fx;
    if (!lacks_legacy_mark(m) || node_registry_read_only(m->task.node, topic_of(m)) != NULL ||
        !coord_is_writable(m->shard))
        return;
    coord_effects_init(&fx);
    reg_shard_mark_legacy(&fx, highest_legacy_id(m));
    coord_submit(m->shard, &fx);
}

/* Inherited ids are recorded without waiting for a new schema, because the topic may go first. */
static void look(struct node_task *task)
{
    struct machine *m = (struct machine *)task;
    const struct meta_topic *t = topic_of(m);
    if (coord_machine(m->shard) == NULL || t == NULL || !node_writes_schemas(task->node))
        return;
    update_notice(m, t);
    update_size_notice(m, t);
    if (m->state != NULL && !meta_topic_refuses_clients(t) &&
        !KB_MUTANT("schemas-inherited-ids-unrecorded") &&
        (!m->reported ||
         reg_shard_stats(m->state)->highest_id > meta_highest_schema_id(task->node->image)))
        update_ids(m, 0, false);
    if (m->state != NULL && reg_shard_stats(m->state)->had_protobuf)
        mark_legacy_ids(m);
}

/* ---- commands ---- */

static void respond_unavailable(const struct reg_command *c, const char *text)
{
    kvorum__registry_response__init(c->response);
    KC_SET(c->response, code, KC_REGISTRY_UNAVAILABLE);
    c->response->message = kc_str(text);
}

/* A consumer gives up on a record whose id is unknown, so that must not be stale (rule 18.4). */
static bool needs_confirmation(const struct machine *m, const struct reg_command *c)
{
    return c->response->code == KC_REGISTRY_NO_SCHEMA && c->read_only == NULL &&
           !c->request->find->unconfirmed &&
           (c->request->find->has_guid ||
            c->request->find->id > reg_shard_stats(m->state)->highest_id) &&
           !KB_MUTANT("schemas-unknown-id-unconfirmed");
}

/* Anybody can ask for an id, so lookups wait to share a record. Any record that was appended after
 * the request arrived will do, because a response waits for all earlier records. */
static const char *confirm(struct machine *m, const struct reg_command *c, uint64_t received_us)
{
    uint64_t now_us = kb_env_now_us(m->task.node->env);
    if (m->confirmed_us > received_us && coord_is_writable(m->shard))
        return NULL;
    if (!coord_is_writable(m->shard) || c->arena->failed ||
        now_us < m->confirmed_us + CONFIRM_PAUSE_US)
        return "The leader of " TOPIC " cannot confirm that this id is unknown. See: kvorum status";
    m->confirmed_us = now_us;
    reg_shard_no_op(c->fx);
    return NULL;
}

static void survey_topic(const struct machine *m, const struct reg_command *c)
{
    struct kb_buf text = {0};
    describe_topic(m, topic_of(m), &text);
    if (text.size > 0)
        reg_respond_problem(c, NULL,
                            kb_arena_strndup(c->arena, (const char *)text.data + 1, text.size - 1));
    text.size = 0;
    /* A mirror's copy reports its size too, because it is checked before its promotion. */
    if (alarming_percent(m) > 0) {
        describe_size(m, c, &text);
        reg_respond_problem(c, NULL,
                            kb_arena_strndup(c->arena, (const char *)text.data, text.size));
    }
    kb_buf_release(&text);
}

bool node_registry_is_committed(const struct coord_shard *s)
{
    const struct machine *m = coord_machine(s);
    return m->state != NULL && reg_shard_stats(m->state)->changed_at <
                                   node_partition_high_watermark(coord_partition(s));
}

static bool adds_protobuf(const Kvorum__RegistryRequest *q)
{
    return q->kind_case == KVORUM__REGISTRY_REQUEST__KIND_ADD &&
           strcmp(q->add->schema->type, "PROTOBUF") == 0;
}

const char *node_registry_run(struct coord_shard *s, struct reg_command *c, uint64_t received_us)
{
    struct machine *m = coord_machine(s);
    struct node *n = m->task.node;
    const struct meta_log_config *config = node_partition_settings(coord_partition(s));
    int32_t batch_bytes = config->max_message_bytes < config->segment_bytes
                              ? config->max_message_bytes
                              : config->segment_bytes;
    if (m->state == NULL) {
        respond_unavailable(c, TOO_LARGE);
        return NULL;
    }
    c->record_bytes_max = batch_bytes > BATCH_OVERHEAD_BYTES
                              ? (size_t)batch_bytes - BATCH_OVERHEAD_BYTES
                              : 0;
    c->reserved_id = m->reserved_id;
    c->recorded_id = meta_highest_schema_id(n->image);
    c->highest_legacy_id = highest_legacy_id(m);
    enum reg_outcome outcome = reg_shard_run(m->state, c);
    KC_SET(c->response, load_id, m->load_id);
    if (outcome == REG_DONE && c->fx->records_count > 0 && adds_protobuf(c->request) &&
        lacks_legacy_mark(m))
        reg_shard_mark_legacy(c->fx, c->highest_legacy_id);
    switch (outcome) {
    case REG_NEEDS_RESERVED_ID:
        update_ids(m, 0, true);
        return NEEDS_ID;
    case REG_NEEDS_RECORDED_ID:
        update_ids(m, c->request->add->schema->id, false);
        return NEEDS_ID;
    case REG_DONE:
        break;
    }
    if (c->request->kind_case == KVORUM__REGISTRY_REQUEST__KIND_SURVEY)
        survey_topic(m, c);
    return needs_confirmation(m, c) ? confirm(m, c, received_us) : NULL;
}

/* ---- the coordinator type ---- */

static void *create(struct node *n, void *shared)
{
    struct machine *m = kb_new(struct machine);
    node_task_init(&m->task, n);
    node_task_poll(&m->task, look);
    m->state = reg_shard_new();
    m->node_bytes = shared;
    m->load_id = (int64_t)kb_env_now_us(n->env);
    return m;
}

static void attach(void *machine, struct coord_shard *s)
{
    ((struct machine *)machine)->shard = s;
}

static void drop_state(struct machine *m)
{
    if (m->state != NULL)
        *m->node_bytes -= reg_shard_stats(m->state)->bytes;
    m->state = reg_shard_free(m->state);
}

static void destroy(void *machine, enum kw_error error, struct coord_effects *fx)
{
    struct machine *m = machine;
    (void)node_notice_clear(m->task.node, NOTICE);
    (void)node_notice_clear(m->task.node, SIZE_NOTICE);
    node_task_release(&m->task);
    drop_state(m);
    (void)kb_free(m);
}

static int replay_at(void *machine, int64_t offset, struct kb_view key, struct kb_view value)
{
    struct machine *m = machine;
    if (m->state == NULL)
        return 0;
    const struct reg_stats *stats = reg_shard_stats(m->state);
    *m->node_bytes -= stats->bytes;
    reg_shard_replay(m->state, offset, key, value);
    *m->node_bytes += stats->bytes;
    if (stats->bytes > loadable_bytes(&m->task.node->config))
        drop_state(m);
    return 0;
}

static void no_op(void *machine, struct coord_effects *fx)
{
    reg_shard_no_op(fx);
}

/* Beside another registry, the topic costs nothing until somebody decodes a record. */
static bool opens_at_once(const struct node_partition *p)
{
    return node_partition_index(p) == 0 && node_partition_node(p)->config.registry_listener != NULL;
}

static size_t memory_bytes(const void *shared)
{
    return *(const size_t *)shared;
}

static const enum node_limit limits[] = {[REG_LIMIT_BYTES] = NODE_LIMIT_SCHEMAS};

const struct coord_type coord_schemas = {
    .name = "registry",
    .topic = TOPIC,
    .key_type = -1,
    .shared_bytes = sizeof(size_t),
    .memory_bytes = memory_bytes,
    .limits = limits,
    .create = create,
    .destroy = destroy,
    .replay_at = replay_at,
    .opens_at_once = opens_at_once,
    .no_op = no_op,
    .attach = attach,
};
