#ifndef CLI_SPACE_H
#define CLI_SPACE_H

#include "broker/admin/report/cluster.h"

/* Append sentences on how to free space on this node: first the remedies that keep all records.
 * s is NULL if the node did not respond. */
void cli_space_remedy(const Kvorum__StatusResponse *s, struct kb_buf *text);
/* Likewise for a full volume of that node, which may name a remedy of its own. v may be NULL. */
void cli_full_remedy(const Kvorum__StatusResponse *s, const Kvorum__StatusVolume *v,
                     struct kb_buf *text);

#endif
