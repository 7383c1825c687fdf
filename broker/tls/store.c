#include "broker/tls/store.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/pkcs12.h>
#include <openssl/provider.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/tls/private.h"

#define JKS_MAGIC 0xfeedfeedu
#define JCEKS_MAGIC 0xcecececeu
#define MAC_ITERATIONS_MAX 10000000 /* a corrupt count could take hours */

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

const char *tls_store_add_certificate(struct tls_store *s, X509 *certificate)
{
    if (certificate == NULL)
        return "a certificate is corrupt";
    if (s->certificates == NULL)
        s->certificates = sk_X509_new_null();
    if (sk_X509_num(s->certificates) < TLS_STORE_CERTIFICATES_MAX &&
        sk_X509_push(s->certificates, certificate) > 0)
        return NULL;
    X509_free(certificate);
    return "it holds more than 2000 certificates";
}

static bool unpack_pkcs12(struct tls_store *s, PKCS12 *p12, const char **ret_why)
{
    EVP_PKEY *key = NULL;
    X509 *own = NULL;
    STACK_OF(X509) *others = NULL;
    bool parsed = PKCS12_parse(p12, s->password, &key, &own, &others) == 1;
    *ret_why = own != NULL ? tls_store_add_certificate(s, own) : NULL;
    while (*ret_why == NULL && sk_X509_num(others) > 0)
        *ret_why = tls_store_add_certificate(s, sk_X509_shift(others));
    sk_X509_pop_free(others, X509_free);
    if (s->wants_key && s->key == NULL)
        s->key = key;
    else
        EVP_PKEY_free(key);
    return parsed;
}

static const char *add_pkcs12(struct tls_store *s, PKCS12 *p12)
{
    const char *why = NULL;
    const ASN1_INTEGER *iterations = NULL;
    PKCS12_get0_mac(NULL, NULL, NULL, &iterations, p12);
    if ((unsigned long)ASN1_INTEGER_get(iterations) > MAC_ITERATIONS_MAX)
        return "the PKCS12 store is corrupt";
    if (unpack_pkcs12(s, p12, &why))
        return why;
    if (PKCS12_verify_mac(p12, s->password != NULL ? s->password : "", -1) != 1)
        return tls_store_wrong_password(s);
    /* Older versions of Java and OpenSSL encrypt certificates with RC2. */
    OSSL_PROVIDER *legacy = OSSL_PROVIDER_try_load(NULL, "legacy", 1);
    if (legacy == NULL || !unpack_pkcs12(s, p12, &why))
        why = "it uses an unsupported cipher or a separate key password. Convert it with keytool "
              "-importkeystore";
    if (legacy != NULL)
        (void)OSSL_PROVIDER_unload(legacy);
    return why;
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
        const char *why = add_pkcs12(s, p12);
        PKCS12_free(p12);
        return why;
    }
    at = bytes.data;
    X509 *certificate = d2i_X509(NULL, &at, (long)bytes.size);
    return certificate != NULL ? tls_store_add_certificate(s, certificate)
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
    EVP_PKEY_free(s->key);
    sk_X509_pop_free(s->certificates, X509_free);
    *s = (struct tls_store){0};
}
