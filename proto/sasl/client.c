#include "proto/sasl/client.h"

/* Other servers may exceed Kafka's maximum, but must not keep the client computing for minutes. */
enum { ITERATIONS_MAX = 4 * KS_ITERATIONS_MAX };

static void scram_start(struct ks_client *c, struct kb_buf *to)
{
    kb_buf_append_str(&c->transcript_, "n=");
    for (const char *at = c->user; *at != '\0'; at++) {
        if (*at == ',' || *at == '=')
            kb_buf_printf(&c->transcript_, "=%02X", (unsigned)*at);
        else
            kb_buf_append(&c->transcript_, at, 1);
    }
    kb_buf_printf(&c->transcript_, ",r=%s", c->nonce);
    kb_buf_append_str(to, "n,,");
    kb_buf_append(to, c->transcript_.data, c->transcript_.size);
}

void ks_client_start(struct ks_client *c, struct kb_buf *to)
{
    if (c->mechanism == KS_PLAIN) {
        kb_buf_append(to, "", 1);
        kb_buf_append(to, c->user, strlen(c->user) + 1);
        kb_buf_append_str(to, c->secret);
    } else if (c->mechanism == KS_OAUTHBEARER) {
        kb_buf_printf(to, "n,,\1auth=Bearer %s\1\1", c->secret);
    } else {
        scram_start(c, to);
    }
}

static enum ks_step refuse(struct ks_client *c, const char *why)
{
    c->why = why;
    return KS_REFUSED;
}

static bool read_iterations(struct kb_view field, int32_t *ret)
{
    *ret = 0;
    if (!ks_skip_prefix(&field, "i="))
        return false;
    for (size_t i = 0; i < field.size && *ret <= ITERATIONS_MAX; i++) {
        if (field.data[i] < '0' || field.data[i] > '9')
            return false;
        *ret = *ret * 10 + (field.data[i] - '0');
    }
    return *ret >= KS_ITERATIONS_MIN && *ret <= ITERATIONS_MAX;
}

static bool read_salt(struct kb_view field, struct ks_credential *ret)
{
    struct kb_buf salt = {0};
    bool valid = ks_skip_prefix(&field, "s=") && kb_base64_decode(KB_BASE64, field, &salt) &&
                 salt.size <= KS_SALT_BYTES_MAX;
    if (valid) {
        memcpy(ret->salt, salt.data, salt.size);
        ret->salt_size = salt.size;
    }
    kb_buf_release(&salt);
    return valid;
}

static void derive_keys(struct ks_client *c, const struct ks_credential *wanted)
{
    struct ks_credential *have = &c->cache->credential;
    if (have->mechanism == wanted->mechanism && have->iterations == wanted->iterations &&
        have->salt_size == wanted->salt_size &&
        memcmp(have->salt, wanted->salt, have->salt_size) == 0)
        return;
    *have = *wanted;
    ks_scram_salt_password(have, c->secret, c->cache->salted_password);
    ks_scram_set_keys(have, c->cache->salted_password);
}

static enum ks_step scram_prove(struct ks_client *c, struct kb_view challenge, struct kb_buf *to)
{
    struct ks_credential wanted = {.mechanism = c->mechanism};
    uint8_t proof[KS_KEY_BYTES_MAX];
    struct kb_view rest = challenge;
    struct kb_view nonce = ks_next_field(&rest, ',');
    struct kb_view theirs = nonce;
    if (!ks_skip_prefix(&theirs, "r=") || !ks_skip_prefix(&theirs, c->nonce) ||
        !read_salt(ks_next_field(&rest, ','), &wanted) ||
        !read_iterations(ks_next_field(&rest, ','), &wanted.iterations))
        return refuse(c, "the broker's SCRAM challenge is invalid");
    derive_keys(c, &wanted);
    struct kb_buf *t = &c->transcript_;
    kb_buf_append_str(t, ",");
    kb_buf_append(t, challenge.data, challenge.size);
    kb_buf_append_str(t, ",");
    size_t final_at = t->size;
    kb_buf_append_str(t, "c=biws,"); /* "n,," */
    kb_buf_append(t, nonce.data, nonce.size);
    ks_scram_client_proof(&c->cache->credential, c->cache->salted_password, ks_view(t), proof);
    ks_scram_server_final(&c->cache->credential, ks_view(t), &c->server_final_);
    kb_buf_append(to, t->data + final_at, t->size - final_at);
    kb_buf_append_str(to, ",p=");
    kb_base64_encode(KB_BASE64, kb_view_of(proof, ks_scram_size(c->mechanism)), to);
    return KS_CONTINUE;
}

enum ks_step ks_client_step(struct ks_client *c, struct kb_view reply, struct kb_buf *to)
{
    /* The server gives its reason once the error challenge is acknowledged (RFC 7628, 3.2.3). */
    if (c->mechanism == KS_OAUTHBEARER && reply.size > 0 && !c->challenged_) {
        c->challenged_ = true;
        kb_buf_append_str(to, "\1");
        return KS_CONTINUE;
    }
    if (!ks_is_scram(c->mechanism))
        return reply.size == 0 && !c->challenged_ ? KS_ACCEPTED
                                                  : refuse(c, "the broker refused the credentials");
    if (c->server_final_.size == 0)
        return scram_prove(c, reply, to);
    if (!kb_view_equal(ks_next_field(&reply, ','), ks_view(&c->server_final_)))
        return refuse(c, "the broker did not prove that it knows the user's credential");
    return KS_ACCEPTED;
}

void ks_client_release(struct ks_client *c)
{
    kb_buf_release(&c->transcript_);
    kb_buf_release(&c->server_final_);
}
