#ifndef NODE_BASE_SASL_H
#define NODE_BASE_SASL_H

/* A node's SASL settings. Copies of a configuration share them by reference, on the state thread.
 * Once the node runs, only the signing keys, their state and what is known of roles change. */

#include "broker/node/base/peer_security.h"
#include "proto/sasl/gssapi.h"
#include "proto/sasl/server.h"

struct node_sasl_option {
    char *name;
    char *value;
    struct node_sasl_option *next;
};

struct node_sasl_listener {
    char *name;
    struct ks_server server;
    struct ks_gssapi_acceptor *kerberos; /* owned; set if GSSAPI is enabled */
    uint32_t token_bytes_max;            /* sasl.server.max.receive.size */
    uint64_t session_ms[KS_MECHANISMS];  /* connections.max.reauth.ms; 0 = unlimited */

    /* The process loads server.tokens.keys from here. NULL = it does not. */
    char *keys_url;
    struct node_sasl_option *keys_options; /* the ssl.* settings for that URL */
    uint64_t keys_refresh_ms;
    uint64_t keys_wanted_ms;  /* set by the node: when a token last named an unknown key */
    uint64_t keys_checked_ms; /* when the last finished load began, by kb_env_now_ms */
    bool keys_unavailable;    /* the last finished load failed */
    bool had_keys;            /* before the last finished load, at any time since the start */

    bool had_token; /* in any login since the start */
    bool had_role;

    struct node_sasl_listener *next;
};

struct node_sasl {
    uint32_t refs;
    uint32_t login_timeout_ms;
    uint32_t failure_delay_ms;
    uint32_t logins_per_address_max;
    struct node_sasl_listener *listeners;
    struct ks_credential *initial; /* the first SCRAM users of a cluster */
    size_t initial_count;
    size_t initial_capacity;
    struct node_peer_security peers;
    uint64_t roles_checked_ms; /* by token_roles.c */
};

/* With the default limits and one reference. */
struct node_sasl *node_sasl_new(void);
/* Both accept NULL. unref returns NULL. */
struct node_sasl *node_sasl_ref(struct node_sasl *s);
struct node_sasl *node_sasl_unref(struct node_sasl *s);
/* s owns the result, which has no mechanism enabled yet. */
struct node_sasl_listener *node_sasl_add_listener(struct node_sasl *s, const char *name);
/* Copies the strings. Of two options with one name, the first counts. */
void node_sasl_add_keys_option(struct node_sasl_listener *l, const char *name, const char *value);
/* Add credentials for both SCRAM mechanisms, which takes milliseconds. False: an invalid name. */
bool node_sasl_add_initial_user(struct node_sasl *s, const char *name, const char *password,
                                const uint8_t random[2 * KS_RANDOM_BYTES]);

#endif
