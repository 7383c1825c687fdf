#ifndef META_SETTINGS_H
#define META_SETTINGS_H

#include "coordinator/metadata/config/config_keys.h"

/* The keys of server.properties that have an effect. This table is the only place for their types,
 * ranges, defaults and descriptions. The strings are static, and any thread may call. */

size_t meta_settings_count(void);
/* The default of a topic key has topic_default set; its doc is NULL or an additional remark. */
struct meta_key meta_setting_at(size_t index);
/* -1 if there is no such key. */
int meta_setting_index(const char *name);
/* The key must exist. */
struct meta_key meta_setting(const char *name);
/* NULL unless the key's own row has `dynamic`. */
const struct meta_key *meta_dynamic_setting(const char *name);

#endif
