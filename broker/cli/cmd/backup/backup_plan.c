/* How the plan of a restore is shown. */
#include "broker/cli/cmd/backup/backup.h"

enum { TOPICS_SHOWN = 50 }; /* except with --dry-run */

static void print_topics(const struct cli_args *args, const Kvorum__RestorePlan *plan)
{
    static const char *const columns[] = {"TOPIC",     ">PARTITIONS", ">REPLICAS", ">RECORDS",
                                          ">DOWNLOAD", ">INHERITED",  "NOTE",      NULL};
    const size_t shown = args->dry_run || plan->n_topics < TOPICS_SHOWN ? plan->n_topics
                                                                        : TOPICS_SHOWN;
    struct libscols_table *table = cli_table_new(args, columns);
    for (size_t i = 0; i < shown; i++) {
        const Kvorum__RestorePlan__Topic *t = plan->topics[i];
        char inherited[16] = "-";
        if (t->inherited_bytes > 0)
            cli_bytes_text(t->inherited_bytes, inherited);
        if (t->skipped != NULL)
            cli_table_row(table, "%s\t%d\t-\t-\t-\t-\tskipped: %s", cli_backup_str(t->name),
                          t->partitions, t->skipped);
        else
            cli_table_row(table, "%s\t%d\t%d\t%" PRIu64 "\t%s\t%s\t%s", cli_backup_str(t->name),
                          t->partitions, t->replication_factor, t->records,
                          CLI_BYTES_TEXT(t->download_bytes), inherited, t->tiered ? "tiered" : "");
    }
    cli_table_print(table);
    if (shown < plan->n_topics)
        cli_say(args, "… and %zu more, which --dry-run lists", plan->n_topics - shown);
}

static void print_totals(const struct cli_args *args, const Kvorum__RestorePlan *plan)
{
    const struct {
        uint32_t count;
        const char *noun;
    } parts[] = {{plan->groups, "group"}, {plan->share_groups, "share group"},
                 {plan->users, "user"},   {plan->acls, "ACL"},
                 {plan->quotas, "quota"}, {plan->configs, "dynamic config"}};
    char left[16] = "unknown";
    cli_print(args->out, "restore: %u topic%s with %u partition%s", plan->topics_count,
              CLI_PLURAL(plan->topics_count), plan->partitions, CLI_PLURAL(plan->partitions));
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        if (parts[i].count > 0)
            cli_print(args->out, ", %u %s%s", parts[i].count, parts[i].noun,
                      CLI_PLURAL(parts[i].count));
    }
    if (plan->has_free_bytes)
        cli_bytes_text(plan->free_bytes, left);
    cli_print(args->out, "\ndisk space for all replicas: %s (free: %s)\n",
              CLI_BYTES_TEXT(plan->needed_bytes), left);
}

/* The pause begins when a topic is complete, so the time is the earliest possible one. */
static void print_retention(const struct cli_args *args, const Kvorum__RestorePlan *plan)
{
    const Kvorum__RestorePlan__Topic *first = nullptr;
    bool others_differ = false;
    for (size_t i = 0; i < plan->n_topics; i++) {
        const Kvorum__RestorePlan__Topic *t = plan->topics[i];
        if (t->skipped != nullptr || !t->has_retention_pause_ms)
            continue;
        others_differ |= first != nullptr && t->retention_pause_ms != first->retention_pause_ms;
        if (first == nullptr || t->retention_pause_ms < first->retention_pause_ms)
            first = t;
    }
    if (first == nullptr)
        return;
    const char *name = others_differ ? cli_backup_str(first->name) : "each topic";
    if (first->retention_pause_ms == 0)
        cli_say(args,
                "warning: retention deletes the expired records of %s right after the restore. To "
                "keep them, use --unlimited-retention.",
                name);
    else
        cli_say(args,
                "retention by time: pauses for %s after the restore of %s%s, so at least until %s, "
                "unless a disk is almost full. Then it deletes the records that have expired.",
                CLI_DURATION_TEXT(first->retention_pause_ms), name,
                others_differ ? " (others up to a day)" : "",
                CLI_TIME_TEXT(cli_wall_ms() + first->retention_pause_ms));
}

void cli_restore_print_plan(const struct cli_args *args, const Kvorum__RestorePlan *plan,
                            const Kvorum__RestoreOptions *o)
{
    cli_say(args, "backup %s of %s, made by %s cluster (%s)", cli_backup_str(plan->backup),
            CLI_TIME_TEXT(plan->backup_ms), plan->own_backup ? "this" : "another",
            cli_backup_str(plan->cluster_id));
    if (o->has_until_ms)
        cli_say(args, "until %s: later records are left out", CLI_TIME_TEXT(o->until_ms));
    print_topics(args, plan);
    print_totals(args, plan);
    print_retention(args, plan);
    for (size_t i = 0; i < plan->n_findings; i++)
        cli_say(args, "%s: %s", plan->findings[i]->error ? "error" : "warning",
                cli_backup_str(plan->findings[i]->text));
    (void)fflush(args->out);
}

static json_t *topic_json(const Kvorum__RestorePlan__Topic *t)
{
    return json_pack("{s:o, s:i, s:i, s:i, s:I, s:I, s:I, s:b, s:o, s:o}", "name",
                     cli_text_json(t->name), "partitions", t->partitions, "replication_factor",
                     t->replication_factor, "original_replication_factor",
                     t->original_replication_factor, "records", (json_int_t)t->records,
                     "download_bytes", (json_int_t)t->download_bytes, "inherited_bytes",
                     (json_int_t)t->inherited_bytes, "tiered", t->tiered, "skipped",
                     cli_text_json(t->skipped), "retention_resumes_ms",
                     t->has_retention_pause_ms && t->skipped == nullptr
                         ? json_integer(cli_wall_ms() + t->retention_pause_ms)
                         : json_null());
}

json_t *cli_restore_plan_json(const Kvorum__RestorePlan *plan)
{
    json_t *topics = json_array();
    json_t *findings = json_array();
    for (size_t i = 0; i < plan->n_topics; i++)
        (void)json_array_append_new(topics, topic_json(plan->topics[i]));
    for (size_t i = 0; i < plan->n_findings; i++) {
        const Kvorum__RestorePlan__Finding *f = plan->findings[i];
        cli_row_add(findings, "{s:s, s:o, s:o}", "severity", f->error ? "error" : "warning", "kind",
                    cli_text_json(f->kind), "text", cli_text_json(f->text));
    }
    return json_pack(
        "{s:o, s:I, s:o, s:b, s:o, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:o, s:o}",
        "backup", cli_text_json(plan->backup), "backup_ms", (json_int_t)plan->backup_ms,
        "cluster_id", cli_text_json(plan->cluster_id), "foreign", !plan->own_backup, "topics",
        topics, "groups", (json_int_t)plan->groups, "share_groups", (json_int_t)plan->share_groups,
        "users", (json_int_t)plan->users, "acls", (json_int_t)plan->acls, "quotas",
        (json_int_t)plan->quotas, "configs", (json_int_t)plan->configs, "download_bytes",
        (json_int_t)plan->download_bytes, "inherited_bytes", (json_int_t)plan->inherited_bytes,
        "needed_bytes", (json_int_t)plan->needed_bytes, "free_bytes",
        plan->has_free_bytes ? json_integer((json_int_t)plan->free_bytes) : json_null(), "findings",
        findings);
}
