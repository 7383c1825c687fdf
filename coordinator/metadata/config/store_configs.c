#include "coordinator/metadata/config/store_configs.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "proto/base/assert.h"

#define PREFIX "listener.name."
#define KEY(name, type, doc)                                                                       \
    {                                                                                              \
        .info = {(name), META_TYPE_##type, NULL, NULL, (doc)}, .check = any_text                   \
    }

/* Only the broker can try a value, and a refusal here would repeat it. */
static const char *any_text(const char *value)
{
    return NULL;
}

static const struct meta_key keys[META_STORE_KEYS] = {
    KEY("ssl.keystore.type", STRING, "Not needed: a store is recognized by its content."),
    KEY("ssl.keystore.location", STRING, "The listener's key store."),
    KEY("ssl.keystore.password", PASSWORD, "The password of the key store."),
    KEY("ssl.key.password", PASSWORD, "The password of the private key."),
    KEY("ssl.key.location", STRING, "A PEM file with the private key."),
    KEY("ssl.keystore.key", PASSWORD, "The private key as PEM text."),
    KEY("ssl.keystore.certificate.chain", PASSWORD, "The certificate chain as PEM text."),
    KEY("ssl.truststore.type", STRING, "Not needed: a store is recognized by its content."),
    KEY("ssl.truststore.location", STRING, "The listener's trust store."),
    KEY("ssl.truststore.password", PASSWORD, "The password of the trust store."),
    KEY("ssl.truststore.certificates", PASSWORD, "The trusted CAs as PEM text."),
};

const struct meta_key *meta_store_key(int index)
{
    KB_ASSERT(index >= 0);
    KB_ASSERT(index < META_STORE_KEYS);
    return &keys[index];
}

static bool names_listener(const char *name, size_t size, const char *listener)
{
    for (size_t i = 0; i < size; i++) {
        if (isupper((unsigned char)name[i]))
            return false;
    }
    return listener == NULL || (strlen(listener) == size && strncasecmp(name, listener, size) == 0);
}

int meta_store_key_find(const char *config, const char *listener)
{
    if (strncmp(config, PREFIX, strlen(PREFIX)) != 0)
        return -1;
    const char *name = config + strlen(PREFIX);
    size_t size = strlen(name);
    for (int i = 0; i < META_STORE_KEYS; i++) {
        size_t key_size = strlen(keys[i].info.name);
        if (size < key_size + 2)
            continue;
        size_t dot = size - key_size - 1;
        if (name[dot] == '.' && strcmp(name + dot + 1, keys[i].info.name) == 0)
            return names_listener(name, dot, listener) ? i : -1;
    }
    return -1;
}

bool meta_config_is_secret(const char *config)
{
    int index = meta_store_key_find(config, NULL);
    return index >= 0 && keys[index].info.type == META_TYPE_PASSWORD;
}

struct meta_store_values meta_store_values(const struct meta_configs *configs, const char *listener)
{
    struct meta_store_values values = {0};
    for (size_t i = 0; configs != NULL && i < configs->count; i++) {
        int index = meta_store_key_find(configs->entries[i].name, listener);
        if (index >= 0)
            values.of[index] = configs->entries[i].value;
    }
    return values;
}
