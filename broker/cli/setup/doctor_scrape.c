/* kvorum doctor: asks a node for its metrics, as Prometheus does. */
#include <stdlib.h>

#include "broker/admin/client/security.h"
#include "broker/cli/setup/doctor_private.h"
#include "broker/tls/fetch.h"
#include "proto/base/address.h"
#include "proto/base/scoped.h"

enum { GREETING_TIMEOUT_S = 3, SCRAPE_TIMEOUT_S = 20, BODY_BYTES_MAX = 64 << 20 };
enum { STATUS_OK = 200, STATUS_UNAUTHORIZED = 401 };

static const char *client_setting(const void *security, const char *key)
{
    return security != NULL ? cli_security_get(security, key) : NULL;
}

/* Returns the HTTP status, or 0 without a response. */
static long get(struct tls_fetch fetch, const char *origin, const char *path, struct kb_buf *body)
{
    char *whole = kb_asprintf("%s%s", origin, path);
    long status = 0;
    fetch.url = whole;
    fetch.ret_status = &status;
    char *why = tls_fetch(&fetch, body);
    if (why != NULL && status == STATUS_OK) /* the body broke off */
        status = 0;
    (void)kb_free(why);
    (void)kb_free(whole);
    return status;
}

enum setup_result doctor_scrape(const struct doctor *d, const struct doctor_node *n)
{
    const struct cli_security *security = d->client->args->security;
    const struct kw_str listener = doctor_config(n->configs, "kvorum.http.listener");
    struct tls_fetch fetch = {.tls = tls_settings_of(client_setting, security),
                              .bytes_max = BODY_BYTES_MAX,
                              .timeout_s = GREETING_TIMEOUT_S};
    KB_SCOPED_BUF greeting = {0};
    KB_SCOPED_BUF login = {0};
    KB_SCOPED_BUF metrics = {0};
    if (listener.size <= 0)
        return listener.data != NULL ? SETUP_FAILED : SETUP_UNKNOWN;
    const char *text = kb_arena_printf(d->arena, "%.*s", CLI_STR(listener));
    const char *colon = text != NULL ? strrchr(text, ':') : NULL;
    if (colon == NULL)
        return SETUP_UNKNOWN;
    bool tls = strncasecmp(text, "https://", strlen("https://")) == 0;
    long port = strtol(colon + 1, NULL, 10);
    char *address = kb_address_format(n->node->host, (uint16_t)(port > 0 ? port : tls ? 443 : 80));
    const char *origin = kb_arena_printf(d->arena, "%s://%s", tls ? "https" : "http", address);
    (void)kb_free(address);
    /* Where ports are mapped, another program may have this one. */
    if (get(fetch, origin, "/api/v1/node", &greeting) != STATUS_OK)
        return SETUP_UNKNOWN;
    json_auto_t *about = json_loadb((const char *)greeting.data, greeting.size, 0, NULL);
    const json_t *id = json_object_get(about, "node_id");
    if (!json_is_integer(id) || json_integer_value(id) != n->node->id)
        return SETUP_UNKNOWN;
    if (tls) /* a proxy would see the login otherwise */
        cli_security_authorization(security, &login);
    fetch.authorization = (const char *)login.data;
    fetch.timeout_s = SCRAPE_TIMEOUT_S;
    long status = get(fetch, origin, "/metrics?partitions=false", &metrics);
    if (status == 0 || status == STATUS_UNAUTHORIZED)
        return SETUP_UNKNOWN;
    return status == STATUS_OK ? SETUP_OK : SETUP_FAILED;
}
