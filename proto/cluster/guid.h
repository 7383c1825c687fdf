#ifndef KC_GUID_H
#define KC_GUID_H

/* A schema's GUID, which a record can carry in a header instead of the id. It is a hash of the
 * contents that serializers also compute themselves, so nothing stores it. */

#include "proto/base/uuid.h"
#include "proto/cluster/registry.h"

enum { KC_GUID_TEXT_SIZE = 37 };

/* The schema must have its text. False if OpenSSL offers no MD5. */
bool kc_guid_of(const Kvorum__RegistrySchema *s, struct kb_uuid *ret);
/* In the form 01234567-89ab-cdef-0123-456789abcdef. */
void kc_guid_format(const struct kb_uuid *guid, char ret[KC_GUID_TEXT_SIZE]);
bool kc_guid_parse(const char *text, struct kb_uuid *ret);

#endif
