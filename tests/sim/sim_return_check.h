#ifndef SIM_RETURN_CHECK_H
#define SIM_RETURN_CHECK_H

#include "proto/cluster/metadata.pb-c.h"
#include "proto/cluster/peer.pb-c.h"
#include "tests/sim/sim_checks.h"

/* What a broker's return does to its replicas, by what it reports and what is committed. R16: a log
 * that it calls damaged, or that lay in another directory or in one that went back in time, is in
 * no ISR and no ELR once the registration is committed (rules 4.4, 8.4). P21: where nobody leads,
 * an eligible replica with a whole log has brought a leader when its broker is unfenced, unless
 * it has crashed and can be compared with another member (4.5). */
struct sim_return_check;

struct sim_return_check *sim_return_check_new(struct sim_checks *checks);
struct sim_return_check *sim_return_check_free(struct sim_return_check *c);

/* This reached a controller. The broker in the controller's own process is not heard asking. */
void sim_return_check_asked(struct sim_return_check *c, const Kvorum__RegisterRequest *q);
/* It has found damage in a log since. */
void sim_return_check_damaged(struct sim_return_check *c, int32_t id, const uint8_t topic_id[16],
                              int32_t partition);
/* Of the committed batch under way: a new life is registered, or one is unfenced. What a life is
 * unfenced for again later, when its reports are old, is not judged. */
void sim_return_check_registered(struct sim_return_check *c, const Kc__BrokerRecord *r);
void sim_return_check_unfenced(struct sim_return_check *c, int32_t id, uint64_t epoch);
/* ... or one of its directories has failed. */
void sim_return_check_failed(struct sim_return_check *c, int32_t id, const uint8_t directory[16]);

/* Bit n stands for node id n. */
struct sim_return_partition {
    const uint8_t *topic_id;
    int32_t index, leader; /* -1 none */
    uint32_t isr, elr;
    const uint8_t (*directories)[16]; /* assigned, by node id; may be NULL */
    uint32_t awaited; /* the last leader, if it is in the ELR and the ISR is empty (rule 4.18) */
};
/* The batch is over: has anybody returned in it? Then each partition there is, then the end. */
bool sim_return_check_any(const struct sim_return_check *c);
void sim_return_check_partition(struct sim_return_check *c, const struct sim_return_partition *p);
void sim_return_check_end(struct sim_return_check *c);

#endif
