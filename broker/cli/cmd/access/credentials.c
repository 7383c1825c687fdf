#include "broker/cli/cmd/access/credentials.h"

#include <stdlib.h>
#include <unistd.h>

#include "broker/admin/util/files.h"
#include "proto/client/keys.h"
#include "proto/sasl/jaas.h"

#define SERVERS "bootstrap.servers"
#define TOKEN_URL "sasl.oauthbearer.token.endpoint.url"

const char *cli_variable(const char *name)
{
    const char *value = getenv(name);
    return value != NULL && *value != '\0' ? value : NULL;
}

static bool is_kerberos(const char *mechanism)
{
    return mechanism != NULL && strcasecmp(mechanism, "GSSAPI") == 0;
}

/* An identity on the command line is never mixed with one of another kind from the defaults. */
static void add_defaults(const char *options[CLI_LOGIN_OPTIONS], const char *const *defaults,
                         bool skip_password)
{
    bool kerberos = is_kerberos(options[CLI_LOGIN_MECHANISM]);
    bool skip[CLI_LOGIN_OPTIONS] = {
        [CLI_LOGIN_PREVIOUS_CA] = options[CLI_LOGIN_CA] != NULL,
        [CLI_LOGIN_KEY] = options[CLI_LOGIN_CERT] != NULL,
        [CLI_LOGIN_USER] = options[CLI_LOGIN_TOKEN_FILE] != NULL || kerberos,
        [CLI_LOGIN_PASSWORD_FILE] = skip_password,
        [CLI_LOGIN_TOKEN_FILE] = options[CLI_LOGIN_USER] != NULL || kerberos,
        [CLI_LOGIN_MECHANISM] = options[CLI_LOGIN_USER] != NULL &&
                                is_kerberos(defaults[CLI_LOGIN_MECHANISM]),
    };
    for (size_t i = 0; i < CLI_LOGIN_OPTIONS; i++) {
        if (options[i] == NULL && !skip[i])
            options[i] = defaults[i];
    }
}

static void add_environment(const char *options[CLI_LOGIN_OPTIONS])
{
    const char *defaults[CLI_LOGIN_OPTIONS];
    for (size_t i = 0; i < CLI_LOGIN_OPTIONS; i++)
        defaults[i] = cli_variable(cli_login_options[i].variable);
    add_defaults(options, defaults, cli_variable("KVORUM_PASSWORD") != NULL);
}

/* Other keys tune Java clients, and one file often serves many programs. */
static int on_property(void *arg, const char *key, const char *value, unsigned line)
{
    if (kcl_key_without_prefix(key) != NULL || strcmp(key, SERVERS) == 0)
        cli_security_set(arg, key, value);
    else if (strcmp(key, "metadata.broker.list") == 0 && cli_security_get(arg, SERVERS) == NULL)
        cli_security_set(arg, SERVERS, value); /* librdkafka's other name */
    return 0;
}

/* Returns whether they ask for TLS. */
static bool apply_tls_options(struct cli_security *s, const char *const *options)
{
    const char *on = options[CLI_LOGIN_TLS];
    if (options[CLI_LOGIN_CA] != NULL)
        cli_security_set(s, "ssl.truststore.location", options[CLI_LOGIN_CA]);
    if (options[CLI_LOGIN_CERT] != NULL)
        cli_security_set(s, "ssl.keystore.location", options[CLI_LOGIN_CERT]);
    if (options[CLI_LOGIN_KEY] != NULL)
        cli_security_set(s, "ssl.key.location", options[CLI_LOGIN_KEY]);
    return options[CLI_LOGIN_CA] != NULL || options[CLI_LOGIN_CERT] != NULL ||
           options[CLI_LOGIN_KEY] != NULL ||
           (on != NULL && strcmp(on, "0") != 0 && strcasecmp(on, "false") != 0);
}

/* Also trusts the CA of --tls-previous-ca, because a node that refuses the certificate from a new
 * CA keeps serving its old one. */
static bool add_previous_ca(struct cli_security *s, const char *const *options)
{
    if (options[CLI_LOGIN_PREVIOUS_CA] == NULL)
        return true;
    if (options[CLI_LOGIN_CA] == NULL) {
        cli_error("--tls-previous-ca needs --tls-ca");
        return false;
    }
    char *current = cli_read_text(options[CLI_LOGIN_CA]);
    char *previous = current != NULL ? cli_read_text(options[CLI_LOGIN_PREVIOUS_CA]) : NULL;
    bool read = previous != NULL;
    if (read) {
        char *both = kb_asprintf("%s\n%s", current, previous);
        cli_security_set(s, "ssl.truststore.location", NULL);
        cli_security_set(s, "ssl.truststore.certificates", both);
        (void)kb_free(both);
    }
    (void)kb_free(current);
    (void)kb_free(previous);
    return read;
}

static char *password_of(const char *const *options, const char *saved)
{
    if (options[CLI_LOGIN_PASSWORD_FILE] != NULL)
        return cli_read_password(options[CLI_LOGIN_PASSWORD_FILE]);
    if (saved != NULL)
        return kb_strdup(saved);
    if (cli_variable("KVORUM_PASSWORD") != NULL)
        return kb_strdup(cli_variable("KVORUM_PASSWORD"));
    if (isatty(STDERR_FILENO) && isatty(STDIN_FILENO))
        return cli_ask_password("Password: ");
    cli_error("--user needs a password. Use --password-file, or set KVORUM_PASSWORD");
    return NULL;
}

static bool apply_options(struct cli_security *s, const char *const *options,
                          const char *saved_password)
{
    static const char *const protocols[2][2] = {{"PLAINTEXT", "SSL"},
                                                {"SASL_PLAINTEXT", "SASL_SSL"}};
    const char *user = options[CLI_LOGIN_USER];
    const char *token_file = options[CLI_LOGIN_TOKEN_FILE];
    const char *mechanism = token_file != NULL ? "OAUTHBEARER" : options[CLI_LOGIN_MECHANISM];
    const char *protocol = cli_security_get(s, "security.protocol");
    bool tls = apply_tls_options(s, options) || cli_security_has_tls(s);
    bool sasl = user != NULL || mechanism != NULL || cli_security_has_sasl(s);
    /* A file's missing or misspelt protocol stays an error, because it may have meant TLS. */
    bool unclear = options[CLI_LOGIN_CONFIG] != NULL && !cli_security_has_sasl(s) &&
                   (protocol == NULL || strcasecmp(protocol, "PLAINTEXT") != 0);
    if (user != NULL && token_file != NULL) {
        cli_error("give either --user or --token-file, not both");
        return false;
    }
    if (!add_previous_ca(s, options))
        return false;
    if (tls || (sasl && !unclear))
        cli_security_set(s, "security.protocol", protocols[sasl][tls]);
    if (mechanism != NULL)
        cli_security_set(s, "sasl.mechanism", mechanism);
    if (token_file != NULL) {
        char *url = kb_asprintf("file:%s", token_file);
        cli_security_set(s, TOKEN_URL, url);
        (void)kb_free(url);
    } else if (user != NULL) {
        char *password = password_of(options, saved_password);
        if (password == NULL)
            return false;
        cli_security_set(s, "sasl.username", user);
        cli_security_set(s, "sasl.password", password);
        cli_security_set(s, TOKEN_URL, NULL);
        (void)kb_free(password);
    }
    return true;
}

/* Kafka's tools fall back to the section KafkaClient of the JVM's JAAS file. */
static bool read_jaas_file(struct cli_security *s)
{
    struct ks_jaas jaas = {0};
    bool needed = cli_security_has_sasl(s) && cli_security_get(s, "sasl.jaas.config") == NULL &&
                  cli_security_get(s, "sasl.username") == NULL &&
                  cli_security_get(s, TOKEN_URL) == NULL;
    char *path = needed ? ks_jaas_path(cli_variable("KAFKA_OPTS")) : NULL;
    if (path == NULL)
        return true;
    char *text = cli_read_text(path);
    bool valid = text != NULL && ks_jaas_parse(KS_JAAS_FILE, kb_view_str(text), &jaas);
    if (jaas.error != NULL)
        cli_error("%s, line %u: %s", path, jaas.line, jaas.error);
    for (const struct ks_jaas_entry *e = jaas.entries; e != NULL; e = e->next) {
        if (strcmp(e->section, "KafkaClient") == 0 && !cli_security_take_kerberos(s, e) &&
            !is_kerberos(cli_security_get(s, "sasl.mechanism"))) {
            cli_security_set(s, "sasl.username", ks_jaas_option(e, "username"));
            cli_security_set(s, "sasl.password", ks_jaas_option(e, "password"));
        }
    }
    ks_jaas_release(&jaas);
    (void)kb_free(text);
    (void)kb_free(path);
    return valid;
}

/* A prefix such as SSL:// is an error unless it names the protocol in use. */
static void settle_bootstrap(struct cli_args *args, bool use_file)
{
    struct cli_security *s = args->security;
    const char *protocol = cli_security_get(s, "security.protocol");
    if (use_file && cli_security_get(s, SERVERS) != NULL)
        args->bootstrap = cli_security_get(s, SERVERS);
    if (protocol == NULL)
        return;
    char *prefix = kb_asprintf("%s://", protocol);
    char *list = kb_strdup(args->bootstrap);
    size_t size = strlen(prefix);
    for (char *at = list; *at != '\0'; at += strcspn(at, ",")) {
        at += strspn(at, ", ");
        if (strncasecmp(at, prefix, size) == 0 && at[size] != '\0')
            memmove(at, at + size, strlen(at + size) + 1);
    }
    if (strcmp(list, args->bootstrap) != 0) {
        cli_security_set(s, SERVERS, list);
        args->bootstrap = cli_security_get(s, SERVERS);
    }
    (void)kb_free(prefix);
    (void)kb_free(list);
}

/* Returns whether any is about security. */
static bool take_properties(struct cli_security *s, json_t *properties)
{
    bool any = false;
    for (void *it = json_object_iter(properties); it != NULL;
         it = json_object_iter_next(properties, it)) {
        const char *key = json_object_iter_key(it);
        if (kcl_key_without_prefix(key) != NULL)
            cli_security_set(s, key, json_string_value(json_object_iter_value(it)));
        any |= cli_security_owns(key);
    }
    return any;
}

static int finish(struct cli_args *args, const char *saved_password, bool use_servers_of_file)
{
    struct cli_security *s = args->security;
    const char *file = args->login[CLI_LOGIN_CONFIG];
    if ((file != NULL && !cli_read_properties(file, on_property, s)) ||
        !apply_options(s, args->login, saved_password) || !read_jaas_file(s))
        return CLI_USAGE;
    char *why = cli_security_finish(s);
    if (why != NULL) {
        cli_error("%s%s%s", file != NULL ? file : "", file != NULL ? ": " : "", why);
        (void)kb_free(why);
        return CLI_USAGE;
    }
    /* A TLS listener gives no reason when it closes, so no later error could name the key. */
    if (cli_security_prefixed_protocol(s) != NULL)
        cli_error("warning: connecting in plaintext, because this key is ignored: %s. Remove the "
                  "prefix from all keys that should apply",
                  cli_security_prefixed_protocol(s));
    settle_bootstrap(args, use_servers_of_file);
    return CLI_OK;
}

static bool lacks_user(const char *const *options, const char *default_user)
{
    if (options[CLI_LOGIN_PASSWORD_FILE] == NULL || options[CLI_LOGIN_USER] != NULL ||
        default_user != NULL)
        return false;
    cli_error("--password-file needs --user");
    return true;
}

int cli_credentials_load(struct cli_args *args, json_t *properties)
{
    bool named_file = args->login[CLI_LOGIN_CONFIG] != NULL;
    args->security = cli_security_new();
    if (lacks_user(args->login, named_file ? NULL : cli_variable("KVORUM_USER")))
        return CLI_USAGE;
    if (!take_properties(args->security, properties) && !named_file)
        add_environment(args->login);
    return finish(args, NULL,
                  properties == NULL && !CLI_GIVEN(args, bootstrap) && !args->local &&
                      (named_file || cli_variable("KVORUM_BOOTSTRAP") == NULL));
}

int cli_credentials_load_profile(struct cli_args *args, const struct cli_profile *profile)
{
    const char *user = args->login[CLI_LOGIN_USER];
    const char *saved_user = profile->values[CLI_LOGIN_USER];
    bool same_user = user == NULL || (saved_user != NULL && strcmp(user, saved_user) == 0);
    args->security = cli_security_new();
    if (lacks_user(args->login, saved_user))
        return CLI_USAGE;
    add_defaults(args->login, (const char *const *)profile->values, !same_user);
    if (!CLI_GIVEN(args, bootstrap) && args->bootstrap != args->local_address)
        args->bootstrap = profile->values[CLI_PROFILE_BOOTSTRAP];
    return finish(args, same_user ? profile->values[CLI_PROFILE_PASSWORD] : NULL, false);
}
