#ifndef KCL_KEYS_H
#define KCL_KEYS_H

/* The client properties that are about security. */

#include <stdbool.h>

/* The supported client settings. One '*' stands for any text. The list ends with NULL. */
extern const char *const kcl_keys[];

/* librdkafka's name for a key. It applies only if neither that key nor its rival is set. */
struct kcl_alias {
    const char *name, *key, *rival;
};
/* The list ends with a NULL name. */
extern const struct kcl_alias kcl_aliases[];

/* Whether it is in one of the lists, or names a Java class whose work is built in. */
bool kcl_key_is_known(const char *key, const char *value);
/* The part from "security.", "ssl." or "sasl." on, as in MirrorMaker's source.sasl.mechanism.
 * NULL if the key is about something else. */
const char *kcl_key_without_prefix(const char *key);

#endif
