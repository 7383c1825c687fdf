#ifndef KC_REGISTRY_H
#define KC_REGISTRY_H

#include "proto/cluster/registry.pb-c.h"

#define KC_REGISTRY_TOPIC "_schemas"

enum {
    KC_REGISTRY_LATEST = -1,                /* as a version */
    KC_REGISTRY_SCHEMA_BYTES_MAX = 1 << 20, /* text, references, metadata and rules together */
    KC_REGISTRY_SUBJECT_BYTES_MAX = 1024,
    KC_REGISTRY_REFERENCES_MAX = 1000, /* of one schema */
};

/* The error codes of Confluent's REST API. The first three digits are the HTTP status. */
enum kc_registry_code {
    KC_REGISTRY_OK = 0,
    KC_REGISTRY_DENIED = 40301,
    KC_REGISTRY_NO_SUBJECT = 40401,
    KC_REGISTRY_NO_VERSION = 40402,
    KC_REGISTRY_NO_SCHEMA = 40403,
    KC_REGISTRY_SUBJECT_SOFT_DELETED = 40404,
    KC_REGISTRY_SUBJECT_NOT_SOFT_DELETED = 40405,
    KC_REGISTRY_VERSION_SOFT_DELETED = 40406,
    KC_REGISTRY_VERSION_NOT_SOFT_DELETED = 40407,
    KC_REGISTRY_STALE = 41201, /* Kvorum's own: changed_at has moved, so read and check again */
    KC_REGISTRY_INVALID_SCHEMA = 42201,
    KC_REGISTRY_INVALID_VERSION = 42202,
    KC_REGISTRY_INVALID_CONFIG = 42203,
    KC_REGISTRY_INVALID_MODE = 42204,
    KC_REGISTRY_NOT_PERMITTED = 42205,
    KC_REGISTRY_REFERENCED = 42206,
    KC_REGISTRY_INVALID_SUBJECT = 42208,
    KC_REGISTRY_UNAVAILABLE = 50301,
};

#endif
