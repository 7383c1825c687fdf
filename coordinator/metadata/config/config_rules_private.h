#ifndef META_CONFIG_RULES_PRIVATE_H
#define META_CONFIG_RULES_PRIVATE_H

#include "coordinator/metadata/admin_private.h"
#include "coordinator/metadata/config/config_keys.h"

/* Which configs a topic, a broker or a group may be given. Messages live in the arena. */

struct meta_config_target {
    const struct meta_controller *c;
    struct kb_arena *arena;
    enum meta_resource type;
    const char *name;               /* set by meta_config_target_find */
    const struct meta_configs *old; /* likewise; NULL = none */
};
struct meta_verdict meta_config_target_find(struct meta_config_target *t, struct kw_str name);
/* Checks one config. name and *value may be NULL. *value becomes the normalized value. */
struct meta_verdict meta_config_check_one(const struct meta_config_target *t, const char *name,
                                          const char **value);
/* Checks the rules that involve several keys, on all configs that the target would have. */
struct meta_verdict meta_config_check_all(const struct meta_config_target *t,
                                          const struct meta_configs *next);

#endif
