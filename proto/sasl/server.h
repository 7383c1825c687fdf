#ifndef KS_SERVER_H
#define KS_SERVER_H

/* The server's side of PLAIN (RFC 4616), SCRAM (RFC 5802) and OAUTHBEARER (RFC 7628). */

#include "proto/sasl/jwt.h"
#include "proto/sasl/scram.h"

#define KS_INVALID_TOKEN "{\"status\":\"invalid_token\"}"
/* The SASL extension (KIP-342) with which the console proves that it presents a token. */
#define KS_CONSOLE_EXTENSION "kvorumconsole="

struct ks_plain_user {
    char *name;
    uint8_t password_hash[32]; /* so that comparing takes the same time for every length */
};

/* What one listener accepts. Zero-initialise to start; owns its members. */
struct ks_server {
    bool enabled[KS_MECHANISMS];
    struct ks_plain_user *users;
    size_t users_count;
    size_t users_capacity;
    struct ks_jwt_policy tokens;
};
/* Of two users with one name, the later counts. */
void ks_server_add_user(struct ks_server *s, const char *name, const char *password);
void ks_server_release(struct ks_server *s);

/* One login. The caller sets the first group of members and zeroes the rest. */
struct ks_exchange {
    const struct ks_server *server;
    enum ks_mechanism mechanism;
    const char *nonce; /* random and printable, without commas */
    /* Complete c, which has its user and mechanism. An unknown user gets a decoy. */
    void (*find_credential)(void *arg, struct ks_credential *c);
    void *arg;
    /* Whether this value of KS_CONSOLE_EXTENSION is genuine. NULL = none is. */
    bool (*is_console)(void *arg, struct kb_view proof);

    char user[KS_NAME_BYTES_MAX + 1]; /* only a claim until KS_ACCEPTED; may be empty */
    int64_t expires_wall_ms;          /* of a token; 0 = never */
    char *roles;                      /* of a token, as in proto/kafka/roles.h */
    const char *why;                  /* a refusal's reason for the client; valid until release */

    /* The refusal is about the token. RFC 7628 (3.2.2) then has the server send KS_INVALID_TOKEN
     * as a challenge, and fail the login at the client's next message. */
    bool invalid_token;

    char *why_; /* private: the memory of a reason that is not static */
    /* Private: SCRAM between its two steps. */
    struct ks_credential credential_;
    struct kb_buf transcript_;
    struct kb_buf binding_;
    struct kb_buf nonces_; /* the client's twice, then ours */
    size_t client_nonce_size_;
};
/* Take the client's next message and append the reply, which may be empty. Must not be called again
 * after KS_ACCEPTED or KS_REFUSED. */
enum ks_step ks_exchange_step(struct ks_exchange *x, struct kb_view message, int64_t wall_ms,
                              struct kb_buf *reply);
void ks_exchange_release(struct ks_exchange *x);

#endif
