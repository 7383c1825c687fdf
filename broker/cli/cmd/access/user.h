#ifndef CLI_USER_H
#define CLI_USER_H

/* The SCRAM requests of `kvorum user` and kafka-configs. Functions that return an int print their
 * error and return the exit code. */

#include "broker/admin/report/client_text.h"
#include "proto/sasl/scram.h"

enum { CLI_SCRAM_MECHANISMS = 2 };

/* These users, at most CLI_OPERANDS_MAX, or all if count is 0. *ret is in the arena, and the caller
 * checks the error of each user. */
int cli_users_describe(struct cli_client *c, struct kb_arena *arena, const char *const *names,
                       size_t count,
                       const struct kw_describe_user_scram_credentials_response **ret);
/* A credential with a new salt, in the arena. It borrows the user's name. */
struct kw_alter_user_scram_credentials_request_upsertion
cli_user_credential(struct kb_arena *arena, const char *user, enum ks_mechanism mechanism,
                    int32_t iterations, const char *password);
/* The request concerns one user. */
int cli_user_alter(struct cli_client *c, struct kb_arena *arena,
                   const struct kw_alter_user_scram_credentials_request *rq);

/* ---- passwords.c ---- */

struct cli_password {
    const char *user, *password; /* borrowed */
    bool differs;                /* the result: a mechanism has another password, or none */
};
/* Whether the cluster that sent this response, which may be NULL, compares passwords. */
bool cli_passwords_can_compare(const struct kw_api_versions_response *versions);
/* Needs Alter on the cluster. */
int cli_passwords_compare(struct cli_client *c, struct cli_password *list, size_t count);

#endif
