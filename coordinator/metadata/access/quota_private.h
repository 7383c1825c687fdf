#ifndef META_QUOTA_PRIVATE_H
#define META_QUOTA_PRIVATE_H

#include "proto/cluster/metadata.pb-c.h"

struct meta_quota;

struct meta_quotas {
    struct meta_quota *entries; /* by user, client id, ip; each owns its NUL-terminated names */
    size_t count;
    size_t capacity;
    uint64_t version;
};
void meta_quotas_copy(struct meta_quotas *to, const struct meta_quotas *from);
void meta_quotas_release(struct meta_quotas *s);
/* 0, or -KB_ECORRUPT and nothing has changed. */
int meta_quotas_apply(struct meta_quotas *s, const Kc__QuotaRecord *r);

typedef void meta_quota_emit_fn(void *arg, const Kc__Record *record);
/* The record of one entity, whose names must be NUL-terminated; and those of a snapshot. */
void meta_quota_emit(const struct meta_quota *q, meta_quota_emit_fn *emit, void *arg);
void meta_quotas_emit(const struct meta_quotas *s, meta_quota_emit_fn *emit, void *arg);

#endif
