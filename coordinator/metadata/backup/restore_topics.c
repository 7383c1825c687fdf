/* Creating the topics of a restore. */
#include "coordinator/metadata/mirror/mirror_admin_private.h"
#include "coordinator/metadata/backup/restore_configs.h"
#include "coordinator/metadata/backup/restore_state_private.h"
#include "coordinator/metadata/tier/tier_private.h"
#include "proto/base/quote.h"
#include "proto/cluster/unpack.h"

static bool is_tiered(const Kvorum__RestoreNewTopic *t)
{
    for (size_t i = 0; i < t->n_configs; i++) {
        if (strcmp(t->configs[i]->name, "remote.storage.enable") == 0)
            return strcmp(t->configs[i]->value, "true") == 0;
    }
    return false;
}

/* Replay must accept its records. */
static bool is_valid(const Kvorum__RestoreNewTopic *t)
{
    struct meta_names keys = {0};
    struct kb_uuid id;
    bool valid = t->name != NULL && !meta_topic_name_internal(t->name) &&
                 kc_uuid_get(t->has_source_topic_id, &t->source_topic_id, &id) == 0 &&
                 t->n_size_bytes > 0 && t->n_size_bytes <= META_PARTITIONS_MAX &&
                 t->leader_epoch >= 0 && t->leader_epoch < INT32_MAX / 2;
    for (size_t i = 0; valid && i < t->n_configs; i++)
        valid = t->configs[i]->name != NULL && t->configs[i]->value != NULL &&
                meta_names_add(&keys, kw_str_of(t->configs[i]->name));
    meta_names_release(&keys);
    for (size_t i = 0; valid && i < t->n_inherited; i++) {
        const Kc__TierRecord *r = t->inherited[i];
        valid = r->partition > (i > 0 ? t->inherited[i - 1]->partition : -1) &&
                (size_t)r->partition < t->n_size_bytes && r->recoveries == 0 &&
                meta_tier_is_well_formed(r);
    }
    return valid && (t->n_inherited == 0 || is_tiered(t));
}

static void describe(const struct meta_restore_command *k, const Kvorum__RestoreNewTopic *t,
                     struct kw_create_topics_request_topic *ret)
{
    kw_create_topics_request_topic_init(ret);
    ret->name = kw_str_of(t->name);
    ret->num_partitions = (int32_t)t->n_size_bytes;
    ret->replication_factor = (int16_t)meta_restore_replication(k->c->image, t->replication_factor);
    ret->configs = kb_arena_new_array(k->arena, struct kw_create_topics_request_config,
                                      t->n_configs);
    for (size_t i = 0; ret->configs != NULL && i < t->n_configs; i++)
        ret->configs[ret->configs_count++] = (struct kw_create_topics_request_config){
            .name = kw_str_of(t->configs[i]->name), .value = kw_str_of(t->configs[i]->value)};
}

/* The broker has done the same, but this node's properties file may have other defaults. */
static void fit_configs(struct meta_restore_command *k, Kvorum__RestoreNewTopic *t)
{
    const char *changes = meta_restore_fit_configs(k->c->image, &k->c->config.statics, t, k->arena);
    if (changes != NULL)
        meta_note(k->result, "event=restore_configs_changed topic=%s why=%s", KB_QUOTE(t->name),
                  KB_QUOTE(changes));
}

/* In the batch that creates the topic, so that no client ever sees it empty or writable. */
static void mark(struct meta_restore_command *k, const Kvorum__RestoreNewTopic *t,
                 const struct kb_uuid *id)
{
    Kc__MirrorTopicRecord copy = meta_mirror_topic_record(id);
    Kvorum__RestoreRecord__Topic topic = KVORUM__RESTORE_RECORD__TOPIC__INIT;
    Kvorum__RestoreRecord r = KVORUM__RESTORE_RECORD__INIT;
    copy.mirror_name = kc_str("");
    KC_SET(&copy, source_topic_id, t->source_topic_id);
    KC_SET(&copy, state, META_MIRRORED_COPYING);
    KC_SET(&copy, partitions, (uint32_t)t->n_size_bytes);
    KC_SET(&copy, wall_ms, k->wall_ms);
    meta_records_add(&k->result->records, META_RECORD(MIRROR_TOPIC, .mirror_topic = &copy));
    KC_SET(&topic, topic_id, copy.topic_id);
    topic.size_bytes = t->size_bytes;
    topic.n_size_bytes = t->n_size_bytes;
    r.kind_case = KVORUM__RESTORE_RECORD__KIND_TOPIC;
    r.topic = &topic;
    meta_restore_add(k, &r);
    for (size_t i = 0; i < t->n_inherited; i++) {
        Kc__TierRecord tier = *t->inherited[i];
        KC_SET(&tier, topic_id, copy.topic_id);
        KC_SET(&tier, sequence, 1);
        meta_records_add(&k->result->records, META_RECORD(TIER, .tier = &tier));
    }
    meta_note(k->result, "event=restore_topic_created topic=%s partitions=%zu", t->name,
              t->n_size_bytes);
}

int32_t meta_restore_replication(const struct meta_image *image, int32_t original)
{
    size_t brokers = meta_image_broker_roles(image);
    if (original < 1 || brokers < 1)
        return 1;
    return (size_t)original < brokers ? original : (int32_t)brokers;
}

void meta_restore_add_topics(struct meta_restore_command *k, Kvorum__RestoreNewTopic *const *topics,
                             size_t count)
{
    struct kw_create_topics_request q = {
        .topics = kb_arena_new_array(k->arena, struct kw_create_topics_request_topic, count)};
    const Kvorum__RestoreNewTopic **asked = kb_arena_calloc(k->arena, count, sizeof(void *));
    int32_t *epochs = kb_arena_new_array(k->arena, int32_t, count);
    struct kw_create_topics_response response;
    struct meta_names names = {0};
    for (size_t i = 0; i < count && !k->arena->failed; i++) {
        Kvorum__RestoreNewTopic *t = topics[i];
        if (!is_valid(t) || !meta_names_add(&names, kw_str_of(t->name))) {
            meta_restore_omit(k, kb_arena_printf(k->arena, "Topic %s is invalid in the backup.",
                                                 t->name != NULL ? t->name : ""));
            continue;
        }
        fit_configs(k, t);
        asked[q.topics_count] = t;
        epochs[q.topics_count] = t->leader_epoch;
        describe(k, t, &q.topics[q.topics_count++]);
    }
    meta_names_release(&names);
    if (q.topics_count == 0 || k->arena->failed ||
        meta_create_topics(k->c, &q, (struct meta_creator){.epochs = epochs}, k->arena, k->result,
                           &response) < 0)
        return;
    KB_ASSERT(response.topics_count == q.topics_count);
    for (int32_t i = 0; i < response.topics_count; i++) {
        const struct kw_create_topics_response_topic *t = &response.topics[i];
        if (t->error_code == KW_NONE)
            mark(k, asked[i], &t->topic_id);
        else
            meta_restore_omit(k, kb_arena_printf(k->arena, "Topic %s is left out: %.*s",
                                                 asked[i]->name, t->error_message.size,
                                                 t->error_message.data));
    }
}
