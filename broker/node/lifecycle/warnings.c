/* Warns when this node's settings are risky or differ from the cluster's. */
#include "broker/node/lifecycle/lifecycle.h"
#include "broker/node/base/image.h"
#include "broker/node/base/notices.h"
#include "broker/node/lifecycle/topology.h"
#include "broker/node/peer/discovery.h"
#include "coordinator/metadata/query.h"
#include "proto/kafka/names.h"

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
                    "event=voters_differ node=%d here=%s cluster=%s why=\"the metadata log "
                    "decides who votes; add missing voters with kvorum quorum add, or update "
                    "controller.quorum.voters, which this node needs if "
                    "it loses its data\"",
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
                "event=not_a_voter node=%d voters=%zu why=\"this node is an observer until "
                "kvorum quorum add gives it a vote\"",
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
    struct meta_static_configs statics = node_static_configs(n);
    enum meta_config_source source = META_SOURCE_DEFAULT;
    const char *here = value_here(n, info);
    const char *cluster = meta_topic_value(n->image, NULL, &statics, key, &source);
    const char *recorded = meta_configs_get(meta_image_founding_configs(n->image), info->name);
    if (source == META_SOURCE_DEFAULT && recorded != NULL && strcasecmp(recorded, here) != 0)
        kb_log_warn("node",
                    "event=bootstrap_default_dropped node=%d key=%s was=%s now=%s "
                    "why=\"this node no longer sets it\" hint=\"set %s to the value you want\"",
                    n->config.node_id, info->name, recorded, here, info->broker_name);
    if (source == META_SOURCE_BROKER || source == META_SOURCE_DEFAULT_BROKER ||
        strcasecmp(here, cluster) == 0)
        return; /* somebody has said so at run time, or there is nothing to say */
    kb_log_warn("node",
                "event=config_differs node=%d key=%s here=%s cluster=%s why=\"the value recorded "
                "at bootstrap applies\" hint=\"set %s %s\"",
                n->config.node_id, info->name, here, cluster, info->broker_name,
                info->governed ? "with kvorum config set broker all, or "
                                 "per topic with kvorum config set"
                               : "in the settings of every node (in a container, as a KAFKA_ "
                                 "variable without CFG_); after kvorum feature upgrade, "
                                 "only recorded values that keep records longer apply");
}

static bool is_less_durable(const struct node *n, enum meta_topic_key key, const char *cluster,
                            const char *here)
{
    int64_t applied = 0;
    int64_t wanted = 0;
    if (!meta_parse_long(cluster, &applied) || !meta_parse_long(here, &wanted))
        return false;
    if (key == META_FLUSH_MESSAGES)
        return applied > wanted;
    /* Without a spare broker, the higher minimum would let one failure stop all writes. */
    return applied < wanted && wanted < (int64_t)meta_image_broker_roles(n->image);
}

void node_check_recorded_durability(struct node *n)
{
    static const enum meta_topic_key keys[] = {META_FLUSH_MESSAGES, META_MIN_INSYNC_REPLICAS};
    for (size_t i = 0; i < sizeof(keys) / sizeof(*keys) && !n->config.controller_only; i++) {
        const struct meta_topic_key_info *info = meta_topic_key_info(keys[i]);
        enum meta_config_source source = META_SOURCE_DEFAULT;
        const char *here = value_here(n, info);
        const char *cluster = meta_topic_value(n->image, NULL, NULL, keys[i], &source);
        if (source == META_SOURCE_STATIC && is_less_durable(n, keys[i], cluster, here))
            (void)node_notice_set(
                n, info->name, NODE_NOTICE_WARNING,
                "topics are less durable than this node's settings say, because the cluster "
                "recorded %s=%s when it formed. %sTo change the default: %s",
                info->broker_name, cluster,
                keys[i] == META_MIN_INSYNC_REPLICAS
                    ? "A topic needs more replicas than the new minimum, or one failed broker "
                      "stops its writes. "
                    : "",
                KW_COMMAND("kvorum config set broker all %s=%s", info->broker_name, here));
        else
            (void)node_notice_clear(n, info->name);
    }
}

static void warn_unclean_default(const struct node *n)
{
    struct meta_static_configs statics = node_static_configs(n);
    const char *value = meta_topic_value(n->image, NULL, &statics, META_UNCLEAN_LEADER_ELECTION,
                                         NULL);
    if (strcasecmp(value, "true") == 0)
        kb_log_warn(
            "node",
            "event=unclean_election_enabled topic=* possible_loss=true why=\"with "
            "unclean.leader.election.enable=true, a replica that lacks acknowledged records may "
            "become leader\"");
}

static void warn_of_unreplicated_offsets(const struct node *n)
{
    const struct meta_topic *t = meta_image_topic(n->image, NODE_OFFSETS_TOPIC);
    bool single = t != NULL && t->partitions_count > 0
                      ? t->partitions[0]->replicas_count == 1
                      : n->config.offsets_topic_replication_factor == 1;
    if (single && meta_query_default_replication(n->image) > 1)
        kb_log_warn("node",
                    "event=offsets_not_replicated key=offsets.topic.replication.factor why=\"with "
                    "one replica, losing any broker stops the consumer groups it coordinates; "
                    "raise the factor, and reassign " NODE_OFFSETS_TOPIC " if it exists\"");
}

void node_tell_differences(const struct node *n)
{
    warn_of_unreplicated_offsets(n);
    if (!node_discovery_enabled(n))
        tell_voters(n);
    else if (!n->config.observer)
        report_missing_vote(n);
    warn_unclean_default(n);
    for (int key = 0; key < META_TOPIC_KEY_COUNT_; key++)
        tell_config(n, (enum meta_topic_key)key);
}
