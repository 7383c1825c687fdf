#ifndef LOG_DIR_STATE_H
#define LOG_DIR_STATE_H

#include "replication/log/dir/dir_text.h"

/* Reads kvorum.state and checks it against its copy, which is written right after it whenever the
 * broker epoch changes. Without the copy, the loss of one small file would make the directory count
 * as rolled back (rule 8.4), and take its only replicas offline. */

#define DIR_FILE_STATE_COPY "kvorum.state.copy"

struct dir_state_found {
    /* If the file is lost, the worst is assumed of all that the copy does not tell: every missing
     * log had records (8.2), the directory was rolled back, and the machine has restarted. */
    struct dir_state state;
    bool lost;     /* missing beside meta.properties, corrupt, or another directory's */
    bool outdated; /* kvorum.state has an earlier broker epoch than its copy */
    bool copy_corrupt;
    bool copy_current; /* so the last incarnation was of a release that writes the copy */
};

/* Runs in a job, and only reads. 0, or the error of reading kvorum.state. */
int dir_state_load(struct kb_fs *fs, const char *root, struct dir_state_found *ret);
/* meta.properties as it is: the result of the read, or of dir_meta_parse. */
int dir_meta_load(struct kb_fs *fs, const char *root, struct dir_meta *ret);

#endif
