#ifndef KB_CERTIFICATE_H
#define KB_CERTIFICATE_H

/* What the environment knows about the certificate of another node (kb_conn_certificate). Its chain
 * has been verified. */

#include <stdbool.h>
#include <stdint.h>

enum { KB_PRINCIPAL_BYTES_MAX = 1024 };

enum kb_certificate_owner {
    KB_CERTIFICATE_NO_TLS, /* the connection is in plaintext, which its listener allows */
    KB_CERTIFICATE_NODE,   /* the node id that was asked for: by URI, by list, or as a shared one */
    KB_CERTIFICATE_OTHER,  /* not that node, or there is no certificate */
    KB_CERTIFICATE_UNKNOWN, /* neither the certificate nor the settings say */
};

struct kb_certificate {
    enum kb_certificate_owner owner;
    int64_t expiry_ms; /* the earliest in its chain, since 1970; 0 without a certificate */
    /* The rest is set only for KB_CERTIFICATE_UNKNOWN. */
    bool has_own_subject; /* the subject and the issuer are those of this node's certificate */
    uint8_t digest[32];
    char principal[KB_PRINCIPAL_BYTES_MAX + 1]; /* without "User:"; empty if no rule maps it */
};

#endif
