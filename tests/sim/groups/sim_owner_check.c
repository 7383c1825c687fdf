#include "tests/sim/groups/sim_owner_check.h"

void sim_owner_commit_sent(struct sim_owner_check *c, uint32_t partition, struct sim_tenure *t)
{
    t->sent = ++c->now;
    t->overlapped = t->confirmed != 0 && c->latest[partition].tenure != t->confirmed &&
                    c->latest[partition].sent > t->confirmed;
}

void sim_owner_commit_accepted(struct sim_owner_check *c, uint32_t partition, struct sim_tenure *t,
                               const char *member)
{
    sim_check(c->checks, SIM_CHECK_G4, !t->overlapped,
              "partition %u has two owners: another member committed it between two commits of %s",
              partition, member);
    c->accepted++;
    if (t->confirmed == 0)
        t->confirmed = ++c->now;
    if (t->sent > c->latest[partition].sent) {
        c->latest[partition].tenure = t->confirmed;
        c->latest[partition].sent = t->sent;
    }
}
