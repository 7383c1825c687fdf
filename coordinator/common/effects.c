#include "coordinator/common/effects.h"

#include "proto/base/assert.h"
#include "proto/base/mem.h"

struct coord_record_span {
    size_t key_start;
    size_t key_size;
    size_t value_size;
    bool tombstone;
};

struct coord_reply *coord_reply_free(struct coord_reply *r)
{
    if (r == NULL)
        return NULL;
    kb_arena_release(&r->arena);
    return kb_free(r);
}

static void replies_free(struct coord_replies *replies)
{
    struct coord_reply *r = NULL;
    while ((r = TAILQ_FIRST(replies)) != NULL) {
        TAILQ_REMOVE(replies, r, entries);
        (void)coord_reply_free(r);
    }
}

void coord_effects_init(struct coord_effects *fx)
{
    *fx = (struct coord_effects){0};
    TAILQ_INIT(&fx->replies);
}

void coord_effects_clear(struct coord_effects *fx)
{
    replies_free(&fx->replies);
    fx->records_count = 0;
    fx->limit = 0;
    fx->transactional = false;
    fx->bytes_.size = 0;
}

void coord_effects_release(struct coord_effects *fx)
{
    coord_effects_clear(fx);
    kb_buf_release(&fx->bytes_);
    fx->spans_ = kb_free(fx->spans_);
    fx->spans_capacity_ = 0;
}

void coord_effects_record(const struct coord_effects *fx, size_t index, struct kb_view *ret_key,
                          struct kb_view *ret_value)
{
    KB_ASSERT(index < fx->records_count);
    const struct coord_record_span *span = &fx->spans_[index];
    const uint8_t *key = fx->bytes_.data + span->key_start;
    *ret_key = kb_view_of(key, span->key_size);
    *ret_value = span->tombstone ? kb_view_of(NULL, 0)
                                 : kb_view_of(key + span->key_size, span->value_size);
}

size_t coord_effects_bytes(const struct coord_effects *fx)
{
    return fx->bytes_.size;
}

void coord_effects_add(struct coord_effects *fx, struct kb_chain *record, size_t key_size,
                       bool tombstone)
{
    kb_array_reserve(fx->spans_, fx->records_count, fx->spans_capacity_);
    fx->spans_[fx->records_count++] = (struct coord_record_span){
        .key_start = fx->bytes_.size,
        .key_size = key_size,
        .value_size = (size_t)record->size - key_size,
        .tombstone = tombstone,
    };
    for (size_t i = 0; i < record->count; i++) {
        const struct kb_slice *s = &record->slices[i];
        kb_buf_append(&fx->bytes_, s->block->data + s->position, (size_t)s->size);
    }
    kb_chain_release(record);
}

void coord_effects_add_reply(struct coord_effects *fx, struct coord_reply *reply, uint64_t token)
{
    reply->token = token;
    kb_arena_init(&reply->arena, SIZE_MAX / 2);
    TAILQ_INSERT_TAIL(&fx->replies, reply, entries);
}
