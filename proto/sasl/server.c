#include "proto/sasl/server.h"

#include <openssl/crypto.h>
#include <openssl/sha.h>

#include "proto/base/assert.h"

/* Bounds what an exchange keeps. It holds two fully escaped names and a long nonce. */
enum { SCRAM_MESSAGE_BYTES_MAX = 2048 };

#define BAD_CREDENTIALS "Invalid username or password"
#define MALFORMED "The SASL message is malformed"
#define OTHER_IDENTITY "The authorization id must be empty or equal to the user name"

static void hash_password(struct kb_view password, uint8_t ret[SHA256_DIGEST_LENGTH])
{
    const uint8_t *done = SHA256(password.data, password.size, ret);
    KB_ASSERT(done != NULL);
}

void ks_server_add_user(struct ks_server *s, const char *name, const char *password)
{
    kb_array_reserve(s->users, s->users_count, s->users_capacity);
    struct ks_plain_user *u = &s->users[s->users_count++];
    u->name = kb_strdup(name);
    hash_password(kb_view_str(password), u->password_hash);
}

void ks_server_release(struct ks_server *s)
{
    for (size_t i = 0; i < s->users_count; i++)
        (void)kb_free(s->users[i].name);
    (void)kb_free(s->users);
    ks_jwt_policy_release(&s->tokens);
    *s = (struct ks_server){0};
}

static enum ks_step refuse(struct ks_exchange *x, const char *why)
{
    x->why = why;
    return KS_REFUSED;
}

static enum ks_step plain(struct ks_exchange *x, struct kb_view message)
{
    struct kb_view identity = ks_next_field(&message, '\0');
    struct kb_view user = ks_next_field(&message, '\0');
    struct kb_view password = ks_next_field(&message, '\0');
    uint8_t hash[SHA256_DIGEST_LENGTH];
    bool matches = false;
    if (password.data == NULL || message.data != NULL)
        return refuse(x, MALFORMED);
    if (!ks_name_copy(user, x->user) || password.size == 0)
        return refuse(x, BAD_CREDENTIALS);
    if (identity.size > 0 && !kb_view_equal(identity, user))
        return refuse(x, OTHER_IDENTITY);
    hash_password(password, hash);
    for (size_t i = 0; i < x->server->users_count; i++) {
        const struct ks_plain_user *u = &x->server->users[i];
        if (strcmp(u->name, x->user) == 0)
            matches = CRYPTO_memcmp(u->password_hash, hash, sizeof(hash)) == 0;
    }
    return matches ? KS_ACCEPTED : refuse(x, BAD_CREDENTIALS);
}

static bool unescape_name(struct kb_view text, char ret[KS_NAME_BYTES_MAX + 1])
{
    uint8_t name[KS_NAME_BYTES_MAX];
    size_t size = 0;
    while (text.size > 0 && size < sizeof(name)) {
        if (ks_skip_prefix(&text, "=2C")) {
            name[size++] = ',';
        } else if (ks_skip_prefix(&text, "=3D")) {
            name[size++] = '=';
        } else if (text.data[0] == '=') {
            return false;
        } else {
            name[size++] = *text.data++;
            text.size--;
        }
    }
    return text.size == 0 && ks_name_copy(kb_view_of(name, size), ret);
}

/* "n,[a=NAME],". "y" says that the client could bind the channel but sees no offer to do so. */
static bool read_gs2_header(struct kb_view *message, char ret_identity[KS_NAME_BYTES_MAX + 1])
{
    if (!ks_skip_prefix(message, "n,") && !ks_skip_prefix(message, "y,"))
        return false;
    struct kb_view name = ks_next_field(message, ',');
    ret_identity[0] = '\0';
    return message->data != NULL &&
           (name.size == 0 || (ks_skip_prefix(&name, "a=") && unescape_name(name, ret_identity)));
}

static struct kb_view joint_nonce(const struct ks_exchange *x)
{
    return kb_view_of(x->nonces_.data + x->client_nonce_size_,
                      x->nonces_.size - x->client_nonce_size_);
}

static void write_challenge(const struct ks_exchange *x, struct kb_buf *to)
{
    const struct ks_credential *c = &x->credential_;
    kb_buf_append_str(to, "r=");
    kb_buf_append(to, joint_nonce(x).data, joint_nonce(x).size);
    kb_buf_append_str(to, ",s=");
    kb_base64_encode(KB_BASE64, kb_view_of(c->salt, c->salt_size), to);
    kb_buf_printf(to, ",i=%d", c->iterations);
}

static enum ks_step scram_first(struct ks_exchange *x, struct kb_view message, struct kb_buf *reply)
{
    char identity[KS_NAME_BYTES_MAX + 1];
    struct kb_view bare = message;
    if (message.size > SCRAM_MESSAGE_BYTES_MAX || !read_gs2_header(&bare, identity))
        return refuse(x, MALFORMED);
    struct kb_view rest = bare;
    struct kb_view name = ks_next_field(&rest, ',');
    struct kb_view nonce = ks_next_field(&rest, ',');
    if (!ks_skip_prefix(&name, "n=") || !ks_skip_prefix(&nonce, "r=") || nonce.size == 0)
        return refuse(x, MALFORMED);
    if (!unescape_name(name, x->user))
        return refuse(x, BAD_CREDENTIALS);
    if (identity[0] != '\0' && strcmp(identity, x->user) != 0)
        return refuse(x, OTHER_IDENTITY);
    while (rest.data != NULL) {
        if (kb_view_equal(ks_next_field(&rest, ','), kb_view_str("tokenauth=true")))
            return refuse(x, "Delegation tokens are not supported. Log in as a SCRAM user");
    }
    memcpy(x->credential_.user, x->user, sizeof(x->user));
    x->credential_.mechanism = x->mechanism;
    x->find_credential(x->arg, &x->credential_);

    kb_buf_append_str(&x->binding_, "c=");
    kb_base64_encode(KB_BASE64, kb_view_of(message.data, message.size - bare.size), &x->binding_);
    x->client_nonce_size_ = nonce.size;
    kb_buf_append(&x->nonces_, nonce.data, nonce.size);
    kb_buf_append(&x->nonces_, nonce.data, nonce.size);
    kb_buf_append_str(&x->nonces_, x->nonce);
    kb_buf_append(&x->transcript_, bare.data, bare.size);
    kb_buf_append_str(&x->transcript_, ",");
    write_challenge(x, &x->transcript_);
    write_challenge(x, reply);
    return KS_CONTINUE;
}

static enum ks_step scram_final(struct ks_exchange *x, struct kb_view message, struct kb_buf *reply)
{
    struct kb_view rest = message;
    struct kb_view binding = ks_next_field(&rest, ',');
    struct kb_view nonce = ks_next_field(&rest, ',');
    struct kb_view last = {0};
    struct kb_buf proof = {0};
    while (rest.data != NULL)
        last = ks_next_field(&rest, ',');
    if (!kb_view_equal(binding, ks_view(&x->binding_)) || !ks_skip_prefix(&nonce, "r=") ||
        !ks_skip_prefix(&last, "p="))
        return refuse(x, MALFORMED);
    /* librdkafka before 2.6.1 puts its own nonce in front once more. */
    if (!kb_view_equal(nonce, joint_nonce(x)) && !kb_view_equal(nonce, ks_view(&x->nonces_)))
        return refuse(x, "The SCRAM nonce does not belong to this exchange");
    kb_buf_append_str(&x->transcript_, ",");
    kb_buf_append(&x->transcript_, message.data, message.size - last.size - strlen(",p="));
    bool matches = kb_base64_decode(KB_BASE64, last, &proof) &&
                   ks_scram_proof_matches(&x->credential_, ks_view(&x->transcript_),
                                          ks_view(&proof));
    kb_buf_release(&proof);
    if (!matches)
        return refuse(x, BAD_CREDENTIALS);
    ks_scram_server_final(&x->credential_, ks_view(&x->transcript_), reply);
    return KS_ACCEPTED;
}

/* Other pairs are SASL extensions (KIP-342). */
static struct kb_view bearer_token(struct kb_view pairs)
{
    while (pairs.data != NULL) {
        struct kb_view pair = ks_next_field(&pairs, '\1');
        if (!ks_skip_prefix(&pair, "auth="))
            continue;
        struct kb_view scheme = ks_next_field(&pair, ' ');
        if (scheme.size == strlen("Bearer") &&
            strncasecmp((const char *)scheme.data, "Bearer", scheme.size) == 0)
            return pair;
    }
    return pairs;
}

static bool comes_from_console(const struct ks_exchange *x, struct kb_view pairs)
{
    while (pairs.data != NULL && x->is_console != NULL) {
        struct kb_view pair = ks_next_field(&pairs, '\1');
        if (ks_skip_prefix(&pair, KS_CONSOLE_EXTENSION))
            return x->is_console(x->arg, pair);
    }
    return false;
}

static enum ks_step oauthbearer(struct ks_exchange *x, struct kb_view message, int64_t wall_ms)
{
    char identity[KS_NAME_BYTES_MAX + 1];
    struct ks_jwt_result token;
    if (!read_gs2_header(&message, identity) || !ks_skip_prefix(&message, "\1"))
        return refuse(x, MALFORMED);
    enum ks_step step = ks_jwt_verify(&x->server->tokens, bearer_token(message), wall_ms, &token);
    memcpy(x->user, token.subject, sizeof(x->user));
    x->expires_wall_ms = token.expires_wall_ms;
    x->roles = token.roles;
    x->why = token.why;
    if (token.received[0] != '\0')
        x->why = x->why_ = kb_asprintf("%s. %s", token.why, token.received);
    if (step == KS_ACCEPTED && token.console_only && !comes_from_console(x, message))
        step = refuse(x, "An ID token is valid only in the console. Use an access token, or set "
                         "kvorum.sasl.oauthbearer.allow.id.tokens=true");
    x->invalid_token = step != KS_ACCEPTED;
    if (step == KS_ACCEPTED && identity[0] != '\0' && strcmp(identity, x->user) != 0)
        return refuse(x, OTHER_IDENTITY);
    return step;
}

enum ks_step ks_exchange_step(struct ks_exchange *x, struct kb_view message, int64_t wall_ms,
                              struct kb_buf *reply)
{
    KB_ASSERT(x->mechanism != KS_GSSAPI);
    if (x->mechanism == KS_PLAIN)
        return plain(x, message);
    if (x->mechanism == KS_OAUTHBEARER)
        return oauthbearer(x, message, wall_ms);
    return x->transcript_.size == 0 ? scram_first(x, message, reply)
                                    : scram_final(x, message, reply);
}

void ks_exchange_release(struct ks_exchange *x)
{
    kb_buf_release(&x->transcript_);
    kb_buf_release(&x->binding_);
    kb_buf_release(&x->nonces_);
    x->roles = kb_free(x->roles);
    x->why_ = kb_free(x->why_);
}
