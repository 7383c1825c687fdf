#ifndef META_MIRROR_PRIVATE_H
#define META_MIRROR_PRIVATE_H

#include "coordinator/metadata/extension.h"
#include "coordinator/metadata/mirror/mirror.h"
#include "proto/cluster/metadata.pb-c.h"

struct meta_mirror_entry {
    struct meta_mirror mirror; /* first, so that its address is the entry's */
    struct meta_mirror_absent *absent;
    size_t absent_count;
    size_t absent_capacity;
    struct meta_mirror_group *groups;
    size_t groups_count;
    size_t groups_capacity;
    struct meta_acls acls;
};

/* ---- mirror.c ---- */

/* Positions of the first element that is not below the name. */
size_t meta_mirrors_lower_bound(const struct meta_mirrors *all, const char *name);
size_t meta_mirror_absent_lower_bound(const struct meta_mirror *m, const char *topic);
/* NULL if there is none. */
const struct meta_mirror_absent *meta_mirror_absent_find(const struct meta_mirror *m,
                                                         const char *topic);
/* Refuses the name of a topic that another mirror is about to create for a recopy. */
struct meta_verdict meta_mirror_check_name(const struct meta_image *image, struct kb_arena *arena,
                                           const char *name, uint64_t creator_id);
/* The id of the mirror that made the entry, or 0. */
uint64_t meta_mirror_acl_owner(const struct meta_image *image, const struct kw_acl *acl);
bool meta_mirror_reason_valid(const char *reason);

/* ---- mirror_groups.c ---- */

int meta_mirror_apply_group(struct meta_mirror_entry *e, const Kc__MirrorGroupRecord *r);
void meta_mirror_copy_groups(struct meta_mirror_entry *to, const struct meta_mirror_entry *from);
void meta_mirror_release_groups(struct meta_mirror_entry *e);
void meta_mirror_emit_group(const struct meta_mirror *m, struct meta_mirror_group g,
                            meta_emit_fn *emit, void *arg);

/* ---- mirror_records.c: live objects as records, which borrow from them ---- */

/* An id of 0 makes a new mirror. */
Kc__MirrorRecord meta_mirror_record(const struct meta_mirror *m);
/* A record that changes nothing yet. */
Kc__MirrorTopicRecord meta_mirror_topic_record(const struct kb_uuid *topic_id);
void meta_mirror_emit_partition(const struct meta_partition *p,
                                const struct meta_mirrored_partition *state, meta_emit_fn *emit,
                                void *arg);
void meta_mirror_emit_fence(const struct meta_topic *t, uint64_t mirror_id, meta_emit_fn *emit,
                            void *arg);
void meta_mirror_emit_absent(const struct meta_mirror *m, struct meta_mirror_absent absent,
                             meta_emit_fn *emit, void *arg);
/* For snapshots: the mirrors precede all topics, and a copy's records follow its partitions. */
void meta_mirror_emit_section(const struct meta_image *image, enum meta_section section,
                              const struct meta_topic *t, meta_emit_fn *emit, void *arg);

#endif
