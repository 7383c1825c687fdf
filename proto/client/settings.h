#ifndef KCL_SETTINGS_H
#define KCL_SETTINGS_H

/* The properties of a Kafka client, and the protocol and credentials that they stand for. One
 * thread at a time may use them. A value is borrowed until its key is set again. A function that
 * returns a char * returns NULL, or the problem in a new string that quotes no value. */

#include "proto/sasl/client.h"
#include "proto/sasl/jaas.h"

#define KCL_TOKEN_KEY "sasl.oauthbearer.token"
#define KCL_TOKEN_URL_KEY "sasl.oauthbearer.token.endpoint.url"

struct kcl_settings {
    struct json_t *properties; /* an object of strings */
    /* kcl_settings_read_sasl sets these two. */
    enum ks_mechanism mechanism; /* KS_MECHANISMS: none is named, or an unknown one */
    struct ks_jaas jaas;
    struct ks_key_cache keys;
};
void kcl_settings_init(struct kcl_settings *s);
void kcl_settings_release(struct kcl_settings *s);

/* The value is copied, and NULL removes the key. */
void kcl_settings_set(struct kcl_settings *s, const char *key, const char *value);
/* Sets the keys of a properties file. */
char *kcl_settings_parse(struct kcl_settings *s, struct kb_view text);
/* Sets KCL_TOKEN_KEY from the contents of a file. */
char *kcl_settings_set_token(struct kcl_settings *s, struct kb_view text);

/* NULL if the key is not set under any of its names. settings is a struct kcl_settings. */
const char *kcl_settings_lookup(const void *settings, const char *key);
/* NULL if the key is not set or empty. */
const char *kcl_settings_get(const struct kcl_settings *s, const char *key);
/* The key's value, else the option of sasl.jaas.config, else NULL. */
const char *kcl_settings_option(const struct kcl_settings *s, const char *key, const char *option);
/* NULL if there is none, as with OAUTHBEARER. */
const char *kcl_settings_user(const struct kcl_settings *s);
/* The password or the token, or NULL. */
const char *kcl_settings_secret(const struct kcl_settings *s);

/* Both accept NULL, which stands for plaintext. */
bool kcl_settings_have_tls(const struct kcl_settings *s);
bool kcl_settings_have_sasl(const struct kcl_settings *s);
char *kcl_settings_check_protocol(const struct kcl_settings *s);
/* Call it once. It sets the mechanism even if sasl.jaas.config has a problem. */
char *kcl_settings_read_sasl(struct kcl_settings *s);

/* Both take a message, or NULL, and return its replacement. The first uses the names that the user
 * gave to the keys. The second names a few keys that look like security settings, but are unused.
 */
char *kcl_settings_respell(const struct kcl_settings *s, char *why);
char *kcl_settings_add_ignored(const struct kcl_settings *s, char *why);

#endif
