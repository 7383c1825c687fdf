/* Sentences about mirrors. */
#include "broker/admin/report/mirrors.h"
#include "broker/admin/util/progress.h"

void cli_words_lag(const struct cli_copy_progress *p, struct kb_buf *ret)
{
    char time[32];
    cli_duration_text(p->lag_ms, time);
    if (p->lag_records == 0 && p->unknown + p->stale > 0)
        kb_buf_append_str(ret, "lag unknown");
    else if (p->lag_records == 0 && p->lag_ms < 1000)
        kb_buf_append_str(ret, "no lag");
    else
        kb_buf_printf(ret, "lag %s%" PRId64 " record%s (%s)",
                      p->unknown + p->stale > 0 ? "at least " : "", p->lag_records,
                      p->lag_records == 1 ? "" : "s", time);
}

static void add_pace(const Kvorum__MirrorStatus *m, const struct cli_copy_progress *p,
                     struct kb_buf *ret)
{
    char time[32];
    int64_t left_ms = cli_mirror_time_left_ms(m, p);
    if (p->lag_records == 0 || cli_copy_percent(p) < 0)
        return;
    if (p->unsized == 0)
        kb_buf_printf(ret, ", %s left", CLI_BYTES_TEXT((uint64_t)p->lag_bytes));
    if (m->bytes_per_s > 0)
        kb_buf_printf(ret, ", %s/s", CLI_BYTES_TEXT(m->bytes_per_s));
    cli_duration_text(left_ms, time);
    if (left_ms >= 1000)
        kb_buf_printf(ret, ", about %s to go", time);
    if (p->unsized > 0)
        kb_buf_append_str(ret, "; the progress counts offsets, because the source has not reported "
                               "its sizes");
}

void cli_words_mirror(const Kvorum__MirrorStatus *m, struct kb_buf *ret)
{
    const struct cli_copy_progress p = cli_mirror_progress(m);
    size_t topics = cli_mirror_read_only_topics(m);
    kb_buf_append_str(ret, "mirror ");
    kw_escape_controls(kw_str_of(m->name), ret);
    kb_buf_printf(ret, ": %s", cli_mirror_state(m));
    if (cli_mirror_not_copied(m) > 0)
        kb_buf_printf(ret, " (not copied: at least %" PRId64 ")", cli_mirror_not_copied(m));
    if (topics == 0)
        return;
    kb_buf_append_str(ret, "  ");
    if (cli_copy_percent(&p) >= 0) {
        cli_progress_bar(cli_copy_percent(&p), ret);
        kb_buf_append_str(ret, " of ");
    }
    kb_buf_printf(ret, "%zu topic%s, ", topics, topics == 1 ? "" : "s");
    cli_words_lag(&p, ret);
    add_pace(m, &p, ret);
    if (cli_mirror_skipped_topics(m) > 0)
        kb_buf_printf(ret, "; %u skipped", cli_mirror_skipped_topics(m));
}

/* As an argument of --topics. A dot is the only special character that a topic's name can have. */
static char *pattern_of(const char *topic)
{
    struct kb_buf pattern = {0};
    for (; *topic != '\0'; topic++)
        kb_buf_printf(&pattern, *topic == '.' ? "[%c]" : "%c", *topic);
    kb_buf_append(&pattern, "", 1);
    return (char *)pattern.data;
}

enum { RESUME = 1, RECOPY = 2, DELETE = 4, SKIP = 8 };

/* The last row is for other reasons. */
static const struct remedy {
    const char *reason;
    const char *first; /* a sentence */
    unsigned commands; /* besides failover */
} remedies[] = {
    {"records_deleted", "", SKIP | RECOPY},
    {"recreated", "", RECOPY},
    {"truncated", "", RECOPY},
    {"diverged", "", RECOPY},
    {"tombstones_lost", "Raise delete.retention.ms on the source.\n", RECOPY},
    {"old_format", "Use MirrorMaker, or delete those records on the source.\n", RECOPY},
    {"batch_too_large", "Use MirrorMaker, or delete those records on the source.\n", RECOPY},
    /* With these two, recopy would discard what may be the only copy. */
    {"deleted", "", RESUME | DELETE},
    {"cluster_changed", "Check what runs at the source's address.\n", RESUME},
    {NULL, "", RESUME | RECOPY},
};

void cli_words_remedy(const char *mirror, const char *topic, const char *reason, struct kb_buf *ret)
{
    const struct remedy *r = remedies;
    while (r->reason != NULL && strcmp(r->reason, reason) != 0)
        r++;
    kb_buf_append_str(ret, r->first);
    char *pattern = pattern_of(topic);
    if ((r->commands & RESUME) != 0)
        kb_buf_printf(ret, "To try again: %s\n",
                      KW_COMMAND("kvorum mirror resume %s --topics %s", mirror, pattern));
    kb_buf_printf(ret, "To keep the copy and make it writable: %s",
                  KW_COMMAND("kvorum mirror failover %s --topics %s", mirror, pattern));
    if ((r->commands & SKIP) != 0)
        kb_buf_printf(
            ret,
            "\nTo delete the copy's older records and continue at the source's start, "
            "now and in future: %s",
            KW_COMMAND("kvorum mirror resume %s --skip-deleted --topics %s", mirror, pattern));
    (void)kb_free(pattern);
    if ((r->commands & RECOPY) != 0)
        kb_buf_printf(ret,
                      "\nTo copy the topic again, and lose the records that only the copy has: %s",
                      KW_COMMAND("kvorum mirror recopy %s %s", mirror, topic));
    if ((r->commands & DELETE) != 0)
        kb_buf_printf(ret, "\nTo delete the copy, which may be the only one: %s",
                      KW_COMMAND("kvorum topic rm %s", topic));
}

static void describe_first_halt(const Kvorum__MirrorStatus *m, struct kb_buf *ret)
{
    for (size_t i = 0; i < m->n_topics; i++) {
        const Kvorum__MirrorTopicStatus *t = m->topics[i];
        for (size_t k = 0; k < t->n_partitions; k++) {
            const Kvorum__MirrorPartitionStatus *p = t->partitions[k];
            if (p->halt_reason == NULL)
                continue;
            kb_buf_printf(ret, " (%s-%d: %s)", t->name, p->index, p->halt_reason);
            return;
        }
    }
}

/* The offsets wait for a topic that is halted or skipped, so time will not release them. */
static bool are_offsets_frozen(const Kvorum__MirrorStatus *m)
{
    const Kvorum__MirrorSyncStatus *s = m->sync;
    if (s->offsets_held == NULL || s->offsets_held->name == NULL)
        return false;
    for (size_t i = 0; i < s->n_skipped_topics; i++) {
        if (kw_str_is(kw_str_of(s->skipped_topics[i]->name), s->offsets_held->name))
            return true;
    }
    const Kvorum__MirrorTopicStatus *t = cli_mirror_topic(m, s->offsets_held->name);
    return t != NULL && cli_topic_progress(t).halted > 0;
}

static void warn_of_groups(const Kvorum__MirrorStatus *m, json_t *list)
{
    const Kvorum__MirrorSyncStatus *s = m->sync;
    const char *name = m->name;
    enum { MINUTE_MS = 60000, HELD_MINUTES_MIN = 5 };
    struct kb_buf text = {0};
    if (s->skipped_groups_count > 0)
        kb_buf_printf(&text, "mirror %s skips %u group%s. See: %s", name, s->skipped_groups_count,
                      s->skipped_groups_count == 1 ? "" : "s",
                      KW_COMMAND("kvorum mirror status %s", name));
    cli_sentence_add(list, &text);
    if (are_offsets_frozen(m))
        kb_buf_printf(&text,
                      "the offsets of all groups of mirror %s are frozen until topic %s is copied, "
                      "so applications would repeat work after a failover. See: %s",
                      name, s->offsets_held->name, KW_COMMAND("kvorum mirror status %s", name));
    else if (s->offsets_held_ms / MINUTE_MS >= HELD_MINUTES_MIN)
        kb_buf_printf(
            &text,
            "the group offsets of mirror %s have waited %llu minutes for their records. See: %s",
            name, (unsigned long long)(s->offsets_held_ms / MINUTE_MS),
            KW_COMMAND("kvorum mirror status %s", name));
    cli_sentence_add(list, &text);
}

static void warn_of_mirror(const Kvorum__MirrorStatus *m, json_t *list)
{
    const struct cli_copy_progress p = cli_mirror_progress(m);
    const char *error = cli_mirror_error(m);
    struct kb_buf text = {0};
    if (m->phase == CLI_MIRROR_ENDED)
        return;
    if (p.halted > 0) {
        kb_buf_printf(&text, "mirror %s has halted %zu partition%s", m->name, p.halted,
                      p.halted == 1 ? "" : "s");
        describe_first_halt(m, &text);
        kb_buf_printf(&text, ". For the remedy, see: %s",
                      KW_COMMAND("kvorum mirror status %s", m->name));
    }
    cli_sentence_add(list, &text);
    if (error != NULL)
        kb_buf_printf(&text, "mirror %s is retrying (%s). See: %s", m->name, error,
                      KW_COMMAND("kvorum mirror status %s", m->name));
    else if (m->reversal == CLI_REVERSAL_PREPARING)
        kb_buf_printf(&text,
                      "the reversal of mirror %s is unfinished, and its topics refuse writes. "
                      "Repeat it on the other cluster: %s",
                      m->name, KW_COMMAND("kvorum mirror reverse %s", m->name));
    else if (m->paused)
        kb_buf_printf(&text, "mirror %s is paused. To continue: %s", m->name,
                      KW_COMMAND("kvorum mirror resume %s", m->name));
    cli_sentence_add(list, &text);
    if (m->sync != NULL && m->sync->skipped_topics_count > 0)
        kb_buf_printf(&text, "mirror %s skips %u topic%s. See: %s", m->name,
                      m->sync->skipped_topics_count, m->sync->skipped_topics_count == 1 ? "" : "s",
                      KW_COMMAND("kvorum mirror status %s", m->name));
    cli_sentence_add(list, &text);
    if (cli_mirror_late_topics(m) > 0)
        kb_buf_printf(&text,
                      "the source of mirror %s has got records or commits for %u promoted "
                      "topic%s. See: %s",
                      m->name, cli_mirror_late_topics(m), cli_mirror_late_topics(m) == 1 ? "" : "s",
                      KW_COMMAND("kvorum mirror status %s", m->name));
    cli_sentence_add(list, &text);
    if (m->sync != NULL && m->sync->access != NULL && m->sync->access->revoked_count > 0)
        kb_buf_printf(&text,
                      "the source of mirror %s has revoked access to topics that are still "
                      "copied, but this cluster has not. See: %s",
                      m->name, KW_COMMAND("kvorum mirror status %s", m->name));
    cli_sentence_add(list, &text);
    if (m->sync != NULL)
        warn_of_groups(m, list);
}

void cli_mirrors_warn(const struct cli_cluster *c, json_t *list)
{
    for (size_t i = 0; c->mirrors != NULL && i < c->mirrors->n_mirrors; i++)
        warn_of_mirror(c->mirrors->mirrors[i], list);
}
