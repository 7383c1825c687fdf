/* Finds key stores and their passwords where the Apache, Confluent and Bitnami images look. */
#include <string.h>

#include "broker/server/config/config_steps.h"

/* The images copy it into a properties file, from which Kafka reads it trimmed. */
static char *read_password(struct srv_config *c, const char *key, const char *path)
{
    char *line = srv_config_read_secret(c, key, path);
    char *password = line != NULL ? srv_trimmed(line, strlen(line)) : NULL;
    (void)kb_free(line);
    return password;
}

/* KAFKA_SSL_KEYSTORE_FILENAME and its siblings. As in the images, they override the plain keys. */
static void apply_secrets_directory(struct srv_config *c)
{
    static const struct {
        const char *from;
        const char *to;
        bool is_password;
    } files[] = {
        {"ssl.keystore.filename", "ssl.keystore.location", false},
        {"ssl.truststore.filename", "ssl.truststore.location", false},
        {"ssl.keystore.credentials", "ssl.keystore.password", true},
        {"ssl.key.credentials", "ssl.key.password", true},
        {"ssl.truststore.credentials", "ssl.truststore.password", true},
    };
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        if (!srv_config_has(c, files[i].from))
            continue;
        const char *name = srv_config_text(c, files[i].from);
        char *path = kb_asprintf("%s%s", name[0] == '/' ? "" : "/etc/kafka/secrets/", name);
        char *password = files[i].is_password ? read_password(c, files[i].from, path) : NULL;
        srv_config_derive(c, files[i].to, files[i].is_password ? password : path);
        (void)kb_free(password);
        (void)kb_free(path);
    }
}

/* Sets key to that file if it is mounted and the key has no value. */
static bool use_bitnami_file(struct srv_config *c, const char *key, const char *name)
{
    static const char *const directories[] = {"/opt/bitnami/kafka/config/certs",
                                              "/bitnami/kafka/config/certs"};
    for (size_t i = 0; i < 2 && !srv_config_has(c, key); i++) {
        if (!srv_host_has_file(c->host, directories[i], name))
            continue;
        char *path = kb_asprintf("%s/%s", directories[i], name);
        srv_config_derive(c, key, path);
        (void)kb_free(path);
        return true;
    }
    return false;
}

/* KAFKA_TLS_<LISTENER>_CLIENT_AUTH, then KAFKA_TLS_CLIENT_AUTH. That image defaults to required. */
static void apply_bitnami_client_auth(struct srv_config *c, const char *listener,
                                      bool has_its_stores)
{
    char *variable = kb_asprintf("tls.%s.client.auth", listener);
    char *key = kb_asprintf("listener.name.%s.ssl.client.auth", listener);
    const char *auth = srv_config_listener_text(c, listener, variable);
    if (auth == NULL)
        auth = srv_config_listener_text(c, listener, "tls.client.auth");
    if (auth == NULL && has_its_stores && !srv_config_is_set(c, "ssl.client.auth"))
        auth = "required";
    if (auth != NULL && srv_config_listener_value(c, listener, "ssl.client.auth") == NULL)
        srv_config_set_v2(c, key, auth, SRV_FROM_ENVIRONMENT, "KAFKA_TLS_CLIENT_AUTH");
    (void)kb_free(variable);
    (void)kb_free(key);
}

/* Returns whether its key store is used. */
static bool apply_bitnami_stores(struct srv_config *c)
{
    const char *password = srv_config_text(c, "certificate.password");
    bool pem = use_bitnami_file(c, "ssl.keystore.location", "kafka.keystore.pem");
    bool jks = use_bitnami_file(c, "ssl.keystore.location", "kafka.keystore.jks");
    if (pem)
        (void)use_bitnami_file(c, "ssl.key.location", "kafka.keystore.key");
    (void)use_bitnami_file(c, "ssl.truststore.location", "kafka.truststore.pem");
    (void)use_bitnami_file(c, "ssl.truststore.location", "kafka.truststore.jks");
    if (!srv_config_has(c, "ssl.keystore.password"))
        srv_config_derive(c, "ssl.keystore.password", password);
    if (!srv_config_has(c, "ssl.truststore.password"))
        srv_config_derive(c, "ssl.truststore.password", password);
    return pem || jks;
}

void srv_config_find_stores(struct srv_config *c)
{
    bool has_tls = false;
    for (size_t i = 0; i < c->listeners_count; i++)
        has_tls = has_tls || node_protocol_has_tls(c->listeners[i].protocol);
    if (!has_tls) /* a plaintext setup may name files that are not mounted */
        return;
    apply_secrets_directory(c);
    bool bitnami = apply_bitnami_stores(c);
    for (size_t i = 0; i < c->listeners_count; i++) {
        if (node_protocol_has_tls(c->listeners[i].protocol))
            apply_bitnami_client_auth(c, c->listeners[i].name, bitnami);
    }
}
