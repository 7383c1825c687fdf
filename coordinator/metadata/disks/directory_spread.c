/* Chooses which of a broker's log directories gets a new replica (rule 9.11). */
#include <string.h>

#include "coordinator/metadata/controller_private.h"
#include "proto/base/assert.h"
#include "proto/base/mem.h"
#include "proto/cluster/room.h"

/* Ids are random, and a collision would only make a choice less even. */
static struct kc_directory_load *load_of(struct meta_spread *s, int32_t broker_id,
                                         const struct kb_uuid *id)
{
    uint64_t words[2];
    memcpy(words, id->bytes, sizeof(words));
    uint64_t key = words[0] * 31 + words[1] + (uint64_t)broker_id * 0x9e3779b97f4a7c15ULL;
    struct kc_directory_load *l = kb_map_get(&s->loads, key);
    if (l == NULL) {
        l = kb_new(struct kc_directory_load);
        (void)kb_map_put(&s->loads, key, l);
    }
    return l;
}

static void count_topic(struct meta_spread *s, const struct meta_topic *t, bool own)
{
    for (size_t k = 0; t != NULL && k < t->partitions_count; k++) {
        const struct meta_partition *p = t->partitions[k];
        for (size_t i = 0; i < p->replicas_count; i++) {
            struct kc_directory_load *l = load_of(s, p->replicas[i], &p->directories[i]);
            *(own ? &l->own_replicas : &l->replicas) += 1;
            *(own ? &l->own_leaders : &l->leaders) += i == 0;
        }
    }
}

static void begin_topic(struct meta_spread *s, const struct kb_uuid *topic_id)
{
    size_t cursor = 0;
    struct kc_directory_load *l = NULL;
    if (s->counted && kb_uuid_equal(&s->topic_id, topic_id))
        return;
    for (size_t i = 0; !s->counted && i < meta_image_topics_count(s->controller->image); i++)
        count_topic(s, meta_image_topic_at(s->controller->image, i), false);
    s->counted = true;
    s->topic_id = *topic_id;
    while ((l = kb_map_next(&s->loads, &cursor, NULL)) != NULL)
        l->own_replicas = l->own_leaders = 0;
    count_topic(s, meta_image_topic_by_id(s->controller->image, topic_id), true);
}

void meta_spread_release(struct meta_spread *s)
{
    size_t cursor = 0;
    struct kc_directory_load *l = NULL;
    while ((l = kb_map_next(&s->loads, &cursor, NULL)) != NULL)
        (void)kb_free(l);
    kb_map_release(&s->loads);
}

static bool is_almost_full(const struct meta_spread *s, const struct meta_broker *b,
                           const struct meta_directory *d)
{
    const struct meta_session *session = meta_session_find(s->controller, b->id);
    for (size_t i = 0; session != NULL && i < session->disks_count; i++) {
        if (kb_uuid_equal(&session->disks[i].directory, &d->id))
            return session->disks[i].almost_full;
    }
    return false;
}

/* Lower is better. A bad directory is chosen only if the broker has no other. */
static int handicap(const struct meta_spread *s, const struct meta_broker *b,
                    const struct meta_directory *d)
{
    if (d->failed)
        return 6;
    if (meta_directory_cordoned(s->controller->image, b->id, d))
        return 5;
    return d->stalled ? 4 : 2 * is_almost_full(s, b, d) + d->slow;
}

struct kb_uuid meta_spread_choose(struct meta_spread *s, const struct meta_broker *b,
                                  const struct kb_uuid *topic_id, bool preferred_leader)
{
    KB_ASSERT(b->directories_count > 0);
    const struct meta_directory *best = &b->directories[0];
    if (b->directories_count == 1)
        return best->id;
    begin_topic(s, topic_id);
    struct kc_directory_load *load = load_of(s, b->id, &best->id);
    for (size_t i = 1; i < b->directories_count; i++) {
        const struct meta_directory *d = &b->directories[i];
        struct kc_directory_load *l = load_of(s, b->id, &d->id);
        int order = handicap(s, b, d) - handicap(s, b, best);
        if (order < 0 || (order == 0 && kc_directory_is_lighter(l, load, preferred_leader))) {
            best = d;
            load = l;
        }
    }
    kc_directory_count(load, preferred_leader);
    return best->id;
}
