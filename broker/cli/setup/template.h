#ifndef CLI_SETUP_TEMPLATE_H
#define CLI_SETUP_TEMPLATE_H

/* The files of templates/, and the alert rules, which the build embeds. */

#include <jansson.h>

#include "proto/base/bytes.h"

struct setup_template {
    const char *name; /* NULL ends the table */
    const unsigned char *text;
};
extern const struct setup_template setup_templates[];

/* Appends the template, with the string of `values` in place of each @KEY@. Both must exist. */
void setup_template_render(const char *name, const json_t *values, struct kb_buf *to);

#endif
