#ifndef SRV_RECOVERY_H
#define SRV_RECOVERY_H

#include <jansson.h>
#include <stdbool.h>

/* `kvorum quorum recover` and `rejoin` on this machine: loads the node's settings as `kvorum
 * server` does, and runs broker/node/quorum/recovery.h on its data directory. Run by root, the
 * process becomes the directory's owner.
 *
 * action is "recover", "rejoin" or "undo". argv holds flags of `kvorum server`; argv[0] is skipped.
 * approve borrows the plan, and the change is made only if it returns true. The checks then run
 * again, since an operator may take long to decide.
 *
 * Returns the last report, which the caller owns. Its "outcome" is "planned", "done", "unchanged",
 * "refused", "failed", or "invalid" for wrong settings. */
json_t *srv_recovery_run(const char *action, bool force, int argc, char *const *argv,
                         bool (*approve)(void *arg, const json_t *plan), void *arg);

#endif
