/* Which replicas were asked for their logs before an unclean election, and what they responded. */
#include <string.h>
#include <uthash.h>

#include "coordinator/metadata/survey_private.h"
#include "proto/base/assert.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"
#include "proto/cluster/unpack.h"

/* One incarnation of a replica, asked in one leader epoch. */
struct question {
    int32_t broker_id;
    int32_t leader_epoch;
    uint64_t broker_epoch;
    uint64_t since_ms;
    struct meta_log_info *info; /* NULL until it responds */
};

struct entry {
    struct meta_survey_key key;
    struct question *questions; /* at most one per broker */
    size_t count, capacity;
    UT_hash_handle hh;
};

struct meta_survey {
    const struct meta_controller *c;
    struct entry *entries;
};

_Static_assert(sizeof(struct meta_survey_key) == sizeof(struct kb_uuid) + sizeof(int32_t),
               "a key is hashed as bytes, so it has no padding");

static struct entry *entry_find(const struct meta_survey *s, const struct kb_uuid *topic_id,
                                int32_t partition)
{
    struct meta_survey_key key = {.topic_id = *topic_id, .partition = partition};
    struct entry *e = NULL;
    if (s != NULL)
        HASH_FIND(hh, s->entries, &key, sizeof(key), e);
    return e;
}

static void entry_free(struct entry *e)
{
    for (size_t i = 0; i < e->count; i++)
        (void)kb_free(e->questions[i].info);
    (void)kb_free(e->questions);
    (void)kb_free(e);
}

/* NULL if the partition is gone or has a leader. */
static const struct meta_partition *leaderless(const struct meta_survey *s, const struct entry *e)
{
    const struct meta_partition *p = meta_image_partition(s->c->image, &e->key.topic_id,
                                                          e->key.partition);
    return p != NULL && p->leader < 0 ? p : NULL;
}

/* NULL unless its replica of p is live. */
static const struct meta_broker *live_broker(const struct meta_survey *s,
                                             const struct meta_partition *p, int32_t broker_id)
{
    const struct meta_image *image = s->c->image;
    return meta_replica_live(image, p, broker_id) ? meta_image_broker(image, broker_id) : NULL;
}

static struct question *question_of(const struct entry *e, int32_t broker_id)
{
    for (size_t i = 0; i < e->count; i++) {
        if (e->questions[i].broker_id == broker_id)
            return &e->questions[i];
    }
    return NULL;
}

/* NULL unless the replica is live and was asked in its current incarnation and leader epoch. */
static struct question *current_question(const struct meta_survey *s, const struct entry *e,
                                         const struct meta_partition *p, int32_t broker_id)
{
    const struct meta_broker *b = live_broker(s, p, broker_id);
    struct question *q = question_of(e, broker_id);
    if (q == NULL || b == NULL || meta_partition_replica(p, broker_id) < 0)
        return NULL;
    return q->broker_epoch == b->epoch && q->leader_epoch == p->leader_epoch ? q : NULL;
}

struct meta_survey *meta_survey_new(const struct meta_controller *c)
{
    struct meta_survey *s = kb_new(struct meta_survey);
    s->c = c;
    return s;
}

struct meta_survey *meta_survey_free(struct meta_survey *s)
{
    if (s == NULL)
        return NULL;
    struct entry *e = s->entries;
    HASH_CLEAR(hh, s->entries);
    while (e != NULL) {
        struct entry *next = e->hh.next;
        entry_free(e);
        e = next;
    }
    return kb_free(s);
}

bool meta_survey_is_empty(const struct meta_survey *s)
{
    return s->entries == NULL;
}

void meta_survey_add(struct meta_survey *s, const struct meta_partition *p)
{
    if (entry_find(s, &p->topic->id, p->index) != NULL)
        return;
    struct entry *e = kb_new(struct entry);
    e->key = (struct meta_survey_key){.topic_id = p->topic->id, .partition = p->index};
    HASH_ADD(hh, s->entries, key, sizeof(e->key), e);
}

void meta_survey_add_leaderless(struct meta_survey **s, const struct meta_controller *c,
                                const struct meta_partition *p)
{
    if (p == NULL || p->leader >= 0)
        return;
    if (*s == NULL)
        *s = meta_survey_new(c);
    meta_survey_add(*s, p);
}

void meta_survey_filter(struct meta_survey *s, struct meta_plan *plan, meta_survey_keep_fn *keep)
{
    struct entry *e = NULL;
    struct entry *next = NULL;
    HASH_ITER(hh, s->entries, e, next)
    {
        const struct meta_partition *p = leaderless(s, e);
        if (p != NULL && keep(plan, p))
            continue;
        HASH_DEL(s->entries, e); /* NOLINT(clang-analyzer-unix.Malloc): uthash's own list */
        entry_free(e);
    }
}

/* Whether the broker has to be asked. A broker that is fenced gets a new wait when it returns. */
static bool ask(const struct meta_survey *s, struct entry *e, int32_t broker_id, uint64_t now_ms)
{
    const struct meta_partition *p = leaderless(s, e);
    const struct meta_broker *b = live_broker(s, p, broker_id);
    struct question *q = p != NULL ? current_question(s, e, p, broker_id) : NULL;
    if (q != NULL)
        return q->info == NULL;
    q = question_of(e, broker_id);
    if (q != NULL) {
        (void)kb_free(q->info);
        *q = e->questions[--e->count];
    }
    if (p == NULL || b == NULL || meta_partition_replica(p, broker_id) < 0)
        return false;
    kb_array_reserve(e->questions, e->count, e->capacity);
    e->questions[e->count++] = (struct question){.broker_id = broker_id,
                                                 .leader_epoch = p->leader_epoch,
                                                 .broker_epoch = b->epoch,
                                                 .since_ms = now_ms};
    return true;
}

struct meta_survey_key *meta_survey_ask(struct meta_survey *s, int32_t broker_id, uint64_t now_ms,
                                        size_t *ret_count)
{
    struct meta_survey_key *keys = NULL;
    size_t count = 0;
    size_t capacity = 0;
    for (struct entry *e = s->entries; e != NULL; e = e->hh.next) {
        if (!ask(s, e, broker_id, now_ms))
            continue;
        kb_array_reserve(keys, count, capacity);
        keys[count++] = e->key;
    }
    *ret_count = count;
    return keys;
}

static bool is_well_formed(const Kvorum__LogInfoResponse__Item *w)
{
    if (w->n_epochs != w->n_epoch_ends || w->n_epochs > META_SURVEY_EPOCHS_MAX ||
        w->log_start < 0 || w->log_end < w->log_start || w->corrupt_offsets < 0)
        return false;
    for (size_t i = 0; i < w->n_epochs; i++) {
        if (w->epochs[i] <= (i > 0 ? w->epochs[i - 1] : -1) || w->epoch_ends[i] < 0 ||
            w->epoch_ends[i] > w->log_end)
            return false;
    }
    return true;
}

static struct meta_log_info *info_new(const Kvorum__LogInfoResponse__Item *w)
{
    struct meta_log_info *info = kb_realloc(NULL,
                                            sizeof(*info) + w->n_epochs * sizeof(info->epochs[0]));
    *info = (struct meta_log_info){.last_epoch = w->n_epochs > 0 ? w->epochs[w->n_epochs - 1] : -1,
                                   .start_offset = w->log_start,
                                   .end_offset = w->log_end,
                                   .high_watermark = w->high_watermark,
                                   .corrupt_offsets = w->corrupt_offsets,
                                   .corrupt_end = w->corrupt_end,
                                   .epochs_count = w->n_epochs};
    for (size_t i = 0; i < w->n_epochs; i++)
        info->epochs[i] = (struct meta_epoch_end){w->epochs[i], w->epoch_ends[i]};
    return info;
}

void meta_survey_take(struct meta_survey *s, int32_t broker_id,
                      const Kvorum__LogInfoResponse *response)
{
    for (size_t i = 0; i < response->n_items; i++) {
        const Kvorum__LogInfoResponse__Item *w = response->items[i];
        struct kb_uuid topic_id;
        if (kc_uuid_get(w->has_topic_id, &w->topic_id, &topic_id) < 0 || !is_well_formed(w))
            continue;
        const struct entry *e = entry_find(s, &topic_id, w->partition);
        const struct meta_partition *p = e != NULL ? leaderless(s, e) : NULL;
        struct question *q = p != NULL ? current_question(s, e, p, broker_id) : NULL;
        if (q == NULL || q->broker_epoch != response->broker_epoch ||
            q->leader_epoch != w->leader_epoch)
            continue;
        (void)kb_free(q->info);
        q->info = info_new(w);
    }
}

bool meta_survey_has_waited(const struct meta_survey *s, const struct meta_partition *p,
                            uint64_t now_ms)
{
    const struct entry *e = entry_find(s, &p->topic->id, p->index);
    if (e == NULL)
        return false;
    for (size_t i = 0; i < p->replicas_count; i++) {
        const struct question *q = current_question(s, e, p, p->replicas[i]);
        if (live_broker(s, p, p->replicas[i]) != NULL &&
            (q == NULL || (q->info == NULL && now_ms < q->since_ms + META_SURVEY_WAIT_MS &&
                           !KB_MUTANT("unclean-waits-for-nobody"))))
            return false;
    }
    return true;
}

bool meta_survey_is_complete(const struct meta_survey *s, uint64_t now_ms)
{
    for (const struct entry *e = s->entries; e != NULL; e = e->hh.next) {
        const struct meta_partition *p = leaderless(s, e);
        if (p != NULL && !meta_survey_has_waited(s, p, now_ms))
            return false;
    }
    return true;
}

const struct meta_log_info *meta_survey_info(const struct meta_survey *s,
                                             const struct meta_partition *p, int32_t broker_id)
{
    const struct entry *e = entry_find(s, &p->topic->id, p->index);
    const struct question *q = e != NULL ? current_question(s, e, p, broker_id) : NULL;
    return q != NULL ? q->info : NULL;
}
