#ifndef KW_WORKAROUNDS_H
#define KW_WORKAROUNDS_H

/* Everything that a broker does for a bug or a limit of a particular client. This is the only place
 * that guesses who a client is. Each workaround has a row, from which
 * deploy/docs/client-workarounds.md is generated. Nothing here has state. */

#include "proto/kafka/codec.h"

/* A connection or a group has one class. A wrong guess must cost only time. */
enum kw_client_class {
    KW_CLIENT_UNKNOWN, /* a connection that has sent nothing but its login */
    KW_CLIENT_OTHER,
    KW_CLIENT_KAFKAJS, /* also NestJS; of its connections, only those for Fetch */
    KW_CLIENT_LIBRDKAFKA,
    KW_CLIENT_FRANZ_GO,
};
const char *kw_client_class_name(enum kw_client_class client);

/* The class of a connection that is still unknown, after this request. */
enum kw_client_class kw_client_of_request(int16_t api_key, int16_t api_version);
/* Guesses the kind of client from the version of its ApiVersions request. The guess holds for that
 * request only. */
enum kw_client_class kw_client_of_api_versions(int16_t api_version);
/* The class of a connection that has named its software in ApiVersions. */
enum kw_client_class kw_client_of_software(const char *name);
/* The class of a classic consumer group's members, by the name of its protocol. */
enum kw_client_class kw_client_of_assignor(struct kw_str name);

enum kw_workaround {
    KW_WORKAROUND_OMIT_EMPTY_BATCHES,
    KW_WORKAROUND_RELIST_ABORTED,
    KW_WORKAROUND_CLOSE_FOR_NOT_LEADER,
    KW_WORKAROUND_FAILOVER_HINT,
    KW_WORKAROUND_SHORT_FETCH_WAIT,
    KW_WORKAROUND_RESET_BEFORE_JOINING,
    KW_WORKAROUND_JOIN_WITHOUT_REBALANCE,
    KW_WORKAROUND_LIVE_BROKERS_ONLY,
    KW_WORKAROUND_RETRY_OFFSET_FETCH,
    KW_WORKAROUND_OMIT_LEAVING_BROKER,
    KW_WORKAROUND_COUNT
};

struct kw_workaround_row {
    enum kw_client_class client; /* who gets it; KW_CLIENT_UNKNOWN: everybody */
    int16_t version_below;       /* only requests of earlier versions get it; 0: all */
    const char *affected;        /* the clients and versions in which the symptom was seen */
    const char *symptom;
    const char *remedy;
    const char *test; /* FILE:NAME */
};
const struct kw_workaround_row *kw_workaround_row(enum kw_workaround which);
/* api_version is that of the request that the workaround changes. */
bool kw_client_needs(enum kw_client_class client, int16_t api_version, enum kw_workaround which);

#endif
