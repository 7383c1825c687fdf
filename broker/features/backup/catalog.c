#include "broker/features/backup/catalog.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/features/backup/private.h"
#include "broker/features/tier/findings.h"
#include "broker/features/tier/load.h"

enum {
    ATTEMPTS_MAX = 3,    /* for corrupt bytes */
    CACHE_MS = 30000,    /* since the last use */
    SUMMARY_READERS = 8, /* at a time */
};

size_t backup_index_memory_bytes(const struct node *n)
{
    return n->config.memory_max_bytes / 4;
}

int backup_get_result(const struct kb_bucket_result *r)
{
    if (r->status == KB_BUCKET_OK)
        return 0;
    return r->status == KB_BUCKET_NOT_FOUND ? -KB_ENOENT : -KB_EIO;
}

static struct kb_view bytes_of(const struct kb_bucket_result *r)
{
    return kb_view_of(r->block->data, r->block->size);
}

void backup_get_file(struct node_task *t, const struct meta_backup_key *key, kb_bucket_fn *fn,
                     void *arg)
{
    char text[META_BACKUP_KEY_SIZE];
    meta_backup_key_format(key, text);
    size_t size = key->file == META_BACKUP_SUMMARY ? BACKUP_SUMMARY_BYTES_MAX
                                                   : BACKUP_INDEX_BYTES_MAX;
    node_task_get(t, text, 0, (uint32_t)size, fn, arg);
}

/* For a summary from the bucket. */
static void set_maker(const struct node *n, Kvorum__BackupSummary *s)
{
    KC_SET(s, former, meta_backup_is_former(n->image, s->bootstrap_id));
    KC_SET(s, foreign, !s->former);
}

/* Whether the image knows better than the bucket. If the cluster is older than its folder, the
 * later backups there count as another cluster's. */
static bool is_in_image(const struct node *n, struct meta_backup_id id)
{
    if (id.bootstrap_id != meta_bucket_folder(n->image))
        return false;
    return id.sequence <= meta_backup_last_sequence(n->image) &&
           (node_folder_mismatch(n) == NULL || !meta_backup_is_unwritten(n->image, id.sequence));
}

/* ---- listing ---- */

struct summary_reader {
    struct node_backup_list *list;
    struct meta_backup_key key;
    bool busy, has_index;
    unsigned attempts;
};

struct node_backup_list {
    struct node_task task;
    node_backup_list_fn *fn;
    void *arg;
    uint64_t *clusters; /* whose catalogs remain to be listed, from the last one on */
    size_t clusters_count, clusters_capacity;
    struct meta_backup_key *keys; /* of summaries and indexes */
    size_t keys_count, keys_capacity, next_key;
    struct summary_reader readers[SUMMARY_READERS];
    struct kb_arena arena;
    struct node_backup_listing result;
    size_t backups_capacity, unreadable_capacity;
};

static void list_release(struct node_task *t)
{
    struct node_backup_list *l = (struct node_backup_list *)t;
    kb_arena_release(&l->arena);
    (void)kb_free(l->clusters);
    (void)kb_free(l->keys);
    (void)kb_free(l->result.backups);
    (void)kb_free(l->result.unreadable);
}

static void list_fail(struct node_backup_list *l, const char *why)
{
    node_task_complete(&l->task);
    l->fn(l->arg, &(struct node_backup_listing){.error = why});
    (void)node_task_free(l);
}

static void add_backup(struct node_backup_list *l, Kvorum__BackupSummary *s)
{
    kb_array_reserve(l->result.backups, l->result.count, l->backups_capacity);
    l->result.backups[l->result.count++] = s;
}

static int start_order(const void *left, const void *right)
{
    const Kvorum__BackupSummary *a = *(Kvorum__BackupSummary *const *)left;
    const Kvorum__BackupSummary *b = *(Kvorum__BackupSummary *const *)right;
    if (a->started_ms != b->started_ms)
        return a->started_ms < b->started_ms ? -1 : 1;
    return a->sequence != b->sequence ? (a->sequence < b->sequence ? -1 : 1) : strcmp(a->id, b->id);
}

static bool is_listed(const struct node_backup_list *l, uint64_t sequence)
{
    for (size_t i = 0; i < l->result.count; i++) {
        const Kvorum__BackupSummary *s = l->result.backups[i];
        if (s->sequence == sequence && s->bootstrap_id == meta_bucket_folder(l->task.node->image))
            return true;
    }
    return false;
}

static void list_finish(struct node_backup_list *l)
{
    const struct meta_backup *own = NULL;
    size_t count = meta_image_backups(l->task.node->image, &own);
    for (size_t i = 0; i < count; i++) {
        if (!l->arena.failed &&
            (own[i].state != META_BACKUP_FAILED || !is_listed(l, own[i].sequence)))
            add_backup(l, backup_summary_new(l->task.node->image, &own[i], &l->arena));
    }
    if (l->arena.failed) {
        list_fail(l, "it has too many backups for this broker. Raise kvorum.memory.max.bytes");
        return;
    }
    if (l->result.count > 0)
        qsort(l->result.backups, l->result.count, sizeof(void *), start_order);
    node_task_complete(&l->task);
    l->fn(l->arg, &l->result);
    (void)node_task_free(l);
}

int backup_key_order(const void *left, const void *right)
{
    const struct meta_backup_key *a = left;
    const struct meta_backup_key *b = right;
    if (a->id.bootstrap_id != b->id.bootstrap_id)
        return a->id.bootstrap_id < b->id.bootstrap_id ? -1 : 1;
    if (a->id.sequence != b->id.sequence)
        return a->id.sequence < b->id.sequence ? -1 : 1;
    return (int)a->file - (int)b->file;
}

static void on_summary(void *arg, const struct kb_bucket_result *r);

/* A delayed write can bring back the summary of a removed backup, but then its index is gone. A
 * former backup without an index is being removed, and the operator may have to repeat that. */
static bool take_summary_key(struct node_backup_list *l, struct summary_reader *rd)
{
    while (l->next_key < l->keys_count) {
        rd->key = l->keys[l->next_key++];
        const struct meta_backup_key index = {.id = rd->key.id, .file = META_BACKUP_INDEX};
        rd->has_index = l->next_key < l->keys_count &&
                        backup_key_order(&l->keys[l->next_key], &index) == 0;
        if (rd->key.file == META_BACKUP_SUMMARY && !is_in_image(l->task.node, rd->key.id) &&
            (rd->has_index || meta_backup_is_former(l->task.node->image, rd->key.id.bootstrap_id)))
            return true;
    }
    return false;
}

static void read_summaries(struct node_backup_list *l)
{
    for (size_t i = 0; i < SUMMARY_READERS; i++) {
        struct summary_reader *rd = &l->readers[i];
        if (!rd->busy && take_summary_key(l, rd)) {
            rd->list = l;
            rd->attempts = 1;
            rd->busy = true;
            backup_get_file(&l->task, &rd->key, on_summary, rd);
        }
    }
    if (node_task_is_idle(&l->task))
        list_finish(l);
}

static void on_summary(void *arg, const struct kb_bucket_result *r)
{
    struct summary_reader *rd = arg;
    struct node_backup_list *l = rd->list;
    Kvorum__BackupSummary *s = NULL;
    char id[META_BACKUP_ID_SIZE];
    int result = backup_get_result(r);
    rd->busy = false;
    if (result == 0)
        result = backup_summary_parse(bytes_of(r), rd->key.id, &l->arena, &s);
    if (result == -KB_EIO) {
        list_fail(l, r->why);
        return;
    }
    if (result == 0) {
        set_maker(l->task.node, s);
        s->state = rd->has_index ? s->state : META_BACKUP_REMOVING;
        add_backup(l, s);
    } else if (result == -KB_ECORRUPT && rd->attempts++ < ATTEMPTS_MAX) {
        rd->busy = true;
        backup_get_file(&l->task, &rd->key, on_summary, rd);
    } else if (result != -KB_ENOENT) {
        meta_backup_id_format(rd->key.id, id);
        kb_array_reserve(l->result.unreadable, l->result.unreadable_count, l->unreadable_capacity);
        l->result.unreadable[l->result.unreadable_count++] =
            kb_arena_printf(&l->arena, "The summary of backup %s cannot be read: %s.", id,
                            node_tier_load_why(l->task.node, result));
    }
    read_summaries(l);
}

static void on_catalog_page(void *arg, const struct kb_bucket_result *r);

static void list_catalog(struct node_backup_list *l, const char *token)
{
    char prefix[META_BACKUP_KEY_SIZE];
    if (l->clusters_count > 0) {
        meta_backup_key_prefix(l->clusters[l->clusters_count - 1], prefix);
        node_task_list(&l->task, prefix, false, token, on_catalog_page, l);
        return;
    }
    if (l->keys_count > 0)
        qsort(l->keys, l->keys_count, sizeof(*l->keys), backup_key_order);
    read_summaries(l);
}

static void on_catalog_page(void *arg, const struct kb_bucket_result *r)
{
    struct node_backup_list *l = arg;
    if (r->status != KB_BUCKET_OK) {
        list_fail(l, r->why);
        return;
    }
    for (size_t i = 0; i < r->entries_count; i++) {
        kb_array_reserve(l->keys, l->keys_count, l->keys_capacity);
        l->keys_count += meta_backup_key_parse(r->entries[i].key, &l->keys[l->keys_count]) == 0;
    }
    l->clusters_count -= r->next == NULL;
    list_catalog(l, r->next);
}

static void on_clusters_page(void *arg, const struct kb_bucket_result *r)
{
    enum { HEX_DIGITS = 16 };
    struct node_backup_list *l = arg;
    if (r->status != KB_BUCKET_OK) {
        list_fail(l, r->why);
        return;
    }
    for (size_t i = 0; i < r->entries_count; i++) {
        const char *key = r->entries[i].key;
        uint64_t id = strtoull(key, NULL, 16);
        if (strspn(key, "0123456789abcdef") != HEX_DIGITS || key[HEX_DIGITS] != '/')
            continue;
        kb_array_reserve(l->clusters, l->clusters_count, l->clusters_capacity);
        l->clusters[l->clusters_count++] = id;
    }
    if (r->next != NULL)
        node_task_list(&l->task, "", true, r->next, on_clusters_page, l);
    else
        list_catalog(l, NULL);
}

struct node_backup_list *node_backup_list(struct node_task *parent, node_backup_list_fn *fn,
                                          void *arg)
{
    struct node_backup_list *l = kb_new(struct node_backup_list);
    node_task_start(&l->task, parent, list_release);
    l->fn = fn;
    l->arg = arg;
    kb_arena_init(&l->arena, backup_index_memory_bytes(parent->node));
    node_task_list(&l->task, "", true, NULL, on_clusters_page, l);
    return l;
}

/* ---- loading ---- */

struct node_backup_load {
    struct node_task task;
    node_backup_load_fn *fn;
    void *arg;
    struct meta_backup_key key; /* of the file that is being read */
    struct node_tier_attempts attempts;
    struct backup_index *index; /* the index's arena also holds the summary */
    Kvorum__BackupSummary *summary;
};

struct backup_index *backup_index_ref(struct backup_index *index)
{
    index->refs_++;
    return index;
}

struct backup_index *backup_index_unref(struct backup_index *index)
{
    if (index == NULL || --index->refs_ > 0)
        return NULL;
    if (index->budget_ != NULL)
        kb_budget_give(index->budget_, index->arena_.used_bytes);
    kb_arena_release(&index->arena_);
    return kb_free(index);
}

void *backup_index_clone(struct backup_index *copy, const ProtobufCMessage *message)
{
    size_t before = copy->arena_.used_bytes;
    struct kb_buf packed = {0};
    ProtobufCMessage *clone = NULL;
    (void)kc_pack(&packed, message);
    int r = kc_unpack(message->descriptor, &copy->arena_, kb_view_of(packed.data, packed.size),
                      SIZE_MAX, &clone);
    KB_ASSERT(r == 0);
    kb_buf_release(&packed);
    kb_budget_charge(copy->budget_, copy->arena_.used_bytes - before);
    return clone;
}

struct backup_index *backup_index_copy(const struct backup_index *index)
{
    struct backup_index *copy = backup_index_ref(kb_new(struct backup_index));
    kb_arena_init(&copy->arena_, SIZE_MAX / 2);
    copy->budget_ = index->budget_;
    copy->contents = backup_index_clone(copy, &index->contents->base);
    return copy;
}

void *backup_index_alloc(struct backup_index *copy, size_t size_bytes)
{
    size_t before = copy->arena_.used_bytes;
    void *p = kb_arena_alloc(&copy->arena_, size_bytes);
    kb_budget_charge(copy->budget_, copy->arena_.used_bytes - before);
    return p;
}

void node_backup_catalog_free(struct node *n)
{
    if (n->backups == NULL)
        return;
    n->backups->cached = backup_index_unref(n->backups->cached);
    n->backups->cache_timer = kb_timer_free(n->backups->cache_timer);
}

static void on_cache_expired(void *arg)
{
    node_backup_catalog_free(arg);
}

static void load_release(struct node_task *t)
{
    struct node_backup_load *l = (struct node_backup_load *)t;
    (void)backup_index_unref(l->index);
}

static void load_succeed(struct node_backup_load *l, struct backup_index *index)
{
    struct node_backups *all = node_backups_of(l->task.node);
    struct backup_index *older = all->cached;
    all->cached = backup_index_ref(index);
    (void)backup_index_unref(older);
    if (all->cache_timer == NULL)
        all->cache_timer = kb_timer_new(l->task.node->env, on_cache_expired, l->task.node);
    kb_timer_arm(all->cache_timer, CACHE_MS);
    node_task_complete(&l->task);
    l->fn(l->arg, KW_NONE, NULL, backup_index_ref(index));
    (void)node_task_free(l);
}

static void load_fail(struct node_backup_load *l, enum kw_error error, const char *why)
{
    node_task_complete(&l->task);
    l->fn(l->arg, error, why, NULL);
    (void)node_task_free(l);
}

static void load_fail_by(struct node_backup_load *l, int result)
{
    char id[META_BACKUP_ID_SIZE];
    char key[META_BACKUP_KEY_SIZE];
    enum kw_error error = result == -KB_EIO ? KW_KAFKA_STORAGE_ERROR : KW_CORRUPT_MESSAGE;
    if (result == -KB_ENOENT && l->key.file == META_BACKUP_SUMMARY) {
        load_fail(l, KW_RESOURCE_NOT_FOUND, META_BACKUP_NOT_FOUND);
        return;
    }
    if (result == -KB_EUNSUPPORTED || result == -KB_ENOMEM)
        error = result == -KB_ENOMEM ? KW_MESSAGE_TOO_LARGE : KW_UNSUPPORTED_VERSION;
    meta_backup_id_format(l->key.id, id);
    meta_backup_key_format(&l->key, key);
    char *why = kb_asprintf("The %s of backup %s cannot be read: %s. The object is %s.",
                            l->key.file == META_BACKUP_INDEX ? "index" : "summary", id,
                            result == -KB_ENOMEM
                                ? "it is too large for this broker. Raise kvorum.memory.max.bytes"
                                : node_tier_load_why(l->task.node, result),
                            key);
    load_fail(l, error, why);
    (void)kb_free(why);
}

static void on_file(void *arg, const struct kb_bucket_result *r);

static void load_index(struct node_backup_load *l)
{
    const struct backup_index *cached = node_backups_of(l->task.node)->cached;
    if (cached != NULL && strcmp(cached->contents->summary->id, l->summary->id) == 0) {
        load_succeed(l, l->task.node->backups->cached);
        return;
    }
    l->key.file = META_BACKUP_INDEX;
    l->key.attempt = l->summary->attempt;
    if (l->summary->index_bytes > backup_index_memory_bytes(l->task.node))
        load_fail_by(l, -KB_ENOMEM);
    else
        backup_get_file(&l->task, &l->key, on_file, l);
}

static void on_file(void *arg, const struct kb_bucket_result *r)
{
    struct node_backup_load *l = arg;
    struct kb_arena *arena = &l->index->arena_;
    Kvorum__BackupIndex *contents = NULL;
    int result = backup_get_result(r);
    if (result == 0 && l->key.file == META_BACKUP_SUMMARY)
        result = backup_summary_parse(bytes_of(r), l->key.id, arena, &l->summary);
    else if (result == 0)
        result = backup_index_parse(bytes_of(r), &l->key, arena, &contents);
    result = node_tier_attempt(l->task.node, &l->attempts, r, result);
    node_findings_note_file(l->task.node, &l->key, result);
    if (result == -KB_EAGAIN) {
        backup_get_file(&l->task, &l->key, on_file, l);
    } else if (result < 0) {
        load_fail_by(l, result);
    } else if (contents == NULL) {
        set_maker(l->task.node, l->summary);
        load_index(l);
    } else {
        contents->summary = l->summary;
        l->index->contents = contents;
        l->index->budget_ = &l->task.node->background_budget;
        kb_budget_charge(l->index->budget_, arena->used_bytes);
        load_succeed(l, l->index);
    }
}

static void load_begin(struct node_task *t)
{
    struct node_backup_load *l = (struct node_backup_load *)t;
    const struct meta_image *image = l->task.node->image;
    const struct meta_backup *own = meta_backup_find(image, l->key.id.sequence);
    char why[META_BACKUP_ERROR_BYTES];
    if (!is_in_image(l->task.node, l->key.id)) {
        backup_get_file(&l->task, &l->key, on_file, l);
    } else if (own == NULL) {
        load_fail(l, KW_RESOURCE_NOT_FOUND, META_BACKUP_NOT_FOUND);
    } else if (own->state != META_BACKUP_DONE) {
        (void)snprintf(why, sizeof(why),
                       "Backup %" PRIu64 " cannot be read, because its state is \"%s\".",
                       own->sequence, meta_backup_state_name(own->state));
        load_fail(l, KW_POLICY_VIOLATION, why);
    } else {
        l->summary = backup_summary_new(image, own, &l->index->arena_);
        KB_ASSERT(l->summary != NULL);
        load_index(l);
    }
}

struct node_backup_load *node_backup_load(struct node_task *parent, struct meta_backup_id id,
                                          node_backup_load_fn *fn, void *arg)
{
    struct node_backup_load *l = kb_new(struct node_backup_load);
    *l = (struct node_backup_load){
        .fn = fn, .arg = arg, .key = {.id = id, .file = META_BACKUP_SUMMARY}};
    node_task_start(&l->task, parent, load_release);
    l->index = backup_index_ref(kb_new(struct backup_index));
    kb_arena_init(&l->index->arena_, backup_index_memory_bytes(parent->node));
    node_task_after(&l->task, 0, load_begin);
    return l;
}
