#ifndef META_STORE_CONFIGS_H
#define META_STORE_CONFIGS_H

/* The dynamic broker configs listener.name.LISTENER.ssl.*, which name a listener's key store and
 * trust store (KIP-226). LISTENER is in lower case. */

#include "coordinator/metadata/config/config_keys.h"

enum { META_STORE_KEYS = 11 };

/* Returns the key at this index. The key's name has no listener prefix: "ssl.keystore.location". */
const struct meta_key *meta_store_key(int index);
/* The index of a config's key, or -1 if it is no such config. Unless listener is NULL, the config
 * must be one of that listener, whose name may be in any case. */
int meta_store_key_find(const char *config, const char *listener);
/* Whether the value of a broker config must not be logged or shown. */
bool meta_config_is_secret(const char *config);

/* By index; NULL = not set. */
struct meta_store_values {
    const char *of[META_STORE_KEYS];
};
/* Borrows from configs, which may be NULL. */
struct meta_store_values meta_store_values(const struct meta_configs *configs,
                                           const char *listener);

#endif
