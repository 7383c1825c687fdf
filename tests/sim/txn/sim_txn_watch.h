#ifndef SIM_TXN_WATCH_H
#define SIM_TXN_WATCH_H

#include "tests/sim/sim_cluster.h"
#include "tests/sim/txn/sim_txn_check.h"

/* Feeds the transaction checker from the brokers' disks. A batch enters the history in the event
 * that commits it, so before a client can hear of it or compaction can remove it. */
struct sim_txn_watch;

/* Borrows both, and takes the cluster's event callback. */
struct sim_txn_watch *sim_txn_watch_new(struct sim_cluster *cluster, struct sim_txn_check *check);
/* Returns NULL. */
struct sim_txn_watch *sim_txn_watch_free(struct sim_txn_watch *w);

/* Checks what each replica would serve as a leader (T7, T10), and its producer state under `id`. */
void sim_txn_watch_compare(struct sim_txn_watch *w, enum sim_check_id id);
/* Every topic has three replicas whose high watermark is the end of the history. */
bool sim_txn_watch_caught_up(const struct sim_txn_watch *w);

#endif
