/* Parsing a bootstrap list and a mirror's properties file. */
#include "broker/node/mirror/settings.h"

#include "proto/base/properties.h"
#include "proto/sasl/jaas.h"
#include "proto/sasl/text.h"

#define TOKEN_URL "sasl.oauthbearer.token.endpoint.url"

struct mirror_property {
    char *key;
    char *value;
    struct mirror_property *next;
};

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

static int add_property(void *arg, const char *key, const char *value, unsigned line)
{
    struct mirror_settings *s = arg;
    struct mirror_property *p = kb_new(struct mirror_property);
    *p = (struct mirror_property){kb_strdup(key), kb_strdup(value), s->properties};
    s->properties = p;
    return 0;
}

const char *mirror_settings_get(const void *arg, const char *key)
{
    const struct mirror_settings *s = arg;
    for (const struct mirror_property *p = s->properties; p != NULL; p = p->next) {
        if (strcmp(p->key, key) == 0)
            return p->value;
    }
    return NULL;
}

static const char *value_of(const struct mirror_settings *s, const char *key)
{
    const char *value = mirror_settings_get(s, key);
    return value != NULL && value[0] != '\0' ? value : NULL;
}

/* The functions below return NULL or a new error. None quotes a value, which a mistake in the file
 * may have joined with a password. */

static char *read_properties(struct mirror_settings *s, struct kb_view text)
{
    unsigned line = 0;
    if (text.size == 0)
        return NULL;
    if (memchr(text.data, '\0', text.size) != NULL)
        return kb_strdup("it is UTF-16 or binary. Save it as UTF-8 text");
    (void)ks_skip_prefix(&text, "\xef\xbb\xbf");
    if (kb_properties_parse((const char *)text.data, text.size, add_property, s, &line) != 0)
        return kb_asprintf("line %u has a malformed \\u escape. Write a backslash as \\\\", line);
    if (value_of(s, "config.providers") != NULL)
        return kb_strdup("config.providers is not supported. Write the values into the file");
    return NULL;
}

static char *check_bootstrap(const struct mirror_settings *s, const char *bootstrap)
{
    const char *list = value_of(s, "bootstrap.servers");
    size_t allowed_count = 0;
    size_t wanted_count = 0;
    size_t found = 0;
    if (list == NULL)
        return NULL;
    struct mirror_address *allowed = mirror_addresses_parse(list, &allowed_count);
    if (allowed == NULL)
        return kb_strdup("bootstrap.servers must be a list of HOST:PORT");
    struct mirror_address *wanted = mirror_addresses_parse(bootstrap, &wanted_count);
    for (size_t i = 0; i < wanted_count; i++) {
        size_t k = 0;
        while (k < allowed_count && !mirror_address_equal(&allowed[k], &wanted[i]))
            k++;
        found += k < allowed_count;
    }
    (void)kb_free(allowed);
    (void)kb_free(wanted);
    return found == wanted_count ? NULL
                                 : kb_strdup("its bootstrap.servers must list every address of the "
                                             "mirror's --source. Correct one of them");
}

static bool has_security_keys(const struct mirror_settings *s)
{
    for (const struct mirror_property *p = s->properties; p != NULL; p = p->next) {
        if (p->value[0] != '\0' &&
            (strncmp(p->key, "ssl.", 4) == 0 || strncmp(p->key, "sasl.", 5) == 0))
            return true;
    }
    return false;
}

/* A guess could send a password without the encryption that was meant. */
static char *read_protocol(struct mirror_settings *s)
{
    const char *name = value_of(s, "security.protocol");
    if (name == NULL && !has_security_keys(s))
        return NULL;
    for (enum node_protocol p = NODE_PLAINTEXT; name != NULL && p <= NODE_SASL_SSL; p++) {
        if (strcasecmp(name, node_protocol_name(p)) == 0) {
            s->wants_tls = node_protocol_has_tls(p);
            s->wants_sasl = node_protocol_has_sasl(p);
            return NULL;
        }
    }
    return kb_strdup("set security.protocol to PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL");
}

static char *read_token_url(struct mirror_settings *s)
{
    const char *url = value_of(s, TOKEN_URL);
    if (url == NULL || strncmp(url, "file:/", 6) != 0)
        return kb_strdup("a mirror reads its OAUTHBEARER token from a file. Set " TOKEN_URL
                         " to file:///PATH, and renew the token in that file");
    s->token_path = kb_strdup(url + (strncmp(url, "file:///", 8) == 0 ? 7 : 5));
    return NULL;
}

/* entry may be NULL. */
static char *take_credentials(struct mirror_settings *s, const struct ks_jaas_entry *entry)
{
    const char *user = value_of(s, "sasl.username");
    const char *password = value_of(s, "sasl.password");
    const char *token_auth = entry != NULL ? ks_jaas_option(entry, "tokenauth") : NULL;
    if (entry != NULL && entry->next != NULL)
        return kb_strdup("sasl.jaas.config must have exactly one login module");
    if (token_auth != NULL && strcasecmp(token_auth, "true") == 0)
        return kb_strdup("sasl.jaas.config: delegation tokens are not supported. Use a SCRAM user");
    if (user == NULL && entry != NULL)
        user = ks_jaas_option(entry, "username");
    if (password == NULL && entry != NULL)
        password = ks_jaas_option(entry, "password");
    if (user == NULL || password == NULL)
        return kb_strdup("SASL needs a user. Set username and password in sasl.jaas.config");
    s->user = kb_strdup(user);
    s->secret = kb_strdup(password);
    return NULL;
}

static char *read_sasl(struct mirror_settings *s)
{
    const char *name = value_of(s, "sasl.mechanism");
    const char *text = value_of(s, "sasl.jaas.config");
    struct ks_jaas jaas = {0};
    if (name == NULL)
        name = value_of(s, "sasl.mechanisms"); /* librdkafka's spelling */
    s->mechanism = name != NULL ? ks_mechanism_find(kb_view_str(name)) : KS_MECHANISMS;
    if (s->mechanism == KS_MECHANISMS || s->mechanism == KS_GSSAPI)
        return kb_strdup(
            "set sasl.mechanism to PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER. A mirror "
            "cannot log in with GSSAPI (Kerberos) or any other mechanism");
    if (s->mechanism == KS_OAUTHBEARER)
        return read_token_url(s);
    if (text == NULL)
        return take_credentials(s, NULL);
    char *why = ks_jaas_parse(KS_JAAS_INLINE, kb_view_str(text), &jaas)
                    ? take_credentials(s, jaas.entries)
                    : kb_asprintf("sasl.jaas.config: %s", jaas.error);
    ks_jaas_release(&jaas);
    return why;
}

struct mirror_settings *mirror_settings_parse(struct kb_view text, const char *bootstrap)
{
    struct mirror_settings *s = kb_new(struct mirror_settings);
    s->refs = 1;
    s->error = read_properties(s, text);
    if (s->error == NULL)
        s->error = check_bootstrap(s, bootstrap);
    if (s->error == NULL)
        s->error = read_protocol(s);
    if (s->error == NULL && s->wants_sasl)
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
    while (s->properties != NULL) {
        struct mirror_property *p = s->properties;
        s->properties = p->next;
        (void)kb_free(p->key);
        (void)kb_free(p->value);
        (void)kb_free(p);
    }
    (void)kb_tls_free(s->tls);
    (void)kb_free(s->error);
    (void)kb_free(s->user);
    (void)kb_free(s->secret);
    (void)kb_free(s->token_path);
    return kb_free(s);
}
