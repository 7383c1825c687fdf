#ifndef SIM_DIRS_TRIAL_H
#define SIM_DIRS_TRIAL_H

#include "tests/sim/sim_workloads.h"

/* After a run, one disk of one broker has the only faults, so that nothing else explains a refused
 * write or a new leader. It fails, freezes, fills up or slows down, is missing at the next start,
 * and returns at the one after. In a third of the runs the operator has removed it by then. Each
 * partition has a producer with its own connection.
 *
 * P40: the failed disk acknowledges nothing, although it works again. P41: the partitions on the
 * broker's other disks keep their leader and ISR, and every write succeeds. P42: the only replica
 * of a partition stays offline without its disk, and continues where it was.
 *
 * The cluster must be whole, and is whole afterwards. singles: topics may have one replica. */
void sim_dirs_trial_run(const struct sim_workloads_options *o, bool singles);

#endif
