#ifndef SIM_ISSUED_CHECK_H
#define SIM_ISSUED_CHECK_H

#include "coordinator/metadata/image.h"
#include "tests/sim/sim_checks.h"

/* R16 and R18 across a recovery of the quorum: every epoch and producer id of the new history
 * exceeds all of the old one, including those that the survivor never saw. */
struct sim_issued_check;

struct sim_issued_check *sim_issued_check_new(struct sim_checks *checks);
/* NULL accepted; returns NULL. */
struct sim_issued_check *sim_issued_check_free(struct sim_issued_check *c);
/* A node has applied this image of the old or the new history. */
void sim_issued_check_image(struct sim_issued_check *c, const struct meta_image *image, bool old);
/* A client of the new history was given this id. */
void sim_issued_check_producer(struct sim_issued_check *c, int64_t producer_id);
/* Both histories have ended. */
void sim_issued_check_final(struct sim_issued_check *c);

#endif
