#ifndef KB_ADDRESS_H
#define KB_ADDRESS_H

/* HOST:PORT and [IPV6]:PORT. */

#include "proto/base/bytes.h"

enum { KB_HOST_BYTES_MAX = 255, KB_NO_PORT = -1 };

struct kb_address {
    struct kb_view host; /* borrowed, without brackets; may be empty */
    int32_t port;        /* 0 to 65535, or KB_NO_PORT */
};
/* The port follows the last colon outside brackets. False if it is not a valid number. */
bool kb_address_parse(struct kb_view text, struct kb_address *ret);
/* A new string. An IPv6 address gets brackets unless it has them. */
char *kb_address_format(const char *host, uint16_t port);

struct kb_view kb_host_without_brackets(struct kb_view host);
/* Whether it has at most KB_HOST_BYTES_MAX bytes, all of which can occur in a name or address. */
bool kb_host_is_plain(struct kb_view host);

#endif
