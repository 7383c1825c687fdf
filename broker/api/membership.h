#ifndef API_MEMBERSHIP_H
#define API_MEMBERSHIP_H

/* AddRaftVoter, RemoveRaftVoter, UnregisterBroker and UnregisterController. */

#include <stdint.h>

struct node_request;

void api_add_voter(struct node_request *rq);
int32_t api_add_voter_timeout_ms(struct node_request *rq);
void api_remove_voter(struct node_request *rq);
void api_unregister_broker(struct node_request *rq);
void api_unregister_controller(struct node_request *rq);
void api_membership_fail(struct node_request *rq, int error, const char *text);

#endif
