#ifndef NODE_REQUEST_SESSION_PRIVATE_H
#define NODE_REQUEST_SESSION_PRIVATE_H

/* The SASL state of a connection. session.c enforces it, and login.c advances it. */

#include "broker/node/base/sasl.h"
#include "broker/node/request/private.h"

enum { NODE_LOGIN_FRAME_BYTES = 8 << 10 }; /* of any request before login, except a token */
/* How long a login waits for the signing keys of tokens. */
enum { NODE_KEYS_WAIT_MS = 5000 };

struct node_login {
    struct ks_exchange exchange;
    struct ks_gssapi_login *kerberos; /* NULL with other mechanisms, and while a step has it */
    struct kb_buf nonce;
    bool unknown_console; /* The console's node may have restarted, so the refusal is not final. */
    bool bare;            /* SaslHandshake v0: the messages have no Kafka header */
    bool early;           /* the credential was looked up before the node had the current ones */
};

struct node_session {
    struct node_sasl_listener *settings;
    struct node_login *login; /* from the handshake to the end of the exchange */
    /* Ends the first login after its timeout, and runs only while the client must act. */
    struct kb_timer *deadline;
    uint64_t awaited_ms;          /* when `deadline` was last armed */
    uint64_t used_ms;             /* how much of the login's timeout was used before awaited_ms */
    struct node_address *address; /* counts this connection; NULL after its first login */
    unsigned early_requests;
    bool has_versions;           /* an application's ApiVersions has been served */
    enum ks_mechanism mechanism; /* of the last login */
    uint64_t expires_ms;         /* 0 = never */
    bool status_only;
};

static inline bool node_session_has_user(const struct node_session *s)
{
    return s->address == NULL;
}

/* For a new connection. Does nothing on a listener without SASL. False: close it. */
bool node_session_open(struct node_client *c);
void node_session_close(struct node_client *c);
/* Check a request that has just arrived. NULL, or the reason to close the connection. */
const char *node_session_admit(struct node_client *c, struct node_request *rq);
/* A request has ended, so the timeout of an unfinished login runs again. */
void node_session_await_client(struct node_client *c);

/* Create session->login, and later replace it by a session of this length (0 = unlimited). */
struct node_login *node_session_begin_login(struct node_client *c, enum ks_mechanism mechanism);
void node_session_end_login(struct node_client *c, uint64_t lifetime_ms);
/* why must not contain text from the client. */
void node_session_log_failure(const struct node_client *c, const char *why);

/* Whether the image has the first users, and every change made before this node started. */
bool node_credentials_are_current(const struct node *n);

#endif
