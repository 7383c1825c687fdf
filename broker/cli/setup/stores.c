#include "broker/cli/setup/stores.h"

#include <errno.h>
#include <netdb.h>
#include <openssl/ssl.h>
#include <signal.h>
#include <sys/time.h>
#include <unistd.h>

#include "broker/tls/certificate.h"
#include "broker/tls/chain.h"
#include "broker/tls/context.h"
#include "broker/tls/trial.h"
#include "proto/base/assert.h"

SSL_CTX *setup_stores_load(const char *keystore, const char *truststore, char **ret_why)
{
    const struct tls_settings settings = {.keystore_location = keystore,
                                          .truststore_location = truststore};
    return tls_context_new(&settings, TLS_PEER, ret_why);
}

SSL_CTX *setup_stores_load_folder(const char *folder, char **ret_why)
{
    char *keystore = kb_asprintf("%s/node.pem", folder);
    char *truststore = kb_asprintf("%s/ca.pem", folder);
    SSL_CTX *context = setup_stores_load(keystore, truststore, ret_why);
    (void)kb_free(keystore);
    (void)kb_free(truststore);
    return context;
}

char *setup_stores_check(SSL_CTX *context, const char *host, int32_t node_id)
{
    X509 *certificate = SSL_CTX_get0_certificate(context);
    int64_t expiry_ms = tls_context_expiry_ms(context);
    if (expiry_ms <= cli_wall_ms())
        return kb_asprintf("the certificate or its CA has expired: it was valid until %s",
                           CLI_TIME_TEXT(expiry_ms));
    if (!tls_is_current(certificate))
        return kb_strdup("the certificate is not valid yet. Check the clocks");
    if (host != NULL && !tls_certificate_has_name(certificate, host, false))
        return kb_asprintf("the certificate lacks the name %s", host);
    if (node_id >= 0 && tls_certificate_binding(certificate, node_id) == TLS_OTHER_NODE)
        return kb_asprintf("the certificate belongs to another node than node %d", node_id);
    return tls_trial_alone(context);
}

/* A blocking socket with timeouts, or -1 with errno set. */
static int connect_to(const struct addrinfo *addresses, uint16_t port, int64_t timeout_ms)
{
    const struct timeval timeout = {timeout_ms / 1000, timeout_ms % 1000 * 1000};
    for (const struct addrinfo *a = addresses; a != NULL; a = a->ai_next) {
        if (a->ai_family == AF_INET6)
            ((struct sockaddr_in6 *)(void *)a->ai_addr)->sin6_port = htons(port);
        else
            ((struct sockaddr_in *)(void *)a->ai_addr)->sin_port = htons(port);
        int fd = socket(a->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (fd < 0)
            continue;
        (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout));
        (void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout));
        if (connect(fd, a->ai_addr, a->ai_addrlen) == 0)
            return fd;
        int error = errno == EINPROGRESS ? ETIMEDOUT : errno;
        (void)close(fd);
        errno = error;
    }
    return -1;
}

static X509 *handshake(int fd, const char *host, char **ret_why)
{
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    SSL *session = context != NULL ? SSL_new(context) : NULL;
    KB_ASSERT(session != NULL);
    (void)signal(SIGPIPE, SIG_IGN);
    (void)SSL_set_fd(session, fd);
    (void)tls_expect_host(session, host, false);
    /* A listener that demands a certificate has shown its own before it refuses this client. */
    (void)SSL_connect(session);
    X509 *certificate = SSL_get1_peer_certificate(session);
    if (certificate == NULL)
        *ret_why = kb_strdup("it does not complete a TLS handshake");
    SSL_free(session);
    SSL_CTX_free(context);
    return certificate;
}

X509 *setup_stores_served(const struct setup_cluster *s, size_t index, int64_t timeout_ms,
                          char **ret_why)
{
    const char *host = setup_host(s, index);
    const struct setup_ports ports = setup_host_ports(s, index);
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *addresses = NULL;
    X509 *certificate = NULL;
    int r = getaddrinfo(host, NULL, &hints, &addresses);
    if (r != 0) {
        *ret_why = kb_asprintf("cannot resolve it: %s", gai_strerror(r));
        return NULL;
    }
    int fd = connect_to(addresses, ports.client, timeout_ms);
    if (fd < 0 && errno == ECONNREFUSED)
        fd = connect_to(addresses, ports.controller, timeout_ms);
    if (fd < 0) {
        *ret_why = kb_asprintf("cannot connect to port %d: %s", ports.client, strerror(errno));
    } else {
        certificate = handshake(fd, host, ret_why);
        (void)close(fd);
    }
    freeaddrinfo(addresses);
    return certificate;
}
