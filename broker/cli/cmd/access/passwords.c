/* Has a broker compare passwords with the stored ones (proto/cluster/passwords.proto).
 */
#include "broker/admin/report/floor.h"
#include "broker/cli/cmd/access/user.h"
#include "proto/base/scoped.h"
#include "proto/cluster/field.h"
#include "proto/cluster/passwords.pb-c.h"

static const char FAILURE[] = "cannot compare the passwords";

constexpr int32_t LEVEL = 14;
enum { CREDENTIALS_MAX = 200 }; /* per request; each takes milliseconds to salt */

struct batch {
    Kvorum__PasswordsRequest__Credential asked[CREDENTIALS_MAX];
    Kvorum__PasswordsRequest__Credential *list[CREDENTIALS_MAX];
    struct cli_password *users[CREDENTIALS_MAX];
    uint8_t proofs[CREDENTIALS_MAX][KS_KEY_BYTES_MAX];
    size_t count;
};

static int ask(struct cli_client *c, struct kb_arena *arena, struct batch *b,
               const Kvorum__PasswordsResponse **ret)
{
    Kvorum__PasswordsRequest request = KVORUM__PASSWORDS_REQUEST__INIT;
    struct cli_request call = {.node_id = CLI_ANY_NODE, .message = &request.base};
    request.credentials = b->list;
    request.n_credentials = b->count;
    cli_client_renew(c); /* salting takes time */
    int r = cli_private_call(c, arena, FAILURE, &call);
    *ret = call.response;
    return r != CLI_OK || (*ret)->n_credentials == b->count
               ? r
               : cli_kafka_fail(FAILURE, KW_UNKNOWN_SERVER_ERROR, kw_str_null());
}

/* A credential that is missing gets no proof, and so does not match. */
static void prove(struct batch *b, size_t i, const Kvorum__PasswordsResponse__Credential *stored)
{
    struct ks_credential k = {.mechanism = (enum ks_mechanism)b->asked[i].mechanism,
                              .iterations = stored->iterations,
                              .salt_size = stored->salt.len};
    uint8_t salted[KS_KEY_BYTES_MAX];
    if (k.salt_size == 0 || k.salt_size > KS_SALT_BYTES_MAX || k.iterations < KS_ITERATIONS_MIN ||
        k.iterations > KS_ITERATIONS_MAX)
        return;
    memcpy(k.salt, stored->salt.data, k.salt_size);
    ks_scram_salt_password(&k, b->users[i]->password, salted);
    ks_scram_set_keys(&k, salted);
    ks_scram_client_proof(&k, salted, kb_view_str(KS_COMPARISON_TRANSCRIPT), b->proofs[i]);
    KC_SET(&b->asked[i], proof, (ProtobufCBinaryData){ks_scram_size(k.mechanism), b->proofs[i]});
}

static int compare(struct cli_client *c, struct batch *b)
{
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    const Kvorum__PasswordsResponse *got = NULL;
    int r = ask(c, &arena, b, &got);
    for (size_t i = 0; r == CLI_OK && i < b->count; i++)
        prove(b, i, got->credentials[i]);
    if (r == CLI_OK)
        r = ask(c, &arena, b, &got);
    for (size_t i = 0; r == CLI_OK && i < b->count; i++)
        b->users[i]->differs |= !got->credentials[i]->matches;
    b->count = 0;
    return r;
}

bool cli_passwords_can_compare(const struct kw_api_versions_response *versions)
{
    return cli_finalized_level(versions) >= LEVEL;
}

int cli_passwords_compare(struct cli_client *c, struct cli_password *list, size_t count)
{
    static const enum ks_mechanism mechanisms[] = {KS_SCRAM_SHA_256, KS_SCRAM_SHA_512};
    struct batch b = {0};
    int r = CLI_OK;
    for (size_t i = 0; r == CLI_OK && i < count; i++) {
        list[i].differs = false;
        for (size_t k = 0; k < CLI_SCRAM_MECHANISMS; k++, b.count++) {
            b.list[b.count] = &b.asked[b.count];
            kvorum__passwords_request__credential__init(b.list[b.count]);
            b.list[b.count]->user = kc_str(list[i].user);
            KC_SET(b.list[b.count], mechanism, mechanisms[k]);
            b.users[b.count] = &list[i];
        }
        if (b.count + CLI_SCRAM_MECHANISMS > CREDENTIALS_MAX || i + 1 == count)
            r = compare(c, &b);
    }
    return r;
}
