#ifndef META_SCRAM_PRIVATE_H
#define META_SCRAM_PRIVATE_H

#include "proto/cluster/metadata.pb-c.h"
#include "proto/sasl/scram.h"

struct meta_scram {
    struct ks_credential **entries; /* by user, mechanism */
    size_t count;
    size_t capacity;
    bool ever_used;
};
void meta_scram_copy(struct meta_scram *to, const struct meta_scram *from);
void meta_scram_release(struct meta_scram *s);
/* 0, or -KB_ECORRUPT and nothing has changed. */
int meta_scram_apply(struct meta_scram *s, const Kc__ScramRecord *r);
/* The records of a snapshot. */
void meta_scram_emit(const struct meta_scram *s, void (*emit)(void *arg, const Kc__Record *record),
                     void *arg);

struct meta_scram_record {
    Kc__Record record;
    Kc__ScramRecord scram;
};
/* Borrows from c, which is removed if it has no salt. Returns &r->record. */
const Kc__Record *meta_scram_record_fill(struct meta_scram_record *r,
                                         const struct ks_credential *c);

#endif
