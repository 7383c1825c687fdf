/* Copies whose topic the source no longer lists. A topic is also missing if an ACL hides it, if one
 * broker's metadata lags, or if the source was rebuilt or restored under its old cluster id. The
 * copy may then be the only one, so it goes to the trash only if none of these can be the cause. */
#include <stdlib.h>

#include "broker/features/mirror/sync_private.h"
#include "proto/base/mutant.h"

enum { DELETIONS_PER_POLL = 1000 };

struct orphan {
    char *name;
    struct kb_uuid copy_id, source_id;
    size_t confirmations;
};

struct sync_orphans {
    struct orphan *items; /* by name */
    size_t count;
};

static void keep(struct sync_poll *p, const char *topic, const char *why)
{
    sync_note(&p->report.skipped_topics, kw_str_of(topic), why, false);
}

/* ---- asking every broker, and then the controller ---- */

static int name_order(const void *name, const void *orphan)
{
    const struct kw_str *a = name;
    const char *b = ((const struct orphan *)orphan)->name;
    size_t size = strlen(b);
    int order = memcmp(a->data, b, size < (size_t)a->size ? size : (size_t)a->size);
    return order != 0 ? order : a->size - (int)size;
}

/* Asked by name, a broker that hides a topic responds with TOPIC_AUTHORIZATION_FAILED. */
static bool is_gone(const struct kw_metadata_response_topic *t, const struct orphan *o)
{
    if (t->error_code != KW_NONE)
        return t->error_code == KW_UNKNOWN_TOPIC_OR_PARTITION || KB_MUTANT("mirror-deletes-hidden");
    return !kb_uuid_is_zero(&t->topic_id) && !kb_uuid_equal(&t->topic_id, &o->source_id);
}

static void on_metadata(struct node_task *t, void *arg, struct mirror_response *response)
{
    struct sync_orphans *all = arg;
    const struct kw_metadata_response *r = response->message;
    if (r == NULL || (size_t)r->brokers_count != sync_poll_of(t)->survey.brokers_count)
        return;
    bool *gone = kb_arena_new_array(&t->scratch, bool, all->count);
    for (int32_t i = 0; i < r->topics_count; i++) {
        const struct kw_metadata_response_topic *topic = &r->topics[i];
        const struct orphan *o = topic->name.size > 0 ? bsearch(&topic->name, all->items,
                                                                all->count, sizeof(*o), name_order)
                                                      : NULL;
        if (o != NULL)
            gone[o - all->items] = is_gone(topic, o);
    }
    for (size_t i = 0; i < all->count; i++)
        all->items[i].confirmations += gone[i];
}

static void on_deleted(void *arg, const Kvorum__MirrorUpdateResult *result)
{
    struct sync_poll *p = arg;
    p->again_soon |= result->n_refusals < p->update.n_topics;
    for (size_t i = 0; i < result->n_refusals; i++) {
        const Kvorum__MirrorUpdateResult__Refusal *r = result->refusals[i];
        if (r->item < p->update.n_topics && r->message != NULL)
            keep(p, p->update.topics[r->item]->name, r->message);
    }
}

static void delete_confirmed(struct node_task *t)
{
    struct sync_poll *p = sync_poll_of(t);
    size_t needed = KB_MUTANT("mirror-deletes-on-one-word") ? 1 : p->survey.brokers_count;
    kvorum__mirror_update__init(&p->update);
    for (size_t i = 0; i < p->orphans->count; i++) {
        const struct orphan *o = &p->orphans->items[i];
        if (o->confirmations < needed ||
            mirror_source_session(p->poller->source) != p->survey.session) {
            keep(p, o->name,
                 "not every broker of the source confirms its deletion. The copy stays until all "
                 "of them respond, and let the mirror describe this name");
            continue;
        }
        Kvorum__MirrorTopicUpdate *u = kb_arena_new(&t->scratch, Kvorum__MirrorTopicUpdate);
        kvorum__mirror_topic_update__init(u);
        u->name = o->name;
        KC_SET(u, deleted, true);
        KC_SET(u, topic_id, kc_uuid_field(&o->copy_id));
        *NODE_PUSH(&t->scratch, p->update.topics, p->update.n_topics) = u;
    }
    if (p->update.n_topics > 0)
        sync_send_update(p, on_deleted);
    node_task_then(t, p->then);
}

static void ask_brokers(struct sync_poll *p)
{
    struct node_task *t = &p->task;
    struct kw_metadata_request *q = kb_arena_new(&t->scratch, struct kw_metadata_request);
    for (size_t i = 0; i < p->orphans->count; i++)
        NODE_PUSH(&t->scratch, q->topics, q->topics_count)->name =
            kw_str_of(p->orphans->items[i].name);
    for (size_t i = 0; i < p->survey.brokers_count; i++)
        sync_ask_source(t, &p->survey.client,
                        (struct sync_request){p->survey.brokers[i], KW_API_METADATA, 10, 12, q},
                        on_metadata, p->orphans);
    node_task_then(t, delete_confirmed);
}

/* ---- finding them ---- */

static uint64_t key_of(const struct kb_uuid *id)
{
    uint64_t halves[2];
    memcpy(halves, id, sizeof(halves));
    return halves[0] ^ halves[1];
}

static void look_at(struct sync_poll *p, const struct meta_topic *copy, struct kb_map *seen)
{
    const struct kb_uuid *id = &copy->mirrored->source_topic_id;
    const struct sync_topic *topic = sync_find_topic(&p->survey, kw_str_of(copy->name));
    bool was_seen = kb_map_get(&p->poller->seen, key_of(id)) != NULL;
    if (topic != NULL && kb_uuid_equal(&topic->id, id))
        return;
    if (was_seen)
        (void)kb_map_put(seen, key_of(id), p->poller);
    if (!sync_mirror(p)->follows_deletions || !meta_mirror_is_orphan(copy)) {
        if (topic == NULL)
            keep(p, copy->name,
                 "the source has deleted it, or no longer lets the mirror describe it. The copy "
                 "stays until it is failed over or deleted");
    } else if (!was_seen && !KB_MUTANT("mirror-deletes-after-rebuild")) {
        keep(p, copy->name,
             "it vanished while the mirror was not connected, so the source may have lost it. The "
             "copy stays until it is failed over or deleted");
    } else if (p->orphans->count < DELETIONS_PER_POLL) {
        *NODE_PUSH(&p->task.arena, p->orphans->items, p->orphans->count) =
            (struct orphan){.name = kb_arena_printf(&p->task.arena, "%s", copy->name),
                            .copy_id = copy->id,
                            .source_id = *id};
    }
}

void sync_follow_deletions(struct node_task *t)
{
    struct sync_poll *p = sync_poll_of(t);
    struct sync_poller *poller = p->poller;
    struct kb_map seen = {0};
    p->orphans = kb_arena_new(&t->arena, struct sync_orphans);
    if (poller->seen_session != p->survey.session)
        kb_map_release(&poller->seen);
    for (size_t i = 0; i < p->survey.topics_count; i++)
        (void)kb_map_put(&seen, key_of(&p->survey.topics[i].id), poller);
    for (size_t i = 0; i < meta_image_topics_count(t->node->image); i++) {
        const struct meta_topic *copy = meta_image_topic_at(t->node->image, i);
        if (meta_topic_is_copying(copy) && copy->mirrored->mirror_id == poller->mirror_id)
            look_at(p, copy, &seen);
    }
    kb_map_release(&poller->seen);
    poller->seen = seen;
    poller->seen_session = p->survey.session;
    if (p->orphans->count > 0)
        ask_brokers(p);
    else
        p->then(t);
}
