#ifndef GROUP_SHARE_PRIVATE_H
#define GROUP_SHARE_PRIVATE_H

#include "coordinator/groups/group.h"
#include "coordinator/groups/share/share.h"

/* A member is its two records. Either may be missing in a prefix of the log, and is then zero. */
struct group_share_member {
    UT_hash_handle hh; /* by id */
    struct kw_str id;
    struct kw_share_group_member_metadata_value metadata; /* topic names are sorted */
    struct kw_share_group_current_member_assignment_value current;
    uint64_t subscription_hash;
    /* Not replicated. */
    uint64_t session_deadline_ms; /* 0: the next tick starts the session */
    uint64_t topics_version;      /* the shard's, when current was last found up to date */
};

/* group.typed */
struct group_share {
    int32_t epoch;
    struct group_share_member *members;
    size_t members_bytes;
    uint64_t deleting_until_ms; /* not replicated */
    uint64_t expires_ms;        /* not replicated; 0 unless a mirror's source has dropped it */
};

/* ---- image.c: only replay calls the functions that change something ---- */

/* NULL unless g is a share group. All three accept NULL. */
struct group_share *group_share_of(const struct group *g);
struct group_share_member *group_share_member(const struct group *g, struct kw_str id);
size_t group_share_member_bytes(const struct group_share_member *m);
uint64_t group_share_hash(const struct kw_str *names, int32_t count);
/* The following functions find an object or create it. Values are copied. */
struct group *group_share_add(struct group_shard *s, struct kw_str id);
void group_share_set_metadata(struct group *g, struct kw_str member_id,
                              const struct kw_share_group_member_metadata_value *v);
void group_share_set_current(struct group *g, struct kw_str member_id,
                             const struct kw_share_group_current_member_assignment_value *v);
void group_share_remove_member(struct group *g, struct group_share_member *m);
void group_share_release(struct group *g);

/* ---- records.c ---- */

enum { GROUP_SHARE_KEY_MEMBER = 10, GROUP_SHARE_KEY_GROUP = 11, GROUP_SHARE_KEY_CURRENT = 14 };

int group_share_apply(struct group_shard *s, const struct group_key *key, struct kw_reader *value,
                      struct kb_arena *scratch);
void group_share_record_epoch(struct group *g, int32_t epoch, struct coord_effects *fx);
void group_share_record_deletion(struct group *g, struct coord_effects *fx);
/* v is NULL for a tombstone. */
void group_share_record_metadata(struct group *g, struct kw_str member_id,
                                 const struct kw_share_group_member_metadata_value *v,
                                 struct coord_effects *fx);
void group_share_record_current(struct group *g, struct kw_str member_id,
                                const struct kw_share_group_current_member_assignment_value *v,
                                struct coord_effects *fx);

/* ---- assignor.c ---- */

/* Set the partitions of m->current, in the arena. m need not be among the group's members, and
 * replaces the one with its id. share may be NULL. 0 or -KB_ENOMEM. */
int group_share_assign(const struct group_shard *s, const struct group_share *share,
                       struct group_share_member *m, struct kb_arena *arena);

/* ---- heartbeat.c ---- */

void group_share_timers(struct group *g, struct coord_now now, struct coord_effects *fx);
/* Check the limits for so many more bytes. If *g is NULL, add the group; its first record must
 * follow. */
enum kw_error group_share_reserve(struct group_shard *s, struct kw_str group_id, size_t bytes,
                                  struct group **g, struct coord_effects *fx);

#endif
