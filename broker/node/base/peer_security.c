#include "broker/node/base/peer_security.h"

#include "broker/node/base/config.h"
#include "broker/node/base/sasl.h"
#include "proto/base/assert.h"

void node_peer_security_release(struct node_peer_security *s)
{
    for (size_t i = 0; i < NODE_REALMS; i++) {
        (void)kb_free(s->realms[i].listener);
        (void)kb_free(s->realms[i].user);
        (void)kb_free(s->realms[i].password);
        (void)kb_free(s->realms[i].credentials);
    }
    (void)kb_free(s->principals);
    *s = (struct node_peer_security){0};
}

const struct node_peer_security *node_peer_security_of(const struct node_config *c)
{
    static const struct node_peer_security none;
    return c->sasl != NULL ? &c->sasl->peers : &none;
}

/* The list is separated by semicolons, because certificate names contain commas. */
struct kb_view node_principals_next(const char **list)
{
    const char *at = *list != NULL ? *list + strspn(*list, "; \t") : "";
    struct kb_view item = kb_view_of(at, strcspn(at, ";"));
    *list = at + item.size;
    while (item.size > 0 && (at[item.size - 1] == ' ' || at[item.size - 1] == '\t'))
        item.size--;
    return item;
}

bool node_principals_contain(const char *list, const char *prefix, const char *name)
{
    for (struct kb_view item; (item = node_principals_next(&list)).size > 0;) {
        if (ks_skip_prefix(&item, prefix) && item.size > 0 &&
            kb_view_equal(item, kb_view_str(name)))
            return true;
    }
    return false;
}

bool node_peer_security_lists(const struct node_peer_security *s, const char *name)
{
    return node_principals_contain(s->principals, "User:", name);
}

enum ks_mechanism node_realm_scram(const struct node_realm *r)
{
    return ks_is_scram(r->mechanism) ? r->mechanism : KS_SCRAM_SHA_256;
}

void node_realm_add_user(struct node_realm *r, const char *name, const char *password,
                         const uint8_t random[KS_RANDOM_BYTES])
{
    struct ks_credential c = {.mechanism = node_realm_scram(r), .iterations = KS_ITERATIONS_MIN};
    uint8_t salted_password[KS_KEY_BYTES_MAX];
    bool valid = ks_name_copy(kb_view_str(name), c.user);
    KB_ASSERT(valid);
    ks_scram_set_salt(&c, random);
    ks_scram_salt_password(&c, password, salted_password);
    ks_scram_set_keys(&c, salted_password);
    size_t i = 0;
    while (i < r->credentials_count && strcmp(r->credentials[i].user, name) != 0)
        i++;
    kb_array_reserve(r->credentials, r->credentials_count, r->credentials_capacity);
    r->credentials[i] = c;
    r->credentials_count += i == r->credentials_count;
}
