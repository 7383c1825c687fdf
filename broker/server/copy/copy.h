#ifndef SRV_COPY_H
#define SRV_COPY_H

#include <jansson.h>

/* `kvorum backup copy`, which needs no cluster (rule 16.10).
 *
 * The request is borrowed. It has "from" and "to" as for srv_bucket_setting_of, the flag "full",
 * and "backup", or else an optional "folder" whose latest backup is meant. progress borrows the
 * report so far, which has an "obstacle" while a request is being repeated.
 *
 * Returns the report, which the caller owns. Its "status" is "copied", or "incomplete" if the
 * original is. Otherwise it is "invalid", "not_found" or "failed", and "error" says why.
 * With the flag "dry_run", it only finds the backup, and the status is "planned". */
json_t *srv_backup_copy(json_t *request, void (*progress)(void *arg, const json_t *report),
                        void *arg);

#endif
