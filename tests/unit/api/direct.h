#ifndef TESTS_API_DIRECT_H
#define TESTS_API_DIRECT_H

#include "broker/node/base/state.h"
#include "tests/sim/sim_solo.h"
#include "tests/unit/unit.h"

/* One simulated node, and connections to it that send nothing but what the test asks for. Responses
 * and connections live until direct_end. */

struct direct_conn {
    struct kb_conn *conn; /* NULL once it is closed */
    struct kw_request_header header;
    void *response;
};

/* adjust may be NULL. */
struct node *direct_begin(void (*adjust)(struct node_config *c));
void direct_end(void);
void direct_run_for(uint64_t ms);
/* host is "a" or "b". The node may have closed the result already. */
struct direct_conn *direct_open(const char *host, uint16_t port);
void direct_close(struct direct_conn *c);
/* In the newest version, with the client id "test". */
void direct_send(struct direct_conn *c, int16_t api_key, const void *request);
/* The following functions return the response, or NULL if the connection closes. */
void *direct_wait(struct direct_conn *c);
void *direct_call(struct direct_conn *c, int16_t api_key, const void *request);

/* Sends IncrementalAlterConfigs. A NULL value deletes. */
void direct_send_config(struct direct_conn *c, int8_t type, const char *name, const char *key,
                        const char *value);
/* The same, and returns the error. */
int direct_set(struct direct_conn *c, int8_t type, const char *name, const char *key,
               const char *value);
/* NULL if the key is not described. */
const struct kw_describe_configs_response_config *
direct_describe(struct direct_conn *c, int8_t type, const char *name, const char *key);
/* Whether ApiVersions lists the key. The client's software is "tester" 1.0. */
bool direct_advertises(struct direct_conn *c, int16_t api_key);
/* Whether the node has logged this text. */
bool direct_logged(const char *text);

#endif
