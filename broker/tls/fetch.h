#ifndef TLS_FETCH_H
#define TLS_FETCH_H

/* One blocking request to an OAuth provider, from any thread. Redirects are not followed. */

#include "broker/tls/context.h"
#include "proto/base/bytes.h"

struct tls_fetch {
    const char *url; /* https://, http:// or file: */
    struct tls_settings tls;
    const char *form;          /* URL-encoded body of a POST; NULL = GET */
    const char *authorization; /* may be NULL */
    size_t bytes_max;
    unsigned timeout_s; /* for each address of the host */
};
/* Appends the body and returns NULL, or returns the reason for a failure in a new string. */
char *tls_fetch(const struct tls_fetch *f, struct kb_buf *body);
/* Append text, URL-encoded. */
void tls_fetch_encode(const char *text, struct kb_buf *to);

#endif
