/* Parsing a bootstrap list and a mirror's properties file. */
#include "broker/features/mirror/settings.h"

/* ---- addresses ---- */

bool mirror_address_set(struct mirror_address *a, struct kb_view host, int32_t port)
{
    host = kb_host_without_brackets(host);
    if (host.size == 0 || !kb_host_is_plain(host) || port <= 0 || port > UINT16_MAX)
        return false;
    *a = (struct mirror_address){.port = (uint16_t)port};
    memcpy(a->host, host.data, host.size);
    return strpbrk(a->host, "[]") == NULL;
}

bool mirror_address_equal(const struct mirror_address *a, const struct mirror_address *b)
{
    return a->port == b->port && strcasecmp(a->host, b->host) == 0;
}

bool mirror_addresses_have(const struct mirror_address *list, size_t count,
                           const struct mirror_address *a)
{
    for (size_t i = 0; i < count; i++) {
        if (mirror_address_equal(&list[i], a))
            return true;
    }
    return false;
}

/* Kafka's clients ignore a prefix such as SASL_SSL://. */
static bool parse_address(const char *text, size_t size, struct mirror_address *ret)
{
    const char *scheme = memmem(text, size, "://", 3);
    size_t start = scheme != NULL ? (size_t)(scheme + 3 - text) : 0;
    struct kb_address a;
    return kb_address_parse(kb_view_of(text + start, size - start), &a) &&
           mirror_address_set(ret, a.host, a.port);
}

struct mirror_address *mirror_addresses_parse(const char *list, size_t *ret_count)
{
    static const char separators[] = ", \t\r\n";
    struct mirror_address *addresses = NULL;
    size_t count = 0;
    size_t capacity = 0;
    for (list += strspn(list, separators); *list != '\0'; list += strspn(list, separators)) {
        size_t size = strcspn(list, separators);
        kb_array_reserve(addresses, count, capacity);
        if (count == MIRROR_BOOTSTRAP_MAX || !parse_address(list, size, &addresses[count++]))
            return kb_free(addresses);
        list += size;
    }
    *ret_count = count;
    return addresses;
}

/* ---- properties ---- */

/* The functions below return NULL or a new error. None quotes a value, which a mistake in the file
 * may have joined with a password. */

static char *check_bootstrap(const struct mirror_settings *s, const char *bootstrap)
{
    const char *list = kcl_settings_get(&s->client, "bootstrap.servers");
    size_t allowed_count = 0;
    size_t wanted_count = 0;
    size_t found = 0;
    if (list == NULL)
        return NULL;
    struct mirror_address *allowed = mirror_addresses_parse(list, &allowed_count);
    if (allowed == NULL)
        return kb_strdup("bootstrap.servers must be a list of HOST:PORT");
    struct mirror_address *wanted = mirror_addresses_parse(bootstrap, &wanted_count);
    for (size_t i = 0; i < wanted_count; i++)
        found += mirror_addresses_have(allowed, allowed_count, &wanted[i]);
    (void)kb_free(allowed);
    (void)kb_free(wanted);
    return found == wanted_count ? NULL
                                 : kb_strdup("its bootstrap.servers must list every address of the "
                                             "mirror's --source. Correct one of them");
}

static char *read_token_url(struct mirror_settings *s)
{
    const char *url = kcl_settings_get(&s->client, KCL_TOKEN_URL_KEY);
    if (url == NULL || strncmp(url, "file:/", 6) != 0)
        return kb_strdup("a mirror reads its OAUTHBEARER token from a file. Set " KCL_TOKEN_URL_KEY
                         " to file:///PATH, and renew the token in that file");
    s->token_path = url + (strncmp(url, "file:///", 8) == 0 ? 7 : 5);
    return NULL;
}

static char *read_sasl(struct mirror_settings *s)
{
    struct kcl_settings *client = &s->client;
    char *why = kcl_settings_read_sasl(client);
    if (client->mechanism == KS_PLAIN || ks_is_scram(client->mechanism)) {
        if (why == NULL &&
            (kcl_settings_user(client) == NULL || kcl_settings_secret(client) == NULL))
            return kb_strdup("SASL needs a user. Set username and password in sasl.jaas.config");
        return why;
    }
    (void)kb_free(why); /* only a password comes from sasl.jaas.config */
    if (client->mechanism == KS_OAUTHBEARER)
        return read_token_url(s);
    return kb_strdup("set sasl.mechanism to PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER. A "
                     "mirror cannot log in with GSSAPI (Kerberos) or any other mechanism");
}

struct mirror_settings *mirror_settings_parse(struct kb_view text, const char *bootstrap)
{
    struct mirror_settings *s = kb_new(struct mirror_settings);
    s->refs = 1;
    kcl_settings_init(&s->client);
    s->error = kcl_settings_parse(&s->client, text);
    if (s->error == NULL && kcl_settings_get(&s->client, "config.providers") != NULL)
        s->error = kb_strdup("config.providers is not supported. Write the values into the file");
    if (s->error == NULL)
        s->error = check_bootstrap(s, bootstrap);
    if (s->error == NULL)
        s->error = kcl_settings_check_protocol(&s->client);
    if (s->error == NULL && kcl_settings_have_sasl(&s->client))
        s->error = read_sasl(s);
    return s;
}

struct mirror_settings *mirror_settings_ref(struct mirror_settings *s)
{
    s->refs++;
    return s;
}

struct mirror_settings *mirror_settings_unref(struct mirror_settings *s)
{
    if (s == NULL || --s->refs > 0)
        return NULL;
    kcl_settings_release(&s->client);
    (void)kb_tls_free(s->tls);
    (void)kb_free(s->error);
    return kb_free(s);
}
