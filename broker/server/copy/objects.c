/* Copies manifests, pages and objects, several at a time. Each ends with a download from the
 * destination that passes its checksums, unless an earlier copy vouches for it and it is
 * not its turn:
 *
 *   CHECKING (if it is listed) ──► FETCHING ──► storing ──► READING_BACK */
#include <stdio.h>
#include <uthash.h>

#include "broker/server/copy/private.h"
#include "proto/base/crc32c.h"
#include "proto/base/mutant.h"
#include "replication/tier/placeholder.h"

enum { JOBS_MAX = 16, JOBS_BYTES = 192 << 20, OBJECT_BYTES_MAX = 1 << 30, ATTEMPTS_MAX = 3 };
/* Between two checkpoints, a copy verifies at least CHECKPOINT_BYTES, and at least
 * CHECKPOINT_FACTOR times the size of a checkpoint. */
enum { CHECKPOINT_BYTES = 8 << 20, CHECKPOINT_FACTOR = 100 };

/* A key, or a cluster's folder. */
struct copy_name {
    uint64_t listed_bytes; /* at the destination; 0: it is absent */
    unsigned pass;         /* the last one that needed it */
    bool counted, intact;  /* in the report; as this run has read it */
    UT_hash_handle hh;
};

struct objects {
    struct copy *copy;
    struct job *waiting;
    size_t running;
    uint64_t running_bytes;
};

struct job {
    struct objects *all;
    struct job *next;
    struct tier_entry entry; /* of a manifest: only its name, and the range that it must cover */
    enum tier_kind kind;
    const char *topic;
    size_t partition;
    int64_t start_offset; /* of the partition */
    enum { CHECKING, FETCHING, READING_BACK } stage;
    unsigned failures;
};

const char *copy_damage_text(int result)
{
    return result == -KB_ENOENT         ? "missing"
           : result == -KB_EUNSUPPORTED ? "in the format of a later release"
                                        : "corrupt";
}

static struct copy_name *name_of(struct objects *all, const char *text)
{
    struct copy_name *n = NULL;
    HASH_FIND(hh, all->copy->names.table, text, strlen(text), n);
    if (n != NULL)
        return n;
    char *key = kb_arena_printf(&all->copy->names.arena, "%s", text);
    n = kb_arena_new(&all->copy->names.arena, struct copy_name);
    HASH_ADD_KEYPTR(hh, all->copy->names.table, key, strlen(key), n);
    return n;
}

/* A partition's two manifests share objects. */
static void add(struct job j)
{
    struct copy_name *n = name_of(j.all, j.entry.name);
    if (n->pass == j.all->copy->names.pass)
        return;
    n->pass = j.all->copy->names.pass;
    tier_pins_add(&j.all->copy->needed, j.entry.name);
    j.failures = 0;
    j.next = j.all->waiting;
    j.all->waiting = kb_memdup(&j, sizeof(j));
}

/* ---- checks ---- */

static int check_object(const struct tier_entry *e, struct kb_view bytes)
{
    struct tier_footer f = {0};
    if (bytes.size != e->size_bytes || e->data_bytes > bytes.size)
        return -KB_ECORRUPT;
    int r = tier_footer_parse(kb_view_of(bytes.data + e->data_bytes, bytes.size - e->data_bytes), e,
                              &f);
    if (r == 0 && !KB_MUTANT("copy-skips-checksums"))
        r = tier_chunks_verify(f.chunks, f.chunk_count, kb_view_of(bytes.data, e->data_bytes));
    tier_footer_release(&f);
    return r;
}

/* Also adds a job for each of its entries. */
static int check_list(const struct job *j, struct kb_view bytes)
{
    struct tier_manifest m = {0};
    struct job child = *j;
    int r = j->kind == TIER_KIND_PAGE ? tier_page_parse(bytes, &j->entry, &m)
                                      : tier_manifest_parse(bytes, j->entry.name, &m);
    const struct tier_entry total = tier_manifest_total(&m);
    if (r == 0 &&
        (total.start_offset > j->entry.start_offset || total.end_offset < j->entry.end_offset))
        r = -KB_ECORRUPT;
    for (size_t i = tier_manifest_find(&m, j->start_offset); r == 0 && i < m.count; i++) {
        child.entry = m.entries[i];
        child.kind = child.entry.is_page ? TIER_KIND_PAGE : TIER_KIND_OBJECT;
        add(child);
    }
    tier_manifest_release(&m);
    return r;
}

static int check(const struct job *j, const struct kb_block *block)
{
    if (block == NULL)
        return -KB_ENOENT;
    struct kb_view bytes = kb_view_of(block->data, block->size);
    return j->kind == TIER_KIND_OBJECT ? check_object(&j->entry, bytes) : check_list(j, bytes);
}

/* ---- one job ---- */

static void end(struct job *j)
{
    j->all->running--;
    j->all->running_bytes -= j->entry.size_bytes;
    (void)kb_free(j);
}

static void succeed(struct job *j, uint64_t size_bytes, bool is_read)
{
    struct copy *c = j->all->copy;
    struct copy_name *n = name_of(j->all, j->entry.name);
    if (n->counted && !n->intact) { /* an earlier pass has skipped it */
        c->reused_objects--;
        c->unread_objects--;
    }
    c->reused_objects += j->stage == CHECKING && !n->intact;
    c->unread_objects += !is_read;
    c->copied_objects += j->stage != CHECKING;
    c->copied_bytes += j->stage != CHECKING ? size_bytes : 0;
    c->done_bytes += j->kind == TIER_KIND_OBJECT && c->names.pass == 1 ? j->entry.data_bytes : 0;
    n->listed_bytes = size_bytes;
    n->counted = true;
    n->intact = is_read;
    if (is_read && c->checkpoint.name != NULL) {
        tier_pins_add(&c->checkpoint.added, j->entry.name);
        c->checkpoint.added_bytes += size_bytes;
    }
    end(j);
}

static void give_up(struct job *j, int result)
{
    struct copy *c = j->all->copy;
    if (result != -KB_EUNSUPPORTED)
        c->lost = kb_arena_printf(&c->arena, "%s", j->entry.name);
    COPY_FAIL(c, "%s, which %s-%zu needs, is %s at the %s", tier_entry_label(&j->entry), j->topic,
              j->partition, copy_damage_text(result),
              j->stage == FETCHING
                  ? "source. The backup is damaged or has been removed. See: kvorum backup verify"
                  : "destination after its upload");
    end(j);
}

static struct copy_place *place_of(const struct job *j)
{
    return j->stage == FETCHING ? &j->all->copy->from : &j->all->copy->to;
}

static void on_got(void *arg, const struct kb_bucket_result *r);

static void get(struct job *j)
{
    (void)kb_bucket_get(&place_of(j)->env, j->entry.name, 0, OBJECT_BYTES_MAX, on_got, j);
}

static void on_stored(void *arg, const struct kb_bucket_result *r)
{
    struct job *j = arg;
    j->stage = READING_BACK;
    if (copy_check_call(j->all->copy, place_of(j), r))
        get(j);
    else
        end(j);
}

static void on_got(void *arg, const struct kb_bucket_result *r)
{
    struct job *j = arg;
    struct copy *c = j->all->copy;
    struct kb_chain chain = {0};
    if (!copy_check_call(c, place_of(j), r) || c->error != NULL) {
        end(j);
        return;
    }
    int result = check(j, r->block);
    if (result == 0 && j->stage == FETCHING) {
        kb_chain_add_block(&chain, r->block, 0, r->size);
        (void)kb_bucket_put(&c->to.env, j->entry.name, &chain, on_stored, j);
    } else if (result == 0) {
        succeed(j, r->size, true);
    } else if (j->stage == CHECKING || ++j->failures < ATTEMPTS_MAX) {
        c->found_decay |= j->stage == CHECKING &&
                          (tier_pins_hold(&c->verified, j->entry.name) ||
                           tier_pins_hold(&c->checkpoint.pins, j->entry.name));
        j->stage = FETCHING;
        get(j);
    } else {
        give_up(j, result);
    }
}

static void on_listed(void *arg, const struct kb_bucket_entry *e)
{
    name_of(arg, e->key)->listed_bytes = e->size;
}

static uint64_t listed_bytes(struct objects *all, const char *key)
{
    char *prefix = kb_strndup(key, strcspn(key, "/") + 1);
    struct copy_name *folder = name_of(all, prefix);
    if (folder->pass == 0)
        copy_list(all->copy, &all->copy->to, prefix, false, on_listed, all);
    folder->pass = all->copy->names.pass;
    (void)kb_free(prefix);
    return name_of(all, key)->listed_bytes;
}

static bool is_vouched_for(const struct copy *c, const char *key)
{
    if (tier_pins_hold(&c->checkpoint.pins, key) || KB_MUTANT("copy-trusts-listing"))
        return true;
    return tier_pins_hold(&c->verified, key) &&
           kb_crc32c(0, key, strlen(key)) % c->turns != c->turn;
}

static void start(struct objects *all)
{
    struct job *j = all->waiting;
    all->waiting = j->next;
    all->running++;
    all->running_bytes += j->entry.size_bytes;
    uint64_t listed = listed_bytes(all, j->entry.name);
    j->stage = listed > 0 ? CHECKING : FETCHING;
    if (all->copy->error != NULL ||
        (j->kind == TIER_KIND_OBJECT && name_of(all, j->entry.name)->intact))
        end(j);
    else if (j->kind == TIER_KIND_OBJECT && listed > 0 && listed == j->entry.size_bytes &&
             is_vouched_for(all->copy, j->entry.name))
        succeed(j, listed, false);
    else
        get(j);
}

/* ---- checkpoints ---- */

static void on_checkpoint_stored(void *arg, const struct kb_bucket_result *r)
{
    struct copy *c = arg;
    c->checkpoint.storing = false;
    (void)copy_check_call(c, &c->to, r);
}

static void store_checkpoint_if_due(struct copy *c)
{
    struct tier_pins *pins = &c->checkpoint.pins;
    const struct kb_buf *added = &c->checkpoint.added.hashes;
    struct kb_buf bytes = {0};
    struct kb_chain chain = {0};
    if (c->checkpoint.storing || c->error != NULL ||
        c->checkpoint.added_bytes < CHECKPOINT_BYTES + CHECKPOINT_FACTOR * pins->hashes.size)
        return;
    tier_pins_add_hashes(pins, kb_view_of(added->data, added->size));
    tier_pins_sort(pins);
    tier_pins_release(&c->checkpoint.added);
    c->checkpoint.added_bytes = 0;
    c->checkpoint.storing = true;
    tier_pins_format(pins, c->checkpoint.name, &bytes);
    kb_chain_add_copy(&chain, bytes.data, bytes.size);
    kb_buf_release(&bytes);
    (void)kb_bucket_put(&c->to.env, c->checkpoint.name, &chain, on_checkpoint_stored, c);
}

/* ---- all of them ---- */

static void add_manifest(struct job j, const char *name, int64_t end_offset)
{
    if (name == NULL)
        return;
    j.kind = TIER_KIND_MANIFEST;
    j.entry = (struct tier_entry){.start_offset = j.start_offset, .end_offset = end_offset};
    (void)snprintf(j.entry.name, sizeof(j.entry.name), "%s", name);
    add(j);
}

void copy_objects(struct copy *c, const Kvorum__BackupIndex *index)
{
    struct objects all = {c};
    c->names.pass++;
    for (size_t i = 0; i < index->n_topics; i++) {
        const Kvorum__BackupTopic *t = index->topics[i];
        for (size_t k = 0; k < t->n_partitions; k++) {
            const Kvorum__BackupPartition *p = t->partitions[k];
            const struct job j = {
                .all = &all, .topic = t->name, .partition = k, .start_offset = p->start_offset};
            add_manifest(j, p->manifest, p->end_offset);
            add_manifest(j, p->tiered_manifest, p->tiered_end);
        }
    }
    while (all.waiting != NULL || all.running > 0 || c->checkpoint.storing) {
        store_checkpoint_if_due(c);
        if (all.waiting != NULL && all.running < JOBS_MAX && all.running_bytes < JOBS_BYTES)
            start(&all);
        else
            copy_round(c);
    }
}

void copy_names_release(struct copy *c)
{
    HASH_CLEAR(hh, c->names.table);
    kb_arena_release(&c->names.arena);
}
