#ifndef NODE_SHARE_SESSION_H
#define NODE_SHARE_SESSION_H

/* Share sessions: the partitions that one member fetches from this broker. A session owns its
 * member's locks here, and ends with its connection. */

#include "broker/node/request/client.h"
#include "broker/node/share/leader.h"

enum {
    NODE_SHARE_EPOCH_OPEN = 0,
    NODE_SHARE_EPOCH_CLOSE = -1,
    NODE_SHARE_SESSION_PARTITIONS_MAX = 10000,
};

/* Do not keep a pointer beyond the current event. */
struct node_share_session;

/* Open, continue or find a session, as the epoch says. Opening an existing one empties it and keeps
 * its locks. KW_NONE, SHARE_SESSION_NOT_FOUND, INVALID_SHARE_SESSION_EPOCH or
 * SHARE_SESSION_LIMIT_REACHED. */
enum kw_error node_share_session_enter(struct node_request *rq, struct kw_str group,
                                       struct kw_str member, int32_t epoch,
                                       struct node_share_session **ret);
/* Release its locks and free it. */
void node_share_session_close(struct node_share_session *s);
/* Identifies its locks; never used twice. */
uint64_t node_share_session_owner(const struct node_share_session *s);
bool node_share_session_is_open(const struct node *n, uint64_t owner);

/* Idempotent. False at a limit. */
bool node_share_session_add(struct node_share_session *s, const struct share_key *key);
void node_share_session_forget(struct node_share_session *s, const struct share_key *key);
size_t node_share_session_count(const struct node_share_session *s);
/* Iterate from *cursor = 0 until NULL. */
struct node_share_partition *node_share_session_next(const struct node_share_session *s,
                                                     size_t *cursor);
/* Counts the session's fetches, so that its partitions can take turns in being read first. */
size_t node_share_session_take_turn(struct node_share_session *s);

#endif
