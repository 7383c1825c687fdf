#ifndef META_ACL_PRIVATE_H
#define META_ACL_PRIVATE_H

#include "coordinator/metadata/access/acl.h"
#include "proto/cluster/metadata.pb-c.h"
#include "proto/kafka/acl_host.h"

/* The image's entries, without duplicates, sorted by the fields in the order of meta_acl_key. */
struct meta_acls {
    struct kw_acl **entries;
    size_t count;
    size_t capacity;
    size_t text_bytes;
};
/* The last field that a search compares. */
enum meta_acl_key {
    META_ACL_BY_RESOURCE,
    META_ACL_BY_PATTERN,
    META_ACL_BY_NAME,
    META_ACL_BY_PRINCIPAL,
    META_ACL_BY_ALL,
};

/* acl_store.c */
int meta_acl_compare(const struct kw_acl *a, const struct kw_acl *b, enum meta_acl_key last);
/* The position of the first entry that is not below key, or of the first one above it. */
size_t meta_acls_lower_bound(const struct meta_acls *acls, const struct kw_acl *key,
                             enum meta_acl_key last);
size_t meta_acls_upper_bound(const struct meta_acls *acls, const struct kw_acl *key,
                             enum meta_acl_key last);
/* Whether there is an entry at this position and it equals key. */
bool meta_acls_has_at(const struct meta_acls *acls, size_t at, const struct kw_acl *key,
                      enum meta_acl_key last);
void meta_acls_copy(struct meta_acls *to, const struct meta_acls *from);
void meta_acls_release(struct meta_acls *acls);
/* Adding a present entry or removing an absent one changes nothing. 0 or -KB_ECORRUPT. */
int meta_acls_apply(struct meta_acls *acls, const Kc__AclRecord *r);

struct meta_acl_record {
    Kc__Record record;
    Kc__AclRecord acl;
};
/* Borrows the entry's texts, which must be NUL-terminated. Returns &r->record. */
const Kc__Record *meta_acl_record_fill(struct meta_acl_record *r, const struct kw_acl *acl,
                                       bool removed);

/* acl.c */
size_t meta_acl_text_bytes(const struct kw_acl *acl);
bool meta_acl_matches(const struct kw_acl *filter, const struct kw_acl *acl);

#endif
