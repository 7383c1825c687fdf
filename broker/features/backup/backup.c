#include "broker/features/backup/backup.h"

#include "broker/features/backup/private.h"
#include "broker/node/quorum/freshness.h"
#include "coordinator/metadata/tier/tier.h"

struct node_backups *node_backups_of(struct node *n)
{
    if (n->backups == NULL)
        n->backups = kb_new(struct node_backups);
    return n->backups;
}

static bool is_ready(const struct node *n)
{
    return kb_bucket_name(n->env) != NULL && node_image_is(n, NODE_IMAGE_CAUGHT_UP) &&
           (n->backups == NULL || !n->backups->stopped);
}

static bool coordinates(const struct node *n)
{
    return meta_bucket_broker(n->image) == n->config.node_id && !n->fenced;
}

static void resign(struct node *n)
{
    node_task_release(&n->backups->coordinator.task);
    n->backups->coordinator = (struct backup_coordinator){0};
}

void node_backups_tick(struct node *n, uint64_t now_ms)
{
    if (!is_ready(n))
        return;
    if (node_backups_of(n)->bootstrap_id != meta_bucket_folder(n->image)) {
        n->backups->bootstrap_id = meta_bucket_folder(n->image);
        resign(n);
        backup_saves_free(n);
    }
    backup_saves_match(n);
    if (!coordinates(n)) {
        resign(n);
        return;
    }
    struct backup_coordinator *c = &n->backups->coordinator;
    if (c->task.node == NULL) {
        node_task_init(&c->task, n);
        backup_sweep_start(c);
        backup_duties_start(c);
        backup_scrub_start(c);
        backup_damage_start(c);
    }
    backup_run_match(c);
}

struct node_backup_report node_backup_report(struct node *n)
{
    struct node_backup_report report = {0};
    if (!is_ready(n) || !coordinates(n))
        return report;
    (void)node_backups_of(n);
    backup_run_report(n, &report);
    backup_sweep_report(n, &report);
    backup_duties_report(n, &report);
    return report;
}

void node_backups_stop(struct node *n)
{
    if (kb_bucket_name(n->env) == NULL)
        return;
    node_backups_of(n)->stopped = true;
    resign(n);
    backup_saves_free(n);
}

void node_backups_free(struct node *n)
{
    if (n->backups == NULL)
        return;
    resign(n);
    backup_saves_free(n);
    node_backup_catalog_free(n);
    n->backups = kb_free(n->backups);
}

void backup_put(struct node_task *t, const char *key, struct kb_buf *bytes, kb_bucket_fn *fn,
                void *arg)
{
    struct kb_chain chain = {0};
    struct kb_block *block = kb_block_copy(bytes->data, bytes->size);
    kb_block_charge(block, &t->node->background_budget);
    kb_chain_add_block(&chain, block, 0, bytes->size);
    (void)kb_block_unref(block);
    kb_buf_release(bytes);
    node_task_put(t, key, &chain, fn, arg);
}

void backup_pack_group(struct kb_buf *to, const Kvorum__BackupGroup *g)
{
    Kvorum__BackupIndex part = KVORUM__BACKUP_INDEX__INIT;
    Kvorum__BackupGroup copy = *g;
    Kvorum__BackupGroup *groups[] = {&copy};
    part.groups = groups;
    part.n_groups = 1;
    (void)kc_pack(to, &part.base);
}
