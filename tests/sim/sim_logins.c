#include "tests/sim/sim_logins.h"

#include "broker/node/base/sasl.h"

enum { LOGINS_EVERY = 19 }; /* seeds; each first login to a peer costs a key derivation */

struct node_peer_security *sim_logins_set(struct node_config *config, enum node_realm_id realm,
                                          const char *user, const char *password)
{
    static const uint8_t salt[KS_RANDOM_BYTES] = {0};
    if (config->sasl == NULL)
        config->sasl = node_sasl_new();
    struct node_realm *r = &config->sasl->peers.realms[realm];
    *r = (struct node_realm){
        .listener = kb_strdup(realm == NODE_REALM_CONTROLLER ? "CONTROLLER" : "INTERNAL"),
        .mechanism = KS_PLAIN,
        .user = kb_strdup(user),
        .password = kb_strdup(password)};
    node_realm_add_user(r, user, password, salt);
    return &config->sasl->peers;
}

void sim_logins_configure(struct node_config *config, uint64_t seed)
{
    uint64_t variant = seed / LOGINS_EVERY % 3;
    if (seed % LOGINS_EVERY != 7)
        return;
    if (variant != 0)
        (void)sim_logins_set(config, NODE_REALM_CONTROLLER, "controller", "one");
    if (variant != 1)
        (void)sim_logins_set(config, NODE_REALM_INTER_BROKER, "broker", "two");
}
