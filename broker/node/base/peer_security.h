#ifndef NODE_BASE_PEER_SECURITY_H
#define NODE_BASE_PEER_SECURITY_H

/* The settings by which nodes authenticate each other. They do not change while the node runs. */

#include "proto/sasl/scram.h"

struct node_config;

/* Kafka has separate credentials for two listeners. The values are sent between nodes. */
enum node_realm_id { NODE_REALM_CONTROLLER, NODE_REALM_INTER_BROKER, NODE_REALMS };

struct node_realm {
    char *listener;              /* NULL = links need no login */
    enum ks_mechanism mechanism; /* as configured: PLAIN or one of SCRAM */
    char *user;                  /* this node's; NULL = it has none and admits nobody */
    char *password;
    struct ks_credential *credentials; /* of the nodes' users in the JAAS settings */
    size_t credentials_count;
    size_t credentials_capacity;
};

enum node_login_mode {
    NODE_LOGIN_UNLESS_CERTIFIED, /* a certificate that belongs to the node is enough too */
    NODE_LOGIN_OPTIONAL,         /* kvorum.peer.sasl.mode=accept */
    NODE_LOGIN_REQUIRED,         /* kvorum.peer.sasl.mode=require */
};

/* Zero-initialise to start; owns its members. */
struct node_peer_security {
    struct node_realm realms[NODE_REALMS];
    enum node_login_mode mode;
    /* The principals that may act as nodes, in the syntax of super.users; may be NULL. */
    char *principals;
    bool skips_host_check;   /* ssl.endpoint.identification.algorithm is empty */
    bool voters_may_use_tls; /* although the controller listener has none: see peer/transport.h */
};
void node_peer_security_release(struct node_peer_security *s);
/* Never NULL. Borrowed from c. */
const struct node_peer_security *node_peer_security_of(const struct node_config *c);
/* name has no "User:" in front. */
bool node_peer_security_lists(const struct node_peer_security *s, const char *name);

/* The mechanism on the wire. Both sides know the password, so PLAIN has no need to send it. */
enum ks_mechanism node_realm_scram(const struct node_realm *r);
/* Store a credential in place of an earlier one of that user, which takes milliseconds. The name
 * must be valid. random is the salt. */
void node_realm_add_user(struct node_realm *r, const char *name, const char *password,
                         const uint8_t random[KS_RANDOM_BYTES]);

/* Whether a list in the form of super.users (may be NULL) has the principal PREFIX + name. */
bool node_principals_contain(const char *list, const char *prefix, const char *name);
/* Remove and return the first principal of such a list. It is empty at the end. */
struct kb_view node_principals_next(const char **list);

#endif
