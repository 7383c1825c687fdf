/* Which backup is "the latest". The bucket may hold those of a lost cluster, of rehearsals, and of
 * this cluster, whose schedule may have begun before the restore. */
#include "broker/features/restore/private.h"
#include "proto/base/mutant.h"

enum { CLUSTERS_NAMED = 5 };

/* Each list is newest first. */
struct choice {
    const Kvorum__BackupSummary **own, **foreign, **newest; /* the last: of each other cluster */
    size_t own_count, foreign_count, newest_count;
};

static void take(struct choice *c, const Kvorum__BackupSummary *b, bool own, struct kb_arena *arena)
{
    if (own) {
        *NODE_PUSH(arena, c->own, c->own_count) = b;
        return;
    }
    *NODE_PUSH(arena, c->foreign, c->foreign_count) = b;
    for (size_t i = 0; i < c->newest_count; i++) {
        if (c->newest[i]->origin_id == b->origin_id)
            return;
    }
    *NODE_PUSH(arena, c->newest, c->newest_count) = b;
}

/* The first backup after a point in time has lost the least of what existed then. So the later
 * ones come oldest first, and then the earlier ones newest first. */
static void add_ids(struct restore_candidates *to, const Kvorum__BackupSummary **from, size_t count,
                    int64_t until_ms, struct kb_arena *arena)
{
    size_t later = 0;
    while (until_ms > 0 && later < count && from[later]->started_ms >= until_ms)
        later++;
    if (KB_MUTANT("restore-latest-ignores-time"))
        later = 0;
    for (size_t i = 0; i < count; i++) {
        const Kvorum__BackupSummary *b = from[i < later ? later - 1 - i : i];
        *NODE_PUSH(arena, to->items, to->count) = (struct restore_candidate){
            .id = {b->bootstrap_id, b->sequence},
            .name = kb_arena_printf(arena, "%s", b->id),
            .origin_id = b->origin_id,
            .incomplete = b->missing > 0,
            .damaged = b->damaged > 0,
        };
    }
}

static const char *several_clusters(const struct choice *c, struct kb_arena *arena)
{
    const char *ids = "";
    for (size_t i = 0; i < c->newest_count && i < CLUSTERS_NAMED; i++)
        ids = kb_arena_printf(arena, "%s%s%s", ids, i > 0 ? ", " : "", c->newest[i]->id);
    return kb_arena_printf(arena,
                           "The bucket has backups of %zu clusters, whose latest are %s%s. Name "
                           "the one to restore by its id. See: kvorum backup ls",
                           c->newest_count, ids,
                           c->newest_count > CLUSTERS_NAMED ? " and more" : "");
}

struct restore_candidates restore_candidates(const struct meta_image *image,
                                             const struct node_backup_listing *listing,
                                             const struct meta_restore_options *o,
                                             struct kb_arena *arena)
{
    const char *topic = o->topic;
    struct restore_candidates ret = {.error = KW_RESOURCE_NOT_FOUND};
    struct choice c = {0};
    bool own_records = false;
    for (size_t i = listing->count; i > 0; i--) {
        const Kvorum__BackupSummary *b = listing->backups[i - 1];
        bool own = restore_is_own(image, b);
        if (b->state != META_BACKUP_DONE || b->topics == 0)
            continue;
        take(&c, b, own, arena);
        own_records |= own && b->data_bytes > 0;
    }
    ret.why = topic != NULL ? kb_arena_printf(arena, "No backup has topic %s.", topic)
                            : "The bucket has no backup with a topic. Check its name and key "
                              "prefix, and see: kvorum backup ls";
    /* Applications or settings may have created empty topics in a new cluster. */
    bool own_first = own_records || c.foreign_count == 0 || KB_MUTANT("restore-latest-is-own");
    if (topic == NULL && own_records && c.foreign_count > 0)
        *NODE_PUSH(arena, c.newest, c.newest_count) = c.own[0];
    else if (own_first)
        add_ids(&ret, c.own, c.own_count, o->until_ms, arena);
    if (c.newest_count > 1) {
        ret.error = KW_INVALID_REQUEST;
        ret.why = several_clusters(&c, arena);
        return ret;
    }
    add_ids(&ret, c.foreign, c.foreign_count, o->until_ms, arena);
    if (!own_first)
        add_ids(&ret, c.own, c.own_count, o->until_ms, arena);
    return ret;
}
