/* The committed image moved: who has to know. And the questions this room asks the image. */
#include "broker/node/node_internal.h"
#include "coordinator/metadata/features.h"
#include "proto/base/crc32c.h"

/* ---- questions
 * ------------------------------------------------------------------------------------ */

static struct meta_static_configs statics_of(const struct node *n)
{
    return (struct meta_static_configs){.entries = n->static_configs,
                                        .count = n->static_configs_count};
}

void node_static_configs_init(struct node *n)
{
    size_t count = n->config.topic_defaults_count;
    n->static_configs = kb_new_array(struct meta_config_entry, count);
    n->static_configs_count = count;
    for (size_t i = 0; i < count; i++) {
        n->static_configs[i].name = n->config.topic_defaults[i].name;
        n->static_configs[i].value = n->config.topic_defaults[i].value;
    }
}

static void to_log_config(const struct node *n, const struct meta_log_config *c,
                          struct log_config *ret)
{
    log_config_init(ret);
    ret->segment_bytes = (uint32_t)c->segment_bytes;
    ret->segment_ms = c->segment_ms;
    if (c->cleanup_compact && c->max_compaction_lag_ms < c->segment_ms)
        ret->segment_ms = c->max_compaction_lag_ms; /* only closed segments are compacted */
    ret->segment_jitter_ms = 0;
    ret->index_interval_bytes = (uint32_t)c->index_interval_bytes;
    ret->segment_index_bytes = (uint32_t)c->segment_index_bytes;
    ret->preallocate = c->preallocate;
    ret->retention_ms = c->retention_ms;
    ret->retention_bytes = c->retention_bytes;
    ret->cleanup_delete = c->cleanup_delete;
    ret->cleanup_compact = c->cleanup_compact;
    ret->flush_messages = c->flush_messages;
    ret->flush_ms = c->flush_ms;
    ret->file_delete_delay_ms = c->file_delete_delay_ms;
    ret->producer_expiration_ms = (int64_t)n->config.producer_id_expiration_ms;
}

void node_default_log_config(struct node *n, struct log_config *ret)
{
    struct meta_log_config c;
    struct meta_static_configs statics = statics_of(n);
    struct meta_image *empty = meta_image_new();
    meta_log_config(empty, NULL, &statics, &c);
    (void)meta_image_free(empty);
    to_log_config(n, &c, ret);
}

void node_topic_log_config(struct node *n, const struct kb_uuid *topic_id,
                           struct meta_log_config *ret)
{
    struct meta_static_configs statics = statics_of(n);
    meta_log_config(n->image, meta_image_topic_by_id(n->image, topic_id), &statics, ret);
}

/* Each append asks for it, and it changes seldom. */
static const struct meta_log_config *config_of(struct node_partition *p)
{
    if (p->config_seen != p->node->configs_changed) {
        node_topic_log_config(p->node, &p->topic_id, &p->config);
        p->config_seen = p->node->configs_changed;
    }
    return &p->config;
}

void node_partition_log_config(struct node_partition *p, struct log_config *ret)
{
    const struct meta_log_config *c = config_of(p);
    int64_t jitter_ms = c->segment_jitter_ms;
    to_log_config(p->node, c, ret);
    if (jitter_ms > ret->segment_ms)
        jitter_ms = ret->segment_ms;
    if (jitter_ms > 0) /* each log has its own, always the same */
        ret->segment_jitter_ms = kb_crc32c(0, &p->key, sizeof(p->key)) % jitter_ms;
}

void node_partition_batch_rules(struct node_partition *p, struct kw_batch_rules *ret)
{
    const struct meta_log_config *c = config_of(p);
    kw_batch_rules_init(ret);
    ret->batch_bytes_max = (size_t)c->max_message_bytes;
    if (ret->batch_bytes_max > p->node->config.request_bytes_max) /* followers take no more */
        ret->batch_bytes_max = p->node->config.request_bytes_max;
    ret->record_bytes_max = c->max_decompressed_message_bytes;
    /* The first release cannot compact a batch that decompresses to more, and coordinators load
     * their topics on the state loop. */
    if (!meta_kvorum_at_least(p->node->image, META_KVORUM_V2) || meta_topic_name_internal(p->topic))
        ret->output_bytes_max = p->node->config.request_bytes_max;
    ret->now_ms = kb_env_wall_ms(p->node->env);
    ret->before_ms_max = c->timestamp_before_max_ms;
    ret->after_ms_max = c->timestamp_after_max_ms;
    ret->append_time = c->timestamp_type == META_LOG_APPEND_TIME;
    ret->key_required = c->cleanup_compact;
    ret->zstd_allowed = true;
}

bool node_image_assigns(struct node *n, const struct kb_uuid *topic_id, int32_t index)
{
    const struct meta_partition *p = meta_image_partition(n->image, topic_id, index);
    return p != NULL && meta_partition_replica(p, n->config.node_id) >= 0;
}

void node_image_each_assigned(struct node *n, node_assigned_fn *fn, void *arg)
{
    for (size_t i = 0; i < meta_image_topics_count(n->image); i++) {
        const struct meta_topic *t = meta_image_topic_at(n->image, i);
        for (size_t k = 0; k < t->partitions_count; k++) {
            if (meta_partition_replica(t->partitions[k], n->config.node_id) >= 0)
                fn(arg, t->name, &t->id, t->partitions[k]->index);
        }
    }
}

/* What a follower's own data link says (9.4); the controller has its heartbeats. */
static bool disk_stalled(struct node *n, int32_t id)
{
    struct node_peer *peer = node_peer_find(n, id);
    return peer != NULL && peer->accepted[NODE_DATA] != NULL &&
           peer->accepted[NODE_DATA]->disk_stalled;
}

bool node_image_partition(struct node *n, const struct kb_uuid *topic_id, int32_t index,
                          struct rep_image *ret, struct rep_image_replica *replicas)
{
    const struct meta_partition *p = meta_image_partition(n->image, topic_id, index);
    if (p == NULL || p->replicas_count > REP_REPLICAS_MAX)
        return false;
    for (size_t i = 0; i < p->replicas_count; i++) {
        const struct meta_broker *b = meta_image_broker(n->image, p->replicas[i]);
        replicas[i] = (struct rep_image_replica){
            .node_id = p->replicas[i],
            .broker_epoch = b != NULL ? (int64_t)b->epoch : -1,
            .in_isr = meta_partition_in_isr(p, p->replicas[i]),
            .in_elr = meta_partition_in_elr(p, p->replicas[i]),
            .fenced = b == NULL || b->fenced,
            .stopping = b != NULL && b->stopping,
            .stalled = (b != NULL && b->stalled) || disk_stalled(n, p->replicas[i]),
        };
    }
    *ret = (struct rep_image){
        .leader = p->leader,
        .leader_broker_epoch = p->leader >= 0 ? (int64_t)p->leader_broker_epoch : -1,
        .leader_epoch = p->leader_epoch,
        .partition_epoch = p->partition_epoch,
        .last_unclean_epoch = p->last_unclean_epoch,
        .min_isr = meta_min_isr(n->image, p),
        .strong = meta_topic_strong(n->image, p->topic),
        .unsynced = p->unsynced,
        .replicas = replicas,
        .n_replicas = p->replicas_count,
    };
    return true;
}

/* Rule 11.2: what the first leader of a new cluster writes first. */
void node_founding_records(struct node *n, struct meta_records *ret)
{
    const struct node_founding_voter *list = NULL;
    size_t count = node_identity_voters(n, &list);
    struct meta_voter *voters = kb_new_array(struct meta_voter, count);
    char made[KB_UUID_TEXT_SIZE];
    struct kb_uuid id;
    uint8_t random[16];
    kb_env_random(n->env, random, sizeof(random));
    kb_uuid_from_random(&id, random);
    kb_uuid_format(&id, made);
    for (size_t i = 0; i < count; i++) {
        voters[i].id = list[i].id;
        voters[i].directory = list[i].directory_id;
        voters[i].host = n->controller_listener->advertised_host;
        voters[i].port = n->controller_listener->advertised_port;
        for (size_t k = 0; k < n->config.voters_count; k++) {
            if (n->config.voters[k].id != list[i].id)
                continue;
            voters[i].host = n->config.voters[k].host;
            voters[i].port = n->config.voters[k].port;
        }
    }
    const char *agreed = node_identity_agreed_id(n);
    struct meta_founding f = {
        .cluster_id = agreed != NULL ? agreed : made,
        .founding_id = n->incarnation,
        .voters = voters,
        .voters_count = count,
        .topic_configs = n->static_configs,
        .topic_configs_count = n->static_configs_count,
    };
    meta_records_add_founding(ret, &f);
    node_identity_founding_levels(n, ret);
    (void)kb_free(voters);
}

/* ---- what this node's file says and the cluster does not ---------------------------------------
 */

static void tell_voters(const struct node *n)
{
    const struct meta_voter *voters = NULL;
    size_t count = meta_image_voters(n->image, &voters);
    size_t same = 0;
    struct kb_buf here = {0};
    struct kb_buf cluster = {0};
    for (size_t i = 0; i < n->config.voters_count; i++) {
        kb_buf_printf(&here, "%s%d", i > 0 ? "," : "", n->config.voters[i].id);
        for (size_t k = 0; k < count; k++)
            same += voters[k].id == n->config.voters[i].id;
    }
    for (size_t i = 0; i < count; i++)
        kb_buf_printf(&cluster, "%s%d", i > 0 ? "," : "", voters[i].id);
    if (same != count || same != n->config.voters_count)
        kb_log_warn("node",
                    "event=voters_differ node=%d here=%s cluster=%s why=\"only those the cluster "
                    "was founded with vote; controller.quorum.voters finds them\"",
                    n->config.node_id, (const char *)here.data, (const char *)cluster.data);
    kb_buf_release(&here);
    kb_buf_release(&cluster);
}

/* A list of addresses may be partial, so only this node's own role can contradict the cluster. */
static void report_missing_vote(const struct node *n)
{
    const struct meta_voter *voters = NULL;
    size_t count = meta_image_voters(n->image, &voters);
    for (size_t i = 0; i < count; i++) {
        if (voters[i].id == n->config.node_id)
            return;
    }
    kb_log_warn("node",
                "event=not_a_voter node=%d voters=%zu why=\"only the nodes that bootstrapped the "
                "cluster vote; this one serves as a broker\"",
                n->config.node_id, count);
}

static const char *value_here(const struct node *n, const struct meta_topic_key_info *info)
{
    for (size_t i = 0; i < n->static_configs_count; i++) {
        if (strcmp(n->static_configs[i].name, info->name) == 0)
            return n->static_configs[i].value;
    }
    return info->default_value;
}

static void tell_config(const struct node *n, enum meta_topic_key key)
{
    const struct meta_topic_key_info *info = meta_topic_key_info(key);
    struct meta_static_configs statics = statics_of(n);
    enum meta_config_source source = META_SOURCE_DEFAULT;
    const char *here = value_here(n, info);
    const char *cluster = meta_topic_value(n->image, NULL, &statics, key, &source);
    const char *recorded = meta_configs_get(meta_image_founding_configs(n->image), info->name);
    if (source == META_SOURCE_DEFAULT && recorded != NULL && strcasecmp(recorded, here) != 0)
        kb_log_warn("node",
                    "event=bootstrap_default_dropped node=%d key=%s was=%s now=%s "
                    "why=\"this node no longer sets it\" hint=\"set %s to the value you want\"",
                    n->config.node_id, info->name, recorded, here, info->broker_name);
    if (source == META_SOURCE_DEFAULT_BROKER || strcasecmp(here, cluster) == 0)
        return; /* somebody has said so at run time, or there is nothing to say */
    kb_log_warn("node",
                "event=config_differs node=%d key=%s here=%s cluster=%s why=\"the value recorded "
                "at bootstrap applies\" hint=\"set %s %s\"",
                n->config.node_id, info->name, here, cluster, info->broker_name,
                info->governed ? "with kafka-configs --entity-type brokers --entity-default, or "
                                 "per topic with kvorum config set"
                               : "in the settings of every node; after kvorum feature upgrade, "
                                 "only recorded values that keep records longer apply");
}

static void warn_unclean_default(const struct node *n)
{
    struct meta_static_configs statics = statics_of(n);
    const char *value = meta_topic_value(n->image, NULL, &statics, META_UNCLEAN_LEADER_ELECTION,
                                         NULL);
    if (strcasecmp(value, "true") == 0)
        kb_log_warn(
            "node",
            "event=unclean_election_enabled topic=* possible_loss=true why=\"with "
            "unclean.leader.election.enable=true, a replica that lacks acknowledged records may "
            "become leader%s\"",
            meta_kvorum_at_least(n->image, META_KVORUM_V2) ? "" : " once the upgrade is finalized");
}

static void warn_of_unreplicated_offsets(const struct node *n)
{
    const struct meta_topic *t = meta_image_topic(n->image, NODE_OFFSETS_TOPIC);
    const struct meta_voter *voters = NULL;
    bool single = t != NULL && t->partitions_count > 0
                      ? t->partitions[0]->replicas_count == 1
                      : n->config.offsets_topic_replication_factor == 1;
    if (single &&
        (meta_image_voters(n->image, &voters) > 1 || meta_image_brokers_count(n->image) > 1))
        kb_log_warn("node",
                    "event=offsets_not_replicated key=offsets.topic.replication.factor why=\"with "
                    "one replica, losing any broker stops the consumer groups it coordinates; "
                    "raise the factor before " NODE_OFFSETS_TOPIC " is created\"");
}

void node_tell_differences(const struct node *n)
{
    warn_of_unreplicated_offsets(n);
    if (n->discovery == NULL)
        tell_voters(n);
    else if (!n->config.observer)
        report_missing_vote(n);
    warn_unclean_default(n);
    for (int key = 0; key < META_TOPIC_KEY_COUNT_; key++)
        tell_config(n, (enum meta_topic_key)key);
}

/* ---- news
 * -----------------------------------------------------------------------------------------------
 */

static void update_peers(struct node *n)
{
    const struct meta_voter *voters = NULL;
    size_t count = meta_image_voters(n->image, &voters);
    for (size_t i = 0; i < count; i++) {
        if (voters[i].id == n->config.node_id)
            continue;
        (void)node_peer_get(n, voters[i].id, voters[i].host, voters[i].port);
        node_peer_add_voter(n, voters[i].id, voters[i].host, voters[i].port);
    }
    for (size_t i = 0; i < meta_image_brokers_count(n->image); i++) {
        const struct meta_broker *b = meta_image_broker_at(n->image, i);
        if (b->id == n->config.node_id || b->peer_endpoints_count == 0)
            continue;
        (void)node_peer_get(n, b->id, b->peer_endpoints[0].host, b->peer_endpoints[0].port);
    }
}

static void refresh_changed(struct node *n, const struct meta_delta *delta)
{
    for (size_t i = 0; i < delta->partitions_count; i++) {
        const struct meta_delta_partition *d = &delta->partitions[i];
        struct node_partition *p = node_partition_find(n, &d->topic_id, d->index);
        if (p != NULL)
            node_partition_refresh(p);
        if (d->created)
            node_partitions_adopt(n, &d->topic_id, d->index);
    }
}

void node_applied(struct node *n, const struct meta_delta *delta)
{
    bool configs = delta->all || delta->default_configs;
    bool wide = configs || delta->brokers_count > 0;
    n->configs_changed += configs || (wide && delta->topics_count > 0);
    if (delta->cluster || (delta->all && meta_image_cluster_id(n->image) != NULL))
        node_identity_adopt(n, meta_image_cluster_id(n->image));
    if (delta->all || delta->voters || delta->brokers_count > 0)
        update_peers(n);
    if (delta->all || delta->brokers_count > 0)
        node_lifecycle_applied(n);
    if (wide) {
        node_partitions_refresh_all(n);
    } else {
        node_partitions_refresh_topics(n, delta);
        refresh_changed(n, delta);
    }
    coord_metadata_changed(n, delta);
    node_clients_applied(n, delta);
    node_lifecycle_committed(n);
    node_watch_applied(n, delta);
}
