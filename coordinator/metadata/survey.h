#ifndef META_SURVEY_H
#define META_SURVEY_H

#include "coordinator/metadata/controller.h"
#include "proto/cluster/election.pb-c.h"
#include "proto/cluster/peer.pb-c.h"

/* A survey collects what the live replicas of some leaderless partitions report about their logs,
 * so that an unclean election can take the best (rule 4.13). It is pure: broker/node sends the
 * LogInfo requests and passes the responses in. A response counts only while the partition's leader
 * epoch and the replica's broker epoch stay the same. A survey must not outlive its controller. */
struct meta_survey;

enum {
    META_SURVEY_WAIT_MS = 10000, /* for each live replica, from when it was first asked */
    META_SURVEY_EPOCHS_MAX = 64, /* in one replica's response */
    META_ELECT_ITEMS_MAX = 2000, /* in one ElectRequest */
};

struct meta_survey_key {
    struct kb_uuid topic_id;
    int32_t partition;
};

/* No replica is known to have had its records: it was restored, or its quorum was recovered.
 * unclean.leader.election.enable does not apply to it. */
bool meta_partition_awaits_request(const struct meta_partition *p);

/* The survey that a request needs. The caller owns it. NULL if there is nothing to ask: the
 * election is not unclean, or all its partitions have leaders. */
struct meta_survey *meta_survey_for_elect_leaders(const struct meta_controller *c, int16_t version,
                                                  const struct kw_elect_leaders_request *req);
struct meta_survey *meta_survey_for_elect(const struct meta_controller *c,
                                          const Kvorum__ElectRequest *req);
/* The controller's own survey, for the elections that meta_controller_tick holds. Borrowed. */
struct meta_survey *meta_controller_survey(struct meta_controller *c);
/* Accepts NULL, and returns NULL. */
struct meta_survey *meta_survey_free(struct meta_survey *s);

bool meta_survey_is_empty(const struct meta_survey *s);
/* The partitions that this broker has yet to report, which now count as asked. The caller frees the
 * array, which is NULL if there are none. */
struct meta_survey_key *meta_survey_ask(struct meta_survey *s, int32_t broker_id, uint64_t now_ms,
                                        size_t *ret_count);
/* Ignores items that are malformed, outdated or not part of the survey. */
void meta_survey_take(struct meta_survey *s, int32_t broker_id,
                      const Kvorum__LogInfoResponse *response);
/* Every live replica has responded, or has had its time. */
bool meta_survey_is_complete(const struct meta_survey *s, uint64_t now_ms);

/* An admin command, as in controller.h: plan or hold the elections. survey is the complete result
 * of meta_survey_for_elect. 0 or -KB_ENOMEM. */
int meta_controller_elect(struct meta_controller *c, uint64_t now_ms,
                          const struct meta_survey *survey, const Kvorum__ElectRequest *req,
                          struct kb_arena *arena, struct meta_result *result,
                          Kvorum__ElectResponse *ret);

#endif
