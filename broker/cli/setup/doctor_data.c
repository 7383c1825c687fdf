/* kvorum doctor: whether topics keep their records, and whether they are backed up. */
#include "broker/admin/report/bucket.h"
#include "broker/cli/setup/doctor_private.h"
#include "proto/base/scoped.h"

enum { REPLICAS_MIN = 3, IN_SYNC_MIN = 2, TOPICS_PER_REQUEST = 500 };

static enum setup_result at_least(struct kw_str value, int64_t min)
{
    int64_t number = 0;
    char *text = kb_strndup(value.data, value.data != NULL ? (size_t)value.size : 0);
    bool known = cli_parse_number(text, INT64_MIN, INT64_MAX, &number);
    (void)kb_free(text);
    return !known ? SETUP_UNKNOWN : number >= min ? SETUP_OK : SETUP_FAILED;
}

/* ---- defaults ---- */

static enum setup_result judge_replicas(const struct doctor_node *n)
{
    return at_least(doctor_config(n->configs, "default.replication.factor"), REPLICAS_MIN);
}

static enum setup_result judge_creation(const struct doctor_node *n)
{
    return doctor_config_is(n, "auto.create.topics.enable", "false");
}

static enum setup_result judge_in_sync(const struct doctor_node *n)
{
    return at_least(doctor_config(n->configs, "min.insync.replicas"), IN_SYNC_MIN);
}

static enum setup_result judge_flush(const struct doctor_node *n)
{
    return doctor_config_is(n, "log.flush.interval.messages", "1");
}

static enum setup_result judge_elections(const struct doctor_node *n)
{
    return doctor_config_is(n, "unclean.leader.election.enable", "false");
}

/* ---- topics ---- */

struct topics {
    struct doctor_list few_replicas, weak, unlimited;
    size_t unknown; /* topics whose configs could not be read */
};

static void judge_topic(const struct kw_describe_configs_response_result *t, struct topics *all)
{
    struct kw_str flush = doctor_config(t, "flush.messages");
    if (flush.data == NULL) {
        all->unknown++;
        return;
    }
    if (at_least(doctor_config(t, "min.insync.replicas"), IN_SYNC_MIN) != SETUP_OK ||
        !kw_str_is(flush, "1") ||
        !kw_str_is(doctor_config(t, "unclean.leader.election.enable"), "false"))
        doctor_list_add(&all->weak, "%.*s", CLI_STR(t->resource_name));
    if (kw_str_is(doctor_config(t, "retention.bytes"), "-1") &&
        kw_str_is(doctor_config(t, "cleanup.policy"), "delete"))
        doctor_list_add(&all->unlimited, "%.*s", CLI_STR(t->resource_name));
}

static void judge_configs(struct doctor *d, const struct kw_metadata_response_topic *topics,
                          int32_t count, struct topics *all)
{
    struct cli_topic_config list[TOPICS_PER_REQUEST] = {};
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    for (int32_t i = 0; i < count; i++)
        list[i].topic = topics[i].name;
    cli_client_renew(d->client);
    cli_configs_fetch(d->client, &arena, list, (size_t)count, NULL);
    for (int32_t i = 0; i < count; i++)
        judge_topic(list[i].all, all);
}

static void judge_replication(const struct kw_metadata_response_topic *t, struct topics *all)
{
    for (int32_t i = 0; i < t->partitions_count; i++) {
        if (t->partitions[i].replica_nodes_count < REPLICAS_MIN) {
            doctor_list_add(&all->few_replicas, "%.*s", CLI_STR(t->name));
            return;
        }
    }
}

static void report_topics(struct doctor *d, struct topics *all, bool complete)
{
    if (all->few_replicas.count > 0)
        setup_finding_add(d->findings, "topics", SETUP_FAILED, "Run: kvorum topic alter TOPIC -r 3",
                          "fewer than three replicas: %s", doctor_list_text(&all->few_replicas));
    if (all->weak.count > 0)
        setup_finding_add(
            d->findings, "topics", SETUP_FAILED,
            "Keep min.insync.replicas=2, flush.messages=1 and "
            "unclean.leader.election.enable=false. See: kvorum config get topic TOPIC",
            "acknowledged records can be lost: %s", doctor_list_text(&all->weak));
    if (!complete)
        setup_finding_add(d->findings, "topics", SETUP_UNKNOWN,
                          "Use a user with Describe and DescribeConfigs on all topics.",
                          "some topics or their configs could not be read");
    else if (all->few_replicas.count + all->weak.count == 0)
        setup_finding_add(d->findings, "topics", SETUP_OK, NULL,
                          "every topic has three replicas or more, and durable configs");
    if (all->unlimited.count > 0)
        setup_finding_add(d->findings, "retention", SETUP_UNKNOWN,
                          "Where a producer could fill the disks, set retention.bytes.",
                          "whether the disks suffice for topics without a size limit: %s",
                          doctor_list_text(&all->unlimited));
}

static void check_topics(struct doctor *d)
{
    const struct kw_metadata_response *m = d->client->metadata;
    struct topics all = {0};
    size_t partitions = 0;
    for (int32_t i = 0; m != NULL && i < m->topics_count; i++) {
        int32_t left = m->topics_count - i;
        if (i % TOPICS_PER_REQUEST == 0)
            judge_configs(d, &m->topics[i], left < TOPICS_PER_REQUEST ? left : TOPICS_PER_REQUEST,
                          &all);
        judge_replication(&m->topics[i], &all);
        partitions += (size_t)m->topics[i].partitions_count;
    }
    /* Metadata omits the topics that the user may not describe, but the status counts them. */
    report_topics(d, &all, m != NULL && all.unknown == 0 && partitions >= d->cluster.partitions);
    kb_buf_release(&all.few_replicas.text);
    kb_buf_release(&all.weak.text);
    kb_buf_release(&all.unlimited.text);
}

/* ---- backups ---- */

static void check_backups(struct doctor *d)
{
    json_auto_t *bucket = cli_bucket_json(&d->cluster);
    const json_t *last = json_object_get(bucket, "last_backup");
    long long interval_ms = cli_json_number(bucket, "backup_interval_ms");
    long long age_ms = cli_json_number(last, "age_ms");
    const char *see = "See: kvorum backup status";
    if (json_is_null(bucket))
        setup_finding_add(
            d->findings, "backups", SETUP_FAILED,
            "Give every broker a bucket and kvorum.backup.interval.ms. See backup.md.",
            "the cluster has no bucket, and so no backups");
    else if (strcmp(cli_json_text(bucket, "state"), "failing") == 0)
        setup_finding_add(d->findings, "backups", SETUP_FAILED, "See: kvorum status",
                          "requests to the bucket fail");
    else if (interval_ms == 0)
        setup_finding_add(d->findings, "backups", SETUP_FAILED,
                          "Set kvorum.backup.interval.ms on every broker.",
                          "no backups are scheduled");
    else if (!json_is_object(last) && d->cluster.partitions == 0)
        setup_finding_add(d->findings, "backups", SETUP_UNKNOWN,
                          "Create a topic, and run: kvorum backup create",
                          "whether all brokers reach the same bucket: the scheduled backups begin "
                          "with the first topic");
    else if (!json_is_object(last))
        setup_finding_add(d->findings, "backups", SETUP_WARNING, "Run: kvorum backup create",
                          "backups are scheduled, but none is complete yet");
    else
        setup_finding_add(d->findings, "backups",
                          cli_backup_is_overdue((uint64_t)age_ms, (uint64_t)interval_ms)
                              ? SETUP_FAILED
                              : SETUP_OK,
                          see, "backups run every %s, and the last complete one is %s old",
                          CLI_DURATION_TEXT(interval_ms), CLI_DURATION_TEXT(age_ms));
}

void doctor_check_data(struct doctor *d)
{
    static const struct doctor_rule rules[] = {
        {"replicas", judge_replicas, true, "new topics get three replicas or more",
         "new topics get fewer than three replicas",
         "Set default.replication.factor=3 on every node."},
        {"in-sync", judge_in_sync, true, "by default, two replicas must confirm a write",
         "min.insync.replicas is below 2",
         "Run: kvorum config set broker all min.insync.replicas=2"},
        {"flush", judge_flush, true, "by default, a record is on disk when it is acknowledged",
         "records are acknowledged before they are on disk",
         "Run: kvorum config set broker all log.flush.interval.messages=1"},
        {"elections", judge_elections, true, "by default, only a complete replica becomes leader",
         "unclean elections are on",
         "Run: kvorum config set broker all unclean.leader.election.enable=false"},
        {"auto-create", judge_creation, true, "a misspelled topic is an error",
         "a misspelled name creates a topic", "Set auto.create.topics.enable=false on every node."},
    };
    for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++)
        doctor_apply(d, &rules[i]);
    check_topics(d);
    check_backups(d);
}
