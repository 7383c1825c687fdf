/* Moves a replica to another directory of its broker (rule 9.14), and gives up an offline directory
 * (9.13). */
#include <string.h>

#include "coordinator/metadata/admin_private.h"
#include "coordinator/metadata/update.h"
#include "proto/base/assert.h"
#include "proto/base/quote.h"
#include "proto/base/mutant.h"
#include "proto/cluster/directory.pb-c.h"
#include "proto/cluster/unpack.h"

/* The replica starts over, so what the leader knows of it must expire. */
static void start_over(struct meta_plan *plan, const struct meta_partition *p, int32_t broker_id,
                       const struct kb_uuid *directory)
{
    struct meta_change ch;
    meta_change_begin(&ch, p);
    meta_change_remove_dead(&ch, plan);
    if (!KB_MUTANT("emptied-replica-stays-eligible"))
        meta_change_disqualify(&ch, plan, broker_id);
    ch.known_lost |= meta_ids_contain(ch.known, ch.known_count, broker_id);
    ch.directories[meta_partition_replica(p, broker_id)] = *directory;
    ch.touched = true;
    ch.new_epoch = p->leader >= 0 && !KB_MUTANT("directory-move-keeps-leader-epoch");
    meta_elect(&ch, plan);
    (void)meta_change_emit(&ch, plan);
}

/* ---- moving ---- */

/* The directory has the replica's whole log, so it keeps its place in the ISR or ELR. The epoch
 * stops a late request from assigning a copy that has become stale. */
static int16_t assign(struct meta_plan *plan, const struct meta_partition *p, int32_t broker_id,
                      const struct meta_directory *d, int32_t partition_epoch)
{
    struct meta_change ch;
    if (meta_plan_full(plan) ||
        (partition_epoch != p->partition_epoch && !KB_MUTANT("late-directory-assignment")))
        return KW_REPLICA_NOT_AVAILABLE;
    plan->c->recheck_all |= meta_replica_disk(plan->c->image, p, broker_id).offline;
    plan->c->recheck_stall |= d->stalled;
    meta_change_begin(&ch, p);
    ch.directories[meta_partition_replica(p, broker_id)] = d->id;
    ch.touched = true;
    ch.new_epoch = p->leader >= 0;
    (void)meta_change_emit(&ch, plan);
    return KW_NONE;
}

static int16_t move(struct meta_plan *plan, const struct meta_broker *b,
                    const Kvorum__DirectoryMove *q, struct kb_map *seen)
{
    const struct meta_image *image = plan->c->image;
    struct kb_uuid topic_id;
    struct kb_uuid id;
    if (kc_uuid_get(q->has_topic_id, &q->topic_id, &topic_id) < 0 ||
        kc_uuid_get(q->has_directory_id, &q->directory_id, &id) < 0)
        return KW_INVALID_REQUEST;
    const struct meta_directory *d = meta_broker_directory(b, &id);
    const struct meta_partition *p = meta_image_partition(image, &topic_id, q->partition);
    const struct kb_uuid *now = meta_replica_directory(p, b->id);
    if (d == NULL)
        return KW_LOG_DIR_NOT_FOUND;
    if (now == NULL || !q->has_partition_epoch)
        return KW_REPLICA_NOT_AVAILABLE;
    if (d->failed)
        return KW_KAFKA_STORAGE_ERROR;
    if (kb_map_put(seen, (uintptr_t)p, plan) != NULL)
        return KW_INVALID_REQUEST;
    int16_t error = assign(plan, p, b->id, d, q->partition_epoch);
    if (error == KW_NONE && !kb_uuid_equal(now, &id))
        meta_note(plan->result, "event=replica_moved tp=" META_TP " broker=%d dir=%s",
                  META_TP_ARGS(p), b->id, KB_QUOTE(d->path));
    return error;
}

/* ---- removing ---- */

struct removal {
    const struct meta_broker *broker;
    const struct meta_directory *directory;
    struct meta_spread spread;
    Kvorum__DirectoryResult *out;
    const struct meta_partition *last_copy;
};

static bool holds(const struct removal *r, const struct meta_partition *p)
{
    return kb_uuid_equal(meta_replica_directory(p, r->broker->id), &r->directory->id);
}

static void visit_count(struct meta_plan *plan, const struct meta_partition *p, void *arg)
{
    struct removal *r = arg;
    int32_t id = r->broker->id;
    size_t own = meta_partition_in_isr(p, id) || meta_partition_in_elr(p, id);
    if (!holds(r, p))
        return;
    r->out->replicas++;
    if (p->isr_count + p->elr_count == own) {
        r->out->last_copies++;
        r->last_copy = p;
    }
}

static void visit_remove(struct meta_plan *plan, const struct meta_partition *p, void *arg)
{
    struct removal *r = arg;
    if (!holds(r, p))
        return;
    struct kb_uuid id = meta_spread_choose(&r->spread, r->broker, &p->topic->id,
                                           p->replicas[0] == r->broker->id);
    KB_ASSERT(!kb_uuid_equal(&id, &r->directory->id));
    start_over(plan, p, r->broker->id, &id);
}

/* Another disk may be mounted where an offline one was, so the offline one is preferred. */
static const struct meta_directory *find_directory(const struct meta_broker *b, const char *name)
{
    const struct meta_directory *found = NULL;
    struct kb_uuid id;
    if (kb_uuid_parse(name, &id) == 0)
        found = meta_broker_directory(b, &id);
    for (size_t i = 0; i < b->directories_count; i++) {
        const struct meta_directory *d = &b->directories[i];
        if (d->path != NULL && meta_path_equal(name, strlen(name), d->path) &&
            (found == NULL || !found->failed))
            found = d;
    }
    return found;
}

static struct meta_verdict check_removal(struct meta_plan *plan, struct removal *r,
                                         const Kvorum__DirectoryRemoval *q, struct kb_arena *arena)
{
    const char *name = q->directory != NULL ? q->directory : "";
    bool has_other = false;
    if (r->broker == NULL)
        return meta_refuse(arena, KW_BROKER_ID_NOT_REGISTERED, "Node %d is not registered.",
                           q->node_id);
    r->directory = find_directory(r->broker, name);
    if (r->directory == NULL)
        return meta_refuse(arena, KW_LOG_DIR_NOT_FOUND,
                           "Node %d has no log directory %.200s. See `kvorum dir ls %d`.",
                           q->node_id, name, q->node_id);
    if (!r->directory->failed)
        return meta_refuse(arena, KW_INVALID_REQUEST,
                           "%.200s of node %d is online. Cordon it, run `kvorum rebalance`, and "
                           "then remove it from log.dirs.",
                           name, q->node_id);
    for (size_t i = 0; i < r->broker->directories_count; i++)
        has_other |= !r->broker->directories[i].failed;
    if (!has_other)
        return meta_refuse(arena, KW_INVALID_REQUEST,
                           "Node %d has no other directory online. Replace the disk instead.",
                           q->node_id);
    (void)meta_walk(plan, q->node_id, visit_count, r);
    if (r->last_copy != NULL && !q->force)
        return meta_refuse(arena, KW_NOT_ENOUGH_REPLICAS,
                           "%.200s has the last eligible copy of %u partition%s, such as " META_TP
                           ". Mount the disk again and restart node %d, or use --force to give up "
                           "those records.",
                           name, r->out->last_copies, r->out->last_copies == 1 ? "" : "s",
                           META_TP_ARGS(r->last_copy), q->node_id);
    return meta_fine();
}

static void remove_directory(struct meta_plan *plan, const Kvorum__DirectoryRemoval *q,
                             struct kb_arena *arena, Kvorum__DirectoryResult *out)
{
    const struct meta_image *image = plan->c->image;
    struct removal r = {.broker = meta_image_broker(image, q->node_id),
                        .spread = {.controller = plan->c},
                        .out = out};
    struct meta_verdict v = check_removal(plan, &r, q, arena);
    out->has_replicas = out->has_last_copies = out->has_unfinished = 1;
    KC_SET(out, error, v.error);
    out->message = meta_text(arena, v.message);
    if (v.error != KW_NONE || q->dry_run)
        return;
    out->unfinished = !meta_walk(plan, q->node_id, visit_remove, &r);
    meta_spread_release(&r.spread);
    if (out->unfinished)
        return;
    Kc__BrokerDirectory change = KC__BROKER_DIRECTORY__INIT;
    KC_SET(&change, removed, true);
    meta_emit_directory_change(plan->result, r.broker, r.directory, change);
    meta_note(plan->result, "event=directory_removed broker=%d dir=%s replicas=%u%s", q->node_id,
              KB_QUOTE(r.directory->path != NULL ? r.directory->path : ""), out->replicas,
              out->last_copies > 0 ? " possible_loss=true" : "");
}

int16_t meta_controller_directory_update(struct meta_controller *c, uint64_t now_ms,
                                         const struct meta_update *u)
{
    ProtobufCMessage *message = NULL;
    Kvorum__DirectoryResult out = KVORUM__DIRECTORY_RESULT__INIT;
    struct meta_plan plan = meta_plan_make(c, now_ms, u->result);
    struct kb_map seen = {0};
    if (c->scanning)
        return KW_NOT_CONTROLLER;
    if (kc_unpack(&kvorum__directory_update__descriptor, u->arena, u->body, KC_FRAME_BYTES_MAX,
                  &message) < 0)
        return KW_INVALID_REQUEST;
    const Kvorum__DirectoryUpdate *q = (const Kvorum__DirectoryUpdate *)message;
    out.move_errors = kb_arena_new_array(u->arena, int32_t, q->n_moves);
    if (u->arena->failed || (q->removal != NULL && q->n_moves > 0))
        return KW_INVALID_REQUEST;
    if (q->removal != NULL)
        remove_directory(&plan, q->removal, u->arena, &out);
    for (size_t i = 0; i < q->n_moves; i++)
        out.move_errors[out.n_move_errors++] =
            move(&plan, meta_image_broker(c->image, u->broker_id), q->moves[i], &seen);
    kb_map_release(&seen);
    (void)kc_pack(u->response, &out.base);
    return KW_NONE;
}
