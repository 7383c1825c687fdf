#include "broker/node/peer/login.h"

#include "broker/node/base/sasl.h"
#include "broker/node/peer/private.h"
#include "coordinator/metadata/access/scram.h"
#include "proto/base/quote.h"

enum { FAILURE_LOG_MS = 5000 };

struct node_peer_login {
    struct node_link *link;
    enum node_realm_id realm_id;
    const struct node_realm *realm;
    enum node_login_state state;
    struct kb_buf nonce;
    struct ks_client client;     /* on a dialled link */
    struct ks_exchange exchange; /* on an accepted link */
    const char *unknown_user;    /* why the exchange runs against a decoy; static */
};

uint32_t node_peer_login_offer(const struct node *n)
{
    const struct node_peer_security *s = node_peer_security_of(&n->config);
    uint32_t realms = 0;
    for (unsigned i = 0; i < NODE_REALMS; i++)
        realms |= s->realms[i].user != NULL ? 1U << i : 0;
    return realms;
}

static struct node_peer_login *login_new(struct node_link *l, enum node_realm_id realm)
{
    struct node_peer_login *x = kb_new(struct node_peer_login);
    uint8_t random[KS_RANDOM_BYTES];
    KB_ASSERT(l->state == NODE_LINK_HELLO);
    x->link = l;
    x->realm_id = realm;
    x->realm = &node_peer_security_of(&l->node->config)->realms[realm];
    kb_env_random(l->node->env, random, sizeof(random));
    kb_base64_encode(KB_BASE64_URL, kb_view_of(random, sizeof(random)), &x->nonce);
    kb_buf_append(&x->nonce, "", 1);
    return x;
}

static void send_login(struct node_link *l, Kvorum__PeerLogin *body)
{
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    m.body_case = KVORUM__PEER_MESSAGE__BODY_LOGIN;
    m.login = body;
    node_link_send(l, &m, NULL);
}

static void send_token(struct node_link *l, const struct kb_buf *token)
{
    Kvorum__PeerLogin body = KVORUM__PEER_LOGIN__INIT;
    KC_SET(&body, token, (ProtobufCBinaryData){.len = token->size, .data = token->data});
    send_login(l, &body);
}

/* ---- the side that accepted ---- */

static const struct ks_credential *find_in(const struct ks_credential *list, size_t count,
                                           const struct ks_credential *wanted)
{
    for (size_t i = 0; i < count; i++) {
        if (list[i].mechanism == wanted->mechanism && strcmp(list[i].user, wanted->user) == 0)
            return &list[i];
    }
    return NULL;
}

/* Control links must work before the metadata log is readable, so only replication depends on the
 * users that are stored there. */
static const struct ks_credential *find_scram_user(const struct node_peer_login *x,
                                                   const struct ks_credential *wanted)
{
    const struct node *n = x->link->node;
    if (!ks_is_scram(x->realm->mechanism))
        return NULL;
    if (x->realm_id == NODE_REALM_INTER_BROKER && meta_scram_ever_used(n->image))
        return meta_scram_find(n->image, wanted->user, wanted->mechanism);
    return find_in(n->config.sasl->initial, n->config.sasl->initial_count, wanted);
}

static void find_credential(void *arg, struct ks_credential *c)
{
    struct node_peer_login *x = arg;
    const struct node *n = x->link->node;
    const struct ks_credential *found = find_in(x->realm->credentials, x->realm->credentials_count,
                                                c);
    bool listed = node_peer_security_lists(node_peer_security_of(&n->config), c->user);
    if (found == NULL && listed)
        found = find_scram_user(x, c);
    ks_scram_make_decoy(c, n->network->decoy_secret);
    c->iterations = KS_ITERATIONS_MIN;
    if (found != NULL)
        *c = *found;
    else if (listed)
        x->unknown_user = "this node has no password for the user. Add user_NAME to its JAAS entry";
    else
        x->unknown_user = "the user is neither this node's own nor in kvorum.peer.users";
}

struct node_peer_login *node_peer_login_request(struct node_link *l, enum node_realm_id realm)
{
    struct node_peer_login *x = login_new(l, realm);
    Kvorum__PeerLogin body = KVORUM__PEER_LOGIN__INIT;
    KB_ASSERT(!l->dialled);
    if (l->node->network->decoy_secret == 0)
        l->node->network->decoy_secret = kb_env_random_u64(l->node->env) | 1;
    x->exchange = (struct ks_exchange){.mechanism = node_realm_scram(x->realm),
                                       .nonce = (const char *)x->nonce.data,
                                       .find_credential = find_credential,
                                       .arg = x};
    KC_SET(&body, realm, realm);
    KC_SET(&body, mechanism, x->exchange.mechanism);
    send_login(l, &body);
    return x;
}

/* Only this node's log says whether the user exists. */
static void refuse(struct node_peer_login *x)
{
    struct node *n = x->link->node;
    Kvorum__PeerLogin body = KVORUM__PEER_LOGIN__INIT;
    uint64_t suppressed = 0;
    n->counters.failed_logins++;
    if (kb_log_rate_allow(&n->network->login_rate, node_now(n), FAILURE_LOG_MS, &suppressed))
        kb_log_warn("audit",
                    "event=peer_login_failed peer=%d user=%s host=%s listener=%s why=\"%s\" "
                    "suppressed=%llu",
                    x->link->peer_id, KB_QUOTE(x->exchange.user), KB_QUOTE(x->link->remote_host),
                    x->realm->listener, x->unknown_user != NULL ? x->unknown_user : x->exchange.why,
                    (unsigned long long)suppressed);
    KC_SET(&body, failed, true);
    send_login(x->link, &body);
}

/* ---- the side that dialled ---- */

struct node_peer_login *node_peer_login_begin(struct node_link *l, const Kvorum__PeerLogin *request,
                                              struct ks_key_cache keys[NODE_REALMS])
{
    struct kb_buf token = {0};
    KB_ASSERT(l->dialled);
    /* The password for replication must not be enough to pose as a controller. */
    if (!request->has_realm || request->realm >= NODE_REALMS ||
        (node_peer_login_offer(l->node) & 1U << request->realm) == 0 ||
        (request->realm == NODE_REALM_INTER_BROKER && l->purpose != NODE_DATA) ||
        request->mechanism >= KS_MECHANISMS || !ks_is_scram((int)request->mechanism))
        return NULL;
    struct node_peer_login *x = login_new(l, (enum node_realm_id)request->realm);
    x->client = (struct ks_client){.mechanism = (enum ks_mechanism)request->mechanism,
                                   .user = x->realm->user,
                                   .secret = x->realm->password,
                                   .nonce = (const char *)x->nonce.data,
                                   .cache = &keys[request->realm]};
    ks_client_start(&x->client, &token);
    send_token(l, &token);
    kb_buf_release(&token);
    return x;
}

/* ---- both ---- */

enum node_login_state node_peer_login_step(struct node_peer_login *x, const Kvorum__PeerLogin *m)
{
    struct kb_buf reply = {0};
    bool dialled = x->link->dialled;
    if (x->state == NODE_LOGIN_RUNNING && dialled && m->failed)
        return x->state = NODE_LOGIN_FAILED;
    if (x->state != NODE_LOGIN_RUNNING || !m->has_token || m->token.len == 0)
        return x->state = NODE_LOGIN_INVALID;
    enum ks_step step = dialled ? ks_client_step(&x->client, kc_view(&m->token), &reply)
                                : ks_exchange_step(&x->exchange, kc_view(&m->token), 0, &reply);
    if (step == KS_ACCEPTED)
        x->state = NODE_LOGIN_SUCCEEDED;
    else if (step != KS_CONTINUE)
        x->state = NODE_LOGIN_FAILED;
    if (x->state == NODE_LOGIN_FAILED && !dialled)
        refuse(x);
    else if (reply.size > 0)
        send_token(x->link, &reply);
    kb_buf_release(&reply);
    return x->state;
}

enum node_login_state node_peer_login_state(const struct node_peer_login *x)
{
    return x->state;
}

const struct node_realm *node_peer_login_realm(const struct node_peer_login *x)
{
    return x->realm;
}

struct node_peer_login *node_peer_login_free(struct node_peer_login *x)
{
    if (x == NULL)
        return NULL;
    ks_client_release(&x->client);
    ks_exchange_release(&x->exchange);
    kb_buf_release(&x->nonce);
    return kb_free(x);
}
