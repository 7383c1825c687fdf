#ifndef SRV_CONFIG_KEYS_H
#define SRV_CONFIG_KEYS_H

#include <stddef.h>
#include <stdint.h>

/* Every configuration key there is: Kafka's that act here, our own (kvorum.*), and Kafka's that are
 * accepted without effect. The table behind server.properties, `kvorum config explain` and the
 * documentation. Static storage; any thread. */
enum srv_key_type {
    SRV_KEY_INT,
    SRV_KEY_LONG,
    SRV_KEY_BOOL,
    SRV_KEY_DOUBLE,
    SRV_KEY_STRING,
    SRV_KEY_PASSWORD, /* a string that is never shown */
    SRV_KEY_LIST,     /* separated by commas */
};
struct srv_key {
    const char *name;
    enum srv_key_type type;
    const char *default_value; /* ours; NULL = none, see doc */
    const char *kafka_default; /* NULL = none */
    int64_t min;               /* of numbers */
    int64_t max;
    const char *choices; /* "a|b|c" for strings and list items; NULL = anything */
    const char *doc;
};
/* A Kafka key without effect. */
struct srv_ignored_key {
    const char *name;
    const char *doc;
};

/* A key or variable that bears on safety, topology or data location and is not supported. It stops
 * the start when its rule applies, and has no effect otherwise. */
enum srv_refusal_rule {
    SRV_REFUSED_IF_SET,
    SRV_REFUSED_IF_ZERO,      /* a count of 0, alone or in a list of host:count */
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

const struct srv_key *srv_keys(size_t *ret_count);
/* Index into srv_keys, or -1. */
int srv_key_find(const char *name);
/* NULL = none. name must be in srv_keys. */
const char *srv_key_default(const char *name);
const struct srv_refused_key *srv_refused_keys(size_t *ret_count);
/* NULL when name is not one of them. */
const struct srv_refused_key *srv_refused_key_find(const char *name);
const struct srv_ignored_key *srv_ignored_keys(size_t *ret_count);
/* NULL when name is not one of them. An entry that ends in * covers a prefix. */
const struct srv_ignored_key *srv_ignored_key_find(const char *name);
/* The most similar known name, or NULL when none is near. */
const char *srv_key_nearest(const char *name);
/* "int", "long", "boolean", "double", "string", "password", "list". */
const char *srv_key_type_name(enum srv_key_type type);

#endif
