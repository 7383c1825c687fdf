/* One round runs at a time. It lists the markers and compares them with the image. For a claim, it
 * then stores the next marker, commits it, and deletes the earlier ones. */
#include "broker/features/tier/folder.h"

#include "broker/node/base/notices.h"
#include "broker/features/tier/folder_listing.h"
#include "broker/features/tier/task_private.h"
#include "coordinator/metadata/backup/backup.h"
#include "coordinator/metadata/tier/tier.h"
#include "proto/base/mutant.h"
#include "proto/base/quote.h"
#include "proto/cluster/metadata.pb-c.h"

#define NOTICE "tier:folder"
#define MARKER_TEXT                                                                                \
    "A Kvorum cluster tells the age of this folder by this object's name. Keep it.\n"

enum {
    RESULT_MS = 250,   /* so long, callers get the last result instead of a new round */
    UNASKED_MS = 3000, /* after a failure or another broker's claim, if nobody asks */
    VALID_MS = 60000,  /* of a success, while the image keeps its marker */
    LISTINGS_MIN = 3,  /* before a marker that keeps changing counts as missing */
    /* Rule 15.22. They are no settings, because a clone's file may differ from the owner's. */
    WATCH_MS = 2000,
    YIELD_MS = 6000,
};

static const struct node_retry_policy retry_policy = {.pause_ms = RESULT_MS};

struct round {
    bool claims;
    enum { MARKERS, CATALOG, TIER } part; /* being listed */
    struct tier_folder_listing listing;
    unsigned listings;
    uint64_t goal;            /* the generation that completes the claim; 0 until the first match */
    uint64_t yields_until_ms; /* 0 unless it has waited for a running owner */
};

struct tier_folder {
    struct node_task task;
    uint64_t id;
    struct round round;
    /* Rounds are numbered. These are the last of each kind; a claim waits for the wanted one. */
    uint64_t begun, wanted, matched, claimed, failed;
    uint64_t ended_ms;
    struct meta_folder_marker found; /* the last committed one that this bucket had */
    uint64_t found_ms, required_generation;
    struct meta_folder_marker next; /* a repeat uses the same name, so that none pile up */
    char *mismatch;                 /* stays until a listing matches */
};

/* ---- ending a round ---- */

static void release_round(struct tier_folder *f)
{
    node_task_cancel(&f->task);
    tier_folder_listing_release(&f->round.listing);
    f->round = (struct round){0};
    f->ended_ms = node_now(f->task.node);
    node_retry_reset(f->task.node, &f->task.retry);
}

/* why is NULL after a success. */
static void finish(struct tier_folder *f, const char *why)
{
    bool claims = f->round.claims;
    release_round(f);
    if (why != NULL) {
        (void)node_retry_failed(f->task.node, &f->task.retry, &retry_policy, "%s", why);
        f->failed = f->begun;
    } else {
        f->claimed = claims ? f->begun : f->claimed;
        f->found_ms = f->ended_ms;
    }
    tier_tasks_wake(f->task.node);
}

/* Ends the round after the controller has not accepted a request. That says nothing about the
 * bucket, so the callers wait until the tick begins another round. */
static void await_controller(struct tier_folder *f)
{
    release_round(f);
    (void)node_retry_pause(f->task.node, &f->task.retry, &retry_policy);
    f->wanted = f->begun + 1;
}

static void report_mismatch(struct tier_folder *f, bool is_newer, const char *key)
{
    const char *bucket = kb_bucket_name(f->task.node->env);
    if (f->mismatch == NULL)
        kb_log_error("tier", "event=folder_mismatch bucket=%s older=%s object=%s", KB_QUOTE(bucket),
                     is_newer ? "cluster" : "bucket", key);
    (void)kb_free(f->mismatch);
    if (is_newer)
        f->mismatch = kb_asprintf(
            "this cluster is older than its folder in the bucket %s, which has the object %s. An "
            "earlier copy of the cluster was started, or another copy uses the bucket. This broker "
            "writes and deletes nothing there. To keep that folder as it is and continue in a new "
            "one, run: kvorum backup new-folder",
            bucket, key);
    else
        f->mismatch = kb_asprintf(
            "this broker's bucket %s is older than the cluster, or differs from the other "
            "brokers', because it lacks the object %s. This broker writes and deletes nothing "
            "there. Give all brokers the bucket that has it, or finish copying that bucket. If it "
            "is lost, run: kvorum backup new-folder",
            bucket, key);
    (void)node_notice_set(f->task.node, NOTICE, NODE_NOTICE_PROBLEM, "%s", f->mismatch);
    f->claimed = 0;
    finish(f, f->mismatch);
}

static void clear_mismatch(struct tier_folder *f)
{
    f->mismatch = kb_free(f->mismatch);
    (void)node_notice_clear(f->task.node, NOTICE);
}

/* ---- replacing the marker ---- */

static void list(struct tier_folder *f);
static void delete_next(struct tier_folder *f);

/* Uploads need no permission to delete. Without it, an older cluster sees the later markers. */
static void on_deleted(void *arg, const struct kb_bucket_result *r)
{
    struct tier_folder *f = arg;
    if (r->status == KB_BUCKET_OK)
        delete_next(f);
    else
        finish(f, NULL);
}

/* Only markers that can no longer be committed go, so a late delete does no harm. */
static void delete_next(struct tier_folder *f)
{
    struct tier_folder_listing *l = &f->round.listing;
    char key[TIER_NAME_SIZE];
    while (l->markers_count > 0) {
        const struct meta_folder_marker m = l->markers[--l->markers_count];
        if (m.generation > f->found.generation ||
            (m.generation == f->found.generation && m.token == f->found.token))
            continue;
        tier_marker_format(f->id, m, key);
        node_task_delete(&f->task, key, on_deleted, f);
        return;
    }
    finish(f, NULL);
}

static void on_committed(void *arg, int32_t error, struct kb_view response)
{
    struct tier_folder *f = arg;
    if (error == KW_NONE) {
        f->found = f->next;
        delete_next(f);
    } else if (error == KW_INVALID_UPDATE_VERSION) {
        list(f); /* another broker's marker will do, if it is in this bucket */
    } else {
        await_controller(f);
    }
}

static void yield_to_owner(struct node_task *t)
{
    struct tier_folder *f = (struct tier_folder *)t;
    if (t->node->tier->holds_folder || node_now(t->node) >= f->round.yields_until_ms)
        list(f);
    else
        node_task_after(t, NODE_TICK_MS, yield_to_owner);
}

/* A cluster cannot tell its restart from the start of its snapshot. So it leaves its first marker
 * uncommitted for a while, and a running owner that sees it claims the folder first. */
static bool must_yield(const struct tier_folder *f)
{
    return !f->task.node->tier->holds_folder && f->found.generation > 0 &&
           f->round.yields_until_ms == 0 && !KB_MUTANT("folder-claims-at-once");
}

static void on_stored(void *arg, const struct kb_bucket_result *result)
{
    struct tier_folder *f = arg;
    Kc__FolderRecord r = KC__FOLDER_RECORD__INIT;
    Kc__Record record = KC__RECORD__INIT;
    if (result->status != KB_BUCKET_OK) {
        finish(f, result->why);
        return;
    }
    if (must_yield(f)) {
        f->round.yields_until_ms = node_now(f->task.node) + YIELD_MS;
        yield_to_owner(&f->task);
        return;
    }
    KC_SET(&r, folder, f->id);
    KC_SET(&r, generation, f->next.generation);
    KC_SET(&r, token, f->next.token);
    record.kind_case = KC__RECORD__KIND_FOLDER;
    record.folder = &r;
    node_task_update(&f->task, NODE_UPDATE_TIER, &record.base, on_committed, f);
}

static void store_next(struct tier_folder *f)
{
    struct kb_chain chain = {0};
    char key[TIER_NAME_SIZE];
    if (f->next.generation != f->round.goal)
        f->next = (struct meta_folder_marker){f->round.goal, kb_env_random_u64(f->task.node->env)};
    tier_marker_format(f->id, f->next, key);
    kb_chain_add_copy(&chain, MARKER_TEXT, strlen(MARKER_TEXT));
    node_task_put(&f->task, key, &chain, on_stored, f);
}

/* ---- comparing ---- */

/* If the listing has a committed marker and nothing newer, the round continues. */
static bool continue_if_matching(struct tier_folder *f)
{
    struct round *r = &f->round;
    const struct meta_folder_marker now = meta_folder_marker(f->task.node->image);
    char key[TIER_NAME_SIZE];
    tier_folder_listing_follow(&r->listing, f->task.node->image);
    const struct meta_folder_marker m = tier_folder_listing_latest(&r->listing);
    if (!tier_folder_listing_has(&r->listing, m) ||
        tier_folder_listing_is_newer(&r->listing, f->task.node->image, key))
        return false;
    clear_mismatch(f);
    f->found = m;
    f->matched = f->begun;
    r->goal = r->goal != 0 ? r->goal : m.generation + 1;
    if (r->listing.newest.generation > now.generation && !KB_MUTANT("folder-ignores-clone"))
        r->claims = true;
    /* A broker that has stored no marker leaves the removal of earlier markers to the broker that
     * has. */
    if (!r->claims || KB_MUTANT("folder-keeps-marker") ||
        (m.generation >= r->goal && f->next.generation != r->goal))
        finish(f, NULL);
    else if (m.generation >= r->goal)
        delete_next(f);
    else if (now.generation >= r->goal)
        list(f);
    else
        store_next(f);
    return true;
}

static void on_caught_up(void *arg, int32_t error, struct kb_view response)
{
    struct tier_folder *f = arg;
    const struct tier_folder_listing *l = &f->round.listing;
    const struct meta_folder_marker now = meta_folder_marker(f->task.node->image);
    char key[TIER_NAME_SIZE];
    if (error != KW_INVALID_UPDATE_VERSION) {
        await_controller(f);
        return;
    }
    if (continue_if_matching(f))
        return;
    if (now.generation != l->expected.generation &&
        (f->round.listings < LISTINGS_MIN || l->newest.generation >= l->expected.generation)) {
        list(f); /* the listing may have shown a marker between those two generations */
        return;
    }
    bool is_newer = tier_folder_listing_is_newer(l, f->task.node->image, key);
    if (!is_newer)
        tier_marker_format(f->id, now, key);
    report_mismatch(f, is_newer, key);
}

/* Every controller refuses a second bucket id, and this image has then reached the controller's. */
static void catch_up(struct tier_folder *f)
{
    Kc__Record record = KC__RECORD__INIT;
    record.kind_case = KC__RECORD__KIND_BUCKET_ID;
    record.bucket_id = meta_bucket_id(f->task.node->image);
    node_task_update(&f->task, NODE_UPDATE_TIER, &record.base, on_caught_up, f);
}

/* ---- listing ---- */

static void list_part(struct tier_folder *f, const char *token);

/* Without a marker, only the contents show the folder's age. The tier may be large, so it is listed
 * only until the first claim. */
static bool lists_next_part(const struct tier_folder *f)
{
    return f->round.listing.expected.generation == 0 &&
           (f->round.part == MARKERS || (f->round.part == CATALOG && f->claimed == 0));
}

static void on_listed(void *arg, const struct kb_bucket_result *r)
{
    struct tier_folder *f = arg;
    if (r->status != KB_BUCKET_OK) {
        finish(f, r->why);
        return;
    }
    for (size_t i = 0; i < r->entries_count; i++)
        tier_folder_listing_add(&f->round.listing, r->entries[i].key);
    if (r->next != NULL) {
        list_part(f, r->next);
    } else if (lists_next_part(f)) {
        f->round.part = f->round.part == MARKERS ? CATALOG : TIER;
        list_part(f, NULL);
    } else if (!continue_if_matching(f)) {
        catch_up(f);
    }
}

static void list_part(struct tier_folder *f, const char *token)
{
    char prefix[TIER_NAME_SIZE];
    if (f->round.part == MARKERS)
        tier_marker_prefix(f->id, prefix);
    else if (f->round.part == CATALOG)
        meta_backup_key_prefix(f->id, prefix);
    else
        tier_name_prefix(&(struct tier_name){.bootstrap_id = f->id, .area = TIER_AREA_TIER},
                         TIER_NAME_AREA, prefix);
    node_task_list(&f->task, prefix, false, token, on_listed, f);
}

static void list(struct tier_folder *f)
{
    tier_folder_listing_begin(&f->round.listing, f->task.node->image);
    f->round.listings++;
    f->round.part = MARKERS;
    list_part(f, NULL);
}

/* ---- beginning a round ---- */

/* A broker's first round claims, so that a copy of its stopped cluster is soon outdated. */
static bool needs_claim(const struct tier_folder *f)
{
    return f->claimed == 0 || f->wanted > f->begun ||
           (f->found.generation == 0 && !KB_MUTANT("folder-keeps-marker"));
}

static void begin_after(struct tier_folder *f, uint64_t pause_ms)
{
    if (!node_task_is_idle(&f->task) ||
        (f->ended_ms != 0 && node_now(f->task.node) < f->ended_ms + pause_ms))
        return;
    f->round = (struct round){.claims = needs_claim(f)};
    f->begun++;
    list(f);
}

static void begin_soon(struct tier_folder *f)
{
    if (node_task_is_ready(&f->task))
        begin_after(f, 0);
}

static struct tier_folder *folder_of(struct node *n)
{
    if (tier_of(n)->folder == NULL) {
        n->tier->folder = kb_new(struct tier_folder);
        n->tier->folder->id = meta_bucket_folder(n->image);
        node_task_init(&n->tier->folder->task, n);
    }
    return n->tier->folder;
}

static bool found_latest(const struct tier_folder *f)
{
    return f->found.generation == meta_folder_marker(f->task.node->image).generation;
}

int tier_folder_check(struct node *n, const char **ret_why)
{
    struct tier_folder *f = folder_of(n);
    if (f->claimed != 0 && f->found.generation >= f->required_generation &&
        node_now(n) < f->found_ms + (found_latest(f) ? VALID_MS : RESULT_MS))
        return 0;
    if (f->mismatch != NULL ||
        (f->task.retry.error != NULL && !node_retry_is_due(n, &f->task.retry))) {
        *ret_why = f->mismatch != NULL ? f->mismatch : f->task.retry.error;
        return -KB_EIO;
    }
    begin_soon(f);
    return -KB_EAGAIN;
}

bool tier_folder_still_matches(struct node *n, uint64_t *round)
{
    struct tier_folder *f = folder_of(n);
    if (*round == 0)
        *round = f->begun + 1;
    if (f->matched < *round)
        begin_soon(f);
    return f->matched >= *round;
}

int node_folder_claim(struct node *n, struct node_folder_claim *claim, const char **ret_why)
{
    struct tier_folder *f = folder_of(n);
    int r = tier_identity_check(n, ret_why);
    if (r < 0)
        return r;
    if (claim->round_ == 0)
        claim->round_ = f->begun + 1;
    if (f->claimed >= claim->round_)
        return 0;
    if (f->mismatch != NULL || (f->task.retry.error != NULL && f->failed >= claim->round_)) {
        *ret_why = f->mismatch != NULL ? f->mismatch : f->task.retry.error;
        claim->round_ = 0;
        return -KB_EIO;
    }
    if (!f->round.claims || f->begun < claim->round_)
        f->wanted = f->begun + 1;
    begin_soon(f);
    return -KB_EAGAIN;
}

void node_folder_require_current(struct node *n)
{
    folder_of(n)->required_generation = meta_folder_marker(n->image).generation;
}

const char *node_folder_mismatch(const struct node *n)
{
    return n->tier != NULL && n->tier->folder != NULL ? n->tier->folder->mismatch : NULL;
}

bool tier_folder_tick(struct node *n)
{
    struct tier_folder *f = folder_of(n);
    uint64_t interval_ms = n->config.tier.task_interval_ms;
    if (f->wanted > f->begun)
        begin_soon(f);
    else if (f->mismatch != NULL && meta_folder_marker(n->image).generation == 0)
        begin_after(f, VALID_MS); /* each round lists the whole tier */
    else if (needs_claim(f))
        begin_after(f, UNASKED_MS);
    else if (!KB_MUTANT("folder-keeps-marker") && meta_bucket_broker(n->image) == n->config.node_id)
        begin_after(f, WATCH_MS);
    else
        begin_after(f, found_latest(f) ? VALID_MS : UNASKED_MS + interval_ms);
    return f->claimed != 0;
}

void tier_folder_note_claims(struct node *n)
{
    if (n->tier == NULL || n->state != NODE_RUNNING)
        return;
    uint64_t generation = meta_folder_marker(n->image).generation;
    if (n->tier->running_generation == 0)
        n->tier->running_generation = generation;
    n->tier->holds_folder |= generation == 0 || generation != n->tier->running_generation;
}

bool tier_folder_applied(struct node *n)
{
    struct tier_folder *f = n->tier != NULL ? n->tier->folder : NULL;
    if (f == NULL)
        return false;
    if (f->id == meta_bucket_folder(n->image)) {
        if (f->round.listings > 0)
            tier_folder_listing_follow(&f->round.listing, n->image);
        return false;
    }
    release_round(f);
    clear_mismatch(f);
    node_task_release(&f->task);
    *f = (struct tier_folder){.id = meta_bucket_folder(n->image), .begun = f->begun};
    node_task_init(&f->task, n);
    return true;
}

void tier_folder_free(struct node *n)
{
    if (n->tier->folder == NULL)
        return;
    release_round(n->tier->folder);
    node_task_release(&n->tier->folder->task);
    (void)kb_free(n->tier->folder->mismatch);
    n->tier->folder = kb_free(n->tier->folder);
}
