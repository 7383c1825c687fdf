#ifndef KS_CLIENT_H
#define KS_CLIENT_H

/* The client's side of the mechanisms of server.h. */

#include "proto/sasl/scram.h"

/* The last salted password, so that connections with one password pay for PBKDF2 only once.
 * Zero-initialise to start. */
struct ks_key_cache {
    struct ks_credential credential;
    uint8_t salted_password[KS_KEY_BYTES_MAX];
};

/* One login. The caller sets the first group of members, which are borrowed, and zeroes the rest.
 */
struct ks_client {
    enum ks_mechanism mechanism;
    const char *user;
    const char *secret; /* the password, or a token, which only ks_client_start reads */
    const char *nonce;  /* random and printable, without commas */
    struct ks_key_cache *cache;

    const char *why; /* static; the reason for KS_REFUSED */
    /* Private. */
    struct kb_buf transcript_;
    struct kb_buf server_final_;
    bool challenged_; /* the server has rejected the token */
};
/* Append the first message. */
void ks_client_start(struct ks_client *c, struct kb_buf *to);
/* Take the server's reply. With KS_CONTINUE, the next message is appended. */
enum ks_step ks_client_step(struct ks_client *c, struct kb_view reply, struct kb_buf *to);
void ks_client_release(struct ks_client *c);

#endif
