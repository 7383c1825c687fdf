#ifndef KC_MIRROR_VERDICT_H
#define KC_MIRROR_VERDICT_H

/* The client's side of `mirror verify` for one partition: its requests, and what the responses
 * mean. No I/O. The admin command and the simulator share it. */

#include "proto/base/bytes.h"
#include "proto/cluster/mirror_sync.pb-c.h"

enum kc_verdict_state {
    KC_VERDICT_PENDING,
    KC_VERDICT_EQUAL, /* the copy has all that the source had at the first step, and nothing else */
    KC_VERDICT_DIFFERENT,
    KC_VERDICT_HALTED,
    KC_VERDICT_BEHIND, /* equal so far. More steps may follow, once the copy has grown */
};

/* Zero-initialise to start. */
struct kc_verdict {
    enum kc_verdict_state state;
    bool has_begun;
    int64_t from_offset, wanted_end;
    Kvorum__MirrorVerifyResponse last; /* without its pointers */
    uint64_t records, size_bytes, compacted_records;
    struct kb_buf keys_;
};

/* The next step. It borrows from all arguments, and may be repeated after an error. */
Kvorum__MirrorVerifyRequest kc_verdict_request(const struct kc_verdict *v, const char *mirror,
                                               const char *topic, int32_t partition);
void kc_verdict_take(struct kc_verdict *v, const Kvorum__MirrorVerifyResponse *got);
void kc_verdict_release(struct kc_verdict *v);

#endif
