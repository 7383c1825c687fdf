#ifndef SRV_CONFIG_TEXT_H
#define SRV_CONFIG_TEXT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/address.h"

/* Parsers for the parts of configuration values. */

/* A new string without leading and trailing white space. */
char *srv_trimmed(const char *text, size_t size);
/* The next non-empty item of a comma-separated list, trimmed and borrowed; false at the end. */
bool srv_next_item(const char **at, const char **ret, size_t *ret_size);
/* Whether item is one of "a|b|c". NULL choices contain nothing. */
bool srv_is_choice(const char *choices, const char *item, size_t size);
bool srv_starts_with(const char *text, const char *prefix);
/* Whether path is the directory or lies below it, judged by the text alone. */
bool srv_path_is_within(const char *path, const char *directory);
bool srv_parse_int(const char *text, int64_t *ret);
/* "host:port", "[v6]:port", ":port"; host in a new string. 0 or -KB_EINVAL. */
int srv_parse_host_port(const char *text, size_t size, char **ret_host, uint16_t *ret_port);
/* A sentence to append to an error if text looks like an unexpanded template, else "". */
const char *srv_template_hint(const char *text);
bool srv_is_wildcard(const char *host);
bool srv_is_loopback(const char *host);

#endif
