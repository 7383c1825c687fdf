/* Replay and snapshots of a restore's records, and the memory that they own. */
#include "coordinator/metadata/backup/restore_state_private.h"

#include "proto/base/err.h"
#include "proto/cluster/unpack.h"

enum { ARENA_BYTES = 32 * META_RECORD_BYTES_MAX };

/* ---- memory ---- */

static char *text_copy(const char *text)
{
    return text != NULL ? kb_strdup(text) : NULL;
}

/* Replaces the borrowed texts of a head by copies. */
static void head_own(struct meta_restore *r)
{
    r->options.backup = text_copy(r->options.backup);
    r->options.topic = text_copy(r->options.topic);
    r->options.new_name = text_copy(r->options.new_name);
    r->principal = text_copy(r->principal);
    r->roles = text_copy(r->roles);
    r->host = text_copy(r->host);
    r->problem.text = text_copy(r->problem.text);
}

static void head_release(struct meta_restore *r)
{
    (void)kb_free(r->options.backup);
    (void)kb_free(r->options.topic);
    (void)kb_free(r->options.new_name);
    (void)kb_free(r->principal);
    (void)kb_free(r->roles);
    (void)kb_free(r->host);
    (void)kb_free(r->problem.text);
}

static void topics_release(struct meta_restores *all)
{
    struct meta_restore *r = &all->last;
    for (size_t i = 0; i < r->topics_count; i++) {
        for (size_t k = 0; k < r->topics[i].partitions_count; k++)
            (void)kb_free(r->topics[i].partitions[k].problem.text);
        (void)kb_free(r->topics[i].partitions);
    }
    r->topics = kb_free(r->topics);
    r->topics_count = all->topics_capacity = 0;
}

struct meta_restores *meta_restores_copy(const struct meta_restores *from)
{
    if (from == NULL)
        return NULL;
    struct meta_restores *to = kb_memdup(from, sizeof(*from));
    struct meta_restore *r = &to->last;
    head_own(r);
    to->topics_capacity = r->topics_count;
    r->topics = kb_new_array(struct meta_restore_topic, r->topics_count);
    for (size_t i = 0; i < r->topics_count; i++) {
        struct meta_restore_topic *t = &r->topics[i];
        *t = from->last.topics[i];
        t->partitions = kb_memdup(t->partitions, t->partitions_count * sizeof(*t->partitions));
        for (size_t k = 0; k < t->partitions_count; k++)
            t->partitions[k].problem.text = text_copy(t->partitions[k].problem.text);
    }
    for (size_t i = 0; i < r->omissions_kept; i++)
        r->omissions[i] = kb_strdup(r->omissions[i]);
    return to;
}

struct meta_restores *meta_restores_free(struct meta_restores *all)
{
    if (all == NULL)
        return NULL;
    head_release(&all->last);
    topics_release(all);
    for (size_t i = 0; i < all->last.omissions_kept; i++)
        (void)kb_free(all->last.omissions[i]);
    return kb_free(all);
}

/* ---- replay ---- */

static bool fits(const char *text)
{
    return text == NULL || strlen(text) <= META_RESTORE_TEXT_MAX;
}

static bool is_topic_name(const char *name)
{
    return name == NULL || meta_topic_name_check(name, strlen(name), NULL) == 0;
}

bool meta_restore_head_is_valid(const Kvorum__RestoreHead *h)
{
    const Kvorum__RestoreOptions *o = h->options;
    return o != NULL && o->backup != NULL && fits(o->backup) && is_topic_name(o->topic) &&
           is_topic_name(o->new_name) && (o->topic != NULL || o->new_name == NULL) &&
           (h->principal == NULL) == (h->host == NULL) && fits(h->host) && fits(h->problem) &&
           (h->principal == NULL || strlen(h->principal) <= META_TEXT_MAX) &&
           h->phase <= META_RESTORE_CANCELLED;
}

static bool head_follows(const struct meta_image *image, const Kvorum__RestoreHead *h,
                         bool snapshot)
{
    const struct meta_restore *running = meta_restore_running(image);
    if (snapshot)
        return image->restores == NULL && h->id != 0;
    if (!h->has_id)
        return running == NULL && h->phase < META_RESTORE_DONE;
    return running != NULL && running->id == h->id && h->phase >= running->phase;
}

static int apply_head(struct meta_image *image, uint64_t index, const Kvorum__RestoreHead *h,
                      bool snapshot)
{
    if (!meta_restore_head_is_valid(h) || !head_follows(image, h, snapshot))
        return -KB_ECORRUPT;
    if (snapshot || !h->has_id) {
        (void)meta_restores_free(image->restores);
        image->restores = kb_new(struct meta_restores);
    }
    struct meta_restore *r = &image->restores->last;
    head_release(r);
    r->id = h->has_id ? h->id : index;
    r->options = meta_restore_options_of(h->options);
    r->request_id = h->request_id;
    r->principal = h->principal;
    r->roles = h->roles;
    r->host = h->host;
    r->phase = (enum meta_restore_phase)h->phase;
    r->next_item = h->next_item;
    r->started_ms = h->started_ms;
    r->ended_ms = h->ended_ms;
    r->problem = (struct meta_restore_problem){h->problem, h->lasting};
    head_own(r);
    if (r->phase < META_RESTORE_DONE)
        return 0;
    topics_release(image->restores);
    r->ended = (struct meta_restore_totals){h->topics,     h->topics,     h->partitions,
                                            h->partitions, h->size_bytes, h->size_bytes};
    return 0;
}

static int apply_topic(struct meta_restores *all, const Kvorum__RestoreRecord__Topic *t)
{
    struct meta_restore *r = &all->last;
    struct kb_uuid id;
    if (kc_uuid_get(t->has_topic_id, &t->topic_id, &id) < 0 || t->n_size_bytes == 0 ||
        t->n_size_bytes > META_PARTITIONS_MAX)
        return -KB_ECORRUPT;
    size_t at = meta_restore_lower_bound(r, &id);
    if (at < r->topics_count && kb_uuid_equal(&r->topics[at].id, &id))
        return -KB_ECORRUPT;
    meta_array_insert(r->topics, at, r->topics_count, all->topics_capacity);
    r->topics[at] = (struct meta_restore_topic){
        id, kb_new_array(struct meta_restore_partition, t->n_size_bytes), t->n_size_bytes};
    for (size_t i = 0; i < t->n_size_bytes; i++)
        r->topics[at].partitions[i] =
            (struct meta_restore_partition){.size_bytes = t->size_bytes[i], .complete_epoch = -1};
    return 0;
}

static int apply_progress(struct meta_restore *r, const Kvorum__RestoreProgress *p)
{
    struct kb_uuid id;
    if (kc_uuid_get(p->has_topic_id, &p->topic_id, &id) < 0 || !fits(p->problem))
        return -KB_ECORRUPT;
    size_t at = meta_restore_lower_bound(r, &id);
    if (at == r->topics_count || !kb_uuid_equal(&r->topics[at].id, &id) || p->partition < 0 ||
        (size_t)p->partition >= r->topics[at].partitions_count)
        return -KB_ECORRUPT;
    struct meta_restore_partition *state = &r->topics[at].partitions[p->partition];
    (void)kb_free(state->problem.text);
    state->done_bytes = p->done_bytes;
    state->complete_epoch = p->complete_epoch;
    state->problem = (struct meta_restore_problem){text_copy(p->problem), p->lasting};
    return 0;
}

static int apply_omissions(struct meta_restore *r, const Kvorum__RestoreRecord__Omissions *o)
{
    if (o->count < o->n_texts || o->count > UINT32_MAX - r->omissions_count)
        return -KB_ECORRUPT;
    for (size_t i = 0; i < o->n_texts; i++) {
        if (!fits(o->texts[i]))
            return -KB_ECORRUPT;
    }
    for (size_t i = 0; i < o->n_texts && r->omissions_kept < META_RESTORE_OMISSIONS_MAX; i++)
        r->omissions[r->omissions_kept++] = kb_strdup(o->texts[i]);
    r->omissions_count += o->count;
    return 0;
}

static int apply(struct meta_image *image, uint64_t index, const Kvorum__RestoreRecord *r,
                 bool snapshot)
{
    bool running = meta_restore_running(image) != NULL;
    switch (r->kind_case) {
    case KVORUM__RESTORE_RECORD__KIND_HEAD:
        return apply_head(image, index, r->head, snapshot);
    case KVORUM__RESTORE_RECORD__KIND_TOPIC:
        return running ? apply_topic(image->restores, r->topic) : -KB_ECORRUPT;
    case KVORUM__RESTORE_RECORD__KIND_PROGRESS:
        return running ? apply_progress(&image->restores->last, r->progress) : -KB_ECORRUPT;
    case KVORUM__RESTORE_RECORD__KIND_OMISSIONS:
        return image->restores != NULL ? apply_omissions(&image->restores->last, r->omissions)
                                       : -KB_ECORRUPT;
    default:
        return -KB_EUNSUPPORTED;
    }
}

int meta_restore_apply(struct meta_image *image, uint64_t index, struct kb_view body, bool snapshot,
                       struct meta_delta *delta)
{
    struct kb_arena arena;
    ProtobufCMessage *message = NULL;
    kb_arena_init(&arena, ARENA_BYTES);
    int r = kc_unpack(&kvorum__restore_record__descriptor, &arena, body, META_RECORD_BYTES_MAX,
                      &message);
    if (r == 0)
        r = apply(image, index, (const Kvorum__RestoreRecord *)message, snapshot);
    kb_arena_release(&arena);
    if (r == 0 && delta != NULL)
        delta->restores = true;
    return r;
}

/* ---- records ---- */

void meta_restore_emit(const Kvorum__RestoreRecord *r, meta_emit_fn *emit, void *arg)
{
    struct kb_buf body = {0};
    (void)kc_pack(&body, &r->base);
    emit(arg, META_RECORD(RESTORE, .restore = {body.size, body.data}));
    kb_buf_release(&body);
}

Kvorum__RestoreHead meta_restore_head(const struct meta_restore *r, Kvorum__RestoreOptions *options)
{
    Kvorum__RestoreHead h = KVORUM__RESTORE_HEAD__INIT;
    meta_restore_options_fill(&r->options, options);
    h.options = options;
    KC_SET(&h, id, r->id);
    KC_SET(&h, request_id, r->request_id);
    h.principal = r->principal;
    h.roles = r->roles;
    h.host = r->host;
    KC_SET(&h, phase, r->phase);
    KC_SET(&h, next_item, r->next_item);
    KC_SET(&h, started_ms, r->started_ms);
    h.problem = r->problem.text;
    h.has_lasting = h.lasting = r->problem.lasting;
    h.has_ended_ms = h.has_topics = h.has_partitions = h.has_size_bytes = r->phase >=
                                                                          META_RESTORE_DONE;
    h.ended_ms = r->ended_ms;
    h.topics = r->ended.topics;
    h.partitions = r->ended.partitions;
    h.size_bytes = r->ended.size_bytes;
    return h;
}

struct meta_restore_options meta_restore_options_of(const Kvorum__RestoreOptions *o)
{
    return (struct meta_restore_options){.backup = o->backup,
                                         .topic = o->topic,
                                         .new_name = o->new_name,
                                         .groups = o->groups,
                                         .skip_existing = o->skip_existing,
                                         .copy_history = o->copy_history,
                                         .unlimited_retention = o->unlimited_retention,
                                         .roll_forward = o->roll_forward,
                                         .until_ms = o->until_ms};
}

void meta_restore_options_fill(const struct meta_restore_options *o, Kvorum__RestoreOptions *ret)
{
    kvorum__restore_options__init(ret);
    ret->backup = o->backup;
    ret->topic = o->topic;
    ret->new_name = o->new_name;
    ret->has_groups = ret->groups = o->groups;
    ret->has_skip_existing = ret->skip_existing = o->skip_existing;
    ret->has_copy_history = ret->copy_history = o->copy_history;
    ret->has_unlimited_retention = ret->unlimited_retention = o->unlimited_retention;
    ret->has_roll_forward = ret->roll_forward = o->roll_forward;
    ret->has_until_ms = o->until_ms != 0;
    ret->until_ms = o->until_ms;
}

static void emit_topic(const struct meta_restore_topic *t, meta_emit_fn *emit, void *arg)
{
    Kvorum__RestoreRecord r = KVORUM__RESTORE_RECORD__INIT;
    Kvorum__RestoreRecord__Topic topic = KVORUM__RESTORE_RECORD__TOPIC__INIT;
    KC_SET(&topic, topic_id, kc_uuid_field(&t->id));
    topic.size_bytes = kb_new_array(uint64_t, t->partitions_count);
    for (size_t i = 0; i < t->partitions_count; i++)
        topic.size_bytes[topic.n_size_bytes++] = t->partitions[i].size_bytes;
    r.kind_case = KVORUM__RESTORE_RECORD__KIND_TOPIC;
    r.topic = &topic;
    meta_restore_emit(&r, emit, arg);
    (void)kb_free(topic.size_bytes);
    for (size_t i = 0; i < t->partitions_count; i++) {
        Kvorum__RestoreProgress p = KVORUM__RESTORE_PROGRESS__INIT;
        KC_SET(&p, topic_id, topic.topic_id);
        KC_SET(&p, partition, (int32_t)i);
        KC_SET(&p, done_bytes, t->partitions[i].done_bytes);
        KC_SET(&p, complete_epoch, t->partitions[i].complete_epoch);
        p.problem = t->partitions[i].problem.text;
        p.has_lasting = p.lasting = t->partitions[i].problem.lasting;
        r.kind_case = KVORUM__RESTORE_RECORD__KIND_PROGRESS;
        r.progress = &p;
        meta_restore_emit(&r, emit, arg);
    }
}

void meta_restores_emit(const struct meta_image *image, meta_emit_fn *emit, void *arg)
{
    if (image->restores == NULL)
        return;
    struct meta_restore *last = &image->restores->last;
    Kvorum__RestoreOptions options;
    Kvorum__RestoreHead head = meta_restore_head(last, &options);
    Kvorum__RestoreRecord__Omissions omissions = KVORUM__RESTORE_RECORD__OMISSIONS__INIT;
    Kvorum__RestoreRecord r = KVORUM__RESTORE_RECORD__INIT;
    r.kind_case = KVORUM__RESTORE_RECORD__KIND_HEAD;
    r.head = &head;
    meta_restore_emit(&r, emit, arg);
    for (size_t i = 0; i < last->topics_count; i++)
        emit_topic(&last->topics[i], emit, arg);
    omissions.texts = last->omissions;
    omissions.n_texts = last->omissions_kept;
    KC_SET(&omissions, count, last->omissions_count);
    r.kind_case = KVORUM__RESTORE_RECORD__KIND_OMISSIONS;
    r.omissions = &omissions;
    meta_restore_emit(&r, emit, arg);
}
