#ifndef META_MIRROR_PRIVATE_H
#define META_MIRROR_PRIVATE_H

#include "coordinator/metadata/access/acl_private.h"
#include "coordinator/metadata/mirror/mirror.h"
#include "proto/cluster/metadata.pb-c.h"

struct meta_mirror_entry {
    struct meta_mirror mirror; /* first, so that its address is the entry's */
    struct meta_mirror_absent *absent;
    size_t absent_count;
    size_t absent_capacity;
    struct meta_acls acls;
};
struct meta_mirrors {
    struct meta_mirror_entry *entries; /* by name */
    size_t count;
    size_t capacity;
    size_t topics_count; /* live topics with meta_topic.mirrored */
};

/* ---- mirror.c ---- */

/* Positions of the first element that is not below the name. */
size_t meta_mirrors_lower_bound(const struct meta_mirrors *all, const char *name);
size_t meta_mirror_absent_lower_bound(const struct meta_mirror *m, const char *topic);
/* NULL if there is none. */
const struct meta_mirror_absent *meta_mirror_absent_find(const struct meta_mirror *m,
                                                         const char *topic);
/* The mirror that is about to create this topic for a recopy, or NULL. */
const struct meta_mirror *meta_mirror_reserving(const struct meta_image *image, const char *topic);
/* The id of the mirror that made the entry, or 0. */
uint64_t meta_mirror_acl_owner(const struct meta_image *image, const struct kw_acl *acl);
bool meta_mirror_reason_valid(const char *reason);

/* ---- mirror_apply.c: replay. Each returns 0, or -KB_ECORRUPT and nothing has changed. ---- */

int meta_mirror_apply(struct meta_image *image, uint64_t index, const Kc__MirrorRecord *r,
                      bool snapshot, struct meta_delta *delta);
int meta_mirror_apply_topic(struct meta_image *image, const Kc__MirrorTopicRecord *r, bool snapshot,
                            struct meta_delta *delta);
int meta_mirror_apply_partition(struct meta_image *image, const Kc__MirrorPartitionRecord *r,
                                bool snapshot, struct meta_delta *delta);
int meta_mirror_apply_absent(struct meta_image *image, const Kc__MirrorAbsentRecord *r,
                             struct meta_delta *delta);
/* After a valid record has been applied to the image's own entries. */
void meta_mirror_note_acl(struct meta_image *image, const Kc__AclRecord *r);
/* These two accept topics that are no copies. deleted is t in the trash, or NULL. */
void meta_mirrored_deleted(struct meta_image *image, const struct meta_topic *t, bool snapshot,
                           struct meta_delta *delta);
void meta_mirrored_restore(struct meta_image *image, struct meta_topic *t,
                           const struct meta_topic *deleted, struct meta_delta *delta);
/* Part of meta_image_recover: stops all copying until an operator has decided (rule 14.10). */
void meta_mirrors_recover(struct meta_image *image);

/* Both accept NULL. */
struct meta_mirrored *meta_mirrored_copy(const struct meta_mirrored *from);
struct meta_mirrored *meta_mirrored_free(struct meta_mirrored *m);
void meta_mirrors_copy(struct meta_mirrors *to, const struct meta_mirrors *from);
void meta_mirrors_release(struct meta_mirrors *all);

/* ---- mirror_records.c: live objects as records, which borrow from them ---- */

typedef void meta_mirror_emit_fn(void *arg, const Kc__Record *record);
/* An id of 0 makes a new mirror. */
Kc__MirrorRecord meta_mirror_record(const struct meta_mirror *m);
/* A record that changes nothing yet. */
Kc__MirrorTopicRecord meta_mirror_topic_record(const struct kb_uuid *topic_id);
void meta_mirror_emit(Kc__MirrorRecord *r, meta_mirror_emit_fn *emit, void *arg);
void meta_mirror_emit_topic(Kc__MirrorTopicRecord *r, meta_mirror_emit_fn *emit, void *arg);
void meta_mirror_emit_partition(const struct meta_partition *p,
                                const struct meta_mirrored_partition *state,
                                meta_mirror_emit_fn *emit, void *arg);
void meta_mirror_emit_fence(const struct meta_topic *t, uint64_t mirror_id,
                            meta_mirror_emit_fn *emit, void *arg);
void meta_mirror_emit_absent(const struct meta_mirror *m, struct meta_mirror_absent absent,
                             meta_mirror_emit_fn *emit, void *arg);
/* For snapshots: the mirrors precede all topics, and a copy's records follow its partitions. */
void meta_mirrors_emit(const struct meta_image *image, meta_mirror_emit_fn *emit, void *arg);
void meta_mirrored_emit(const struct meta_topic *t, meta_mirror_emit_fn *emit, void *arg);

#endif
