#ifndef SIM_SESSION_CHECK_H
#define SIM_SESSION_CHECK_H

#include "tests/sim/sim_checks.h"
#include "tests/sim/sim_client.h"

/* Keeps a fetch session of all partitions with one broker at a time, and sends a full fetch before
 * and after each incremental one. What the incremental response leaves out as unchanged must agree
 * with the full ones (P5), so a broker that misses a change is found. */
struct sim_session_check;

struct sim_session_check *sim_session_check_new(struct kb_env *env,
                                                const struct sim_client_options *options,
                                                int32_t brokers, struct sim_checks *checks);
/* Accepts NULL, and returns NULL. */
struct sim_session_check *sim_session_check_free(struct sim_session_check *c);

#endif
