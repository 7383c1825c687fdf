#ifndef SRV_CONFIG_KEYS_H
#define SRV_CONFIG_KEYS_H

#include <stddef.h>
#include <stdint.h>

#include "coordinator/metadata/config/settings.h"

/* The keys that are accepted without effect or refused. The keys that have an effect are in
 * coordinator/metadata/config/settings.c. Static storage; any thread. */

/* A Kafka key without effect. */
struct srv_ignored_key {
    const char *name;
    const char *doc;
};

/* A key or variable that bears on safety, topology or data location and is not supported. It stops
 * the start when its rule applies, and has no effect otherwise. */
enum srv_refusal_rule {
    SRV_REFUSED_IF_SET,
    SRV_REFUSED_UNLESS_VALUE, /* detail is the accepted value */
    SRV_REFUSED_WITHOUT_KEY,  /* detail is the key that makes it unnecessary */
    SRV_REFUSED_BY_CONTEXT,   /* detail describes what the responsible step checks */
};
struct srv_refused_key {
    const char *name;
    enum srv_refusal_rule rule;
    const char *detail;
    const char *remedy;
};

const struct srv_refused_key *srv_refused_keys(size_t *ret_count);
/* NULL when name is not one of them. */
const struct srv_refused_key *srv_refused_key_find(const char *name);
const struct srv_ignored_key *srv_ignored_keys(size_t *ret_count);
/* NULL when name is not one of them. An entry that ends in * covers a prefix. */
const struct srv_ignored_key *srv_ignored_key_find(const char *name);
/* The most similar known name, or NULL when none is near. */
const char *srv_key_nearest(const char *name);
/* A setting whose name is this one with another word in it, or NULL. */
const char *srv_key_with_one_more_word(const char *name);

#endif
