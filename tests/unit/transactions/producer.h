#ifndef TESTS_TRANSACTIONS_PRODUCER_H
#define TESTS_TRANSACTIONS_PRODUCER_H

#include "broker/node/txn/txn.h"
#include "tests/sim/sim_client.h"
#include "tests/unit/node/fleet.h"

/* A producer with the transactional id "app" that writes to partition 0 of "orders" in a fleet. It
 * never retries. The functions return the Kafka error, or CLOSED. */
enum { CLOSED = -1 };
#define APP KW_STR("app")
#define ORDERS "orders"

struct producer {
    struct sim_client *client;
    bool v2;
    int32_t timeout_ms;
    struct txn_producer identity;
    int32_t sequence; /* of the next batch */
};
struct producer producer_new(bool v2);
/* Of all producers. Call it before fleet_end. */
void producers_free(void);

/* The response, valid until the next call; NULL if the connection closed. */
const void *producer_call(struct producer *p, int32_t broker, int16_t key, int16_t version,
                          const void *request);
int producer_init(struct producer *p);
int producer_add(struct producer *p, const char *topic);
int producer_end(struct producer *p, bool commit);

struct write {
    bool done;
    int error;
    int64_t offset;
};
void producer_send(struct producer *p, struct write *ret);
int write_wait(struct write *w);
int producer_write(struct producer *p);

/* Of partition 0, as node 1 knows it. */
int32_t leader_of(const char *topic);

#endif
