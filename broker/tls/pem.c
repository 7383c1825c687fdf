/* PEM as Kafka takes it. In a properties file or a variable, line breaks turn into spaces, into a
 * literal \n or into nothing. OpenSSL needs them, so each block is rewrapped first. */
#include <ctype.h>
#include <openssl/pem.h>

#include "broker/tls/private.h"

enum { LINE_CHARS = 64, LABEL_SIZE_MAX = 64 };

/* Moves *text past the next marker, and returns what precedes it in *ret. */
static bool split(struct kb_view *text, const char *marker, struct kb_view *ret)
{
    const uint8_t *at = memmem(text->data, text->size, marker, strlen(marker));
    if (at == NULL)
        return false;
    *ret = kb_view_of(text->data, (size_t)(at - text->data));
    *text = kb_view_of(at + strlen(marker), text->size - ret->size - strlen(marker));
    return true;
}

static bool ends_with(struct kb_view label, const char *suffix)
{
    size_t size = strlen(suffix);
    return label.size >= size && memcmp(label.data + label.size - size, suffix, size) == 0;
}

static void rewrap(struct kb_view body, struct kb_buf *to)
{
    size_t chars = 0;
    for (size_t i = 0; i < body.size; i++) {
        if (body.data[i] == '\\') {
            i++;
        } else if (!isspace(body.data[i])) {
            if (chars++ % LINE_CHARS == 0)
                kb_buf_append_str(to, "\n");
            kb_buf_append(to, &body.data[i], 1);
        }
    }
    kb_buf_append_str(to, "\n");
}

static EVP_PKEY *read_key(const struct tls_store *s, const struct kb_buf *block)
{
    BIO *bio = BIO_new_mem_buf(block->data, (int)block->size);
    /* Without a password, OpenSSL would prompt on the terminal. */
    EVP_PKEY *key = PEM_read_bio_PrivateKey(bio, NULL, NULL, (void *)tls_store_key_password(s));
    (void)BIO_free(bio);
    return key;
}

/* Only the first key must be readable. */
static const char *add_key(struct tls_store *s, const struct kb_buf *block, bool encrypted)
{
    EVP_PKEY *key = read_key(s, block);
    if (key == NULL && encrypted && tls_store_enable_old_ciphers(s))
        key = read_key(s, block);
    if (key != NULL)
        (void)tls_store_add_key(s, key);
    if (s->keys_count > 0)
        return NULL;
    return encrypted ? tls_store_undecryptable_key(s) : "the private key is corrupt";
}

static const char *add_certificate(struct tls_store *s, const struct kb_buf *block)
{
    BIO *bio = BIO_new_mem_buf(block->data, (int)block->size);
    X509 *certificate = PEM_read_bio_X509_AUX(bio, NULL, NULL, (void *)"");
    (void)BIO_free(bio);
    return tls_store_add_certificate(s, &s->unmarked, certificate);
}

static const char *add_block(struct tls_store *s, struct kb_view label, struct kb_view body)
{
    struct kb_buf block = {0};
    const char *why = NULL;
    bool has_headers = memchr(body.data, ':', body.size) != NULL; /* an encrypted PKCS1 key */
    kb_buf_reserve(&block, 2 * body.size + 256); /* growing would leave copies of a key behind */
    kb_buf_printf(&block, TLS_PEM_BEGIN "%.*s-----", (int)label.size, (const char *)label.data);
    if (has_headers)
        kb_buf_append(&block, body.data, body.size);
    else
        rewrap(body, &block);
    kb_buf_printf(&block, "-----END %.*s-----\n", (int)label.size, (const char *)label.data);
    if (ends_with(label, "CERTIFICATE"))
        why = add_certificate(s, &block);
    else if (ends_with(label, "PRIVATE KEY") && tls_store_tries_key(s))
        why = add_key(s, &block, has_headers || ends_with(label, "ENCRYPTED PRIVATE KEY"));
    tls_wipe(&block);
    return why;
}

const char *tls_store_add_pem(struct tls_store *s, struct kb_view text)
{
    struct kb_view comment;
    const char *why = NULL;
    while (why == NULL && split(&text, TLS_PEM_BEGIN, &comment)) {
        struct kb_view label;
        struct kb_view body;
        if (!split(&text, "-----", &label) || label.size > LABEL_SIZE_MAX ||
            !split(&text, "-----END ", &body))
            return "a PEM block is truncated. In a properties file, end each of its lines with a "
                   "backslash";
        why = add_block(s, label, body);
    }
    return why;
}
