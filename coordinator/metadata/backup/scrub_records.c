/* The scrub's records: packing, replay, snapshots, and the controller's check. */
#include "coordinator/metadata/controller_private.h"
#include "coordinator/metadata/backup/scrub_private.h"
#include "coordinator/metadata/update.h"
#include "proto/base/err.h"
#include "proto/cluster/scrub.pb-c.h"
#include "proto/cluster/unpack.h"
#include "proto/kafka/error.h"

enum { RECORD_BYTES_MAX = 1024 };

static Kc__ScrubRecord__Entry entry_record(const struct meta_scrub_entry *e)
{
    Kc__ScrubRecord__Entry r = KC__SCRUB_RECORD__ENTRY__INIT;
    KC_SET(&r, topic_id, kc_uuid_field(&e->topic_id));
    KC_SET(&r, partition, e->partition);
    r.name = kc_str(e->name);
    KC_SET(&r, start_offset, e->start_offset);
    KC_SET(&r, end_offset, e->end_offset);
    KC_SET(&r, corrupt, e->corrupt);
    KC_SET(&r, tier, e->tier);
    KC_SET(&r, first_backup, e->first_backup);
    KC_SET(&r, last_backup, e->last_backup);
    KC_SET(&r, compared_backup, e->compared_backup);
    return r;
}

static Kc__ScrubRecord__Cursor cursor_record(const struct meta_scrub_cursor *c)
{
    Kc__ScrubRecord__Cursor r = KC__SCRUB_RECORD__CURSOR__INIT;
    KC_SET(&r, phase, c->phase);
    KC_SET(&r, topic_id, kc_uuid_field(&c->topic_id));
    KC_SET(&r, backup, c->backup);
    KC_SET(&r, topic, c->topic);
    KC_SET(&r, partition, c->partition);
    KC_SET(&r, offset, c->offset);
    KC_SET(&r, end_offset, c->end_offset);
    KC_SET(&r, started_ms, c->started_ms);
    KC_SET(&r, finished_ms, c->finished_ms);
    return r;
}

void meta_scrub_change_pack(const struct meta_scrub_change *c, struct kb_buf *ret)
{
    Kc__ScrubRecord r = KC__SCRUB_RECORD__INIT;
    Kc__ScrubRecord__Entry entry = entry_record(&c->entry);
    Kc__ScrubRecord__Cursor cursor = cursor_record(&c->cursor);
    KC_SET(&r, list, c->list);
    KC_SET(&r, operation, c->operation);
    if (c->operation == META_SCRUB_SET_CURSOR)
        r.cursor = &cursor;
    else
        r.entry = &entry;
    (void)kc_pack(ret, &r.base);
}

static bool read_entry(const Kc__ScrubRecord__Entry *r, struct meta_scrub_entry *ret)
{
    if (r == NULL || r->name == NULL || strlen(r->name) > META_MANIFEST_NAME_MAX ||
        r->partition < 0 || r->start_offset < 0 || r->end_offset < r->start_offset ||
        r->tier > META_FINDING_REPLACED)
        return false;
    *ret = (struct meta_scrub_entry){.partition = r->partition,
                                     .start_offset = r->start_offset,
                                     .end_offset = r->end_offset,
                                     .corrupt = r->corrupt != 0,
                                     .tier = (enum meta_finding_tier)r->tier,
                                     .first_backup = r->first_backup,
                                     .last_backup = r->last_backup,
                                     .compared_backup = r->compared_backup};
    memcpy(ret->name, r->name, strlen(r->name) + 1);
    return kc_uuid_get(r->has_topic_id, &r->topic_id, &ret->topic_id) == 0;
}

static bool read_cursor(const Kc__ScrubRecord__Cursor *r, struct meta_scrub_cursor *ret)
{
    if (r == NULL || r->phase > META_SCRUB_OLDER_BACKUPS || r->partition > INT32_MAX ||
        r->offset < 0 || r->started_ms <= 0 || r->finished_ms < 0)
        return false;
    *ret = (struct meta_scrub_cursor){.phase = (enum meta_scrub_phase)r->phase,
                                      .backup = r->backup,
                                      .topic = r->topic,
                                      .partition = r->partition,
                                      .offset = r->offset,
                                      .end_offset = r->end_offset,
                                      .started_ms = r->started_ms,
                                      .finished_ms = r->finished_ms};
    return kc_uuid_get(r->has_topic_id, &r->topic_id, &ret->topic_id) == 0;
}

static bool read_change(const Kc__ScrubRecord *r, struct meta_scrub_change *ret)
{
    if (r->list >= META_SCRUB_LISTS || r->operation > META_SCRUB_SET_CURSOR)
        return false;
    *ret = (struct meta_scrub_change){.operation = (enum meta_scrub_operation)r->operation,
                                      .list = (enum meta_scrub_list)r->list};
    return r->operation == META_SCRUB_SET_CURSOR ? read_cursor(r->cursor, &ret->cursor)
                                                 : read_entry(r->entry, &ret->entry);
}

static bool parse(struct kb_view body, struct meta_scrub_change *ret)
{
    struct kb_arena arena;
    ProtobufCMessage *r = NULL;
    kb_arena_init(&arena, META_RECORD_BYTES_MAX);
    bool valid = kc_unpack(&kc__scrub_record__descriptor, &arena, body, RECORD_BYTES_MAX, &r) ==
                     0 &&
                 read_change((const Kc__ScrubRecord *)r, ret);
    kb_arena_release(&arena);
    return valid;
}

int meta_scrub_apply(struct meta_image *image, struct kb_view body)
{
    struct meta_scrub_change change;
    if (!parse(body, &change))
        return -KB_ECORRUPT;
    if (image->scrub == NULL)
        image->scrub = kb_new(struct meta_scrub);
    meta_scrub_change_apply(image->scrub, &change);
    return 0;
}

static void emit_change(const struct meta_scrub_change *c, meta_emit_fn *emit, void *arg)
{
    struct kb_buf body = {0};
    meta_scrub_change_pack(c, &body);
    emit(arg, META_RECORD(SCRUB, .scrub = {body.size, body.data}));
    kb_buf_release(&body);
}

void meta_scrub_emit(const struct meta_image *image, meta_emit_fn *emit, void *arg)
{
    const struct meta_scrub *s = meta_image_scrub(image);
    struct meta_scrub_change c = {.operation = META_SCRUB_SET_CURSOR, .cursor = s->cursor};
    if (s->cursor.started_ms > 0)
        emit_change(&c, emit, arg);
    c.operation = META_SCRUB_ADD;
    for (c.list = 0; c.list < META_SCRUB_LISTS; c.list++) {
        for (size_t i = 0; i < s->lists[c.list].count; i++) {
            c.entry = s->lists[c.list].items[i];
            emit_change(&c, emit, arg);
        }
    }
}

int16_t meta_controller_scrub_update(struct meta_controller *c, const struct meta_update *u)
{
    ProtobufCMessage *message = NULL;
    struct meta_scrub_change change;
    if (kc_unpack(&kc__scrub_update__descriptor, u->arena, u->body, u->body.size, &message) < 0)
        return KW_INVALID_REQUEST;
    const Kc__ScrubUpdate *update = (const Kc__ScrubUpdate *)message;
    for (size_t i = 0; i < update->n_records; i++) {
        if (!parse(kc_view(&update->records[i]), &change))
            return KW_INVALID_REQUEST;
    }
    for (size_t i = 0; i < update->n_records; i++) {
        meta_records_add(&u->result->records, META_RECORD(SCRUB, .scrub = update->records[i]));
    }
    return KW_NONE;
}
