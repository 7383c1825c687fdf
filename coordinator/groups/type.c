/* The list of group types, and how their records are written and replayed. */
#include "coordinator/groups/type.h"

#include "coordinator/groups/consumer/hooks.h"
#include "coordinator/groups/group.h"
#include "coordinator/groups/share/share.h"
#include "coordinator/groups/streams/streams.h"

enum { VALUE_VERSION = 0 };

static bool has_bit(uint32_t records, int16_t type)
{
    return type >= 0 && type < 32 && (records >> type & 1) != 0;
}

const struct group_type *group_type_of_record(int16_t record_type)
{
    static const struct group_type *const types[] = {&consumer_group_type, &group_share_type,
                                                     &streams_group_type, NULL};
    for (const struct group_type *const *type = types; *type != NULL; type++) {
        if (has_bit((*type)->group_records | (*type)->named_records, record_type))
            return *type;
    }
    return NULL;
}

const struct group_offset_rules *group_offset_rules(const struct group *g)
{
    return g != NULL && g->type != NULL ? g->type->offsets : NULL;
}

const char *group_heartbeat_error_text(enum kw_error error, const struct coord_effects *fx)
{
    if (error == KW_UNKNOWN_MEMBER_ID)
        return "The group does not have this member. Join again with epoch 0.";
    if (error == KW_FENCED_INSTANCE_ID)
        return "Another member has taken over this group.instance.id.";
    return fx->limit != GROUP_LIMIT_NONE
               ? "The coordinator has reached its memory limit for groups. Delete unused groups, "
                 "or raise kvorum.memory.max.bytes."
               : NULL;
}

/* ---- replay ---- */

/* NULL if the key is corrupt. */
static const struct group_type *read_key(struct kb_view bytes, struct group_key *ret)
{
    struct kw_reader rd;
    kw_reader_init(&rd, bytes.data, bytes.size);
    ret->type = kw_get_int16(&rd);
    const struct group_type *type = group_type_of_record(ret->type);
    KB_ASSERT(type != NULL);
    ret->group_id = kw_get_str(&rd, false, false);
    ret->name = has_bit(type->named_records, ret->type) ? kw_get_str(&rd, false, false)
                                                        : kw_str_null();
    return kw_reader_ok(&rd) ? type : NULL;
}

static int apply(struct group_shard *s, const struct group_type *type, const struct group_key *key,
                 struct kb_view value)
{
    struct kw_reader rd;
    struct kb_arena scratch;
    if (value.data != NULL) {
        kw_reader_init(&rd, value.data, value.size);
        int16_t version = kw_get_int16(&rd);
        if (!kw_reader_ok(&rd))
            return -KB_ECORRUPT;
        if (version != VALUE_VERSION)
            return GROUP_REPLAY_IGNORED;
    }
    kb_arena_init(&scratch, SIZE_MAX / 2);
    int r = type->apply(s, key, value.data != NULL ? &rd : NULL, &scratch);
    kb_arena_release(&scratch);
    return r < 0 ? -KB_ECORRUPT : GROUP_REPLAY_DONE;
}

int group_type_replay(struct group_shard *s, struct kb_view key, struct kb_view value)
{
    struct group_key k;
    const struct group_type *type = read_key(key, &k);
    if (type == NULL)
        return -KB_ECORRUPT;
    if (!type->applies_at_once)
        return apply(s, type, &k, value);
    /* A running shard applied the record when it wrote it, but could not free the group then. */
    int r = s->loaded ? GROUP_REPLAY_DONE : apply(s, type, &k, value);
    struct group *g = group_find(s, k.group_id);
    if (g != NULL)
        group_drop_if_nothing(g);
    return r;
}

/* ---- writing ---- */

static void begin_key(struct group_draft *d, const struct group *g, int16_t type,
                      struct kw_str name)
{
    *d = (struct group_draft){.shard_ = g->shard, .type_ = group_type_of_record(type)};
    KB_ASSERT(d->type_ != NULL);
    kb_arena_init(&d->arena, SIZE_MAX / 2);
    kw_writer_init(&d->w, &d->chain_);
    kw_put_int16(&d->w, type);
    kw_put_str(&d->w, false, false, g->id);
    if (has_bit(d->type_->named_records, type))
        kw_put_str(&d->w, false, false, name);
    d->key_size_ = (size_t)d->w.size;
}

void group_draft_begin(struct group_draft *d, const struct group *g, int16_t type,
                       struct kw_str name)
{
    begin_key(d, g, type, name);
    kw_put_int16(&d->w, VALUE_VERSION);
}

void group_draft_finish(struct group_draft *d, struct coord_effects *fx)
{
    struct kb_view key;
    struct kb_view value;
    struct group_key k;
    KB_ASSERT(!d->arena.failed);
    group_record_add(d->shard_, &d->w, &d->chain_, d->key_size_, d->w.size == d->key_size_, fx);
    kb_arena_release(&d->arena);
    if (!d->type_->applies_at_once)
        return;
    coord_effects_record(fx, fx->records_count - 1, &key, &value);
    int r = read_key(key, &k) != NULL ? apply(d->shard_, d->type_, &k, value) : -KB_ECORRUPT;
    KB_ASSERT(r == GROUP_REPLAY_DONE);
}

void group_write_tombstone(const struct group *g, int16_t type, struct kw_str name,
                           struct coord_effects *fx)
{
    struct group_draft d;
    begin_key(&d, g, type, name);
    group_draft_finish(&d, fx);
}
