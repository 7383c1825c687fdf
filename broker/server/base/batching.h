#ifndef SRV_BATCHING_H
#define SRV_BATCHING_H

/* Decides when the threads run as SCHED_BATCH (see srv_threads_set_batching): only while messages
 * queue up for the state loop, so that a lone request never waits for another program's time slice.
 */

#include <stdbool.h>
#include <stdint.h>

/* Zero-initialise before the first use. */
struct srv_batching {
    bool on;
    uint64_t frames;
    uint64_t window_us; /* when the current window began */
    unsigned crowded_rounds;
};

/* Call it after each round, with the frames delivered since the start. True if `on` has changed. */
bool srv_batching_update(struct srv_batching *b, uint64_t frames, uint64_t now_us);

#endif
