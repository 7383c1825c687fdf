#ifndef SIM_BUCKET_H
#define SIM_BUCKET_H

#include "proto/base/bucket.h"
#include "tests/sim/sim_world.h"

/* The object store of a world. It outlives processes and disks, and has a random stream of its own.
 * A put or a delete that has been sent takes effect also if its sender cancels it or dies. */
struct sim_bucket;

/* Creates the bucket at the first call. From then on every process of the world has it, so call
 * this before the brokers start. The world frees it. */
struct sim_bucket *sim_world_bucket(struct sim_world *w);
/* For a broker that is configured without the bucket. It applies to the host's next processes, and
 * to the running one unless that has calls under way. */
void sim_host_set_bucket(struct sim_host *h, bool configured);
/* While it is cut off, the host's calls fail with KB_BUCKET_UNREACHABLE. */
void sim_host_cut_bucket(struct sim_host *h, bool cut);
/* Delays the host's calls to the bucket by delay_ms each way. sim_bucket_heal does not undo
 * that. */
void sim_host_set_bucket_distance(struct sim_host *h, uint32_t delay_ms);

struct sim_bucket_settings {
    uint32_t delay_us_min, delay_us_max; /* each way; 0.5 to 3 ms at first */
    uint32_t put_bytes_per_s;            /* of all puts together; 0: no limit */
    uint32_t timeout_ms;                 /* until a lost call reports it; 3 s at first */
    uint32_t page_entries;               /* of a list; 7 at first, so that callers must page */
    /* Chances in a million. A put or a delete that fails or times out takes effect half of the
     * time; after a timeout, that may be up to three timeouts after it was sent. */
    uint32_t fail_ppm, timeout_ppm;
    uint32_t corrupt_ppm; /* a get delivers a flipped bit; the object stays intact */
    /* The next n calls (for corrupt_next: gets) do so, whatever the chances. */
    uint32_t fail_next, timeout_next, corrupt_next;
    enum kb_bucket_status outage; /* if not KB_BUCKET_OK, every call fails with it */
};
/* To be changed in place at any time. */
struct sim_bucket_settings *sim_bucket_settings(struct sim_bucket *b);
/* Ends the outage and all faults, and reconnects every host. Delays and the rate stay. */
void sim_bucket_heal(struct sim_bucket *b);

struct sim_bucket_counts {
    uint64_t calls[KB_BUCKET_OP_MAX_];
    uint64_t failed, timed_out, corrupted;
    uint64_t late; /* puts and deletes that took effect with nobody waiting for them */
};
const struct sim_bucket_counts *sim_bucket_counts(const struct sim_bucket *b);
/* Puts and deletes that have been sent and have yet to take effect. */
size_t sim_bucket_in_flight(const struct sim_bucket *b);

/* ---- looking, without time or faults; borrowed until the bucket changes ---- */

enum sim_object_damage { SIM_OBJECT_INTACT, SIM_OBJECT_LOST, SIM_OBJECT_CORRUPT };
struct sim_object {
    const char *key;
    struct kb_view bytes;
    int64_t modified_wall_ms;
    enum sim_object_damage damage;
    uint64_t corrupt_position;
};
size_t sim_bucket_count(const struct sim_bucket *b);
/* Sorted by key. */
const struct sim_object *sim_bucket_at(const struct sim_bucket *b, size_t index);
/* The index of the first key that is not below this one, which may be a prefix. */
size_t sim_bucket_lower_bound(const struct sim_bucket *b, const char *key);
/* NULL if there is none. */
const struct sim_object *sim_bucket_find(const struct sim_bucket *b, const char *key);

/* Hears of a process's put or delete just before it takes effect. bytes is NULL for a delete. */
typedef void sim_bucket_witness_fn(void *arg, struct sim_host *sender, const char *key,
                                   const struct kb_view *bytes);
void sim_bucket_set_witness(struct sim_bucket *b, sim_bucket_witness_fn *fn, void *arg);

/* ---- meddling ---- */

void sim_bucket_store(struct sim_bucket *b, const char *key, const void *data, size_t size);
/* Only processes see this damage, so checkers still know what was stored. A put ends it. */
void sim_bucket_damage(struct sim_bucket *b, const char *key, enum sim_object_damage damage);
/* Both return 0 or -KB_ENOENT. */
int sim_bucket_remove(struct sim_bucket *b, const char *key);
int sim_bucket_flip_bit(struct sim_bucket *b, const char *key, uint64_t position, unsigned bit);

#endif
