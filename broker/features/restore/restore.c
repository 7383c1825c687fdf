/* Follows the image: while a restore runs, this broker downloads what it leads, and may drive it.
 */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/features/restore/private.h"
#include "coordinator/metadata/tier/tier.h"

static const struct node_retry_policy retry_policy = {.pause_ms = 100, .pause_ms_max = 3200};

/* ---- failures ---- */

void restore_failed(struct node *n, struct restore_attempts *t, bool lasting, const char *format,
                    ...)
{
    char text[RESTORE_TEXT_BYTES];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    for (char *at = text; *at != '\0'; at++) { /* as the controller will record it */
        if (*at < ' ' || *at > '~')
            *at = '?';
    }
    if (t->retry.failures == 0)
        t->lasting_failures = 0;
    bool changed = t->retry.error != NULL && strcmp(text, t->retry.error) != 0;
    t->changed_texts = changed ? t->changed_texts + 1 : 0;
    t->lasting_failures = lasting ? t->lasting_failures + 1 : 0;
    (void)node_retry_failed(n, &t->retry, &retry_policy, "%s", text);
}

struct meta_restore_problem restore_problem_of(const struct restore_attempts *t)
{
    if (t->retry.failures < RESTORE_FAILURES_SHOWN)
        return (struct meta_restore_problem){0};
    return (struct meta_restore_problem){t->retry.error,
                                         t->lasting_failures >= RESTORE_FAILURES_SHOWN};
}

bool restore_problem_is_news(const struct restore_attempts *t, struct meta_restore_problem recorded)
{
    struct meta_restore_problem now = restore_problem_of(t);
    if (now.text == NULL || recorded.text == NULL)
        return now.text != recorded.text;
    bool keeps_changing = !now.lasting && t->changed_texts > 1;
    return now.lasting != recorded.lasting ||
           (!keeps_changing && strcmp(now.text, recorded.text) != 0);
}

/* ---- the index ---- */

static int id_order(const void *left, const void *right)
{
    const Kvorum__BackupTopic *a = *(const Kvorum__BackupTopic *const *)left;
    const Kvorum__BackupTopic *b = *(const Kvorum__BackupTopic *const *)right;
    return memcmp(a->topic_id.data, b->topic_id.data, sizeof(struct kb_uuid));
}

static void on_index(void *arg, enum kw_error error, const char *why, struct backup_index *index)
{
    struct node_restores *all = arg;
    if (error != KW_NONE) {
        restore_failed(all->task.node, &all->load_attempts, error != KW_KAFKA_STORAGE_ERROR, "%s",
                       why);
        return;
    }
    size_t count = index->contents->n_topics;
    node_retry_reset(all->task.node, &all->load_attempts.retry);
    all->index = index;
    all->topics_by_id = kb_new_array(const Kvorum__BackupTopic *, count + 1);
    for (size_t i = 0; i < count; i++)
        all->topics_by_id[i] = index->contents->topics[i];
    qsort(all->topics_by_id, count, sizeof(void *), id_order);
    node_task_wake(&all->task);
}

static void on_stored_index(void *arg, enum kw_error error, const char *why,
                            struct backup_index *index)
{
    struct node_restores *all = arg;
    const struct meta_restore *r = restore_of(all);
    if (error == KW_NONE && r != NULL)
        restore_move_ends(&all->loader, index, &r->options, on_index, all);
    else
        on_index(all, error, why, index);
}

const Kvorum__BackupIndex *restore_index(struct node_restores *all)
{
    struct node *n = all->task.node;
    const struct meta_restore *r = restore_of(all);
    struct meta_backup_id id;
    if (all->index != NULL)
        return all->index->contents;
    if (r == NULL || !node_task_is_idle(&all->loader) ||
        !node_retry_is_due(n, &all->load_attempts.retry))
        return NULL;
    if (kb_bucket_name(n->env) == NULL)
        restore_failed(n, &all->load_attempts, false,
                       "Broker %d has no bucket. Configure it, and restart the broker.",
                       n->config.node_id);
    else if (meta_backup_id_parse(r->options.backup, 0, &id) < 0)
        restore_failed(n, &all->load_attempts, true, "The backup's id is invalid.");
    else
        node_backup_load(&all->loader, id, on_stored_index, all);
    return NULL;
}

const Kvorum__BackupTopic *restore_source_topic(const struct node_restores *all,
                                                const struct kb_uuid *source_id)
{
    const Kvorum__BackupTopic wanted = {.topic_id = kc_uuid_field(source_id)};
    const Kvorum__BackupTopic *key = &wanted;
    const Kvorum__BackupTopic *const *found =
        bsearch(&key, all->topics_by_id, all->index->contents->n_topics, sizeof(void *), id_order);
    return found != NULL ? *found : NULL;
}

/* ---- its life ---- */

const struct meta_restore *restore_of(const struct node_restores *all)
{
    const struct meta_restore *r = meta_restore_running(all->task.node->image);
    return r != NULL && r->id == all->id ? r : NULL;
}

static void on_tick(struct node_task *t)
{
    struct node_restores *all = (struct node_restores *)t;
    struct node *n = all->task.node;
    if (restore_of(all) == NULL) {
        node_restores_stop(n);
        node_restores_leadership_changed(n); /* the next one may have begun */
        return;
    }
    if (meta_bucket_broker(n->image) != n->config.node_id)
        all->driver = restore_driver_free(all->driver);
    else if (all->driver == NULL)
        all->driver = restore_driver_new(all);
    restore_downloads_run(all);
}

void node_restores_leadership_changed(struct node *n)
{
    const struct meta_restore *r = n->image != NULL ? meta_restore_running(n->image) : NULL;
    if (n->restores == NULL && r != NULL && !n->freeing && !node_partitions_closing(n)) {
        n->restores = kb_new(struct node_restores);
        n->restores->id = r->id;
        node_task_init(&n->restores->task, n);
        node_task_init(&n->restores->reporter, n);
        node_task_init(&n->restores->loader, n);
        node_task_poll(&n->restores->task, on_tick);
        node_task_wake(&n->restores->task);
    }
    if (n->restores != NULL)
        n->restores->image_changed = true;
}

void node_restores_applied(struct node *n, const struct meta_delta *delta)
{
    if (delta->all || delta->restores || delta->partitions_count > 0)
        node_restores_leadership_changed(n);
}

void node_restores_stop(struct node *n)
{
    struct node_restores *all = n->restores;
    if (all == NULL)
        return;
    (void)restore_driver_free(all->driver);
    restore_downloads_free(all);
    node_task_release(&all->loader);
    node_retry_reset(all->task.node, &all->load_attempts.retry);
    (void)kb_free(all->topics_by_id);
    (void)backup_index_unref(all->index);
    node_task_release(&all->reporter);
    node_task_release(&all->task);
    n->restores = kb_free(all);
}
