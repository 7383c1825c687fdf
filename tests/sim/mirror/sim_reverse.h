#ifndef SIM_REVERSE_H
#define SIM_REVERSE_H

/* Between the files of a reversal run. Its operator and readers block: they drive the world until
 * they have their response. */
#include "proto/cluster/reversal.h"
#include "tests/sim/mirror/sim_mirror_private.h"

enum { SIM_PAIR_TOPICS = 2, SIM_PAIR_WRITERS = 4, SIM_PAIR_LIMIT_MS = 90000 };
extern char *sim_pair_topics[SIM_PAIR_TOPICS]; /* the second is compacted */

struct sim_pair {
    struct sim_mirror m;
    struct sim_mirror_actor *primary, *standby; /* the operator's clients */
    struct kb_arena arena;                      /* of responses */
    bool writing, faulty;
    bool failed_over;                     /* in this round */
    const struct sim_mirror_side *fenced; /* has confirmed that it refuses writes; or NULL */
    struct sim_pair_load *load;
    uint64_t fault_ms;
    char tail[32]; /* the topic that this round has restored from the trash, or "" */
};

/* ---- sim_reverse_run.c ---- */

void sim_pair_tick(struct sim_pair *p);
/* NULL if that cluster lacks it, or no node runs. Valid until the next tick. */
const struct meta_topic *sim_pair_topic(const struct sim_mirror_actor *a, const char *name);

/* ---- sim_reverse_load.c ---- */

/* Two producers write to each cluster, whatever its role. */
struct sim_pair_load *sim_pair_load_new(struct sim_pair *p);
void sim_pair_load_free(struct sim_pair_load *l);
void sim_pair_load_tick(struct sim_pair_load *l);
bool sim_pair_load_is_idle(const struct sim_pair_load *l);
uint64_t sim_pair_load_acked(const struct sim_pair_load *l);
/* Without faults and lag. `tail` is a restored topic of the standby, or NULL. */
void sim_pair_load_check(struct sim_pair_load *l, const char *tail);

#endif
