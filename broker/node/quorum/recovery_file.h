#ifndef NODE_QUORUM_RECOVERY_FILE_H
#define NODE_QUORUM_RECOVERY_FILE_H

/* The file in which a data directory records its part in the last quorum recovery. */

#include "proto/base/bytes.h"
#include "proto/base/env.h"

#define QUORUM_RECOVERY_FILE "kvorum.recovery"

/* A node starts only in the first three states. */
enum quorum_recovery_state {
    QUORUM_NO_RECOVERY, /* there is no file */
    QUORUM_RECOVERED,
    QUORUM_REJOINED,
    QUORUM_SUPERSEDED, /* the node has met the history that replaced its own */
    QUORUM_RECOVERING,
    QUORUM_REJOINING,
    QUORUM_UNDOING,
    QUORUM_RECOVERY_STATES_
};

struct quorum_recovery_record {
    enum quorum_recovery_state state;
    uint64_t old_id; /* bootstrap ids */
    uint64_t new_id;
    uint64_t index; /* of the snapshot that a recovery wrote here; otherwise 0 */
};

/* Fills the empty buffer ret. The state is not QUORUM_NO_RECOVERY. */
void quorum_recovery_format(const struct quorum_recovery_record *record, struct kb_buf *ret);
/* Takes any bytes. 0, -KB_ECORRUPT, or -KB_EUNSUPPORTED for a newer format. */
int quorum_recovery_parse(struct kb_view bytes, struct quorum_recovery_record *ret);
/* In a job. 0, -KB_EUNSUPPORTED or a file error. A corrupt file is logged and counts as none, which
 * is safe: without a complete metadata log the node does not vote (rule 5.5), and an old log is
 * refused by its bootstrap id. */
int quorum_recovery_read(struct kb_fs *fs, const char *root, struct quorum_recovery_record *ret);
/* Why the node cannot start in this state, with the remedy; NULL if it can. Static text. */
const char *quorum_recovery_obstacle(enum quorum_recovery_state state);

#endif
