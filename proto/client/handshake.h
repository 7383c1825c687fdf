#ifndef KCL_HANDSHAKE_H
#define KCL_HANDSHAKE_H

/* What a client sends before its first request: ApiVersions and the SASL login. The owner of the
 * connection sends each request, passes in its decoded response, and keeps the deadlines. */

#include "proto/client/settings.h"
#include "proto/kafka/messages.h"

enum { KCL_API_KEYS = 128 };

struct kcl_options {
    /* Borrowed while it runs; NULL: plaintext. With SASL, they must have their credentials. */
    struct kcl_settings *settings;
    bool skips_versions;             /* as a renewal does */
    bool probes;                     /* without SASL, ask whether the listener requires a login */
    uint32_t renew_ms_min;           /* the least time between two logins */
    uint8_t random[KS_RANDOM_BYTES]; /* fresh for each login; unused without SASL */
    bool accepts_controller;         /* a controller listener does not end it with KCL_CONTROLLER */
};

/* All but the first two end the handshake. After all but the first three, close the connection. */
enum kcl_step {
    KCL_SEND,     /* send `request`, and pass its response to kcl_handshake_take */
    KCL_KERBEROS, /* run a step of GSSAPI on `reply`, and call kcl_handshake_continue */
    KCL_READY,
    KCL_RECONNECT,       /* the settings had no mechanism, and now have the broker's best one */
    KCL_NO_VERSIONS,     /* see error */
    KCL_CONTROLLER,      /* the address is a controller's listener */
    KCL_NO_SASL,         /* see error */
    KCL_WRONG_MECHANISM, /* see offered */
    KCL_REFUSED,         /* see error and error_message */
    KCL_FAILED,          /* the client rejects the exchange; see client.why */
};

/* One per connection. Zero-initialize it, and do not move it while it runs. */
struct kcl_handshake {
    bool running;
    uint64_t renew_ms; /* when to start it again, before the session ends (KIP-368); 0 = never */
    struct ks_client client;

    int16_t api_key, version;
    union {
        struct kw_api_versions_request versions;
        struct kw_sasl_handshake_request mechanism;
        struct kw_sasl_authenticate_request authenticate;
    } request;
    struct kb_buf message; /* the next one of the mechanism */

    /* The following members are borrowed from the last response. */
    int16_t error;
    struct kw_str error_message;
    struct kb_view reply;
    const struct kw_sasl_handshake_response *offered;

    /* Private. */
    struct kcl_options options_;
    uint64_t renew_ms_; /* if the last response has completed the login */
    char nonce_[KB_BASE64_SIZE(KS_RANDOM_BYTES)];
    struct kcl_versions {
        bool listed;
        int16_t min, max;
    } versions_[KCL_API_KEYS];
};

/* Starts a handshake and returns its first step. h must not be running one already. */
enum kcl_step kcl_handshake_start(struct kcl_handshake *h, const struct kcl_options *options);
enum kcl_step kcl_handshake_take(struct kcl_handshake *h, const void *response, uint64_t now_ms);
/* With KS_CONTINUE, the caller has filled `message`. With KS_REFUSED, it has set client.why. */
enum kcl_step kcl_handshake_continue(struct kcl_handshake *h, enum ks_step step);
/* Call it when the connection closes, in any state. The versions stay known. */
void kcl_handshake_stop(struct kcl_handshake *h);

/* The newest version from min to max that the broker and our schema have, or -1. max 0: any. */
int16_t kcl_handshake_version(const struct kcl_handshake *h, int16_t api_key, int16_t min,
                              int16_t max);

#endif
