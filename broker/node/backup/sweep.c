/* Deletes what this cluster has written for backups and no backup refers to. A pass judges by the
 * state at its beginning: later backups write higher sequence numbers, and reuse only what was
 * pinned then. So a pass needs no lock, and that of a deposed coordinator is harmless. */
#include <inttypes.h>

#include "broker/node/backup/private.h"
#include "broker/node/base/notices.h"
#include "broker/node/tier/identity.h"
#include "broker/node/tier/pins.h"
#include "proto/base/mutant.h"
#include "replication/tier/name.h"

#define NOTICE "backup-sweep"
enum {
    DELETES_MAX = 8,
    FOLLOW_UP_MS = 30000, /* a put may take effect after it was given up */
    PERIOD_MS = 3600000,
    NOTICE_AFTER_MS = 60000,
};

struct deletion {
    struct backup_sweep *sweep;
    struct kb_bucket_call *call;
    char *key; /* stays after a failure */
};

/* What the last pass began with. */
struct mark {
    uint64_t last_sequence, pins_version;
};

struct backup_sweep {
    struct node *node;
    struct mark mark;
    uint64_t swept_version; /* the pins_version of the last pass that ended */
    uint64_t due_ms;        /* of the next pass, unless the mark changes before */
    bool running, follow_up;

    struct tier_pins pins;
    enum { CATALOG, OBJECTS, LISTED } folder; /* an index goes before what it names */
    char *token;
    struct kb_bucket_call *list;
    char **garbage; /* of the last page */
    size_t garbage_count, garbage_capacity;
    struct node_folder_claim claim; /* for that page */
    struct deletion deletions[DELETES_MAX];
    uint64_t deleted;

    uint64_t retry_ms, failing_since_ms;
    char *error;
};

static void continue_pass(struct backup_sweep *s);

static void note_failure(struct backup_sweep *s, const char *why)
{
    uint64_t now_ms = node_now(s->node);
    (void)kb_free(s->error);
    s->error = kb_strdup(why);
    s->retry_ms = now_ms + BACKUP_RETRY_MS;
    s->failing_since_ms = s->failing_since_ms != 0 ? s->failing_since_ms : now_ms;
    if (now_ms >= s->failing_since_ms + NOTICE_AFTER_MS)
        (void)node_notice_set(s->node, NOTICE, NODE_NOTICE_WARNING,
                              "the objects of removed backups cannot be deleted: %s", why);
}

static bool take_outcome(struct backup_sweep *s, const struct kb_bucket_result *r)
{
    if (r->status != KB_BUCKET_OK) {
        note_failure(s, r->why);
        return false;
    }
    s->error = kb_free(s->error);
    s->failing_since_ms = 0;
    (void)node_notice_clear(s->node, NOTICE);
    return true;
}

static bool has_right_bucket(struct backup_sweep *s)
{
    const char *why = NULL;
    int result = s->garbage_count > 0 ? node_folder_claim(s->node, &s->claim, &why)
                                      : node_tier_bucket_check(s->node, &why);
    if (result == -KB_EIO)
        note_failure(s, why);
    return result == 0;
}

static bool is_garbage(const struct backup_sweep *s, const char *key)
{
    struct meta_backup_key file;
    struct tier_name object;
    if (tier_pins_hold(&s->pins, key))
        return false;
    if (meta_backup_key_parse(key, &file) == 0)
        return file.id.sequence <= s->mark.last_sequence;
    return tier_name_parse(key, &object) == 0 &&
           (object.sequence <= s->mark.last_sequence || KB_MUTANT("backup-sweeps-running-backup"));
}

static void on_listed(void *arg, const struct kb_bucket_result *r)
{
    struct backup_sweep *s = arg;
    s->list = NULL;
    if (!take_outcome(s, r))
        return;
    for (size_t i = 0; i < r->entries_count; i++) {
        if (!is_garbage(s, r->entries[i].key))
            continue;
        kb_array_reserve(s->garbage, s->garbage_count, s->garbage_capacity);
        s->garbage[s->garbage_count++] = kb_strdup(r->entries[i].key);
    }
    s->claim = (struct node_folder_claim){0};
    (void)kb_free(s->token);
    s->token = r->next != NULL ? kb_strdup(r->next) : NULL;
    if (r->next == NULL)
        s->folder = s->folder == CATALOG ? OBJECTS : LISTED;
    continue_pass(s);
}

static void on_deleted(void *arg, const struct kb_bucket_result *r)
{
    struct deletion *d = arg;
    d->call = NULL;
    if (!take_outcome(d->sweep, r))
        return;
    d->key = kb_free(d->key);
    d->sweep->deleted++;
    continue_pass(d->sweep);
}

/* Returns whether any remain. */
static bool delete_garbage(struct backup_sweep *s)
{
    bool remain = false;
    for (size_t i = 0; i < DELETES_MAX; i++) {
        struct deletion *d = &s->deletions[i];
        d->sweep = s;
        if (d->key == NULL && s->garbage_count > 0)
            d->key = s->garbage[--s->garbage_count];
        if (d->key != NULL && d->call == NULL)
            d->call = kb_bucket_delete(s->node->env, d->key, on_deleted, d);
        remain |= d->key != NULL;
    }
    return remain;
}

static void drop_pins(struct backup_sweep *s)
{
    kb_budget_give(&s->node->answer_budget, s->pins.hashes.size);
    tier_pins_release(&s->pins);
}

static void end_pass(struct backup_sweep *s)
{
    if (s->deleted > 0)
        kb_log_info("backup", "event=objects_deleted count=%" PRIu64, s->deleted);
    drop_pins(s);
    s->running = false;
    s->swept_version = s->mark.pins_version;
    s->due_ms = node_now(s->node) + (s->follow_up ? FOLLOW_UP_MS : PERIOD_MS);
}

static void continue_pass(struct backup_sweep *s)
{
    uint64_t bootstrap_id = s->node->backups->bootstrap_id; /* the one that the pins are of */
    char prefix[TIER_NAME_SIZE];
    if (s->list != NULL || node_now(s->node) < s->retry_ms || !has_right_bucket(s) ||
        delete_garbage(s))
        return;
    if (s->folder == LISTED) {
        end_pass(s);
        return;
    }
    if (s->folder == CATALOG)
        meta_backup_key_prefix(bootstrap_id, prefix);
    else
        tier_name_prefix(
            &(struct tier_name){.bootstrap_id = bootstrap_id, .area = TIER_AREA_BACKUP},
            TIER_NAME_AREA, prefix);
    s->list = kb_bucket_list(s->node->env, prefix, false, s->token, on_listed, s);
}

static void pin_files(struct backup_sweep *s, const struct meta_backup *b)
{
    static const enum meta_backup_file files[] = {META_BACKUP_SUMMARY, META_BACKUP_INDEX,
                                                  META_BACKUP_PINS};
    struct meta_backup_key key = {.id = {meta_bucket_folder(s->node->image), b->sequence},
                                  .attempt = b->attempt};
    char name[META_BACKUP_KEY_SIZE];
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        key.file = files[i];
        meta_backup_key_format(&key, name);
        tier_pins_add(&s->pins, name);
    }
}

static void begin_pass(struct backup_sweep *s, const struct tier_pins *pins)
{
    const struct meta_backup *all = NULL;
    size_t count = meta_image_backups(s->node->image, &all);
    tier_pins_add_hashes(&s->pins, kb_view_of(pins->hashes.data, pins->hashes.size));
    for (size_t i = 0; i < count; i++) {
        if (all[i].state == META_BACKUP_DONE)
            pin_files(s, &all[i]);
    }
    tier_pins_sort(&s->pins);
    kb_budget_charge(&s->node->answer_budget, s->pins.hashes.size);
    s->running = true;
    s->folder = CATALOG;
    s->deleted = 0;
}

void backup_sweep_tick(struct node *n, uint64_t now_ms)
{
    const struct mark now = {meta_backup_last_sequence(n->image), node_tier_pins_version(n)};
    if (now.last_sequence == 0)
        return;
    if (n->backups->sweep == NULL) {
        n->backups->sweep = kb_new(struct backup_sweep);
        n->backups->sweep->node = n;
    }
    struct backup_sweep *s = n->backups->sweep;
    bool changed = now.last_sequence != s->mark.last_sequence ||
                   now.pins_version != s->mark.pins_version;
    const struct tier_pins *pins = !s->running && (changed || now_ms >= s->due_ms)
                                       ? node_tier_pins(n)
                                       : NULL;
    if (pins != NULL) {
        s->mark = now;
        s->follow_up = changed;
        begin_pass(s, pins);
    }
    if (s->running)
        continue_pass(s);
}

void backup_sweep_report(const struct node *n, struct node_backup_report *ret)
{
    const struct backup_sweep *s = n->backups->sweep;
    ret->collecting = node_tier_pins_version(n) != (s != NULL ? s->swept_version : 0);
    if (ret->collecting)
        ret->collect_error = s != NULL && s->error != NULL ? s->error : node_tier_pins_error(n);
}

void backup_sweep_free(struct node *n)
{
    struct backup_sweep *s = n->backups->sweep;
    if (s == NULL)
        return;
    (void)kb_bucket_cancel(s->list);
    for (size_t i = 0; i < DELETES_MAX; i++) {
        (void)kb_bucket_cancel(s->deletions[i].call);
        (void)kb_free(s->deletions[i].key);
    }
    for (size_t i = 0; i < s->garbage_count; i++)
        (void)kb_free(s->garbage[i]);
    drop_pins(s);
    (void)node_notice_clear(n, NOTICE);
    (void)kb_free(s->garbage);
    (void)kb_free(s->token);
    (void)kb_free(s->error);
    n->backups->sweep = kb_free(s);
}
