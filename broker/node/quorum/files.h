#ifndef NODE_QUORUM_FILES_H
#define NODE_QUORUM_FILES_H

/* The vote file and the snapshots in the metadata log's directory. Functions that take a kb_fs run
 * inside jobs; the others are pure. */

#include "coordinator/metadata/image.h"
#include "coordinator/raft/raft.h"
#include "proto/base/env.h"

#define QUORUM_VOTE_FILE "quorum-state"
/* Follows the name of a file or record. */
#define NODE_NEWER_FORMAT                                                                          \
    "was written by a newer release of Kvorum; run that release or a later one"
/* The metadata log's topic id, which is the same as in Kafka. */
#define QUORUM_TOPIC_ID ((struct kb_uuid){.bytes = {[15] = 1}})

enum quorum_vote_state { QUORUM_VOTE_INTACT, QUORUM_VOTE_MISSING, QUORUM_VOTE_CORRUPT };

/* Fills the empty buffer ret. */
void quorum_vote_format(const struct raft_hard_state *h, struct kb_buf *ret);

/* A new string. The names sort by index. */
char *quorum_snapshot_path(const char *dir, struct raft_position position);
bool quorum_is_snapshot(const char *name, enum kb_fs_type type);

/* The bytes of the vote and of the two newest snapshots, newest first. The older one remains after
 * a crash, and stands in for a corrupt newer one. Zero-initialise to start. */
struct quorum_files {
    struct kb_buf vote; /* ends with a NUL */
    int vote_result;
    struct {
        char *name; /* NULL = none */
        struct kb_buf bytes;
    } snapshots[2];
};
/* 0, or the error of listing dir or reading a snapshot. Release ret in either case. */
int quorum_files_read(struct kb_fs *fs, const char *dir, size_t snapshot_bytes_max,
                      struct quorum_files *ret);
void quorum_files_release(struct quorum_files *f);

/* What those bytes say. */
struct quorum_stored {
    enum quorum_vote_state vote;
    struct raft_hard_state hard; /* no vote in term 0, unless the file is intact */
    struct meta_image *image;    /* of the newest readable snapshot, or NULL; the caller frees it */
    const char *snapshot_name;   /* of that one; borrowed from the files */
    size_t snapshot_bytes;
    const char *newer; /* a file whose format this build cannot read, or NULL; borrowed too */
};
/* Logs the files that are corrupt. */
struct quorum_stored quorum_files_parse(const struct quorum_files *f);

#endif
