#include "coordinator/metadata/unregister.h"

#include "coordinator/metadata/admin_private.h"
#include "coordinator/metadata/config/dynamic_config.h"
#include "proto/base/mutant.h"
#include "proto/cluster/field.h"

struct holdings {
    int32_t id;
    size_t count;
    const struct meta_partition *example;
    const struct meta_partition *last_copy;
};

static void visit_holding(struct meta_plan *plan, const struct meta_partition *p, void *arg)
{
    struct holdings *h = arg;
    h->count++;
    h->example = p;
    if (p->isr_count + p->elr_count == 1 &&
        (meta_partition_in_isr(p, h->id) || meta_partition_in_elr(p, h->id)))
        h->last_copy = p;
}

static struct meta_verdict check_vote(const struct meta_image *image, struct kb_arena *arena,
                                      int32_t id)
{
    const struct meta_voter *voters = NULL;
    size_t count = meta_image_voters(image, &voters);
    for (size_t i = 0; i < count; i++) {
        if (voters[i].id == id && !KB_MUTANT("unregister-voter"))
            return meta_refuse(arena, KW_INVALID_REQUEST,
                               "Node %d is a voter. Run `kvorum quorum remove %d` first.", id, id);
    }
    return meta_fine();
}

static struct meta_verdict check_unused(struct meta_plan *plan, struct kb_arena *arena,
                                        const struct meta_broker *b)
{
    struct holdings h = {.id = b->id};
    (void)meta_walk(plan, b->id, visit_holding, &h);
    if (h.last_copy != NULL)
        return meta_refuse(arena, KW_INVALID_REQUEST,
                           "Node %d has the last in-sync copy of " META_TP
                           ". Run `kvorum node drain %d` while it is up. If its disk is lost, run "
                           "`kvorum leader elect --unclean --all` first.",
                           b->id, META_TP_ARGS(h.last_copy), b->id);
    if (h.count > 0 && !KB_MUTANT("unregister-with-replicas"))
        return meta_refuse(arena, KW_INVALID_REQUEST,
                           "Node %d still has %zu replica%s, such as " META_TP
                           ". Run `kvorum node drain %d` first.",
                           b->id, h.count, h.count == 1 ? "" : "s", META_TP_ARGS(h.example), b->id);
    if (!b->fenced || meta_session_lives(plan->c, b, plan->now_ms))
        return meta_refuse(arena, KW_INVALID_REQUEST,
                           "Node %d is running and would register again. Stop it first.", b->id);
    return meta_fine();
}

/* A later node with this id must not start out cordoned or throttled. */
static void remove_configs(struct meta_result *result, const struct meta_image *image, int32_t id)
{
    const struct meta_configs *configs = meta_broker_configs(image, id);
    char *name = kb_asprintf("%d", id);
    for (size_t i = 0; configs != NULL && i < configs->count; i++)
        meta_emit_config(result, META_RESOURCE_BROKER, name, configs->entries[i].name, NULL);
    (void)kb_free(name);
}

static void emit_removal(struct meta_result *result, const struct meta_image *image,
                         const struct meta_broker *b)
{
    Kc__BrokerRemoveRecord removal = KC__BROKER_REMOVE_RECORD__INIT;
    KC_SET(&removal, broker_id, b->id);
    KC_SET(&removal, broker_epoch, b->epoch);
    remove_configs(result, image, b->id);
    meta_records_add(&result->records, META_RECORD(BROKER_REMOVE, .broker_remove = &removal));
    meta_note(result, "event=broker_unregistered broker=%d", b->id);
}

int16_t meta_controller_unregister(struct meta_controller *c, uint64_t now_ms, int32_t id,
                                   struct kb_arena *arena, struct meta_result *result,
                                   struct kw_str *ret_why)
{
    const struct meta_broker *b = meta_image_broker(c->image, id);
    struct meta_plan plan = meta_plan_make(c, now_ms, result);
    if (b == NULL) {
        *ret_why = kw_str_of(kb_arena_printf(arena, "Node %d is not registered.", id));
        return KW_BROKER_ID_NOT_REGISTERED;
    }
    struct meta_verdict verdict = check_vote(c->image, arena, id);
    if (verdict.error == KW_NONE)
        verdict = check_unused(&plan, arena, b);
    if (verdict.error == KW_NONE)
        emit_removal(result, c->image, b);
    *ret_why = verdict.message;
    return verdict.error;
}

int16_t meta_controller_unregister_controller(struct meta_controller *c, uint64_t now_ms,
                                              int32_t id, struct kb_arena *arena,
                                              struct meta_result *result, struct kw_str *ret_why)
{
    const struct meta_broker *b = meta_image_broker(c->image, id);
    if (b != NULL && !b->controller_only) {
        struct meta_verdict verdict = check_vote(c->image, arena, id);
        *ret_why = verdict.message;
        return verdict.error;
    }
    int16_t error = meta_controller_unregister(c, now_ms, id, arena, result, ret_why);
    if (error == KW_BROKER_ID_NOT_REGISTERED)
        return KW_CONTROLLER_ID_NOT_REGISTERED;
    return error;
}
