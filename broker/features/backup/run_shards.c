/* Asks the leader of each partition of a coordinator's topic until it has nothing more to say, or
 * the backup goes on without it. */
#include "broker/features/backup/run_private.h"

enum { CALLS_MAX = 16 };

void backup_run_shard_failed(struct backup_run *r, const char *topic, struct backup_shard *s,
                             const char *why)
{
    s->finished = backup_run_note_failure(r, topic, s->index, why, &s->retry, BACKUP_TIMEOUT_MS);
    if (s->finished)
        backup_run_add_missing(r, topic, s->index, why);
}

static void on_response(void *arg, const Kvorum__BackupPeerResponse *response)
{
    struct backup_shard *s = arg;
    s->is_asked = false;
    if (response->error == KW_NONE)
        s->step->take(s->run, s, response);
    else
        backup_run_shard_failed(s->run, s->step->topic, s,
                                response->message != NULL ? response->message : "");
}

void backup_shard_send(struct backup_shard *s, const Kvorum__BackupPeerRequest *q)
{
    const struct meta_partition *m =
        meta_topic_partition(meta_image_topic(s->run->task.node->image, s->step->topic), s->index);
    s->is_asked = true;
    backup_call_send(&s->run->requests, m != NULL ? m->leader : -1, q, on_response, s);
}

bool backup_run_ask_shards(struct backup_run *r, const struct backup_shard_step *step)
{
    const struct meta_topic *topic = meta_image_topic(r->task.node->image, step->topic);
    size_t calls = 0;
    bool finished = true;
    if (r->shards_count == 0 && topic != NULL) {
        r->shards_count = topic->partitions_count;
        r->shards = kb_arena_new_array(&r->task.arena, struct backup_shard, r->shards_count);
        for (size_t i = 0; i < r->shards_count; i++)
            r->shards[i] = (struct backup_shard){.run = r, .step = step, .index = (int32_t)i};
    }
    for (size_t i = 0; i < r->shards_count; i++) {
        struct backup_shard *s = &r->shards[i];
        if (!s->finished && !s->is_asked && calls < CALLS_MAX &&
            node_retry_is_due(r->task.node, &s->retry))
            step->ask(r, s);
        calls += s->is_asked;
        finished &= s->finished;
    }
    if (finished)
        r->shards_count = 0;
    return finished;
}
