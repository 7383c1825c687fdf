#ifndef KS_SCRAM_H
#define KS_SCRAM_H

/* SCRAM's keys and signatures (RFC 5802 section 3). As in Kafka, passwords are not normalized. */

#include "proto/sasl/mechanism.h"
#include "proto/sasl/text.h"

enum {
    KS_KEY_BYTES_MAX = 64,
    KS_SALT_BYTES_MAX = 128,
    KS_RANDOM_BYTES = 26, /* behind a nonce or a salt */
    KS_ITERATIONS_MIN = 4096,
    KS_ITERATIONS_MAX = 16384,
};

/* What a server stores for one user and mechanism. It is not enough to log in. */
struct ks_credential {
    char user[KS_NAME_BYTES_MAX + 1];
    enum ks_mechanism mechanism;
    int32_t iterations;
    size_t salt_size;
    uint8_t salt[KS_SALT_BYTES_MAX];
    uint8_t stored_key[KS_KEY_BYTES_MAX];
    uint8_t server_key[KS_KEY_BYTES_MAX];
};

/* The size of every key, proof, signature and salted password below. */
size_t ks_scram_size(enum ks_mechanism m);

/* Set a salt of the form that Kafka's tools make. */
void ks_scram_set_salt(struct ks_credential *c, const uint8_t random[KS_RANDOM_BYTES]);
/* PBKDF2 with c's mechanism, salt and iterations. Takes milliseconds: not for the state thread. */
void ks_scram_salt_password(const struct ks_credential *c, const char *password, uint8_t *ret);
void ks_scram_set_keys(struct ks_credential *c, const uint8_t *salted_password);
/* Give c's user a salt that only depends on the secret, and keys that no password matches. */
void ks_scram_make_decoy(struct ks_credential *c, uint64_t secret);

/* Stands for the transcript where a password is only compared. No login has it, so such a proof
 * cannot be used to log in. */
#define KS_COMPARISON_TRANSCRIPT "kvorum compares a password"

/* transcript is the RFC's AuthMessage. */
void ks_scram_client_proof(const struct ks_credential *c, const uint8_t *salted_password,
                           struct kb_view transcript, uint8_t *ret);
bool ks_scram_proof_matches(const struct ks_credential *c, struct kb_view transcript,
                            struct kb_view proof);
/* Append the server's final message, which carries its signature. */
void ks_scram_server_final(const struct ks_credential *c, struct kb_view transcript,
                           struct kb_buf *to);

#endif
