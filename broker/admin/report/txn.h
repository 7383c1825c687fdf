#ifndef CLI_TXN_H
#define CLI_TXN_H

#include "broker/admin/report/client_text.h"

/* Transactions, by coordinator. Results live in the arena. Functions that return an int print their
 * error and return the exit code. */

struct cli_listed_txn {
    const char *id;
    const struct kw_list_transactions_response_transaction_state *about;
    int32_t coordinator;
};
/* Transactional ids in order: all, or with producer_id >= 0 only that producer's. After an error
 * the list has those of the brokers that responded. */
int cli_txns_list(struct cli_client *c, struct kb_arena *arena, int64_t producer_id,
                  struct cli_listed_txn **ret, size_t *ret_count);

struct cli_txn {
    const struct kw_describe_transactions_response_transaction_state *about;
    int32_t coordinator;
};
int cli_txn_load(struct cli_client *c, struct kb_arena *arena, const char *id, struct cli_txn *ret);
/* Bumps the producer epoch, which aborts the open transaction, and waits for the abort. */
int cli_txn_fence(struct cli_client *c, struct kb_arena *arena, const char *id, int32_t timeout_ms);

#endif
