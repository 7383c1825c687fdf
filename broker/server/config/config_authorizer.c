/* authorizer.class.name and super.users. */
#include <string.h>

#include "broker/server/config/config_keys.h"
#include "broker/server/config/config_steps.h"

/* Kafka's authorizers store ACLs in different places, but all make the same decisions. */
#define KAFKA_AUTHORIZERS                                                                          \
    "org.apache.kafka.metadata.authorizer.StandardAuthorizer|"                                     \
    "kafka.security.authorizer.AclAuthorizer|kafka.security.auth.SimpleAclAuthorizer"

static void check_super_users(struct srv_config *c)
{
    const struct srv_config_value *v = srv_config_value(c, "super.users");
    for (const char *at = v->text; *at != '\0'; at += strcspn(at, ";")) {
        at += strspn(at, "; \t");
        size_t size = strcspn(at, ";");
        if (size > 0 && memchr(at, ':', size) == NULL)
            srv_config_error(c, "%s: super.users: \"%.*s\" is not a principal. Write User:%.*s",
                             v->where, (int)size, at, (int)size, at);
    }
    if (strstr(v->text, ",User:") != NULL || strstr(v->text, ", User:") != NULL ||
        strstr(v->text, ",Role:") != NULL || strstr(v->text, ", Role:") != NULL)
        srv_config_warn(c, "%s: super.users is separated by semicolons, not commas", v->where);
}

void srv_config_check_authorizer(struct srv_config *c)
{
    static const char key[] = "authorizer.class.name";
    const struct srv_config_value *v = srv_config_value(c, key);
    if (!srv_config_has(c, key)) {
        if (srv_config_has(c, "super.users") || srv_config_has(c, "allow.everyone.if.no.acl.found"))
            srv_config_warn(c,
                            "super.users and allow.everyone.if.no.acl.found have no effect without "
                            "%s: every client may do everything",
                            key);
    } else if (!srv_is_choice(KAFKA_AUTHORIZERS, v->text, strlen(v->text))) {
        srv_config_error(c, "%s: %s is %s. %s", v->where, key, v->text,
                         srv_refused_key_find(key)->remedy);
    } else if (srv_config_has(c, "super.users")) {
        check_super_users(c);
    } else if (!srv_config_bool(c, "allow.everyone.if.no.acl.found")) {
        srv_config_warn(c, "super.users is not set, so nobody can create the first ACL or see the "
                           "status of a node that has not joined the cluster");
    }
}
