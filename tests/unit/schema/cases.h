#ifndef TESTS_SCHEMA_CASES_H
#define TESTS_SCHEMA_CASES_H

/* Assertions about broker/schema. In all texts, ' stands for ". Records are in hex, without their
 * header. `why` is part of the expected message, or NULL for success. */

#include "broker/schema/schema.h"
#include "tests/unit/unit.h"

/* Starts a test, with strict parsing and no references. */
void use_type(enum sch_type type);
void use_reference(const char *name, const char *text);
void use_inherited(void);
void use_message(const char *name);

/* These texts live until the next use_type. The format of `repeated` gets i and then i + 1. */
const char *text_of(const char *format, ...) __attribute__((format(printf, 1, 2)));
const char *repeated(const char *format, int count);
const char *printed(const char *schema, enum sch_form form);

void parses(const char *schema, const char *why);
void prints(const char *schema, enum sch_form form, const char *expected);
bool same(const char *a, const char *b);
void evolves(const char *old_schema, const char *new_schema, const char *why);
/* `expected` is the whole result, or "!" and part of the message. */
void decodes(const char *schema, const char *hex, const char *expected);
void encodes(const char *schema, const char *json, const char *expected);
void converts(const char *schema, const char *json, const char *hex);
void validates(const char *schema, const char *json, const char *why);

#endif
