#ifndef FEATURES_MIRROR_ACL_SCOPE_H
#define FEATURES_MIRROR_ACL_SCOPE_H

/* ACLs of the source that reach beyond a mirror's selection. The survey has been classified. m is
 * NULL for a mirror that does not exist yet. */

#include "broker/features/mirror/sync_survey.h"

/* Grown with NODE_PUSH. The texts are borrowed. */
struct sync_acls {
    struct kw_acl *items;
    size_t count;
};
int sync_acl_order(const void *left, const void *right);
/* NAME for the principal User:NAME, and otherwise null. */
struct kw_str sync_acl_user(const struct kw_acl *acl);

/* The mirror has a filter, or this cluster had topics of its own before it. Otherwise one cluster
 * replaces the other, and no ACL reaches too far. */
bool sync_is_partial(const struct sync_survey *s, const struct meta_image *image,
                     const struct meta_mirror *m);
bool sync_filters_groups(const struct sync_survey *s);
/* Of a partial mirror. */
bool sync_acl_is_wide(const struct sync_survey *s, const struct kw_acl *acl);
/* Replaces each wide entry by one for each selected resource that it covers. The result is sorted,
 * in t->scratch and valid until the image changes. With sync_filters_groups, the groups must have
 * been listed. False: they are too many, and the list is unchanged. */
bool sync_narrow_acls(struct node_task *t, const struct sync_survey *s, const struct meta_mirror *m,
                      struct sync_acls *list);
#define SYNC_TOO_MANY_ACLS                                                                         \
    "the ACLs are too many once they are narrowed to the selection. Select less, or use "          \
    "--wide-acls"

/* Whether the entry applies to a topic that m copies and is not promoting. `narrowed` limits the
 * topics, and may be NULL. */
bool sync_acl_covers_copy(const struct meta_image *image, const struct meta_mirror *m,
                          const struct kw_acl *acl, const struct kb_regex *narrowed);

/* Such as "Deny User:* Write topic:orders", with long names cut short. NULL if the arena refuses.
 */
char *sync_acl_text(struct kb_arena *arena, const struct kw_acl *acl);

#endif
