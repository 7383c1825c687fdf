/* The durable form of a share partition, in zigzag varints:
 *
 *   leader epoch, end offset, and for each range:
 *   distance from the previous range (or from 0), number of offsets, deliveries * 4 + state */
#include "coordinator/share/internal.h"
#include "proto/base/mutant.h"
#include "proto/kafka/record_source.h"

enum { STATES = 4 };

void share_snapshot_write(const struct share_partition *p, int16_t delivery_limit,
                          int32_t leader_epoch, struct kb_buf *ret)
{
    int64_t next = 0;
    kw_record_put_varlong(ret, leader_epoch);
    kw_record_put_varlong(ret, p->end_offset);
    for (size_t i = 0; i < p->ranges.count; i++) {
        struct share_range r = p->ranges.items[i];
        if (r.state == SHARE_ACQUIRED) {
            r.state = SHARE_AVAILABLE;
            /* A broker's failure must not archive a record, so the last attempt is repeated. */
            if (r.deliveries >= delivery_limit)
                r.deliveries--;
        }
        kw_record_put_varlong(ret, r.first - next);
        kw_record_put_varlong(ret, share_range_size(&r));
        kw_record_put_varlong(ret, (int64_t)r.deliveries * STATES + r.state);
        next = r.last + 1;
    }
}

int share_snapshot_read(struct kb_view bytes, struct share_partition *ret,
                        int32_t *ret_leader_epoch)
{
    struct kw_reader rd;
    struct share_ranges list = {0};
    int64_t next = 0;
    int64_t unfinished = 0;
    kw_reader_init(&rd, bytes.data, bytes.size);
    int32_t leader_epoch = kw_get_varint(&rd);
    int64_t end = kw_get_varlong(&rd);
    if (!kw_reader_ok(&rd) || end < 0)
        return -KB_ECORRUPT;
    while (kw_reader_left(&rd) > 0) {
        int64_t distance = kw_get_varlong(&rd);
        int64_t size = kw_get_varlong(&rd);
        int32_t code = kw_get_varint(&rd);
        if (!kw_reader_ok(&rd) || distance < 0 || size <= 0 || size > end - next - distance ||
            size > SHARE_UNFINISHED_MAX - unfinished || code < 0 || code / STATES > INT16_MAX ||
            code % STATES == SHARE_ACQUIRED) {
            (void)kb_free(list.items);
            return -KB_ECORRUPT;
        }
        next += distance + size;
        unfinished += size;
        if (KB_MUTANT("share-load-drops-unfinished"))
            continue;
        if (KB_MUTANT("share-count-lost-at-load"))
            code %= STATES;
        share_ranges_add(&list, (struct share_range){.first = next - size,
                                                     .last = next - 1,
                                                     .deliveries = (int16_t)(code / STATES),
                                                     .state = (enum share_state)(code % STATES)});
    }
    share_partition_init(ret, end);
    share_partition_install(ret, list);
    *ret_leader_epoch = leader_epoch;
    return 0;
}
