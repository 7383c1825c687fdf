#include "broker/node/backup/backup.h"

#include "broker/node/backup/private.h"
#include "coordinator/metadata/features.h"
#include "coordinator/metadata/bucket/tier.h"

struct node_backups *node_backups_of(struct node *n)
{
    if (n->backups == NULL)
        n->backups = kb_new(struct node_backups);
    return n->backups;
}

static bool is_ready(const struct node *n)
{
    return kb_bucket_name(n->env) != NULL && n->caught_up &&
           meta_kvorum_at_least(n->image, META_KVORUM_V8) &&
           (n->backups == NULL || !n->backups->stopped);
}

static bool coordinates(const struct node *n)
{
    return meta_bucket_broker(n->image) == n->config.node_id && !n->fenced;
}

static void resign(struct node *n)
{
    backup_run_free(n);
    backup_duties_free(n);
    backup_sweep_free(n);
    backup_scrub_free(n);
    backup_damage_free(n);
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
    backup_saves_tick(n, now_ms);
    if (!coordinates(n)) {
        resign(n);
        return;
    }
    backup_run_tick(n, now_ms);
    backup_sweep_tick(n, now_ms);
    backup_duties_tick(n, now_ms);
    if (meta_kvorum_at_least(n->image, META_KVORUM_V9)) {
        backup_scrub_tick(n, now_ms);
        backup_damage_tick(n, now_ms);
    }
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

struct kb_bucket_call *backup_put(struct node *n, const char *key, struct kb_buf *bytes,
                                  kb_bucket_fn *fn, void *arg)
{
    struct kb_chain chain = {0};
    struct kb_block *block = kb_block_copy(bytes->data, bytes->size);
    block->budget = &n->answer_budget;
    kb_budget_charge(block->budget, block->capacity);
    kb_chain_add_block(&chain, block, 0, bytes->size);
    (void)kb_block_unref(block);
    kb_buf_release(bytes);
    return kb_bucket_put(n->env, key, &chain, fn, arg);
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
