/* Reads the offsets of all groups from their coordinators, and then those of share groups. */
#include "broker/features/backup/run_private.h"
#include "broker/node/share/admin_task.h"
#include "broker/node/share/share.h"
#include "coordinator/groups/mirrored.h"
#include "proto/base/quote.h"

static struct kw_str copy_id(struct backup_run *r, const Kvorum__BackupGroup *g)
{
    return (struct kw_str){
        kb_arena_strndup(&r->task.arena, g->id.len > 0 ? (char *)g->id.data : "", g->id.len),
        (int32_t)g->id.len};
}

static void take_groups(struct backup_run *r, struct backup_shard *s,
                        const Kvorum__BackupPeerResponse *response)
{
    for (size_t i = 0; i < response->n_groups; i++) {
        const Kvorum__BackupGroup *g = response->groups[i];
        if (g->share) {
            *NODE_PUSH(&r->task.arena, r->share_groups, r->share_count) = copy_id(r, g);
        } else {
            backup_pack_group(&r->index, g);
            r->totals.groups++;
        }
    }
    node_retry_reset(r->task.node, &s->retry);
    s->finished = !response->more_groups;
    if (response->n_groups > 0)
        s->after = copy_id(r, response->groups[response->n_groups - 1]);
}

static void ask(struct backup_run *r, struct backup_shard *s)
{
    Kvorum__BackupPeerRequest q = backup_run_request(r);
    Kvorum__BackupPeerRequest__Groups groups = KVORUM__BACKUP_PEER_REQUEST__GROUPS__INIT;
    KC_SET(&groups, shard, s->index);
    groups.has_after = s->after.data != NULL;
    groups.after = (ProtobufCBinaryData){(size_t)s->after.size, (uint8_t *)kc_str(s->after.data)};
    q.groups = &groups;
    backup_shard_send(s, &q);
}

bool backup_run_read_groups(struct backup_run *r)
{
    static const struct backup_shard_step step = {NODE_OFFSETS_TOPIC, ask, take_groups};
    return backup_run_ask_shards(r, &step);
}

/* ---- share groups ---- */

static void add_share_group(struct backup_run *r, struct kw_str id,
                            const struct node_share_offset *summary, size_t count)
{
    struct kb_arena arena;
    kb_arena_init(&arena, SIZE_MAX / 2);
    struct group_mirrored_offset *offsets = kb_arena_new_array(&arena, struct group_mirrored_offset,
                                                               count);
    struct group_mirrored g = {.id = id, .share = true, .offsets = offsets};
    for (size_t i = 0; i < count; i++) {
        if (summary[i].start_offset >= 0)
            offsets[g.offsets_count++] = (struct group_mirrored_offset){
                summary[i].topic_id, summary[i].partition, summary[i].start_offset, KW_STR("")};
    }
    if (g.offsets_count > 0) {
        backup_pack_group(&r->index, backup_group_new(&g, &arena));
        r->totals.groups++;
    }
    kb_arena_release(&arena);
}

static void on_summary(void *arg, enum kw_error error, const struct node_share_offset *summary,
                       size_t summary_count)
{
    struct backup_run *r = arg;
    const struct kw_str id = r->share_groups[r->share_count - 1];
    if (error == KW_NONE) {
        add_share_group(r, id, summary, summary_count);
        r->share_count--;
        (void)backup_run_read_share_groups(r);
        return;
    }
    /* All groups share the timeout, since each attempt takes seconds. */
    char *why = kb_asprintf("the coordinator of share group %s is not available",
                            KB_QUOTE(id.data));
    if (backup_run_note_failure(r, NODE_SHARE_STATE_TOPIC, -1, why, &r->task.retry,
                                BACKUP_TIMEOUT_MS)) {
        backup_run_add_missing(r, NODE_SHARE_STATE_TOPIC, -1, why);
        r->share_count--;
    }
    (void)kb_free(why);
}

bool backup_run_read_share_groups(struct backup_run *r)
{
    if (r->share_count > 0)
        node_share_admin_call(
            &r->task,
            (struct node_share_admin_op){NODE_SHARE_SUMMARIZE, r->share_groups[r->share_count - 1]},
            on_summary, r);
    return r->share_count == 0;
}
