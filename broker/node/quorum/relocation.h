#ifndef NODE_QUORUM_RELOCATION_H
#define NODE_QUORUM_RELOCATION_H

/* Lets an operator move the metadata log to another directory (rule 9.16). */

#include "broker/node/base/roster.h"
#include "broker/node/base/state.h"

/* At a clean shutdown, after the metadata log is closed and before its directory is. */
void quorum_origin_write(struct node *n);
/* Before a log that was moved is opened. Its recovery point stayed in the former directory, and
 * without one, missing or corrupt entries would pass for writes that never finished. */
void quorum_origin_adopt(struct node *n, const struct log_origin *origin);

/* In a job, before `root` is opened as the new metadata directory: locks it, gives it `identity`
 * unless it is formatted, and copies the node's own files from the former directory if that can be
 * read. It can be repeated after a crash. 0 or a file error. */
int quorum_relocate(struct kb_fs *fs, const char *root, const struct node_dir_survey *survey,
                    const struct dir_meta *identity, const struct node_roster_entry *former);

#endif
