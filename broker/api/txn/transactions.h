#ifndef API_TRANSACTIONS_H
#define API_TRANSACTIONS_H

#include "broker/api/internal.h"

void api_add_partitions_to_txn(struct node_request *rq);
void api_add_offsets_to_txn(struct node_request *rq);
void api_end_txn(struct node_request *rq);
void api_write_txn_markers(struct node_request *rq);
void api_describe_transactions(struct node_request *rq);
void api_list_transactions(struct node_request *rq);
/* InitProducerId with a transactional id. Takes over rq. */
void api_init_transactions(struct node_request *rq, const struct kw_init_producer_id_request *req);

/* Take over rq, and pass it to fn with an unused producer id, or with -1 if the controller is
 * unavailable. fn may run before this returns, and does not run if the connection closes. */
typedef void api_producer_id_fn(struct node_request *rq, void *arg, int64_t id);
void api_take_producer_id(struct node_request *rq, api_producer_id_fn *fn, void *arg);

/* Whether the coordinator may be asked now. Otherwise rq waits for the shard of this id to load,
 * and is then dispatched again. */
bool api_txn_is_ready(struct node_request *rq, struct kw_str id);
/* The error as this version of the request knows it. */
int16_t api_txn_error(const struct node_request *rq, enum kw_error error);
#endif
