#ifndef KW_ACL_HOST_H
#define KW_ACL_HOST_H

/* The host of an ACL: an address, a subnet or "*". */

#include "proto/kafka/codec.h"

struct kw_subnet {
    uint8_t address[16];
    int address_bits; /* 32 or 128 */
    int prefix_bits;
};

/* Returns false unless the text is ADDRESS or ADDRESS/BITS. */
bool kw_subnet_parse(struct kw_str text, struct kw_subnet *ret);
/* Addresses are compared by value, because Java writes ::1 as 0:0:0:0:0:0:0:1. */
bool kw_acl_host_covers(struct kw_str pattern, const char *host);

#endif
