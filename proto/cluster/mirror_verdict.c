#include "proto/cluster/mirror_verdict.h"

#include "proto/base/mutant.h"
#include "proto/cluster/unpack.h"

Kvorum__MirrorVerifyRequest kc_verdict_request(const struct kc_verdict *v, const char *mirror,
                                               const char *topic, int32_t partition)
{
    Kvorum__MirrorVerifyRequest step = KVORUM__MIRROR_VERIFY_REQUEST__INIT;
    step.name = kc_str(mirror);
    step.topic = kc_str(topic);
    KC_SET(&step, partition, partition);
    step.has_next_offset = step.has_end_offset = v->has_begun;
    step.has_source_checksum = step.has_local_checksum = v->has_begun;
    step.next_offset = v->last.next_offset;
    step.end_offset = v->wanted_end;
    step.source_checksum = v->last.source_checksum;
    step.local_checksum = v->last.local_checksum;
    step.has_missing_keys = v->keys_.size > 0;
    step.missing_keys = (ProtobufCBinaryData){v->keys_.size, v->keys_.data};
    return step;
}

static enum kc_verdict_state state_of(const Kvorum__MirrorVerifyResponse *got, int64_t wanted_end)
{
    if (got->has_differing_offset || got->source_checksum != got->local_checksum)
        return KC_VERDICT_DIFFERENT;
    if (got->next_offset < got->end_offset)
        return KC_VERDICT_PENDING;
    if (got->halt_reason != NULL)
        return KC_VERDICT_HALTED;
    if (got->end_offset < wanted_end && !KB_MUTANT("mirror-verify-ignores-lag"))
        return KC_VERDICT_BEHIND;
    return KC_VERDICT_EQUAL;
}

void kc_verdict_take(struct kc_verdict *v, const Kvorum__MirrorVerifyResponse *got)
{
    if (!v->has_begun) {
        v->from_offset = got->from_offset;
        v->wanted_end = got->source_end;
    }
    /* Brokers before 0.6.0 do not send it. */
    int64_t wanted_end = got->has_wanted_end ? got->wanted_end : got->end_offset;
    if (v->wanted_end < wanted_end)
        v->wanted_end = wanted_end;
    v->has_begun = true;
    v->state = state_of(got, v->wanted_end);
    v->last = *got;
    v->last.difference = v->last.halt_reason = v->last.not_compared = NULL;
    v->last.missing_keys = (ProtobufCBinaryData){0};
    v->records += got->records;
    v->size_bytes += got->size_bytes;
    v->compacted_records += got->compacted_records;
    kb_buf_release(&v->keys_);
    if (got->missing_keys.len > 0)
        kb_buf_append(&v->keys_, got->missing_keys.data, got->missing_keys.len);
}

void kc_verdict_release(struct kc_verdict *v)
{
    kb_buf_release(&v->keys_);
}
