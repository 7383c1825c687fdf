#ifndef SIM_OWNER_CHECK_H
#define SIM_OWNER_CHECK_H

/* G4 as clients see it. A member commits only partitions that it believes it owns, and one tenure
 * is its time from getting a partition to giving it up. A partition had two owners if an accepted
 * commit lies wholly between two accepted commits of another tenure. This needs no clocks, and a
 * zombie does not count, because its commits are refused. */

#include "tests/sim/sim_checks.h"

enum { SIM_OWNER_PARTITIONS = 6 };

/* Zero-initialise at the start of a tenure. */
struct sim_tenure {
    uint64_t confirmed; /* when its first commit was accepted */
    bool overlapped;    /* as of the commit in flight */
    uint64_t sent;
};

/* Zero-initialise, and set checks. */
struct sim_owner_check {
    struct sim_checks *checks;
    uint64_t now; /* counts events */
    uint64_t accepted;
    struct {
        uint64_t tenure; /* the `confirmed` of the tenure that sent the commit */
        uint64_t sent;
    } latest[SIM_OWNER_PARTITIONS]; /* of the accepted commits, the one that was sent last */
};

void sim_owner_commit_sent(struct sim_owner_check *c, uint32_t partition, struct sim_tenure *t);
void sim_owner_commit_accepted(struct sim_owner_check *c, uint32_t partition, struct sim_tenure *t,
                               const char *member);

#endif
