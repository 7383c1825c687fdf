/* The user name and password with which this node logs in to others, and the users that it admits
 * as nodes. All come from local settings, because the metadata log needs the links first. */
#include <ctype.h>
#include <openssl/rand.h>

#include "broker/server/config/sasl_private.h"
#include "proto/base/assert.h"

static const struct {
    const char *mechanism;
    const char *user; /* the last two are the Bitnami image's */
    const char *password;
} keys[NODE_REALMS] = {
    [NODE_REALM_CONTROLLER] = {"sasl.mechanism.controller.protocol", "controller.user",
                               "controller.password"},
    [NODE_REALM_INTER_BROKER] = {"sasl.mechanism.inter.broker.protocol", "inter.broker.user",
                                 "inter.broker.password"},
};

static bool is_usable(const char *user, const char *password)
{
    char copy[KS_NAME_BYTES_MAX + 1];
    return user != NULL && ks_name_copy(kb_view_str(user), copy) && password != NULL &&
           password[0] != '\0' && !srv_jaas_has_placeholder(password);
}

static void admit(struct node_realm *r, const char *user, const char *password)
{
    uint8_t random[KS_RANDOM_BYTES];
    int done = RAND_bytes(random, sizeof(random));
    KB_ASSERT(done == 1);
    node_realm_add_user(r, user, password, random);
}

static void set_own(struct node_realm *r, const struct srv_sasl_scope *s, const char *user,
                    const char *password)
{
    *r = (struct node_realm){.listener = kb_strdup(s->listener->name),
                             .mechanism = s->mechanism,
                             .user = kb_strdup(user),
                             .password = kb_strdup(password)};
    admit(r, user, password);
}

/* The entry may also list clients, which get no credential here. */
static void admit_listed(struct node_realm *r, const struct srv_config *c, const struct srv_jaas *j)
{
    for (const struct ks_jaas_entry *e = NULL; (e = srv_jaas_next(j, e)) != NULL;) {
        for (const struct ks_jaas_option *o = e->options; o != NULL; o = o->next) {
            const char *user = strncmp(o->name, "user_", 5) == 0 ? o->name + 5 : NULL;
            if (!is_usable(user, o->value))
                continue;
            if (strcmp(user, r->user) == 0 ? strcmp(o->value, r->password) != 0
                                           : node_peer_security_lists(&c->sasl->peers, user))
                admit(r, user, o->value);
        }
    }
}

/* The entry of the mechanism's own module, else any with credentials: Java pools them. */
static const struct ks_jaas_entry *own_entry(const struct srv_jaas *j, enum ks_mechanism mechanism)
{
    const struct ks_jaas_entry *found = NULL;
    for (const struct ks_jaas_entry *e = NULL; (e = srv_jaas_next(j, e)) != NULL;) {
        if (!is_usable(ks_jaas_option(e, "username"), ks_jaas_option(e, "password")))
            continue;
        if (strcmp(e->module, ks_mechanism_login_module(mechanism)) == 0)
            return e;
        found = found != NULL ? found : e;
    }
    return found;
}

static bool is_unexpanded(const char *password)
{
    return password != NULL && srv_jaas_has_placeholder(password);
}

/* Returns NULL or a new error message. Finding no credentials is no error. If a password has a
 * placeholder and *unexpanded is NULL, it is set to where that is, as a new string. */
static char *read_jaas(struct node_realm *r, const struct srv_sasl_scope *s, char **unexpanded)
{
    struct srv_jaas j;
    srv_jaas_open(s, &j);
    const struct ks_jaas_entry *own = own_entry(&j, s->mechanism);
    char *error = j.error != NULL ? kb_strdup(j.error) : NULL;
    if (own != NULL) {
        set_own(r, s, ks_jaas_option(own, "username"), ks_jaas_option(own, "password"));
        admit_listed(r, s->config, &j);
    }
    for (const struct ks_jaas_entry *e = NULL; (e = srv_jaas_next(&j, e)) != NULL;) {
        if (*unexpanded == NULL && is_unexpanded(ks_jaas_option(e, "password")))
            *unexpanded = kb_strdup(j.where);
    }
    srv_jaas_release(&j);
    return error;
}

/* Keys are written in lower case, unlike the names of listeners and mechanisms. */
static void to_lower(char *key)
{
    for (char *at = key; *at != '\0'; at++)
        *at = (char)tolower((unsigned char)*at);
}

static char *describe_missing(const struct srv_sasl_scope *s)
{
    char *key = kb_asprintf("listener.name.%s.%s.sasl.jaas.config", s->listener->name,
                            ks_mechanism_name(s->mechanism));
    to_lower(key);
    char *why = kb_asprintf("this node has no user name and password for it. Set %s=%s required "
                            "username=\"NAME\" password=\"PASSWORD\";",
                            key, ks_mechanism_login_module(s->mechanism));
    (void)kb_free(key);
    return why;
}

static char *describe_unexpanded(char *where)
{
    if (srv_starts_with(where, "listener.name."))
        to_lower(where);
    return kb_asprintf("the password in %s cannot be used: its ${...} placeholder is not expanded. "
                       "Write the password itself, or let the setting refer to a provider that "
                       "config.providers lists",
                       where);
}

char *srv_config_read_realm(struct srv_config *c, enum node_realm_id id, const char *listener,
                            bool *ret_unexpanded)
{
    *ret_unexpanded = false;
    struct node_realm *r = &c->sasl->peers.realms[id];
    const char *name = srv_config_text(c, keys[id].mechanism);
    bool chosen = srv_config_has(c, keys[id].mechanism);
    enum ks_mechanism first = chosen ? ks_mechanism_find(kb_view_str(name)) : KS_PLAIN;
    enum ks_mechanism last = chosen ? first : KS_SCRAM_SHA_512;
    if (first != KS_PLAIN && !ks_is_scram(first))
        return kb_asprintf("%s is %s, which nodes cannot use with each other. Set it to PLAIN, "
                           "SCRAM-SHA-256 or SCRAM-SHA-512",
                           keys[id].mechanism, name);
    struct node_sasl_listener named = {.name = kb_strdup(listener)};
    struct srv_sasl_scope s = {c, &named};
    char *why = NULL;
    char *unexpanded = NULL;
    for (s.mechanism = first; s.mechanism <= last && r->user == NULL && why == NULL; s.mechanism++)
        why = read_jaas(r, &s, &unexpanded);
    s.mechanism = first;
    const char *user = srv_config_text(c, keys[id].user);
    const char *password = srv_config_text(c, keys[id].password);
    if (r->user == NULL && why == NULL && is_usable(user, password))
        set_own(r, &s, user, password);
    if (unexpanded == NULL && is_unexpanded(password))
        unexpanded = kb_strdup(keys[id].password);
    if (r->user == NULL && why == NULL) {
        *ret_unexpanded = unexpanded != NULL;
        why = unexpanded != NULL ? describe_unexpanded(unexpanded) : describe_missing(&s);
    }
    (void)kb_free(unexpanded);
    (void)kb_free(named.name);
    return why;
}
