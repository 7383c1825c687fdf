/* The controller's decisions about a restore: its start, its steps, the seals and its end. */
#include "coordinator/metadata/backup/backup.h"
#include "coordinator/metadata/mirror/mirror_admin_private.h"
#include "coordinator/metadata/backup/restore_state_private.h"
#include "coordinator/metadata/update.h"
#include "proto/base/mutant.h"
#include "proto/base/quote.h"
#include "proto/cluster/unpack.h"

enum { UPDATE_BYTES_MAX = 1 << 20, SEAL_PARTITIONS = 10000 /* one more topic may follow */ };

/* ---- records ---- */

void meta_restore_add(struct meta_restore_command *k, const Kvorum__RestoreRecord *r)
{
    meta_restore_emit(r, meta_add_record, &k->result->records);
}

static void add_head(struct meta_restore_command *k, Kvorum__RestoreHead *head)
{
    Kvorum__RestoreRecord r = KVORUM__RESTORE_RECORD__INIT;
    r.kind_case = KVORUM__RESTORE_RECORD__KIND_HEAD;
    r.head = head;
    meta_restore_add(k, &r);
}

static void replace(struct meta_restore_command *k, const struct meta_restore *next)
{
    Kvorum__RestoreOptions options;
    Kvorum__RestoreHead head = meta_restore_head(next, &options);
    add_head(k, &head);
}

/* A copy that is fit for the image and for terminals. Accepts NULL. */
static char *printable(struct kb_arena *arena, const char *text)
{
    char *copy = text != NULL ? kb_arena_strndup(arena, text, strnlen(text, META_RESTORE_TEXT_MAX))
                              : NULL;
    for (char *at = copy; at != NULL && *at != '\0'; at++) {
        if (*at < ' ' || *at > '~')
            *at = '?';
    }
    return copy;
}

void meta_restore_omit(struct meta_restore_command *k, const char *text)
{
    char *copy = printable(k->arena, text);
    if (copy == NULL)
        return;
    if (k->omissions_count < META_RESTORE_OMISSIONS_MAX)
        k->omissions[k->omissions_count] = copy;
    k->omissions_count++;
    meta_note(k->result, "event=restore_omitted why=%s", KB_QUOTE(copy));
}

static void add_omissions(struct meta_restore_command *k)
{
    Kvorum__RestoreRecord r = KVORUM__RESTORE_RECORD__INIT;
    Kvorum__RestoreRecord__Omissions o = KVORUM__RESTORE_RECORD__OMISSIONS__INIT;
    size_t room = META_RESTORE_OMISSIONS_MAX - k->restore->omissions_kept;
    if (k->omissions_count == 0)
        return;
    o.texts = k->omissions;
    o.n_texts = k->omissions_count < room ? k->omissions_count : room;
    KC_SET(&o, count, k->omissions_count);
    r.kind_case = KVORUM__RESTORE_RECORD__KIND_OMISSIONS;
    r.omissions = &o;
    meta_restore_add(k, &r);
}

/* ---- the start ---- */

static bool same_text(const char *a, const char *b)
{
    return a != NULL && b != NULL ? strcmp(a, b) == 0 : a == b;
}

static bool is_repeat(const struct meta_restore *last, const Kvorum__RestoreHead *h)
{
    return last != NULL && meta_restore_is_repeat(last, h->options, h->request_id);
}

/* Only this cluster's backups are known here. One may have been removed since the plan. */
static bool is_available(const struct meta_image *image, const char *backup)
{
    struct meta_backup_id id;
    if (meta_backup_id_parse(backup, 0, &id) < 0)
        return false;
    const struct meta_backup *own = meta_backup_find(image, id.sequence);
    return id.bootstrap_id != meta_bucket_folder(image) ||
           meta_backup_is_unwritten(image, id.sequence) ||
           (own != NULL && own->state == META_BACKUP_DONE);
}

/* Producers of the lost cluster may still run, with ids that were issued after its backup. */
static void skip_producer_ids(struct meta_restore_command *k, int64_t issued)
{
    Kc__ProducerIdsRecord ids = KC__PRODUCER_IDS_RECORD__INIT;
    if (issued < 0 || issued > INT64_MAX / 2 || KB_MUTANT("restore-keeps-producer-ids"))
        return;
    KC_SET(&ids, next_id, issued + META_RECOVERY_PRODUCER_ID_STEP);
    if (ids.next_id > meta_image_next_producer_id(k->c->image))
        meta_records_add(&k->result->records, META_RECORD(PRODUCER_IDS, .producer_ids = &ids));
}

static struct meta_verdict begin(struct meta_restore_command *k,
                                 const Kvorum__RestoreUpdate__Begin *b)
{
    Kvorum__RestoreHead head = KVORUM__RESTORE_HEAD__INIT;
    if (b->head == NULL || !meta_restore_head_is_valid(b->head))
        return meta_refuse(k->arena, KW_INVALID_REQUEST, "The restore's options are invalid.");
    if (is_repeat(meta_restore_last(k->c->image), b->head))
        return meta_fine();
    if (k->restore != NULL)
        return meta_refuse(k->arena, KW_POLICY_VIOLATION, META_RESTORE_IS_RUNNING);
    if (!is_available(k->c->image, b->head->options->backup))
        return meta_refuse(k->arena, KW_RESOURCE_NOT_FOUND,
                           "The backup has been removed. See: kvorum backup ls");
    head.options = b->head->options;
    head.principal = b->head->principal;
    head.host = b->head->host;
    head.roles = b->head->roles;
    KC_SET(&head, request_id, b->head->request_id);
    KC_SET(&head, phase, head.options->topic != NULL ? META_RESTORE_TOPICS : META_RESTORE_SETTINGS);
    KC_SET(&head, started_ms, k->wall_ms);
    add_head(k, &head);
    if (b->has_next_producer_id)
        skip_producer_ids(k, b->next_producer_id);
    meta_note(k->result, "event=restore_started backup=%s topic=%s", KB_QUOTE(head.options->backup),
              head.options->topic != NULL ? head.options->topic : "*");
    return meta_fine();
}

/* ---- from the broker that drives it ---- */

static bool has_active_broker(const struct meta_image *image)
{
    for (size_t i = 0; i < meta_image_brokers_count(image); i++) {
        if (meta_broker_active(meta_image_broker_at(image, i)))
            return true;
    }
    return false;
}

static struct meta_verdict step(struct meta_restore_command *k, const Kvorum__RestoreStep *s)
{
    struct meta_restore next = *k->restore;
    if (meta_controller_scanning(k->c)) /* rule 7.4: new partitions could go to dead brokers */
        return (struct meta_verdict){.error = KW_NOT_CONTROLLER};
    if (s->phase != next.phase || s->next_item != next.next_item ||
        next.phase == META_RESTORE_RECORDS)
        return meta_refuse(k->arena, KW_INVALID_UPDATE_VERSION,
                           "The restore has already finished this step.");
    if (!has_active_broker(k->c->image)) /* no topic could be placed, and each would be omitted */
        return (struct meta_verdict){.error = KW_BROKER_NOT_AVAILABLE};
    if (next.phase == META_RESTORE_SETTINGS)
        meta_restore_add_settings(k, s->settings, s->n_settings);
    if (next.phase == META_RESTORE_TOPICS)
        meta_restore_add_topics(k, s->topics, s->n_topics);
    for (size_t i = 0; i < s->n_omissions; i++)
        meta_restore_omit(k, s->omissions[i]);
    add_omissions(k);
    next.problem = (struct meta_restore_problem){0};
    next.next_item = s->last ? 0 : next.next_item + s->items;
    if (s->last)
        next.phase++;
    replace(k, &next);
    return meta_fine();
}

static void set_problem(struct meta_restore_command *k, const Kvorum__RestoreUpdate__Problem *p)
{
    struct meta_restore next = *k->restore;
    next.problem = (struct meta_restore_problem){printable(k->arena, p->text), p->lasting};
    if (!same_text(next.problem.text, k->restore->problem.text))
        replace(k, &next);
}

/* As when a mirror stops (rule 14.6): the seal and clients write under a new leader epoch. */
static void seal(struct meta_restore_command *k, const struct meta_topic *t)
{
    struct meta_plan plan = meta_plan_make(k->c, 0, k->result);
    struct meta_mirror_command copy = {
        .c = k->c, .arena = k->arena, .result = k->result, .wall_ms = k->wall_ms};
    for (size_t i = 0; i < t->partitions_count; i++) {
        struct meta_change ch;
        meta_change_begin(&ch, t->partitions[i]);
        ch.new_epoch = true;
        (void)meta_change_emit(&ch, &plan);
    }
    meta_mirror_set_state(&copy, t, META_MIRRORED_SEALING);
}

/* Counts only the topics that stay. */
static void end(struct meta_restore_command *k, enum meta_restore_phase phase)
{
    struct meta_restore next = *k->restore;
    next.phase = phase;
    next.ended_ms = k->wall_ms;
    next.problem = (struct meta_restore_problem){0};
    for (size_t i = 0; i < next.topics_count; i++) {
        const struct meta_restore_topic *t = &next.topics[i];
        const struct meta_topic *topic = meta_image_topic_by_id(k->c->image, &t->id);
        if (topic == NULL && phase == META_RESTORE_DONE)
            meta_restore_omit(k, "A topic was deleted during the restore.");
        if (topic == NULL || meta_topic_is_copying(topic))
            continue;
        next.ended.topics++;
        next.ended.partitions += (uint32_t)t->partitions_count;
        for (size_t p = 0; p < t->partitions_count; p++)
            next.ended.size_bytes += t->partitions[p].size_bytes;
    }
    add_omissions(k);
    replace(k, &next);
    meta_note(k->result, "event=restore_%s backup=%s topics=%u omissions=%u",
              meta_restore_phase_name(phase), KB_QUOTE(next.options.backup), next.ended.topics,
              next.omissions_count + k->omissions_count);
}

static void advance(struct meta_restore_command *k)
{
    const struct meta_image *image = k->c->image;
    size_t partitions = 0;
    if (!meta_restore_can_advance(image))
        return;
    for (size_t i = 0; i < k->restore->topics_count && partitions < SEAL_PARTITIONS; i++) {
        const struct meta_restore_topic *t = &k->restore->topics[i];
        if (!meta_restore_can_seal(image, t))
            continue;
        seal(k, meta_image_topic_by_id(image, &t->id));
        partitions += t->partitions_count;
    }
    if (partitions == 0)
        end(k, META_RESTORE_DONE);
}

/* ---- from the partitions' leaders ---- */

static void report(struct meta_restore_command *k, int32_t sender,
                   const Kvorum__RestoreProgress *from)
{
    Kvorum__RestoreRecord r = KVORUM__RESTORE_RECORD__INIT;
    Kvorum__RestoreProgress next = *from;
    struct kb_uuid id;
    const struct meta_partition *p = kc_uuid_get(from->has_topic_id, &from->topic_id, &id) == 0
                                         ? meta_image_partition(k->c->image, &id, from->partition)
                                         : NULL;
    const struct meta_restore_partition *old = meta_restore_partition(k->c->image, p);
    if (p == NULL || old == NULL || p->leader != sender || p->leader_epoch != from->leader_epoch ||
        old->complete_epoch == p->leader_epoch)
        return;
    next.has_leader_epoch = 0;
    next.has_complete_epoch = from->complete_epoch == p->leader_epoch;
    next.done_bytes = from->done_bytes < old->size_bytes ? from->done_bytes : old->size_bytes;
    next.problem = printable(k->arena, from->problem);
    r.kind_case = KVORUM__RESTORE_RECORD__KIND_PROGRESS;
    r.progress = &next;
    meta_restore_add(k, &r);
}

/* ---- from the operator ---- */

/* An incomplete topic must not become writable unnoticed, and nobody would ever fill it. */
static void cancel(struct meta_restore_command *k, const Kvorum__RestoreUpdate__Cancel *c)
{
    const struct meta_trash_period period = {c->deleted_ms, c->expires_ms};
    for (size_t i = 0; i < k->restore->topics_count; i++) {
        const struct kb_uuid *id = &k->restore->topics[i].id;
        if (meta_topic_awaits_backup(meta_image_topic_by_id(k->c->image, id)))
            meta_emit_topic_removal(k->result, id, &period);
    }
    end(k, META_RESTORE_CANCELLED);
}

static struct meta_verdict run(struct meta_restore_command *k, int32_t sender,
                               const Kvorum__RestoreUpdate *u)
{
    if (u->kind_case == KVORUM__RESTORE_UPDATE__KIND_BEGIN)
        return begin(k, u->begin);
    if (k->restore == NULL || k->restore->id != u->restore_id)
        return meta_refuse(k->arena, KW_RESOURCE_NOT_FOUND, "This restore is not running.");
    switch (u->kind_case) {
    case KVORUM__RESTORE_UPDATE__KIND_STEP:
        return step(k, u->step);
    case KVORUM__RESTORE_UPDATE__KIND_REPORT:
        for (size_t i = 0; i < u->report->n_partitions; i++)
            report(k, sender, u->report->partitions[i]);
        return meta_fine();
    case KVORUM__RESTORE_UPDATE__KIND_PROBLEM:
        set_problem(k, u->problem);
        return meta_fine();
    case KVORUM__RESTORE_UPDATE__KIND_ADVANCE:
        advance(k);
        return meta_fine();
    case KVORUM__RESTORE_UPDATE__KIND_CANCEL:
        cancel(k, u->cancel);
        return meta_fine();
    default:
        return (struct meta_verdict){.error = KW_INVALID_REQUEST};
    }
}

int16_t meta_controller_restore_update(struct meta_controller *c, const struct meta_update *u)
{
    struct meta_restore_command k = {.c = c,
                                     .arena = u->arena,
                                     .result = u->result,
                                     .wall_ms = u->wall_ms,
                                     .restore = meta_restore_running(c->image)};
    ProtobufCMessage *message = NULL;
    if (kc_unpack(&kvorum__restore_update__descriptor, u->arena, u->body, UPDATE_BYTES_MAX,
                  &message) < 0)
        return KW_INVALID_REQUEST;
    struct meta_verdict v = run(&k, u->broker_id, (const Kvorum__RestoreUpdate *)message);
    if (u->arena->failed)
        v = (struct meta_verdict){.error = KW_MESSAGE_TOO_LARGE};
    if (v.error == KW_NONE)
        return KW_NONE;
    meta_result_clear(u->result);
    if (v.message.size > 0)
        kb_buf_append(u->response, v.message.data, (size_t)v.message.size);
    return v.error;
}

bool meta_restore_is_repeat(const struct meta_restore *r, const Kvorum__RestoreOptions *o,
                            uint64_t request_id)
{
    if (request_id != 0 && request_id == r->request_id)
        return true;
    return r->phase < META_RESTORE_DONE && same_text(r->options.backup, o->backup) &&
           same_text(r->options.topic, o->topic) && same_text(r->options.new_name, o->new_name) &&
           r->options.until_ms == o->until_ms && r->options.roll_forward == (o->roll_forward != 0);
}
