#ifndef CLI_GROUP_TYPES_H
#define CLI_GROUP_TYPES_H

#include "broker/admin/report/group.h"

/* The four types of groups, translated into the form of a classic one. Each function returns 0, a
 * negative errno or a Kafka error. Results live in the arena. */

/* Sets the start offsets at g->coordinator, and leaves the request in *r for the error message.
 * offsets and ret_errors have one element for each of g's sorted rows. */
int cli_share_group_reset(struct cli_client *c, struct kb_arena *arena, struct cli_group *g,
                          const int64_t *offsets, int16_t *ret_errors, struct cli_request *r);

/* Each of the following functions takes one group of a response, and leaves g->about NULL if the
 * group is not of its type. */
int cli_classic_group_take(struct kb_arena *arena, struct cli_group *g,
                           const struct kw_describe_groups_response_group *from);
int cli_consumer_group_take(struct kb_arena *arena, struct cli_group *g,
                            const struct kw_consumer_group_describe_response_group *from);
int cli_share_group_take(struct kb_arena *arena, struct cli_group *g,
                         const struct kw_share_group_describe_response_group *from);
int cli_streams_group_take(struct cli_client *c, struct kb_arena *arena, struct cli_group *g,
                           const struct kw_streams_group_describe_response_group *from);
/* Stores each start offset as the row's committed offset. */
int cli_share_group_take_offsets(struct cli_group *g,
                                 const struct kw_describe_share_group_offsets_response_group *from);

#endif
