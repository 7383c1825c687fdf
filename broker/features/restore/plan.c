/* The plan of a restore: what it would create, whether that fits, and what it would leave out. */
#include <inttypes.h>
#include <stdlib.h>

#include "broker/features/registry/registry.h"
#include "broker/node/base/defaults.h"
#include "broker/features/import/import.h"
#include "broker/features/restore/private.h"
#include "broker/node/share/share.h"
#include "coordinator/metadata/retention_pause.h"
#include "coordinator/metadata/tier/tier.h"
#include "proto/base/quote.h"
#include "proto/kafka/names.h"

enum { TOPICS_LISTED = 10000, CHANGES_LISTED = 20, GROUPS_LISTED = 20 };

/* Topics of which the same is to be said. */
struct tally {
    size_t count;
    const char *first;
};
struct survey {
    struct restore_target target;
    struct tally fewer_replicas, no_data, untiered, inheriting, changed_unlisted;
    struct tally extended;
    size_t changed;
    uint64_t replicas;
    uint64_t certain_bytes; /* of needed_bytes: what tiering cannot move off the disks */
    const Kvorum__BackupTopic **sources; /* the backup's entries for the topics to create */
    size_t sources_count;
};

void restore_find(struct restore_planner *p, bool error, const char *kind, const char *text)
{
    Kvorum__RestorePlan__Finding *f = kb_arena_new(p->arena, Kvorum__RestorePlan__Finding);
    kvorum__restore_plan__finding__init(f);
    KC_SET(f, error, error);
    f->kind = kc_str(kind);
    f->text = kc_str(text);
    *NODE_PUSH(p->arena, p->plan.findings, p->plan.n_findings) = f;
}

static void count_if(struct tally *t, bool applies, const char *name)
{
    if (applies && t->count++ == 0)
        t->first = name;
}

static void find_about(struct restore_planner *p, struct tally t, bool error, const char *kind,
                       const char *text)
{
    if (t.count == 1)
        restore_find(p, error, kind, kb_arena_printf(p->arena, "Topic %s: %s", t.first, text));
    else if (t.count > 1)
        restore_find(
            p, error, kind,
            kb_arena_printf(p->arena, "Topic %s and %zu more: %s", t.first, t.count - 1, text));
}

/* ---- topics ---- */

static uint64_t disk_bytes(const Kvorum__RestoreNewTopic *t, bool tiered)
{
    const char *text = restore_config(t->configs, t->n_configs, "local.retention.bytes");
    int64_t limit = -1;
    uint64_t sum = 0;
    if (!tiered || text == NULL || !meta_parse_long(text, &limit))
        limit = -1;
    for (size_t i = 0; i < t->n_size_bytes; i++)
        sum += limit >= 0 && t->size_bytes[i] > (uint64_t)limit ? (uint64_t)limit
                                                                : t->size_bytes[i];
    return sum;
}

static bool has_retention(const struct restore_planner *p, const Kvorum__BackupTopic *t)
{
    return !p->options->unlimited_retention && t->cleanup_delete && t->has_retention_ms &&
           t->retention_ms >= 0;
}

static void count_ends(struct survey *s, const Kvorum__BackupTopic *t, const char *name)
{
    bool extended = false;
    for (size_t i = 0; i < t->n_partitions && t->partitions[i]->has_saved_end; i++)
        extended |= t->partitions[i]->end_offset > t->partitions[i]->saved_end;
    count_if(&s->extended, extended, name);
}

static void count_topic(struct restore_planner *p, struct survey *s,
                        const Kvorum__BackupTopic *from, const Kvorum__RestoreNewTopic *t,
                        const Kvorum__RestorePlan__Topic *item)
{
    uint64_t needed = disk_bytes(t, item->tiered) * (uint64_t)item->replication_factor;
    p->plan.topics_count++;
    p->plan.partitions += (uint32_t)item->partitions;
    p->plan.download_bytes += item->download_bytes;
    p->plan.inherited_bytes += item->inherited_bytes;
    p->plan.needed_bytes += needed;
    s->replicas += (uint64_t)item->partitions * (uint64_t)item->replication_factor;
    s->certain_bytes += item->tiered ? 0 : needed;
    *NODE_PUSH(p->arena, s->sources, s->sources_count) = from;
    count_if(&s->fewer_replicas, item->replication_factor < from->replication_factor, item->name);
    count_if(&s->no_data, restore_missing_partitions(from) > 0, item->name);
    count_if(&s->untiered, !item->tiered && restore_is_tiered(from->configs, from->n_configs),
             item->name);
    count_ends(s, from, item->name);
    count_if(&s->inheriting, t->n_inherited > 0, item->name);
}

static void find_changes(struct restore_planner *p, struct survey *s, const char *name,
                         const char *changes)
{
    if (s->changed++ < CHANGES_LISTED)
        restore_find(p, false, "configs",
                     kb_arena_printf(p->arena, "Topic %s: %s.", name, changes));
    else
        count_if(&s->changed_unlisted, true, name);
}

/* The backup's configs of all brokers are restored before its topics. They are sorted by name. */
static struct meta_static_configs future_defaults(struct restore_planner *p)
{
    struct meta_static_configs defaults = node_shortest_defaults(p->node, p->arena);
    struct meta_configs *added = kb_arena_new(p->arena, struct meta_configs);
    for (size_t i = 0; p->options->topic == NULL && i < p->index->n_records; i++) {
        const Kc__Record *r = p->index->records[i];
        if (r->kind_case == KC__RECORD__KIND_CONFIG &&
            r->config->resource_type == META_RESOURCE_BROKER &&
            meta_restore_judge(p->node->image, r, NULL) == META_SETTING_NEW)
            *NODE_PUSH(p->arena, added->entries, added->count) =
                (struct meta_config_entry){r->config->name, r->config->value};
    }
    if (added->count > 0)
        defaults.dynamic = added;
    return defaults;
}

static void plan_topic(struct restore_planner *p, struct survey *s, const Kvorum__BackupTopic *from,
                       struct kb_arena *scratch)
{
    const struct meta_image *image = p->node->image;
    const char *changes = NULL;
    const Kvorum__RestoreNewTopic *t = restore_new_topic(&s->target, from, scratch, &changes);
    Kvorum__RestorePlan__Topic *item = kb_arena_new(p->arena, Kvorum__RestorePlan__Topic);
    kvorum__restore_plan__topic__init(item);
    item->has_records = true;
    item->has_download_bytes = true;
    item->has_inherited_bytes = true;
    item->name = t->name;
    KC_SET(item, partitions, (int32_t)from->n_partitions);
    KC_SET(item, original_replication_factor, from->replication_factor);
    KC_SET(item, replication_factor, meta_restore_replication(image, from->replication_factor));
    KC_SET(item, tiered, restore_is_tiered(t->configs, t->n_configs));
    item->has_retention_pause_ms = has_retention(p, from);
    if (item->has_retention_pause_ms)
        item->retention_pause_ms = meta_retention_pause_for(image, from->retention_ms);
    for (size_t i = 0; i < from->n_partitions; i++) {
        item->records += from->partitions[i]->records;
        item->download_bytes += t->size_bytes[i];
        item->inherited_bytes += from->partitions[i]->data_bytes - t->size_bytes[i];
    }
    if (meta_image_topic(image, t->name) != NULL)
        item->skipped = kc_str("a topic of this name exists");
    else
        count_topic(p, s, from, t, item);
    if (item->skipped == NULL && changes != NULL)
        find_changes(p, s, t->name, changes);
    if (p->plan.n_topics < TOPICS_LISTED)
        *NODE_PUSH(p->arena, p->plan.topics, p->plan.n_topics) = item;
}

static void find_about_topics(struct restore_planner *p, const struct survey *s)
{
    find_about(p, s->fewer_replicas, false, "replication",
               "the replication factor is lowered to the number of brokers. To keep it, start "
               "more brokers first.");
    find_about(p, s->no_data, false, "no_data",
               "the backup has no data for some partitions, which will be empty. --latest chooses "
               "the newest complete backup.");
    find_about(p, s->changed_unlisted, false, "configs",
               "conflicting configs are changed too. --dry-run with --topic shows how.");
    find_about(p, s->untiered, false, "tiering",
               "tiering is off here, so the whole history goes to the disks. To keep it in the "
               "bucket, first set remote.log.storage.system.enable=true on every broker.");
    find_about(p, s->inheriting, false, "inherited",
               "the history stays in the other cluster's objects, which this cluster only reads. "
               "If that cluster still runs, keep this backup there, or use --copy-history.");
    find_about(p, s->extended, false, "roll_forward",
               "records that were tiered after the backup are added. Group offsets and other "
               "topics stay as old as the backup.");
    if (p->options->roll_forward && s->extended.count == 0)
        restore_find(p, false, "roll_forward", "The bucket has no later tiered records to add.");
    if (p->options->roll_forward)
        restore_find(p, false, "roll_forward",
                     "Topics that were created after the backup are not restored, unless they are "
                     "tiered. Partitions that were added after it return only up to the last one "
                     "with tiered records, so check the partition counts.");
    if (p->options->until_ms > p->index->summary->started_ms)
        restore_find(p, false, "until",
                     "The backup began before --until, so records up to that time may be missing.");
}

/* ---- this cluster ---- */

static void check_names(struct restore_planner *p)
{
    const struct meta_image *image = p->node->image;
    const struct meta_restore_options *o = p->options;
    struct tally present = {0};
    if (o->topic != NULL) {
        const char *name = o->new_name != NULL ? o->new_name : o->topic;
        count_if(&present, meta_image_topic(image, name) != NULL, name);
        find_about(p, present, true, "exists",
                   "it exists, and a restore never overwrites a topic. Choose another name with "
                   "--as, or delete the topic first.");
        return;
    }
    for (size_t i = 0; i < meta_image_topics_count(image); i++) {
        const char *name = meta_image_topic_at(image, i)->name;
        count_if(&present, !o->skip_existing && !meta_topic_name_internal(name), name);
    }
    find_about(p, present, true, "not_empty",
               "this cluster is not empty. Delete its topics, restore one topic with --topic, or "
               "use --skip-existing to add the topics, users and ACLs that it lacks.");
}

/* One cluster never gives a schema id twice, so its own backups are safe. */
static void check_schemas(struct restore_planner *p)
{
    struct kb_uuid id = {0};
    for (size_t i = 0; i < p->index->n_topics; i++) {
        if (strcmp(p->index->topics[i]->name, KC_REGISTRY_TOPIC) == 0)
            (void)kc_uuid_get(true, &p->index->topics[i]->topic_id, &id);
    }
    if (!p->plan.own_backup && node_registry_differs(p->node, &id))
        restore_find(p, false, "schemas",
                     "This cluster keeps its own " KC_REGISTRY_TOPIC
                     ", so restored records that have "
                     "schema ids may be decoded with the wrong schema. Read them with the original "
                     "registry, or restore into a cluster without that topic.");
}

static void check_brokers(struct restore_planner *p)
{
    int32_t without = meta_broker_without(p->node->image, META_ABILITY_BUCKET);
    if (meta_restore_running(p->node->image) != NULL)
        restore_find(p, true, "running", META_RESTORE_IS_RUNNING);
    if (without >= 0)
        restore_find(p, true, "bucket",
                     kb_arena_printf(p->arena,
                                     "Broker %d has no bucket. Give every broker the same one.",
                                     without));
}

static void check_space(struct restore_planner *p, const struct survey *s)
{
    const Kvorum__RestorePlan *plan = &p->plan;
    if (!plan->has_free_bytes) {
        restore_find(p, false, "space",
                     "Not every broker has reported its free space. Check kvorum health.");
        return;
    }
    bool waits = false;
    const char *figures = import_judge_space(
        p->space, (struct import_need){plan->needed_bytes, s->certain_bytes, s->replicas}, p->arena,
        &waits);
    if (figures != NULL)
        restore_find(p, waits, "space",
                     kb_arena_printf(p->arena,
                                     "The topics need up to %s. Add space, or restore single "
                                     "topics with --topic.",
                                     figures));
}

/* ---- groups and settings ---- */

static int id_order(const void *a, const void *b)
{
    return memcmp((*(const Kvorum__BackupTopic *const *)a)->topic_id.data,
                  (*(const Kvorum__BackupTopic *const *)b)->topic_id.data, sizeof(struct kb_uuid));
}

/* Returns the backup's entry for this topic if the topic is to be created, and otherwise NULL. */
static const Kvorum__BackupTopic *source_of(const struct survey *s, ProtobufCBinaryData topic_id)
{
    const Kvorum__BackupTopic *wanted = &(Kvorum__BackupTopic){.topic_id = topic_id};
    const Kvorum__BackupTopic *const *found = bsearch(&wanted, s->sources, s->sources_count,
                                                      sizeof(void *), id_order);
    return found != NULL ? *found : NULL;
}

/* Estimates whether retention will delete the record at a group's offset as soon as it applies.
 * Writes are assumed to be even over time. The last tenth of the retention counts too, since the
 * group needs time to start. Where the index has no oldest timestamp, a log that has lost records
 * is assumed to span its retention. */
static bool is_expiring(const struct restore_planner *p, const Kvorum__BackupTopic *t,
                        const Kvorum__BackupPartition *at, int64_t offset)
{
    if (!has_retention(p, t) || offset >= at->end_offset || at->max_timestamp < 0)
        return false;
    double span_ms = at->start_offset > 0 ? (double)t->retention_ms : 0;
    if (at->has_oldest_timestamp)
        span_ms = (double)at->max_timestamp - (double)at->oldest_timestamp;
    int64_t end = at->end_offset > at->saved_end ? at->end_offset : at->saved_end;
    double age_ms = (double)kb_env_wall_ms(p->node->env) - (double)at->max_timestamp +
                    span_ms * (double)(end - offset) / (double)(end - at->start_offset);
    return age_ms > 0.9 * (double)t->retention_ms;
}

/* Estimates whether retention.bytes will delete the record at a group's offset, assuming records of
 * equal size. The original log may have been over its limit, since retention checks the size only
 * now and then. --unlimited-retention does not lift that limit. */
static bool is_beyond_size(const Kvorum__BackupTopic *t, const Kvorum__BackupPartition *at,
                           int64_t offset)
{
    if (!t->cleanup_delete || !t->has_retention_bytes || t->retention_bytes < 0 ||
        offset >= at->end_offset)
        return false;
    double unread = (double)(at->end_offset - offset) / (double)(at->end_offset - at->start_offset);
    return unread * (double)at->data_bytes > (double)t->retention_bytes;
}

/* The groups that one warning is about. */
struct group_list {
    size_t count;
    const char *names;
};

struct group_lists {
    struct group_list raised, expiring, beyond_size;
};

static void list_if(struct restore_planner *p, struct group_list *l, bool applies,
                    const Kvorum__BackupGroup *g)
{
    const struct kw_str id = import_str_of(&g->id);
    if (applies && l->count++ < GROUPS_LISTED)
        l->names = kb_arena_printf(p->arena, "%s%s%s", l->count > 1 ? l->names : "",
                                   l->count > 1 ? ", " : "", KB_QUOTE_BYTES(id.data, id.size));
}

static void find_about_groups(struct restore_planner *p, struct group_list l, const char *kind,
                              const char *text)
{
    const char *more = l.count > GROUPS_LISTED
                           ? kb_arena_printf(p->arena, " and %zu more", l.count - GROUPS_LISTED)
                           : "";
    if (l.count > 0)
        restore_find(p, false, kind,
                     kb_arena_printf(p->arena, "Group%s %s%s: %s", l.count > 1 ? "s" : "", l.names,
                                     more, text));
}

static void plan_group(struct restore_planner *p, const struct survey *s,
                       const Kvorum__BackupGroup *g, struct group_lists *lists)
{
    bool concerned = false;
    bool is_raised = false;
    bool is_passed = false;
    bool is_beyond = false;
    for (size_t i = 0; i < g->n_topics; i++) {
        const Kvorum__BackupGroup__Topic *of = g->topics[i];
        const Kvorum__BackupTopic *t = source_of(s, of->topic_id);
        concerned |= t != NULL;
        for (size_t k = 0; t != NULL && k < of->n_partitions; k++) {
            if ((size_t)of->partitions[k] >= t->n_partitions)
                continue;
            const Kvorum__BackupPartition *at = t->partitions[of->partitions[k]];
            int64_t offset = of->offsets[k] > at->start_offset ? of->offsets[k] : at->start_offset;
            is_raised |= offset > of->offsets[k];
            is_passed |= is_expiring(p, t, at, offset);
            is_beyond |= is_beyond_size(t, at, offset);
        }
    }
    p->plan.groups += concerned && !g->share;
    p->plan.share_groups += concerned && g->share;
    list_if(p, &lists->raised, is_raised, g);
    list_if(p, &lists->expiring, is_passed, g);
    list_if(p, &lists->beyond_size, is_beyond, g);
}

static void plan_groups(struct restore_planner *p, const struct survey *s)
{
    struct group_lists lists = {0};
    if (s->sources_count == 0)
        return;
    qsort(s->sources, s->sources_count, sizeof(void *), id_order);
    for (size_t i = 0; i < p->index->n_groups; i++)
        plan_group(p, s, p->index->groups[i], &lists);
    if (p->options->topic == NULL || p->options->groups) {
        find_about_groups(p, lists.raised, "raised_offsets",
                          "an offset is raised to the first restored record. The records before "
                          "that were deleted before the backup could save them.");
        find_about_groups(p, lists.expiring, "retention",
                          "retention is likely to delete unread records as soon as it applies "
                          "again, and auto.offset.reset then decides. Read them before that, or "
                          "use --unlimited-retention.");
        find_about_groups(p, lists.beyond_size, "retention",
                          "the unread records of a partition exceed retention.bytes, so the oldest "
                          "may be deleted right after the restore. Start the consumers with "
                          "auto.offset.reset=earliest, or they then skip the others too.");
    }
    uint32_t all = p->plan.groups + p->plan.share_groups;
    if (p->options->topic != NULL && !p->options->groups && all > 0) {
        restore_find(p, false, "groups",
                     kb_arena_printf(p->arena,
                                     "The backup has offsets of %u group(s) for this topic. To "
                                     "restore them too, use --groups.",
                                     all));
        p->plan.groups = p->plan.share_groups = 0;
    } else if (p->plan.share_groups > 0 && !node_share_enabled(p->node)) {
        restore_find(p, false, "groups",
                     "Share groups are not enabled here, so their start offsets are left out. "
                     "First run: kvorum feature upgrade");
        p->plan.share_groups = 0;
    }
}

static void check_gaps(struct restore_planner *p, const struct survey *s)
{
    struct restore_gaps gaps = restore_gaps_of(p->options, p->index);
    const char *id = p->index->summary->id;
    if (gaps.records && s->no_data.count == 0)
        restore_find(p, false, "no_data",
                     kb_arena_printf(p->arena, "The backup lacks some records. See: %s",
                                     KW_COMMAND("kvorum backup ls %s", id)));
    if (p->index->summary->damaged > 0)
        restore_find(p, false, "bucket",
                     kb_arena_printf(
                         p->arena, "The backup is damaged, so the restore may not finish. See: %s",
                         KW_COMMAND("kvorum backup verify %s", id)));
    if (gaps.groups)
        restore_find(p, false, "groups",
                     kb_arena_printf(p->arena, RESTORE_LACKS_GROUPS " See: %s",
                                     KW_COMMAND("kvorum backup ls %s", id)));
    if (gaps.commits)
        restore_find(p, false, "transactions",
                     kb_arena_printf(p->arena, RESTORE_LACKS_COMMITS " See: %s",
                                     KW_COMMAND("kvorum backup ls %s", id)));
}

static void plan_settings(struct restore_planner *p)
{
    const Kvorum__BackupIndex *index = p->index;
    const char *user = NULL;
    struct tally kept = {0};
    struct tally present = {0};
    size_t denials = 0;
    for (size_t i = 0; i < index->n_records; i++) {
        const Kc__Record *r = index->records[i];
        enum meta_restore_setting verdict = meta_restore_judge(p->node->image, r, p->admin);
        bool added = verdict == META_SETTING_NEW;
        denials += verdict == META_SETTING_LOCKS_OUT;
        p->plan.acls += added && r->kind_case == KC__RECORD__KIND_ACL;
        p->plan.quotas += added && r->kind_case == KC__RECORD__KIND_QUOTA;
        p->plan.configs += added && r->kind_case == KC__RECORD__KIND_CONFIG;
        if (r->kind_case == KC__RECORD__KIND_CONFIG || r->kind_case == KC__RECORD__KIND_QUOTA)
            count_if(&present, verdict == META_SETTING_PRESENT,
                     r->kind_case == KC__RECORD__KIND_CONFIG ? r->config->name : "a quota");
        if (r->kind_case != KC__RECORD__KIND_SCRAM || verdict == META_SETTING_INVALID ||
            (user != NULL && strcmp(user, r->scram->user) == 0))
            continue;
        user = r->scram->user;
        p->plan.users += added;
        count_if(&kept, !added, user);
    }
    if (kept.count > 0)
        restore_find(p, false, "users",
                     kb_arena_printf(p->arena,
                                     "%zu user(s) exist here already, such as %s, and keep their "
                                     "present passwords.",
                                     kept.count, kept.first));
    if (present.count > 0)
        restore_find(p, false, "settings",
                     kb_arena_printf(p->arena,
                                     "%zu quota(s) and dynamic config(s) are set here already, "
                                     "such as %s, and keep their present values.",
                                     present.count, present.first));
    if (denials > 0)
        restore_find(p, false, "acls",
                     kb_arena_printf(p->arena,
                                     "%zu Deny ACL(s) on the cluster would lock you out, and are "
                                     "left out. To restore them too, run this as a super user.",
                                     denials));
    if (meta_restore_needs_grant(p->node->image, index->records, index->n_records, p->admin))
        restore_find(p, false, "acls",
                     kb_arena_printf(p->arena,
                                     "The backup's ACLs would lock you out, so %s also gets Alter "
                                     "on the cluster. Remove that ACL when you no longer need it.",
                                     p->admin->principal));
}

void restore_plan(struct restore_planner *p)
{
    Kvorum__RestorePlan *plan = &p->plan;
    const Kvorum__BackupSummary *backup = p->index->summary;
    struct survey s = {.target = {p->node->image, future_defaults(p), p->options, p->index}};
    struct kb_arena scratch;
    plan->has_topics_count = true;
    plan->has_partitions = plan->has_groups = plan->has_share_groups = plan->has_users = true;
    plan->has_acls = plan->has_quotas = plan->has_configs = plan->has_download_bytes = true;
    plan->has_inherited_bytes = plan->has_needed_bytes = true;
    plan->backup = backup->id;
    KC_SET(plan, backup_ms, backup->started_ms);
    plan->cluster_id = backup->cluster_id;
    KC_SET(plan, own_backup, restore_is_own(p->node->image, backup));
    kb_arena_init(&scratch, SIZE_MAX / 2);
    for (size_t i = 0; i < p->index->n_topics; i++) {
        if (restore_selects(p->options, p->index->topics[i]))
            plan_topic(p, &s, p->index->topics[i], &scratch);
        kb_arena_reset(&scratch);
    }
    kb_arena_release(&scratch);
    check_brokers(p);
    check_names(p);
    check_schemas(p);
    check_space(p, &s);
    find_about_topics(p, &s);
    for (size_t i = 0; i < p->index->n_notes; i++)
        restore_find(p, false, p->index->notes[i]->kind, p->index->notes[i]->text);
    plan_groups(p, &s);
    check_gaps(p, &s);
    if (p->options->topic == NULL)
        plan_settings(p);
}
