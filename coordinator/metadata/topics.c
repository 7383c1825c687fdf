/* CreateTopics. */
#include <stdlib.h>
#include <string.h>

#include "coordinator/metadata/admin_private.h"
#include "coordinator/metadata/extension.h"
#include "coordinator/metadata/query.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/cluster/unpack.h"

enum {
    REPLICATION_DEFAULT = 3,
    INTERNAL_PARTITIONS = 50,
};

/* One topic being created. */
struct alike;
struct creation {
    struct meta_controller *c;
    uint64_t creator_id; /* 0 for a client */
    int32_t leader_epoch_min;
    struct alike *alike;
    struct kb_arena *arena;
    struct meta_placer *placer;
    const struct kw_create_topics_request_topic *req;
    const char *name;
    struct meta_configs configs;
    size_t partitions;
    size_t rf; /* of partition 0 */
    int32_t *replicas;
    size_t *counts; /* replicas per partition */
};

/* ---- partitions ---------------------------------------------------------------------------------
 */

struct meta_verdict meta_uneven_assignment(struct kb_arena *arena, int32_t count, int32_t others)
{
    return meta_refuse(
        arena, KW_INVALID_REPLICA_ASSIGNMENT,
        "The manual partition assignment includes a partition with %d replica(s), but this is not "
        "consistent with previous partitions, which have %d replica(s).",
        count, others);
}

struct meta_verdict meta_check_assignment(const struct meta_controller *c, struct kb_arena *arena,
                                          int32_t partition, const int32_t *ids, int32_t count)
{
    bool live = false;
    if (count < 1 || count > META_REPLICAS_MAX)
        return meta_refuse(arena, KW_INVALID_REPLICA_ASSIGNMENT,
                           "partition %d needs 1 to %d replicas, not %d", partition,
                           META_REPLICAS_MAX, count);
    for (int32_t i = 0; i < count; i++) {
        const struct meta_broker *b = meta_image_broker(c->image, ids[i]);
        if (b == NULL)
            return meta_refuse(arena, KW_INVALID_REPLICA_ASSIGNMENT,
                               "The manual partition assignment includes broker %d, but no such "
                               "broker is registered.",
                               ids[i]);
        if (b->controller_only)
            return meta_refuse(arena, KW_INVALID_REPLICA_ASSIGNMENT,
                               "partition %d names node %d, which is only a controller", partition,
                               ids[i]);
        if (meta_ids_contain(ids, (size_t)i, ids[i]))
            return meta_refuse(
                arena, KW_INVALID_REPLICA_ASSIGNMENT,
                "The manual partition assignment includes the broker %d more than once.", ids[i]);
        live |= meta_broker_active(b);
    }
    if (!live)
        return meta_refuse(arena, KW_INVALID_REPLICA_ASSIGNMENT,
                           "partition %d: none of its brokers is running", partition);
    return meta_fine();
}

void meta_emit_new_partition(struct meta_controller *c, struct meta_placer *placer,
                             struct meta_result *result, const struct kb_uuid *topic_id,
                             int32_t index, int32_t leader_epoch, const int32_t *replicas,
                             size_t count)
{
    int32_t isr[META_REPLICAS_MAX];
    struct kb_uuid directories[META_REPLICAS_MAX];
    struct meta_partition p = {
        .index = index,
        .leader = -1,
        .leader_epoch = leader_epoch,
        .last_unclean_epoch = -1,
        .replicas = (int32_t *)(uintptr_t)replicas,
        .directories = directories,
        .replicas_count = count,
        .isr = isr,
    };
    /* A lost history may have added this partition too. Its logs must give way (rule 2.7). */
    if (meta_recovery_epoch(c->image) > 0 && meta_image_topic_by_id(c->image, topic_id) != NULL)
        p.last_unclean_epoch = meta_recovery_epoch(c->image);
    for (size_t i = 0; i < count; i++) {
        const struct meta_broker *b = meta_image_broker(c->image, replicas[i]);
        directories[i] = meta_spread_choose(meta_placer_spread(placer), b, topic_id, i == 0);
        /* A tick takes it out of the ISR again if the broker had no better directory. */
        c->recheck_all |= meta_broker_directory(b, &directories[i])->failed;
        c->recheck_stall |= meta_broker_directory(b, &directories[i])->stalled;
        if (!meta_broker_active(b))
            continue;
        isr[p.isr_count++] = b->id;
        if (p.leader < 0) {
            p.leader = b->id;
            p.leader_broker_epoch = b->epoch;
        }
    }
    struct meta_partition_record r;
    meta_partition_record_fill(&r, &p, topic_id, true);
    meta_records_add(&result->records, &r.record);
}

/* ---- names --------------------------------------------------------------------------------------
 */

/* Names that hold '.' or '_', which Kafka counts as equal, with one in place of both: those of the
 * image and those made by this request. */
struct alike {
    struct kb_arena *arena;
    struct meta_names names;
    bool filled;
};

static bool alike_add(struct alike *a, const char *name)
{
    char *copy = kb_arena_strndup(a->arena, name, strlen(name));
    for (char *at = copy; at != NULL && *at != '\0'; at++)
        *at = *at == '.' ? '_' : *at;
    return copy != NULL && meta_names_add(&a->names, kw_str_of(copy));
}

static bool alike_taken(struct alike *a, const struct meta_image *image, const char *name)
{
    if (strpbrk(name, "._") == NULL)
        return false;
    for (size_t i = 0; !a->filled && i < image->topics_count; i++) {
        if (strpbrk(image->topics[i]->name, "._") != NULL)
            (void)alike_add(a, image->topics[i]->name);
    }
    a->filled = true;
    return !alike_add(a, name);
}

static struct meta_verdict check_name(struct creation *cr)
{
    const char *why = NULL;
    const struct kw_str *name = &cr->req->name;
    if (meta_topic_name_check(name->data, (size_t)name->size, &why) < 0)
        return meta_refuse(cr->arena, KW_INVALID_TOPIC_EXCEPTION, "%s", why);
    if (strcmp(cr->name, META_LOG_TOPIC) == 0)
        return meta_refuse(cr->arena, KW_INVALID_REQUEST,
                           "Creation of internal topic %s is prohibited.", cr->name);
    if (meta_image_topic(cr->c->image, cr->name) != NULL)
        return meta_refuse(cr->arena, KW_TOPIC_ALREADY_EXISTS, "Topic '%s' already exists.",
                           cr->name);
    META_EACH_EXTENSION (check_name) {
        struct meta_verdict v = (*e)->check_name(cr->c->image, cr->arena, cr->name, cr->creator_id);
        if (v.error != KW_NONE)
            return v;
    }
    if (alike_taken(cr->alike, cr->c->image, cr->name))
        return meta_refuse(
            cr->arena, KW_INVALID_TOPIC_EXCEPTION,
            "Topic '%s' collides with existing topic names: '.' and '_' count as equal.", cr->name);
    return meta_fine();
}

struct meta_verdict meta_check_new_topic_name(struct meta_controller *c, struct kb_arena *arena,
                                              const char *name)
{
    struct alike alike = {.arena = arena};
    const struct kw_create_topics_request_topic req = {.name = kw_str_of(name)};
    struct creation cr = {.c = c, .alike = &alike, .arena = arena, .req = &req, .name = name};
    struct meta_verdict v = check_name(&cr);
    meta_names_release(&alike.names);
    return v;
}

/* ---- sizes --------------------------------------------------------------------------------------
 */

static bool is_transaction_log(const struct creation *cr)
{
    return strcmp(cr->name, "__transaction_state") == 0;
}

static size_t default_partitions(const struct creation *cr)
{
    if (strcmp(cr->name, "__consumer_offsets") == 0)
        return (size_t)cr->c->config.offsets_topic_partitions;
    if (is_transaction_log(cr))
        return (size_t)cr->c->config.transaction_topic_partitions;
    if (meta_topic_name_internal(cr->name))
        return INTERNAL_PARTITIONS;
    return (size_t)cr->c->config.num_partitions;
}

static size_t default_replication(const struct creation *cr)
{
    const struct meta_controller_config *config = &cr->c->config;
    if (is_transaction_log(cr) && config->transaction_topic_replication_factor > 0)
        return (size_t)config->transaction_topic_replication_factor;
    if (meta_topic_name_internal(cr->name)) {
        if (config->offsets_topic_replication_factor > 0)
            return (size_t)config->offsets_topic_replication_factor;
        /* Rule 11.5. */
        size_t nodes = meta_image_broker_roles(cr->c->image);
        if (nodes < cr->c->image->voters_count)
            nodes = cr->c->image->voters_count;
        return nodes > 0 && nodes < REPLICATION_DEFAULT ? nodes : REPLICATION_DEFAULT;
    }
    if (config->default_replication_factor > 0)
        return (size_t)config->default_replication_factor;
    return meta_query_default_replication(cr->c->image);
}

static struct meta_verdict place_given(struct creation *cr)
{
    const struct kw_create_topics_request_topic *req = cr->req;
    size_t n = (size_t)req->assignments_count;
    if (req->num_partitions != -1 || req->replication_factor != -1)
        return meta_refuse(cr->arena, KW_INVALID_REQUEST,
                           "with a manual assignment, partitions and replication factor must not "
                           "be given");
    cr->partitions = n;
    cr->replicas = kb_arena_new_array(cr->arena, int32_t, n * META_REPLICAS_MAX);
    cr->counts = kb_arena_new_array(cr->arena, size_t, n);
    if (cr->arena->failed)
        return meta_refuse(cr->arena, KW_POLICY_VIOLATION, "the request is too large");
    for (size_t i = 0; i < n; i++) {
        const struct kw_create_topics_request_assignment *a = &req->assignments[i];
        if (a->partition_index < 0 || (size_t)a->partition_index >= n ||
            cr->counts[a->partition_index] != 0)
            return meta_refuse(
                cr->arena, KW_INVALID_REPLICA_ASSIGNMENT,
                "partitions should be a consecutive 0-based integer sequence, here 0 to %zu",
                n - 1);
        struct meta_verdict v = meta_check_assignment(cr->c, cr->arena, a->partition_index,
                                                      a->broker_ids, a->broker_ids_count);
        if (v.error != KW_NONE)
            return v;
        size_t index = (size_t)a->partition_index;
        cr->counts[index] = (size_t)a->broker_ids_count;
        memcpy(&cr->replicas[index * META_REPLICAS_MAX], a->broker_ids,
               cr->counts[index] * sizeof(int32_t));
        if (cr->counts[index] != (size_t)req->assignments[0].broker_ids_count)
            return meta_uneven_assignment(cr->arena, a->broker_ids_count,
                                          req->assignments[0].broker_ids_count);
    }
    cr->rf = cr->counts[0];
    return meta_fine();
}

static struct meta_verdict place_chosen(struct creation *cr)
{
    const struct kw_create_topics_request_topic *req = cr->req;
    if (req->num_partitions < -1 || req->num_partitions == 0 ||
        req->num_partitions > META_PARTITIONS_MAX)
        return meta_at_limit(req->num_partitions > 0 ? META_LIMIT_PARTITIONS : META_LIMIT_NONE,
                             meta_refuse(cr->arena, KW_INVALID_PARTITIONS,
                                         "topic \"%s\" cannot have %d partitions. Use 1 to %d",
                                         cr->name, req->num_partitions, META_PARTITIONS_MAX));
    if (req->replication_factor < -1 || req->replication_factor == 0 ||
        req->replication_factor > META_REPLICAS_MAX)
        return meta_refuse(cr->arena, KW_INVALID_REPLICATION_FACTOR,
                           "the replication factor must be at least 1, not %d",
                           req->replication_factor);
    cr->partitions = req->num_partitions == -1 ? default_partitions(cr)
                                               : (size_t)req->num_partitions;
    cr->rf = req->replication_factor == -1 ? default_replication(cr)
                                           : (size_t)req->replication_factor;
    int32_t *chosen = kb_arena_new_array(cr->arena, int32_t, cr->partitions * cr->rf);
    cr->replicas = kb_arena_new_array(cr->arena, int32_t, cr->partitions * META_REPLICAS_MAX);
    cr->counts = kb_arena_new_array(cr->arena, size_t, cr->partitions);
    if (cr->arena->failed)
        return meta_refuse(cr->arena, KW_POLICY_VIOLATION, "the request is too large");
    struct meta_verdict v = meta_place_check_cordons(cr->placer, cr->arena, cr->rf);
    if (v.error != KW_NONE)
        return v;
    if (meta_place(cr->placer, cr->partitions, cr->rf, chosen) < 0) {
        size_t brokers = meta_image_broker_roles(cr->c->image);
        if (cr->rf > brokers)
            return meta_refuse(
                cr->arena, KW_INVALID_REPLICATION_FACTOR,
                "The target replication factor of %zu cannot be reached because only %zu broker(s) "
                "are registered. Use a replication factor of %zu.",
                cr->rf, brokers, brokers);
        return meta_refuse(cr->arena, KW_INVALID_REPLICATION_FACTOR,
                           "cannot create \"%s\": no broker is running", cr->name);
    }
    for (size_t i = 0; i < cr->partitions; i++) {
        cr->counts[i] = cr->rf;
        memcpy(&cr->replicas[i * META_REPLICAS_MAX], &chosen[i * cr->rf], cr->rf * sizeof(int32_t));
    }
    return meta_fine();
}

/* ---- configs ------------------------------------------------------------------------------------
 */

static void internal_configs(struct creation *cr)
{
    if (!meta_topic_name_internal(cr->name))
        return;
    meta_configs_set(&cr->configs, "cleanup.policy", "compact");
    meta_configs_set(&cr->configs, "segment.bytes", "104857600");
    meta_configs_set(&cr->configs, "compression.type",
                     is_transaction_log(cr) ? "uncompressed" : "producer");
    if (strcmp(cr->name, "__consumer_offsets") == 0)
        return;
    /* Whatever the defaults say: a lost decision would commit only a part of a transaction, and a
     * lost acknowledgement would deliver a record again. */
    meta_configs_set(&cr->configs, "flush.messages", "1");
    meta_configs_set(&cr->configs, "unclean.leader.election.enable", "false");
    if (is_transaction_log(cr) && cr->c->config.transaction_topic_min_isr > 0) {
        char *count = kb_asprintf("%d", cr->c->config.transaction_topic_min_isr);
        meta_configs_set(&cr->configs, "min.insync.replicas", count);
        (void)kb_free(count);
    }
}

static struct meta_verdict take_configs(struct creation *cr)
{
    const char *why = NULL;
    internal_configs(cr);
    for (int32_t i = 0; i < cr->req->configs_count; i++) {
        const char *name = meta_text(cr->arena, cr->req->configs[i].name);
        const char *value = meta_text(cr->arena, cr->req->configs[i].value);
        struct meta_verdict v = meta_check_config(cr->arena, name, &value);
        if (v.error != KW_NONE)
            return v;
        meta_configs_set(&cr->configs, name, value);
    }
    if (meta_topic_configs_check(cr->c->image, &cr->c->config.statics, &cr->configs, &why) < 0)
        return meta_refuse(cr->arena, KW_INVALID_CONFIG, "%s", why);
    return meta_extensions_check_configs(cr->c, cr->arena, cr->name, &cr->configs);
}

static void answer_configs(struct creation *cr, struct kw_create_topics_response_topic *ret)
{
    /* The topic as it will be, for the values that count. */
    struct meta_partition first = {.replicas_count = cr->rf};
    struct meta_partition *partitions[1] = {&first};
    struct meta_topic topic = {
        .configs = cr->configs, .partitions = partitions, .partitions_count = 1};
    ret->configs = kb_arena_new_array(cr->arena, struct kw_create_topics_response_config,
                                      META_TOPIC_KEY_COUNT_);
    if (ret->configs == NULL)
        return;
    ret->configs_count = 0;
    for (int i = 0; i < META_TOPIC_KEY_COUNT_; i++) {
        if (!meta_topic_key_is_listed(&cr->configs, (enum meta_topic_key)i))
            continue;
        enum meta_config_source source;
        const char *value = meta_topic_value(cr->c->image, &topic, &cr->c->config.statics,
                                             (enum meta_topic_key)i, &source);
        struct kw_create_topics_response_config *line = &ret->configs[ret->configs_count++];
        kw_create_topics_response_config_init(line);
        line->name = kw_str_of(meta_topic_key_info((enum meta_topic_key)i)->name);
        line->value = kw_str_of(kb_arena_strndup(cr->arena, value, strlen(value)));
        line->config_source = (int8_t)source;
    }
}

/* ---- the request --------------------------------------------------------------------------------
 */

/* Drawn at random and not in use. */
struct kb_uuid meta_new_topic_id(struct meta_controller *c)
{
    struct kb_uuid id;
    do {
        uint64_t words[2] = {kb_prng_next(&c->prng), kb_prng_next(&c->prng)};
        uint8_t random[16];
        memcpy(random, words, sizeof(random));
        kb_uuid_from_random(&id, random);
    } while (meta_image_topic_by_id(c->image, &id) != NULL ||
             meta_trash_find(c->image, &id) != NULL);
    return id;
}

static void emit_topic(struct creation *cr, struct meta_result *result, const struct kb_uuid *id)
{
    Kc__TopicRecord topic = KC__TOPIC_RECORD__INIT;
    topic.has_topic_id = 1;
    topic.topic_id = kc_uuid_field(id);
    topic.name = kc_str(cr->name);
    Kc__Record record = KC__RECORD__INIT;
    record.kind_case = KC__RECORD__KIND_TOPIC;
    record.topic = &topic;
    meta_records_add(&result->records, &record);
    for (size_t i = 0; i < cr->configs.count; i++)
        meta_emit_config(result, META_RESOURCE_TOPIC, cr->name, cr->configs.entries[i].name,
                         cr->configs.entries[i].value);
    int32_t epoch = meta_first_leader_epoch(cr->c->image, cr->name);
    if (epoch < cr->leader_epoch_min)
        epoch = cr->leader_epoch_min;
    for (size_t i = 0; i < cr->partitions; i++)
        meta_emit_new_partition(cr->c, cr->placer, result, id, (int32_t)i, epoch,
                                &cr->replicas[i * META_REPLICAS_MAX], cr->counts[i]);
}

static struct meta_verdict prepare(struct creation *cr, size_t partitions_before)
{
    struct meta_verdict v = check_name(cr);
    if (v.error == KW_NONE)
        v = take_configs(cr);
    if (v.error == KW_NONE)
        v = cr->req->assignments_count > 0 ? place_given(cr) : place_chosen(cr);
    if (v.error == KW_NONE && partitions_before + cr->partitions > META_REQUEST_PARTITIONS_MAX)
        v = meta_at_limit(META_LIMIT_PARTITIONS,
                          meta_refuse(cr->arena, KW_POLICY_VIOLATION,
                                      "one request can create %d partitions; send several",
                                      META_REQUEST_PARTITIONS_MAX));
    if (v.error == KW_NONE)
        v = meta_place_admit(cr->placer, cr->arena, cr->replicas, cr->partitions, cr->rf,
                             META_REPLICAS_MAX);
    return v;
}

static size_t create_one(struct creation *cr, size_t partitions_before, bool validate_only,
                         struct meta_result *result, struct kw_create_topics_response_topic *ret)
{
    struct meta_verdict v = prepare(cr, partitions_before);
    if (v.limit != META_LIMIT_NONE)
        result->limit = v.limit;
    if (v.error == KW_NONE && !validate_only)
        v = meta_check_mutations(result);
    if (v.error == KW_NONE && validate_only) {
        ret->topic_id = meta_new_topic_id(cr->c); /* as in Kafka; no topic will have it */
    } else if (v.error == KW_NONE) {
        struct kb_uuid id = meta_new_topic_id(cr->c);
        size_t before = result->records.count;
        emit_topic(cr, result, &id);
        if (meta_records_bytes(&result->records) > META_PLAN_BYTES_MAX) {
            meta_records_truncate(&result->records, before);
            v = meta_refuse(cr->arena, KW_POLICY_VIOLATION,
                            "the request is too large; send several");
        } else {
            ret->topic_id = id;
            result->mutations.used += cr->partitions;
        }
    }
    ret->error_code = v.error;
    ret->error_message = v.message;
    if (v.error != KW_NONE)
        return 0;
    ret->num_partitions = (int32_t)cr->partitions;
    ret->replication_factor = (int16_t)cr->rf;
    answer_configs(cr, ret);
    return cr->partitions;
}

static struct meta_verdict check_request(struct creation *cr, enum meta_mention mention, size_t at)
{
    if (at >= META_REQUEST_PARTITIONS_MAX)
        return meta_at_limit(META_LIMIT_PARTITIONS,
                             meta_refuse(cr->arena, KW_POLICY_VIOLATION,
                                         "one request can create %d topics; send several",
                                         META_REQUEST_PARTITIONS_MAX));
    if (mention != META_MENTION_ONCE)
        return meta_refuse(cr->arena, KW_INVALID_REQUEST, "the request names this topic twice");
    return meta_fine();
}

static enum meta_mention *mentions_of(const struct kw_create_topics_request *req, size_t count,
                                      struct kb_arena *arena)
{
    struct kw_str *names = kb_arena_new_array(arena, struct kw_str, count);
    for (size_t i = 0; names != NULL && i < count; i++)
        names[i] = req->topics[i].name;
    return names != NULL ? meta_mentions(arena, names, count) : NULL;
}

int meta_controller_create_topics(struct meta_controller *c,
                                  const struct kw_create_topics_request *req,
                                  struct kb_arena *arena, struct meta_result *result,
                                  struct kw_create_topics_response *ret)
{
    return meta_create_topics(c, req, (struct meta_creator){0}, arena, result, ret);
}

int meta_create_topics(struct meta_controller *c, const struct kw_create_topics_request *req,
                       struct meta_creator creator, struct kb_arena *arena,
                       struct meta_result *result, struct kw_create_topics_response *ret)
{
    size_t count = req->topics_count > 0 ? (size_t)req->topics_count : 0;
    size_t partitions = 0;
    struct alike alike = {.arena = arena};
    const enum meta_mention *mentions = mentions_of(req, count, arena);
    kw_create_topics_response_init(ret);
    ret->topics = kb_arena_new_array(arena, struct kw_create_topics_response_topic, count);
    if (ret->topics == NULL || mentions == NULL)
        return -KB_ENOMEM;
    struct meta_placer *placer = meta_placer_new(c);
    for (size_t i = 0; i < count && !arena->failed; i++) {
        struct kw_create_topics_response_topic *t = &ret->topics[ret->topics_count];
        struct creation cr = {.c = c,
                              .creator_id = creator.id,
                              .leader_epoch_min = creator.epochs != NULL ? creator.epochs[i] : 0,
                              .alike = &alike,
                              .arena = arena,
                              .placer = placer,
                              .req = &req->topics[i]};
        if (mentions[i] == META_MENTION_AGAIN)
            continue; /* answered once */
        ret->topics_count++;
        kw_create_topics_response_topic_init(t);
        t->name = cr.req->name;
        cr.name = kb_arena_strndup(arena, cr.req->name.data, (size_t)cr.req->name.size);
        struct meta_verdict v = check_request(&cr, mentions[i], i);
        t->error_code = v.error;
        t->error_message = v.message;
        if (v.error == KW_NONE && cr.name != NULL)
            partitions += create_one(&cr, partitions, req->validate_only, result, t);
        meta_configs_release(&cr.configs);
    }
    (void)meta_placer_free(placer);
    meta_names_release(&alike.names);
    return arena->failed ? -KB_ENOMEM : 0;
}
