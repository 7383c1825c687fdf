#ifndef HTTP_FIELDS_H
#define HTTP_FIELDS_H

#include <jansson.h>
#include <stdbool.h>

/* Conditions on the fields of a JSON value, as deploy/docs/search.md describes them:
 *
 *   customer.city = Berlin and items[0].price >= 10 and coupon */
struct http_fields;

/* Returns NULL and a static sentence in *ret_error if the text is NULL or invalid. */
struct http_fields *http_fields_new(const char *text, const char **ret_error);
/* Accepts NULL and returns NULL. */
struct http_fields *http_fields_free(struct http_fields *f);
/* Whether all conditions hold. False for NULL. */
bool http_fields_match(const struct http_fields *f, const json_t *value);

#endif
