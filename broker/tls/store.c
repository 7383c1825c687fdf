#include "broker/tls/store.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/provider.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/tls/private.h"

#define JKS_MAGIC 0xfeedfeedu
#define JCEKS_MAGIC 0xcecececeu

enum { KEYS_TRIED_MAX = 16 }; /* each costs a key derivation */

static const char *read_all(int fd, struct kb_buf *to)
{
    struct stat st;
    if (fstat(fd, &st) < 0 || !S_ISREG(st.st_mode))
        return "it is not a regular file";
    if ((uint64_t)st.st_size > TLS_STORE_BYTES_MAX)
        return "it is larger than 4 MiB";
    size_t size = (size_t)st.st_size;
    kb_buf_reserve(to, size + 1);
    while (to->size < size) {
        ssize_t n = read(fd, to->data + to->size, size - to->size);
        if (n <= 0)
            return n < 0 ? strerror(errno) : NULL;
        to->size += (size_t)n;
    }
    return NULL;
}

const char *tls_read_file(const char *path, struct kb_buf *to)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0)
        return strerror(errno);
    const char *why = read_all(fd, to);
    (void)close(fd);
    return why;
}

void tls_wipe(struct kb_buf *b)
{
    if (b->size > 0)
        OPENSSL_cleanse(b->data, b->size);
    kb_buf_release(b);
}

const char *tls_store_key_password(const struct tls_store *s)
{
    if (s->key_password != NULL)
        return s->key_password;
    return s->password != NULL ? s->password : "";
}

const char *tls_store_wrong_password(const struct tls_store *s)
{
    return s->wants_key ? "ssl.keystore.password is wrong, or the file is corrupt"
                        : "ssl.truststore.password is wrong, or the file is corrupt";
}

const char *tls_store_undecryptable_key(const struct tls_store *s)
{
    if (s->legacy_ != NULL)
        return TLS_WRONG_KEY_PASSWORD;
    return TLS_WRONG_KEY_PASSWORD ". If the key has an old cipher such as DES or RC4, install "
                                  "OpenSSL's legacy provider or encrypt the key with AES";
}

const char *tls_store_add_certificate(struct tls_store *s, STACK_OF(X509) * *list,
                                      X509 *certificate)
{
    if (certificate == NULL)
        return "a certificate is corrupt";
    if (*list == NULL)
        *list = sk_X509_new_null();
    if (s->certificates_count_++ < TLS_STORE_CERTIFICATES_MAX &&
        sk_X509_push(*list, certificate) > 0)
        return NULL;
    X509_free(certificate);
    return "it holds more than 2000 certificates";
}

bool tls_store_tries_key(struct tls_store *s)
{
    return s->wants_key && s->keys_tried_++ < KEYS_TRIED_MAX;
}

struct tls_key *tls_store_add_key(struct tls_store *s, EVP_PKEY *key)
{
    bool wanted = s->keys_count < TLS_STORE_KEYS_MAX;
    for (size_t i = 0; i < s->keys_count; i++)
        wanted = wanted && EVP_PKEY_get_base_id(s->keys[i].key) != EVP_PKEY_get_base_id(key);
    if (!wanted) {
        EVP_PKEY_free(key);
        return NULL;
    }
    s->keys[s->keys_count].key = key;
    return &s->keys[s->keys_count++];
}

bool tls_store_enable_old_ciphers(struct tls_store *s)
{
    if (s->legacy_ != NULL)
        return false;
    s->legacy_ = OSSL_PROVIDER_try_load(NULL, "legacy", 1);
    return s->legacy_ != NULL;
}

static const char *add_any(struct tls_store *s, struct kb_view bytes)
{
    uint32_t magic = bytes.size >= 4 ? kb_get_be32(bytes.data) : 0;
    if (bytes.size == 0)
        return "it is empty";
    if (magic == JKS_MAGIC)
        return tls_store_add_jks(s, bytes);
    if (magic == JCEKS_MAGIC)
        return "JCEKS is not supported. Convert it with keytool -importkeystore -deststoretype "
               "PKCS12";
    if (memmem(bytes.data, bytes.size, TLS_PEM_BEGIN, strlen(TLS_PEM_BEGIN)) != NULL)
        return tls_store_add_pem(s, bytes);
    if (memmem(bytes.data, bytes.size, "B\0E\0G\0I\0N", 9) != NULL)
        return "it is UTF-16. Save it as UTF-8 text";
    const uint8_t *at = bytes.data;
    PKCS12 *p12 = d2i_PKCS12(NULL, &at, (long)bytes.size);
    if (p12 != NULL) {
        const char *why = tls_store_add_pkcs12(s, p12);
        PKCS12_free(p12);
        return why;
    }
    at = bytes.data;
    X509 *certificate = d2i_X509(NULL, &at, (long)bytes.size);
    return certificate != NULL ? tls_store_add_certificate(s, &s->unmarked, certificate)
                               : "it is not a complete PEM, PKCS12 or JKS store";
}

const char *tls_store_add(struct tls_store *s, struct kb_view bytes)
{
    const char *why = add_any(s, bytes);
    ERR_clear_error();
    return why;
}

void tls_store_release(struct tls_store *s)
{
    for (size_t i = 0; i < s->keys_count; i++) {
        EVP_PKEY_free(s->keys[i].key);
        sk_X509_pop_free(s->keys[i].chain, X509_free);
    }
    sk_X509_pop_free(s->trusted, X509_free);
    sk_X509_pop_free(s->own, X509_free);
    sk_X509_pop_free(s->unmarked, X509_free);
    if (s->legacy_ != NULL)
        (void)OSSL_PROVIDER_unload(s->legacy_);
    *s = (struct tls_store){0};
}
