#ifndef HTTP_REGISTRY_PRIVATE_H
#define HTTP_REGISTRY_PRIVATE_H

#include "broker/http/registry/input.h"

/* The result is that of http_registry_serve. */
typedef json_t *http_rest_fn(struct http_rest *q);
/* The same for a request whose body is a schema. */
typedef json_t *http_rest_schema_fn(struct http_rest *q, struct cli_candidate *c);

/* schemas.c */
http_rest_fn http_rest_get, http_rest_get_text, http_rest_delete;
http_rest_schema_fn http_rest_look_up, http_rest_register, http_rest_check;
http_rest_fn http_rest_subjects, http_rest_versions, http_rest_schemas, http_rest_uses,
    http_rest_referrers;

/* settings.c */
http_rest_fn http_rest_get_config, http_rest_put_config, http_rest_delete_config;
http_rest_fn http_rest_get_mode, http_rest_put_mode, http_rest_delete_mode;

#endif
