#include "broker/admin/client/tunnel.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

#include "broker/admin/client/security_private.h"
#include "proto/base/assert.h"

enum { RECORD_BYTES = 16 << 10 };

struct cli_tunnel {
    SSL *ssl;
    bool established;
    char *failure;
};

struct cli_tunnel *cli_tunnel_new(const struct cli_security *security, const char *host)
{
    if (!cli_security_has_tls(security))
        return NULL;
    struct cli_tunnel *t = kb_new(struct cli_tunnel);
    BIO *in = BIO_new(BIO_s_mem());
    BIO *out = BIO_new(BIO_s_mem());
    t->ssl = SSL_new(security->tls);
    KB_ASSERT(t->ssl != NULL && in != NULL && out != NULL);
    SSL_set_bio(t->ssl, in, out);
    SSL_set_connect_state(t->ssl);
    (void)SSL_clear_mode(t->ssl, SSL_MODE_ENABLE_PARTIAL_WRITE);
    if (!tls_expect_host(t->ssl, host, security->verify_host))
        t->failure = kb_strdup("its host name is invalid");
    return t;
}

struct cli_tunnel *cli_tunnel_free(struct cli_tunnel *t)
{
    if (t == NULL)
        return NULL;
    SSL_free(t->ssl);
    (void)kb_free(t->failure);
    return kb_free(t);
}

static void collect_output(struct cli_tunnel *t, struct kb_buf *to_send)
{
    size_t size = BIO_ctrl_pending(SSL_get_wbio(t->ssl));
    kb_buf_reserve(to_send, size);
    if (size > 0 &&
        BIO_read_ex(SSL_get_wbio(t->ssl), to_send->data + to_send->size, size, &size) == 1)
        to_send->size += size;
}

bool cli_tunnel_receive(struct cli_tunnel *t, struct kb_view received, struct kb_buf *plain,
                        struct kb_buf *to_send)
{
    int size = 0;
    if (t->failure != NULL)
        return false;
    ERR_clear_error();
    if (received.size > 0)
        (void)BIO_write(SSL_get_rbio(t->ssl), received.data, (int)received.size);
    do {
        plain->size += (size_t)size;
        kb_buf_reserve(plain, RECORD_BYTES);
        size = SSL_read(t->ssl, plain->data + plain->size, RECORD_BYTES);
    } while (size > 0);
    int error = SSL_get_error(t->ssl, size);
    /* After close_notify, the end of the socket follows. */
    if (error != SSL_ERROR_WANT_READ && error != SSL_ERROR_ZERO_RETURN)
        t->failure = tls_failure(t->ssl);
    t->established |= SSL_is_init_finished(t->ssl) == 1;
    collect_output(t, to_send);
    return t->failure == NULL;
}

bool cli_tunnel_is_established(const struct cli_tunnel *t)
{
    return t->established;
}

void cli_tunnel_send(struct cli_tunnel *t, struct kb_view plain, struct kb_buf *to_send)
{
    size_t written = 0;
    if (t->failure == NULL && plain.size > 0 &&
        SSL_write_ex(t->ssl, plain.data, plain.size, &written) != 1)
        t->failure = tls_failure(t->ssl);
    collect_output(t, to_send);
}

const char *cli_tunnel_failure(const struct cli_tunnel *t)
{
    return t->failure;
}
