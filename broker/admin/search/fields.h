#ifndef CLI_FIELDS_H
#define CLI_FIELDS_H

#include <jansson.h>

/* Conditions on the fields of a JSON value, as deploy/docs/search.md describes them:
 *
 *   customer.city = Berlin and items[0].price >= 10 and coupon */
struct cli_fields;

/* Returns NULL and a static sentence in *ret_error if the text is NULL or invalid. */
struct cli_fields *cli_fields_new(const char *text, const char **ret_error);
/* Accepts NULL and returns NULL. */
struct cli_fields *cli_fields_free(struct cli_fields *f);
/* Whether all conditions hold. False for NULL. */
bool cli_fields_match(const struct cli_fields *f, const json_t *value);

#endif
