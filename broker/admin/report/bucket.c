#include "broker/admin/report/bucket.h"

#include "broker/admin/report/conditions.h"
#include "proto/base/scoped.h"

enum {
    LATE_UPLOAD_MS = 300000,
    BACKUP_GRACE_MS = 3600000, /* as in the alert KvorumBackupOverdue */
};

struct totals {
    const char *name; /* NULL: there is no bucket */
    size_t brokers, failing;
    bool tiering;
    bool is_outdated; /* so `backups` is empty */
    uint64_t partitions, remote_bytes, lag_bytes, lag_ms;
    uint64_t interval_ms; /* of the broker that coordinates backups */
    const Kvorum__StatusBackups *backups;
};

static struct totals totals_of(const struct cli_cluster *c)
{
    static const Kvorum__StatusBackups none = KVORUM__STATUS_BACKUPS__INIT;
    struct totals sum = {.is_outdated = cli_cluster_is_outdated(c)};
    sum.backups = c->best->backups != NULL && !sum.is_outdated ? c->best->backups : &none;
    for (size_t i = 0; i < c->nodes_count; i++) {
        const Kvorum__StatusResponse *s = c->nodes[i].status;
        if (s == NULL || s->bucket == NULL || s->bucket->name == NULL)
            continue;
        if (sum.name == NULL)
            sum.name = s->bucket->name;
        sum.brokers++;
        sum.failing += s->bucket->last_error != NULL;
        sum.tiering = sum.tiering || s->bucket->tiering;
        sum.partitions += s->bucket->partitions;
        sum.remote_bytes += s->bucket->remote_bytes;
        sum.lag_bytes += s->bucket->lag_bytes;
        sum.lag_ms = s->bucket->lag_ms > sum.lag_ms ? s->bucket->lag_ms : sum.lag_ms;
        if (s->backups != NULL && s->backups->coordinator == s->node_id)
            sum.interval_ms = s->bucket->backup_interval_ms;
    }
    return sum;
}

bool cli_has_bucket(const struct cli_cluster *c)
{
    return totals_of(c).name != NULL;
}

static json_t *last_backup_json(const Kvorum__StatusBackups *b)
{
    if (!b->has_last_sequence)
        return json_null();
    return json_pack("{s:I, s:I, s:I}", "sequence", (json_int_t)b->last_sequence, "age_ms",
                     (json_int_t)b->last_age_ms, "data_bytes", (json_int_t)b->last_bytes);
}

static json_t *restore_json(const Kvorum__StatusBackups__Restore *r)
{
    if (r == NULL)
        return json_null();
    return json_pack("{s:o, s:I, s:I, s:I, s:I, s:b}", "backup", cli_text_json(r->backup),
                     "partitions", (json_int_t)r->partitions, "complete_partitions",
                     (json_int_t)r->complete_partitions, "total_bytes", (json_int_t)r->total_bytes,
                     "done_bytes", (json_int_t)r->done_bytes, "stuck", r->stuck);
}

static json_t *scrub_json(const Kvorum__StatusBackups *b)
{
    if (!b->has_damaged_objects)
        return json_null();
    return json_pack("{s:b, s:o, s:I, s:I, s:I}", "running", b->scrub_running, "age_ms",
                     b->has_scrub_age_ms ? json_integer((json_int_t)b->scrub_age_ms) : json_null(),
                     "damaged_objects", (json_int_t)b->damaged_objects, "lost_objects",
                     (json_int_t)b->lost_objects, "damaged_backups",
                     (json_int_t)b->damaged_backups);
}

static const char *state_of(const struct totals *sum)
{
    if (sum->failing > 0)
        return "failing";
    return sum->is_outdated ? "unknown" : sum->backups->damaged_objects > 0 ? "damaged" : "ok";
}

json_t *cli_bucket_json(const struct cli_cluster *c)
{
    const struct totals sum = totals_of(c);
    if (sum.name == NULL)
        return json_null();
    return json_pack("{s:o, s:s, s:b, s:I, s:I, s:I, s:I, s:o, s:b, s:I, s:o, s:o}", "name",
                     cli_text_json(sum.name), "state", state_of(&sum), "tiering", sum.tiering,
                     "tiered_partitions", (json_int_t)sum.partitions, "remote_bytes",
                     (json_int_t)sum.remote_bytes, "upload_lag_bytes", (json_int_t)sum.lag_bytes,
                     "upload_lag_ms", (json_int_t)sum.lag_ms, "last_backup",
                     last_backup_json(sum.backups), "backup_running",
                     sum.backups->has_running_sequence, "backup_interval_ms",
                     (json_int_t)sum.interval_ms, "restore", restore_json(sum.backups->restore),
                     "scrub", scrub_json(sum.backups));
}

static void describe_bucket(const struct totals *sum, struct kb_buf *ret)
{
    kb_buf_append_str(ret, "bucket ");
    kw_escape_controls(kw_str_of(sum->name), ret);
    if (sum->failing > 0)
        kb_buf_printf(ret, ": FAILING on %zu of %zu brokers", sum->failing, sum->brokers);
    else if (sum->backups->damaged_objects > 0)
        kb_buf_printf(ret, ": %u DAMAGED object%s", sum->backups->damaged_objects,
                      sum->backups->damaged_objects == 1 ? "" : "s");
    else
        kb_buf_append_str(ret, sum->is_outdated ? ": unknown" : ": OK");
    if (sum->backups->has_scrub_age_ms)
        kb_buf_printf(ret, " · scrubbed %s ago",
                      CLI_DURATION_TEXT((int64_t)sum->backups->scrub_age_ms));
    if (sum->partitions == 0)
        return;
    kb_buf_printf(ret, " · tiered partitions: %" PRIu64 " · remote: %s", sum->partitions,
                  CLI_BYTES_TEXT(sum->remote_bytes));
    kb_buf_printf(ret, " · upload lag: %s",
                  sum->lag_bytes > 0 ? CLI_BYTES_TEXT(sum->lag_bytes) : "none");
    if (sum->lag_bytes > 0)
        kb_buf_printf(ret, " (%s)", CLI_DURATION_TEXT((int64_t)sum->lag_ms));
}

static void describe_backups(const struct totals *sum, struct kb_buf *ret)
{
    const Kvorum__StatusBackups *b = sum->backups;
    if (b->has_last_sequence)
        kb_buf_printf(ret, "last backup: %s ago (number %" PRIu64 ", %s)",
                      CLI_DURATION_TEXT((int64_t)b->last_age_ms), b->last_sequence,
                      CLI_BYTES_TEXT(b->last_bytes));
    else
        kb_buf_printf(ret, "last backup: %s", sum->is_outdated ? "unknown" : "none");
    if (sum->interval_ms > 0)
        kb_buf_printf(ret, " · every %s", CLI_DURATION_TEXT((int64_t)sum->interval_ms));
    if (b->has_running_sequence)
        kb_buf_printf(ret, " · number %" PRIu64 " is running", b->running_sequence);
}

static void describe_restore(const Kvorum__StatusBackups__Restore *r, struct kb_buf *ret)
{
    kb_buf_append_str(ret, "\nrestoring backup ");
    kw_escape_controls(kw_str_of(r->backup), ret);
    kb_buf_printf(ret, ": %s of %s · complete partitions: %u of %u", CLI_BYTES_TEXT(r->done_bytes),
                  CLI_BYTES_TEXT(r->total_bytes), r->complete_partitions, r->partitions);
}

void cli_bucket_print(const struct cli_cluster *c, FILE *out)
{
    const struct totals sum = totals_of(c);
    KB_SCOPED_BUF text = {0};
    if (sum.name == NULL)
        return;
    describe_bucket(&sum, &text);
    kb_buf_append_str(&text, "\n");
    describe_backups(&sum, &text);
    if (sum.backups->restore != NULL)
        describe_restore(sum.backups->restore, &text);
    kb_buf_append_str(&text, "\n");
    (void)fwrite(text.data, 1, text.size, out);
}

static void warn_of_broker(const struct cli_node *n, json_t *list)
{
    const Kvorum__StatusBucket *b = n->status->bucket;
    struct kb_buf text = {0};
    if (b == NULL) {
        kb_buf_printf(&text,
                      "node %d has no bucket, although other brokers have one. Backups and tiered "
                      "topics need it on every broker.",
                      n->id);
    } else if (b->lag_ms >= LATE_UPLOAD_MS && b->lag_topic != NULL) {
        kb_buf_printf(&text, "uploads of node %d are %s late, and %s wait on its disk. See: %s",
                      n->id, CLI_DURATION_TEXT((int64_t)b->lag_ms), CLI_BYTES_TEXT(b->lag_bytes),
                      KW_COMMAND("kvorum topic describe %s", b->lag_topic));
    }
    cli_sentence_add(list, &text);
}

bool cli_backup_is_overdue(uint64_t age_ms, uint64_t interval_ms)
{
    return interval_ms > 0 && age_ms > BACKUP_GRACE_MS &&
           (age_ms - BACKUP_GRACE_MS) / 2 > interval_ms;
}

static void warn_of_backups(const struct totals *sum, json_t *list)
{
    const Kvorum__StatusBackups *b = sum->backups;
    struct kb_buf text = {0};
    if (b->failure != NULL)
        kb_buf_printf(&text, "backup %" PRIu64 " has not succeeded (%s). See: kvorum backup ls",
                      b->failed_sequence, b->failure);
    cli_sentence_add(list, &text);
    if (b->emptied_partitions > 0)
        kb_buf_printf(&text,
                      "backup %" PRIu64 " has no records of %u partition%s, because they were "
                      "deleted before it could save them. See: kvorum backup ls %" PRIu64,
                      b->emptied_sequence, b->emptied_partitions,
                      b->emptied_partitions == 1 ? "" : "s", b->emptied_sequence);
    cli_sentence_add(list, &text);
    if (cli_backup_is_overdue(b->last_age_ms, sum->interval_ms))
        kb_buf_printf(&text,
                      "the last complete backup is %s old, although backups are scheduled. See: "
                      "kvorum backup status",
                      CLI_DURATION_TEXT((int64_t)b->last_age_ms));
    cli_sentence_add(list, &text);
    if (b->restore != NULL && b->restore->stuck)
        kb_buf_append_str(&text, "the restore cannot finish, because an object is missing or "
                                 "corrupt. See: kvorum backup status");
    cli_sentence_add(list, &text);
}

void cli_bucket_warn(const struct cli_cluster *c, json_t *list)
{
    const struct totals sum = totals_of(c);
    if (sum.name == NULL)
        return;
    for (size_t i = 0; i < c->nodes_count; i++) {
        const struct cli_node *n = &c->nodes[i];
        if (cli_node_serves(n) && !n->controller_only && !cli_node_denies(n))
            warn_of_broker(n, list);
    }
    warn_of_backups(&sum, list);
}
