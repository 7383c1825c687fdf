#ifndef NODE_STORAGE_H
#define NODE_STORAGE_H

#include "replication/log/dir/stray.h"

/* What operators ask about one directory: the size of its volume and its stray logs. A
 * background job scans it on demand. One scan runs at a time, and all requests that arrive
 * meanwhile share the next one. Delayed operations (node_holds_run) are woken after each. */
struct node_dir;

struct node_storage_report {
    uint64_t scan;              /* number of the last finished scan; 0: none yet */
    int error;                  /* of that scan; the rest is then from an earlier one */
    struct kb_fs_volume volume; /* volume.path is NULL until a scan has succeeded */
    struct log_strays strays;
};

/* Borrowed until the current event ends. */
const struct node_storage_report *node_storage_report(struct node_dir *d);
/* Ask for a scan that starts no earlier than now. Returns its number. A directory that has failed
 * or hangs is not scanned: the number is then that of its last scan. One may also begin to hang
 * later, so wait with node_storage_is_scanned. */
uint64_t node_storage_scan(struct node_dir *d);
/* Whether the scan with this number has finished, or the directory cannot be scanned, so that
 * waiting is useless. */
bool node_storage_is_scanned(struct node_dir *d, uint64_t scan);
/* Start a scan unless one runs or has started within max_age_ms. */
void node_storage_refresh(struct node_dir *d, uint64_t max_age_ms);
/* The next scan first removes this stray log. A name that is not in the report is ignored. */
void node_storage_mark_for_removal(struct node_dir *d, const char *name);
/* The next scan reads the facts of this stray log. Likewise. */
void node_storage_mark_for_inspection(struct node_dir *d, const char *name);
/* Only when the environment delivers no more events. */
void node_storage_free(struct node_dir *d);

#endif
