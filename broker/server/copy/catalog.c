/* Which backup is copied, what the destination has already, and the order of the steps. */
#include <inttypes.h>
#include <stdlib.h>

#include "broker/node/task/task.h"
#include "broker/server/copy/private.h"
#include "proto/base/mutant.h"
#include "proto/cluster/unpack.h"

enum {
    FOLDER_DIGITS = 16,
    /* A copy reads about so much of what it reuses, and so many copies read all of it. */
    TURN_BYTES = 256 << 20,
    TURNS_MAX = 16,
};

/* ---- calls that wait ---- */

struct call {
    struct copy *copy;
    struct copy_place *place;
    copy_entry_fn *fn;
    void *arg;
    bool done;
    struct kb_block *block;
    const char *next;
};

static void on_result(void *arg, const struct kb_bucket_result *r)
{
    struct call *call = arg;
    (void)copy_check_call(call->copy, call->place, r);
    for (size_t i = 0; i < r->entries_count; i++)
        call->fn(call->arg, &r->entries[i]);
    call->block = r->block != NULL ? kb_block_ref(r->block) : NULL;
    call->next = r->next != NULL ? kb_arena_printf(&call->copy->arena, "%s", r->next) : NULL;
    call->done = true;
}

static void await(struct call *call)
{
    for (call->done = false; !call->done;)
        copy_round(call->copy);
}

void copy_list(struct copy *c, struct copy_place *p, const char *prefix, bool folders,
               copy_entry_fn *fn, void *arg)
{
    struct call call = {c, p, fn, arg};
    while (c->error == NULL && (!call.done || call.next != NULL)) {
        (void)kb_bucket_list(&p->env, prefix, folders, call.next, on_result, &call);
        await(&call);
    }
}

static const char *name_of(struct copy *c, struct meta_backup_key key)
{
    char *name = kb_arena_alloc(&c->arena, META_BACKUP_KEY_SIZE);
    meta_backup_key_format(&key, name);
    return name;
}

/* In the arena. Its data is NULL if it is missing. */
static struct kb_view get(struct copy *c, struct copy_place *p, struct meta_backup_key key)
{
    struct call call = {c, p};
    struct kb_view bytes = {0};
    if (c->error != NULL)
        return bytes;
    (void)kb_bucket_get(&p->env, name_of(c, key), 0, BACKUP_INDEX_BYTES_MAX, on_result, &call);
    await(&call);
    if (call.block != NULL)
        bytes = kb_view_of(
            kb_arena_strndup(&c->arena, (const char *)call.block->data, call.block->size),
            call.block->size);
    (void)kb_block_unref(call.block);
    return bytes;
}

static bool is_stored(struct copy *c, struct meta_backup_key key, struct kb_view bytes)
{
    struct kb_view stored = get(c, &c->to, key);
    return stored.data != NULL && kb_view_equal(stored, bytes);
}

static void store(struct copy *c, struct meta_backup_key key, struct kb_view bytes)
{
    struct call call = {c, &c->to};
    struct kb_chain chain = {0};
    if (is_stored(c, key, bytes) || c->error != NULL)
        return;
    kb_chain_add_copy(&chain, bytes.data, bytes.size);
    (void)kb_bucket_put(&c->to.env, name_of(c, key), &chain, on_result, &call);
    await(&call);
    if (!is_stored(c, key, bytes))
        COPY_FAIL(c, "%s differs at the destination after its upload", name_of(c, key));
}

/* ---- summaries ---- */

struct catalog {
    struct kb_arena *arena;
    const char **folders;
    struct meta_backup_id *ids;
    struct meta_backup_key *checkpoints;
    size_t folders_count, ids_count, checkpoints_count;
    bool has_marker;
};

static void on_entry(void *arg, const struct kb_bucket_entry *e)
{
    struct catalog *all = arg;
    struct meta_backup_key key;
    if (strspn(e->key, "0123456789abcdef") == FOLDER_DIGITS &&
        strcmp(e->key + FOLDER_DIGITS, "/") == 0)
        *NODE_PUSH(all->arena, all->folders,
                   all->folders_count) = kb_arena_strndup(all->arena, e->key, FOLDER_DIGITS);
    all->has_marker |= strstr(e->key, ".marker") != NULL;
    if (meta_backup_key_parse(e->key, &key) < 0)
        return;
    if (key.file == META_BACKUP_SUMMARY)
        *NODE_PUSH(all->arena, all->ids, all->ids_count) = key.id;
    else if (key.file == META_BACKUP_PINS && key.attempt == 0)
        *NODE_PUSH(all->arena, all->checkpoints, all->checkpoints_count) = key;
}

/* folder NULL: of all folders. */
static struct catalog list_summaries(struct copy *c, struct copy_place *p, const char *folder)
{
    struct catalog all = {&c->arena};
    char prefix[META_BACKUP_KEY_SIZE];
    copy_list(c, p, "", true, on_entry, &all);
    for (size_t i = 0; i < all.folders_count; i++) {
        meta_backup_key_prefix(strtoull(all.folders[i], NULL, 16), prefix);
        if (folder == NULL || strcasecmp(folder, all.folders[i]) == 0)
            copy_list(c, p, prefix, false, on_entry, &all);
    }
    return all;
}

static int read_summary(struct copy *c, struct copy_place *p, struct meta_backup_id id,
                        Kvorum__BackupSummary **ret)
{
    struct kb_view bytes = get(c, p, (struct meta_backup_key){id});
    return bytes.data != NULL ? backup_summary_parse(bytes, id, &c->arena, ret) : -KB_ENOENT;
}

static struct meta_backup_key key_of(const Kvorum__BackupSummary *s, enum meta_backup_file file)
{
    return (struct meta_backup_key){{s->bootstrap_id, s->sequence}, s->attempt, file};
}

static void store_summary(struct copy *c, Kvorum__BackupSummary s, bool damaged)
{
    struct kb_buf bytes = {0};
    s.has_damaged = damaged;
    s.damaged = damaged;
    (void)kc_pack(&bytes, &s.base);
    backup_file_finish(&bytes, META_BACKUP_SUMMARY);
    store(c, key_of(&s, META_BACKUP_SUMMARY), kb_view_of(bytes.data, bytes.size));
    kb_buf_release(&bytes);
}

/* than may be NULL. */
static bool is_newer(const Kvorum__BackupSummary *s, const Kvorum__BackupSummary *than)
{
    return than == NULL ||
           (s->bootstrap_id == than->bootstrap_id ? s->sequence > than->sequence
                                                  : s->started_ms > than->started_ms);
}

/* ---- the source ---- */

static void fail_to_read(struct copy *c, struct meta_backup_key key, int result)
{
    COPY_FAIL(c, "%s is %s at the source", name_of(c, key), copy_damage_text(result));
}

void copy_choose(struct copy *c, const char *id, const char *folder)
{
    struct meta_backup_id wanted = {0};
    const Kvorum__BackupSummary *newest = NULL;
    if (id != NULL && meta_backup_id_parse(id, 0, &wanted) < 0)
        copy_fail(c, "invalid", kb_strdup("that is not a backup's id. See: kvorum backup ls"));
    struct catalog all = list_summaries(c, &c->from, folder);
    for (size_t i = 0; i < all.ids_count; i++) {
        Kvorum__BackupSummary *s = NULL;
        if (id != NULL &&
            (all.ids[i].sequence != wanted.sequence ||
             (wanted.bootstrap_id != 0 && all.ids[i].bootstrap_id != wanted.bootstrap_id)))
            continue;
        int r = read_summary(c, &c->from, all.ids[i], &s);
        if (r < 0 && r != -KB_ENOENT)
            fail_to_read(c, (struct meta_backup_key){all.ids[i]}, r);
        if (r < 0)
            continue;
        if (newest != NULL && (id != NULL || newest->origin_id != s->origin_id))
            copy_fail(
                c, "invalid",
                kb_asprintf("the source has backups of several clusters, such as %s and %s. Give "
                            "a full id, or its first part with --folder",
                            newest->id, s->id));
        if (is_newer(s, newest))
            newest = s;
        if (is_newer(s, c->summary) && (id != NULL || (s->missing == 0 && s->damaged == 0)))
            c->summary = s;
    }
    if (c->summary == NULL || newest == NULL)
        copy_fail(c, "not_found",
                  kb_asprintf("%s has no %s backup. See: kvorum backup ls",
                              kb_bucket_name(&c->from.env), id != NULL ? "such" : "complete"));
    else if (newest != c->summary)
        (void)json_array_append_new(
            c->warnings, json_sprintf("the newer backup %s is incomplete or damaged", newest->id));
}

/* ---- the destination ---- */

static bool read_pins(struct copy *c, struct meta_backup_key key, struct tier_pins *ret)
{
    struct kb_view bytes = get(c, &c->to, key);
    return bytes.data != NULL && tier_pins_merge(ret, bytes, name_of(c, key)) == 0;
}

/* Loads the checkpoint of an unfinished copy, which lists the objects that were verified. A
 * checkpoint has the format of pins, and the attempt 0 in its name. It counts only until a copy of
 * that backup or a later one is finished, so that later runs read the objects again in turn. */
static void resume(struct copy *c, const struct catalog *all, uint64_t newest_sequence)
{
    const struct meta_backup_key own = {
        {c->summary->bootstrap_id, c->summary->sequence}, 0, META_BACKUP_PINS};
    struct meta_backup_key latest = {0};
    for (size_t i = 0; i < all->ids_count; i++) {
        if (all->ids[i].sequence == own.id.sequence)
            return;
    }
    if (c->full)
        return;
    c->checkpoint.name = name_of(c, own);
    for (size_t i = 0; i < all->checkpoints_count; i++) {
        if (all->checkpoints[i].id.sequence > latest.id.sequence)
            latest = all->checkpoints[i];
    }
    if (latest.id.sequence >= own.id.sequence && read_pins(c, own, &c->checkpoint.pins))
        return;
    if (latest.id.sequence > newest_sequence)
        (void)read_pins(c, latest, &c->checkpoint.pins);
}

/* Empties the checkpoints that list the lost object. Otherwise the next run would skip that object
 * and succeed. */
static void revoke_checkpoints(struct copy *c, const struct catalog *all)
{
    for (size_t i = 0; i < all->checkpoints_count; i++) {
        struct tier_pins pins = {0};
        struct kb_buf bytes = {0};
        if (read_pins(c, all->checkpoints[i], &pins) && tier_pins_hold(&pins, c->lost)) {
            tier_pins_format(&(struct tier_pins){0}, name_of(c, all->checkpoints[i]), &bytes);
            store(c, all->checkpoints[i], kb_view_of(bytes.data, bytes.size));
        }
        tier_pins_release(&pins);
        kb_buf_release(&bytes);
    }
}

/* Returns the earlier copies of the folder's backups. The newest one vouches for its objects. */
static struct catalog survey(struct copy *c)
{
    const char *folder = kb_arena_printf(&c->arena, "%016" PRIx64, c->summary->bootstrap_id);
    struct catalog all = list_summaries(c, &c->to, folder);
    struct meta_backup_id newest = {0};
    Kvorum__BackupSummary *s = NULL;
    copy_list(c, &c->to, kb_arena_printf(&c->arena, "%s/", folder), true, on_entry, &all);
    if (all.has_marker)
        COPY_FAIL(c,
                  "the folder %s has a marker at the destination, so a cluster may write and "
                  "delete there. Choose another destination",
                  folder);
    if (read_summary(c, &c->to, key_of(c->summary, META_BACKUP_SUMMARY).id, &s) == 0 &&
        s->attempt != c->summary->attempt)
        COPY_FAIL(
            c, "the destination has a different backup with the id %s. Choose another destination",
            s->id);
    for (size_t i = 0; i < all.ids_count; i++)
        newest = all.ids[i].sequence > newest.sequence ? all.ids[i] : newest;
    if (!c->full && all.ids_count > 0 && read_summary(c, &c->to, newest, &s) == 0 &&
        s->damaged == 0)
        (void)read_pins(c, key_of(s, META_BACKUP_PINS), &c->verified);
    resume(c, &all, newest.sequence);
    c->turns = 1; /* a power of two, so that a growing backup seldom changes it */
    while (c->turns < TURNS_MAX && c->turns * TURN_BYTES < c->summary->data_bytes)
        c->turns *= 2;
    c->turn = all.ids_count % c->turns;
    return all;
}

/* Earlier copies that need the lost object must no longer pass for complete. */
static void mark_damaged(struct copy *c, const struct catalog *earlier)
{
    char *error = c->error;
    c->error = NULL;
    for (size_t i = 0; i < earlier->ids_count; i++) {
        Kvorum__BackupSummary *s = NULL;
        struct tier_pins pins = {0};
        if (read_summary(c, &c->to, earlier->ids[i], &s) == 0 &&
            read_pins(c, key_of(s, META_BACKUP_PINS), &pins) && tier_pins_hold(&pins, c->lost))
            store_summary(c, *s, true);
        tier_pins_release(&pins);
    }
    revoke_checkpoints(c, earlier);
    if (c->error != NULL)
        (void)json_array_append_new(
            c->warnings,
            json_sprintf("earlier copies may be damaged, and cannot be marked: %s", c->error));
    (void)kb_free(c->error);
    c->error = error;
}

/* NULL after an error. The source may have removed the backup of an earlier copy. */
static const Kvorum__BackupIndex *read_index(struct copy *c, const Kvorum__BackupSummary *s,
                                             struct kb_view *ret_bytes)
{
    const struct meta_backup_key key = key_of(s, META_BACKUP_INDEX);
    struct copy_place *places[] = {&c->to, &c->from};
    Kvorum__BackupIndex *index = NULL;
    int r = -KB_ENOENT;
    for (size_t i = s == c->summary; r < 0 && i < 2; i++) {
        *ret_bytes = get(c, places[i], key);
        r = ret_bytes->data != NULL ? backup_index_parse(*ret_bytes, &key, &c->arena, &index)
                                    : -KB_ENOENT;
    }
    if (r < 0 && r != -KB_EUNSUPPORTED && c->error == NULL)
        c->lost = name_of(c, key);
    if (r < 0)
        fail_to_read(c, key, r);
    return index;
}

static void copy_one(struct copy *c, const Kvorum__BackupSummary *s)
{
    const struct meta_backup_key pins_key = key_of(s, META_BACKUP_PINS);
    struct kb_buf pins = {0};
    struct kb_view bytes = {0};
    const Kvorum__BackupIndex *index = read_index(c, s, &bytes);
    if (index == NULL)
        return;
    if (KB_MUTANT("copy-summary-first"))
        store_summary(c, *s, false);
    c->needed.hashes.size = 0;
    copy_objects(c, index);
    if (c->found_decay && c->unread_objects > 0) {
        c->needed.hashes.size = c->verified.hashes.size = c->checkpoint.pins.hashes.size = 0;
        copy_objects(c, index);
    }
    tier_pins_sort(&c->needed);
    tier_pins_format(&c->needed, name_of(c, pins_key), &pins);
    store(c, pins_key, kb_view_of(pins.data, pins.size));
    store(c, key_of(s, META_BACKUP_INDEX), bytes);
    store_summary(c, *s, false);
    kb_buf_release(&pins);
}

/* Returns whether it is damaged for good. That is no error yet, so the others are checked too. */
static bool repair_copy(struct copy *c, const struct catalog *all, struct meta_backup_id id)
{
    Kvorum__BackupSummary *s = NULL;
    if (read_summary(c, &c->to, id, &s) < 0 && read_summary(c, &c->from, id, &s) < 0) {
        (void)json_array_append_new(c->warnings,
                                    json_sprintf("%s cannot be read at the destination",
                                                 name_of(c, (struct meta_backup_key){id})));
        return id.bootstrap_id == c->summary->bootstrap_id;
    }
    if (s->origin_id != c->summary->origin_id || strcmp(s->id, c->summary->id) == 0)
        return false;
    copy_one(c, s);
    if (c->lost == NULL)
        return false;
    (void)json_array_append_new(c->warnings,
                                json_sprintf("the copy of %s is damaged: %s", s->id, c->error));
    c->error = kb_free(c->error);
    store_summary(c, *s, true);
    revoke_checkpoints(c, all);
    c->lost = NULL;
    return true;
}

static void repair_other_copies(struct copy *c)
{
    const struct catalog all = list_summaries(c, &c->to, NULL);
    const struct kb_arena lasting = c->arena;
    size_t damaged = 0;
    for (size_t i = 0; i < all.ids_count && c->error == NULL; i++) {
        kb_arena_init(&c->arena, SIZE_MAX / 2); /* so that the indexes do not add up */
        damaged += repair_copy(c, &all, all.ids[i]);
        kb_arena_release(&c->arena);
    }
    c->arena = lasting;
    if (damaged > 0)
        COPY_FAIL(c, "%s is copied, but %zu other backup(s) at the destination cannot be repaired",
                  c->summary->id, damaged);
}

void copy_backup(struct copy *c)
{
    const struct catalog earlier = survey(c);
    copy_one(c, c->summary);
    if (c->lost != NULL)
        mark_damaged(c, &earlier);
    if (c->found_decay)
        (void)json_array_append_new(
            c->warnings, json_string("the destination had corrupt objects. To check its earlier "
                                     "copies too, repeat this with --full"));
    if (c->full)
        repair_other_copies(c);
}
