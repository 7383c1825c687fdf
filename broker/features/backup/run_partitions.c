/* Polls the leaders until each partition is saved or given up. A request names the partitions that
 * the image gives to that broker, so one whose leader has changed is simply asked for elsewhere. */
#include "broker/features/backup/run_private.h"
#include "proto/base/mutant.h"

enum {
    WINDOW = 4096, /* unfinished partitions that are looked at */
    REQUEST_PARTITIONS = 512,
};

struct leader {
    int32_t id; /* -1 stands for the partitions without one */
    struct backup_run *run;
    bool is_asked;
    struct backup_run_partition *asked[REQUEST_PARTITIONS];
    size_t count;
};

struct backup_leaders {
    struct kb_map by_id;
    struct backup_run_partition **unfinished;
    size_t unfinished_count;
};

void backup_run_free_leaders(struct backup_run *r)
{
    if (r->leaders != NULL)
        kb_map_release(&r->leaders->by_id);
}

/* ---- the list ---- */

static void add_topic(struct backup_run *r, const struct meta_topic *from)
{
    struct backup_run_topic *t = &r->topics[r->topics_count++];
    const Kvorum__BackupTopic *old = r->previous != NULL
                                         ? backup_index_topic(r->previous->contents, from->name)
                                         : NULL;
    if (old != NULL && memcmp(old->topic_id.data, from->id.bytes, sizeof(from->id.bytes)) != 0 &&
        !KB_MUTANT("backup-reuses-deleted-topic"))
        old = NULL;
    t->id = from->id;
    t->name = kb_arena_printf(&r->task.arena, "%s", from->name);
    t->count = from->partitions_count;
    t->partitions = kb_arena_new_array(&r->task.arena, struct backup_run_partition, t->count);
    for (size_t i = 0; i < t->count; i++) {
        t->partitions[i] = (struct backup_run_partition){
            .topic = t,
            .index = (int32_t)i,
            .previous = old != NULL && i < old->n_partitions ? old->partitions[i] : NULL};
        r->leaders->unfinished[r->leaders->unfinished_count++] = &t->partitions[i];
    }
    r->partitions += (uint32_t)t->count;
}

static void list_partitions(struct backup_run *r)
{
    const struct meta_image *image = r->task.node->image;
    r->progress_ms = node_now(r->task.node);
    r->leaders = kb_arena_new(&r->task.arena, struct backup_leaders);
    r->leaders->unfinished = kb_arena_calloc(&r->task.arena, meta_image_partitions_count(image),
                                             sizeof(void *));
    r->topics = kb_arena_new_array(&r->task.arena, struct backup_run_topic,
                                   meta_image_topics_count(image));
    for (size_t i = 0; i < meta_image_topics_count(image); i++) {
        if (backup_includes(meta_image_topic_at(image, i)))
            add_topic(r, meta_image_topic_at(image, i));
    }
}

/* ---- responses ---- */

static void set_result(struct backup_run *r, struct backup_run_partition *p,
                       const Kvorum__BackupPartition *result)
{
    struct kb_buf packed = {0};
    ProtobufCMessage *copy = NULL;
    (void)kc_pack(&packed, &result->base);
    int unpacked = kc_unpack(result->base.descriptor, &r->task.arena,
                             kb_view_of(packed.data, packed.size), packed.size, &copy);
    KB_ASSERT(unpacked == 0);
    kb_buf_release(&packed);
    p->result = (Kvorum__BackupPartition *)copy;
    r->pending_bytes -= p->pending_bytes;
    p->pending_bytes = 0;
    r->partitions_done++;
    r->progress_ms = node_now(r->task.node);
}

static void give_up(struct backup_run *r, struct backup_run_partition *p, const char *why)
{
    Kvorum__BackupPartition missing = KVORUM__BACKUP_PARTITION__INIT;
    if (!KB_MUTANT("backup-hides-missing-partition"))
        missing.has_missing = missing.missing = true;
    p->why_missing = kb_arena_printf(&r->task.arena, "%s", why);
    set_result(r, p, &missing);
}

static void take_failure(struct backup_run *r, const struct leader *l,
                         struct backup_run_partition *p, int32_t error, const char *message)
{
    const char *why = message != NULL ? message : "its leader sent an invalid response";
    bool bucket = error == KW_KAFKA_STORAGE_ERROR;
    if (error == KW_INVALID_CONFIG)
        backup_run_fail(r, "broker %d has no bucket. " META_BACKUP_SET_BUCKET, l->id);
    /* A leader reports a failure of the bucket only after it has waited itself. */
    if (!backup_run_note_failure(r, p->topic->name, p->index, why, &p->retry,
                                 bucket ? 0 : BACKUP_TIMEOUT_MS))
        return;
    if (!bucket)
        give_up(r, p, why);
    else if (node_now(r->task.node) >= r->progress_ms + BACKUP_BUCKET_TIMEOUT_MS)
        backup_run_fail(r, "broker %d cannot store %s-%d: %s", l->id, p->topic->name, p->index,
                        why);
}

static void take_report(struct backup_run *r, const struct leader *l,
                        struct backup_run_partition *p,
                        const Kvorum__BackupPeerResponse__Partition *report)
{
    if (report->uploaded_bytes > p->uploaded_bytes) {
        r->totals.uploaded_bytes += report->uploaded_bytes - p->uploaded_bytes;
        r->progress_ms = node_now(r->task.node);
    }
    r->pending_bytes = r->pending_bytes - p->pending_bytes + report->pending_bytes;
    p->uploaded_bytes = report->uploaded_bytes;
    p->pending_bytes = report->pending_bytes;
    if (report->saved != NULL && backup_partition_is_valid(report->saved)) {
        p->pins = kb_view_of(kb_arena_memdup(&r->task.arena, report->pins.data, report->pins.len),
                             report->pins.len);
        if (report->error == KW_CORRUPT_MESSAGE && report->message != NULL)
            p->why_missing = kb_arena_printf(&r->task.arena, "%s", report->message);
        set_result(r, p, report->saved);
    } else if (report->saved != NULL || report->error != KW_NONE) {
        take_failure(r, l, p, report->error, report->message);
    } else {
        if (report->message != NULL) /* the partition's leader is still retrying */
            (void)backup_run_note_failure(r, p->topic->name, p->index, report->message, &p->retry,
                                          0);
        node_retry_reset(r->task.node, &p->retry);
    }
}

static void on_response(void *arg, const Kvorum__BackupPeerResponse *response)
{
    struct leader *l = arg;
    struct backup_run *r = l->run;
    for (size_t i = 0; i < l->count; i++) {
        l->asked[i]->is_asked = false;
        if (response->error == KW_NONE && response->n_partitions == l->count)
            take_report(r, l, l->asked[i], response->partitions[i]);
        else
            take_failure(r, l, l->asked[i], response->error, response->message);
    }
    l->count = 0;
    l->is_asked = false;
}

/* ---- requests ---- */

static void assign(struct backup_run *r, struct backup_run_partition *p)
{
    const struct meta_partition *m = meta_image_partition(r->task.node->image, &p->topic->id,
                                                          p->index);
    if (m == NULL) {
        give_up(r, p, "its topic was deleted during the backup");
        return;
    }
    struct leader *l = kb_map_get(&r->leaders->by_id, (uint32_t)m->leader);
    if (l == NULL) {
        l = kb_arena_new(&r->task.arena, struct leader);
        l->id = m->leader;
        l->run = r;
        (void)kb_map_put(&r->leaders->by_id, (uint32_t)m->leader, l);
    }
    if (!l->is_asked && l->count < REQUEST_PARTITIONS) {
        l->asked[l->count++] = p;
        p->is_asked = true;
    }
}

static void ask(struct backup_run *r, struct leader *l)
{
    Kvorum__BackupPeerRequest q = backup_run_request(r);
    Kvorum__BackupPeerRequest__Partition *pointers[REQUEST_PARTITIONS];
    struct item {
        Kvorum__BackupPeerRequest__Partition partition;
        Kvorum__BackupPartition previous;
    } *items = kb_new_array(struct item, l->count);
    for (size_t i = 0; i < l->count; i++) {
        const struct backup_run_partition *p = l->asked[i];
        Kvorum__BackupPeerRequest__Partition *to = pointers[i] = &items[i].partition;
        kvorum__backup_peer_request__partition__init(to);
        KC_SET(to, topic_id, kc_uuid_field(&p->topic->id));
        KC_SET(to, partition, p->index);
        if (p->previous == NULL)
            continue;
        items[i].previous = *p->previous;
        items[i].previous.n_tiered_epochs = items[i].previous.n_tiered_epoch_starts = 0;
        to->previous = &items[i].previous;
    }
    q.partitions = pointers;
    q.n_partitions = l->count;
    l->is_asked = true;
    backup_call_send(&r->requests, l->id, &q, on_response, l);
    (void)kb_free(items);
}

bool backup_run_save_partitions(struct backup_run *r)
{
    struct leader *l = NULL;
    size_t kept = 0;
    if (r->leaders == NULL)
        list_partitions(r);
    struct backup_leaders *all = r->leaders;
    for (size_t i = 0; i < all->unfinished_count; i++) {
        struct backup_run_partition *p = all->unfinished[i];
        if (p->result == NULL && !p->is_asked && kept < WINDOW)
            assign(r, p);
        if (p->result == NULL)
            all->unfinished[kept++] = p;
    }
    all->unfinished_count = kept;
    for (size_t cursor = 0; (l = kb_map_next(&all->by_id, &cursor, NULL)) != NULL;) {
        if (!l->is_asked && l->count > 0)
            ask(r, l);
    }
    return kept == 0;
}
