#ifndef TLS_FETCH_H
#define TLS_FETCH_H

/* One blocking request to an OAuth provider or a collector of metrics, from any thread. A GET
 * follows redirects, but never from https to http. Proxies and default stores come from the
 * environment: see jvm.h. */

#include <stdatomic.h>

#include "broker/tls/context.h"
#include "proto/base/bytes.h"

struct tls_fetch {
    const char *url; /* https://, http:// or file: */
    struct tls_settings tls;
    const char *form;           /* URL-encoded body of a POST; NULL = GET */
    struct kb_view protobuf;    /* unless empty, the body of a POST in place of a form */
    long *ret_status;           /* gets the HTTP status, or 0; may be NULL */
    int64_t *ret_retry_after_s; /* gets the header Retry-After, or 0; may be NULL */
    const char *authorization;  /* may be NULL. With one, no redirect is followed */
    size_t bytes_max;
    unsigned timeout_s;           /* for each request */
    const atomic_bool *cancelled; /* ends the request within a second; may be NULL */
};
/* Fills the empty body and returns NULL, or returns the reason for a failure in a new string. */
char *tls_fetch(const struct tls_fetch *f, struct kb_buf *body);
/* NULL, or a static sentence if the URL needs libcurl and that cannot be loaded. */
const char *tls_fetch_unavailable(const char *url);
/* Append text, URL-encoded. */
void tls_fetch_encode(const char *text, struct kb_buf *to);
/* Append the value of an Authorization header and a NUL. RFC 6749 (2.3.1) encodes both parts. */
void tls_fetch_basic(const char *id, const char *secret, bool encode, struct kb_buf *to);

#endif
