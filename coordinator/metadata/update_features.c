/* UpdateFeatures (KIP-584). As in Kafka 4, a request applies as a whole or not at all. */
#include "coordinator/metadata/admin_private.h"
#include "coordinator/metadata/features.h"
#include "proto/base/err.h"
#include "proto/base/mutant.h"

enum { UPGRADE = 1, UNSAFE_DOWNGRADE = 3 }; /* the range of upgrade_type */

/* A broker whose new process has connected but not yet registered may run another build than the
 * one on record. Its id, or -1. */
static int32_t restarting_broker(struct meta_controller *c)
{
    for (size_t i = 0; i < meta_image_brokers_count(c->image); i++) {
        const struct meta_broker *b = meta_image_broker_at(c->image, i);
        const struct meta_session *s = meta_session_get(c, b->id);
        if (s->link == META_LINK_UP && s->incarnation != b->incarnation)
            return b->id;
    }
    return -1;
}

/* Why the feature cannot have this level; NULL if it can, or if the arena is exhausted. */
static const char *level_problem(struct meta_controller *c, struct kb_arena *arena,
                                 enum meta_feature_id id, int16_t level)
{
    const struct meta_feature_info *info = &meta_feature_table[id];
    int16_t finalized = meta_feature_finalized(c->image, id);
    if (level == finalized)
        return NULL;
    if (level < finalized)
        return kb_arena_printf(arena, "It is finalized at level %d and cannot be lowered.",
                               finalized);
    if (level > info->level_max)
        return kb_arena_printf(arena, "The controller supports levels %d to %d.", info->level_min,
                               info->level_max);
    int32_t node = meta_feature_blocker(c->image, id, level);
    if (node >= 0 && !KB_MUTANT("finalize-despite-old-broker"))
        return kb_arena_printf(
            arena, "Node %d has not registered support for it: upgrade and start that node first.",
            node);
    node = restarting_broker(c);
    if (node >= 0)
        return kb_arena_printf(arena, "Node %d is restarting: try again when it runs.", node);
    return NULL;
}

/* The same for a name that is not in meta_feature_table. */
static const char *other_level_problem(struct kb_arena *arena, struct kw_str name, int16_t level)
{
    for (size_t i = 0; i < META_FIXED_FEATURE_COUNT; i++) {
        const struct meta_fixed_feature *f = &meta_fixed_features[i];
        if (kw_str_is(name, f->name))
            return level == f->level
                       ? NULL
                       : kb_arena_printf(arena, "It is always at level %d in Kvorum.", f->level);
    }
    /* An unknown feature is at level 0 already. */
    return level == 0 ? NULL
                      : "Kvorum has no such feature; `kvorum feature ls` lists its features.";
}

/* Raises the feature's entry in wanted if the update is valid. */
static struct meta_verdict check_update(struct meta_controller *c, struct kb_arena *arena,
                                        const struct kw_update_features_request_update *u,
                                        struct meta_levels *wanted)
{
    const char *name = meta_text(arena, u->feature);
    int id = name != NULL ? meta_feature_find(name) : -1;
    const char *problem = NULL;
    if (u->upgrade_type < UPGRADE || u->upgrade_type > UNSAFE_DOWNGRADE)
        problem = "The upgrade type is unknown.";
    else if (id >= 0)
        problem = level_problem(c, arena, (enum meta_feature_id)id, u->max_version_level);
    else
        problem = other_level_problem(arena, u->feature, u->max_version_level);
    if (problem != NULL)
        return meta_refuse(arena, KW_INVALID_UPDATE_VERSION,
                           "Invalid update version %d for feature %.100s. %s", u->max_version_level,
                           name != NULL ? name : "?", problem);
    if (id >= 0)
        wanted->level[id] = u->max_version_level;
    return meta_fine();
}

static void finalize(const struct meta_image *image, const struct meta_levels *wanted,
                     struct meta_result *result)
{
    struct meta_levels finalized = meta_features_finalized(image);
    for (int id = 0; id < META_FEATURE_COUNT; id++) {
        if (wanted->level[id] <= finalized.level[id])
            continue;
        meta_records_add_feature(&result->records, (enum meta_feature_id)id, wanted->level[id]);
        meta_note(result, "event=feature_finalized feature=%s level=%d",
                  meta_feature_table[id].name, wanted->level[id]);
    }
}

int meta_controller_update_features(struct meta_controller *c,
                                    const struct kw_update_features_request *req,
                                    struct kb_arena *arena, struct meta_result *result,
                                    struct kw_update_features_response *ret)
{
    struct meta_levels wanted = {0};
    struct meta_verdict verdict = meta_fine();
    int32_t count = req->feature_updates_count;
    if (count > META_LIST_MAX)
        verdict = meta_refuse(arena, KW_INVALID_REQUEST,
                              "A request may update at most %d features.", META_LIST_MAX);
    for (int32_t i = 0; verdict.error == KW_NONE && i < count; i++)
        verdict = check_update(c, arena, &req->feature_updates[i], &wanted);
    kw_update_features_response_init(ret);
    ret->error_code = verdict.error;
    ret->error_message = verdict.message;
    ret->results_count = verdict.error == KW_NONE ? count : 0;
    ret->results = kb_arena_new_array(arena, struct kw_update_features_response_result,
                                      (size_t)ret->results_count);
    if (arena->failed)
        return -KB_ENOMEM;
    for (int32_t i = 0; i < ret->results_count; i++)
        ret->results[i] =
            (struct kw_update_features_response_result){.feature = req->feature_updates[i].feature};
    if (verdict.error == KW_NONE && !req->validate_only)
        finalize(c->image, &wanted, result);
    return 0;
}
