#ifndef FEATURES_MIRROR_VERIFY_KEYS_H
#define FEATURES_MIRROR_VERIFY_KEYS_H

/* Finds the keys of a compacted partition that have different values on the two sides. No I/O.
 *
 * One pass over the log collects the keys whose last record is on one side only. Compaction
 * explains that only for a deleted key, so a second pass checks that neither side has a value for
 * them. With more than VERIFY_KEYS_MAX such keys, both passes repeat for each range of hashes.
 * Between steps the state is a buffer, which starts empty. */

#include "proto/base/map.h"
#include "proto/kafka/batch.h"

enum { VERIFY_KEYS_MAX = 65000 };
enum verify_sides { VERIFY_SOURCE = 1, VERIFY_LOCAL = 2, VERIFY_BOTH = 3 };

struct verify_keys {
    struct kb_map map;  /* by hash */
    uint64_t low, high; /* the hashes of this pass, inclusive */
    bool checking;      /* the second pass */
};

/* The other functions need a valid state. */
bool verify_keys_valid(struct kb_view state);
struct verify_keys verify_keys_load(const struct kb_buf *state);
/* For committed data records, in the order of their offsets. */
void verify_keys_see(struct verify_keys *k, enum verify_sides sides,
                     const struct kw_record *record);
/* Also releases k. */
void verify_keys_save(struct verify_keys *k, struct kb_buf *state);

bool verify_keys_in_first_pass(const struct kb_buf *state);
/* Records further on may explain keys that have been collected. */
bool verify_keys_await_records(const struct kb_buf *state);
/* The log start has passed the records that were seen. */
void verify_keys_forget_values(struct kb_buf *state);

struct verify_keys_result {
    bool again;             /* another pass must follow */
    const char *difference; /* static; NULL = none */
    int64_t offset;
};
/* Only a key that has a value on one of these sides counts as a difference. */
struct verify_keys_result verify_keys_end_pass(struct kb_buf *state, enum verify_sides sides);

#endif
