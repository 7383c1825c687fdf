#ifndef META_EXTENSION_H
#define META_EXTENSION_H

/* How an optional feature joins the metadata. Every hook may be NULL. A hook changes only its
 * feature's members of the image and of topics, and depends only on its arguments (rule 6.4). */

#include "coordinator/metadata/admin_private.h"

struct meta_replay {
    struct meta_image *image;
    uint64_t index;
    const Kc__Record *record;
    bool snapshot;
    struct meta_delta *delta; /* may be NULL */
};
enum meta_section { META_BEFORE_TOPICS, META_IN_TOPIC, META_AFTER_TOPICS };

struct meta_extension {
    /* Gets the records that the core does not know, and those of ACLs before the core does. Returns
     * -KB_EUNSUPPORTED for another's record. After any error, nothing has changed. */
    int (*apply)(const struct meta_replay *r);
    /* The core has accepted a record that creates, configures or deletes t. A topic that is being
     * restored is still in the trash, and has no partitions yet. */
    void (*topic_changed)(const struct meta_replay *r, struct meta_topic *t);
    /* A quorum recovery may have lost the newest records. */
    void (*recover)(struct meta_image *image);
    /* Writes its records of a snapshot. t is NULL except for META_IN_TOPIC. */
    void (*emit)(const struct meta_image *image, enum meta_section section,
                 const struct meta_topic *t, meta_emit_fn *emit, void *arg);
    /* Deep copies, which overwrite the members of `to` without freeing them. */
    void (*copy)(struct meta_image *to, const struct meta_image *from);
    void (*copy_topic)(struct meta_topic *to, const struct meta_topic *from);
    void (*release)(struct meta_image *image);
    void (*release_topic)(struct meta_topic *t);

    /* These two may refuse a request: a new topic's name, or all configs that a topic would have.
     */
    struct meta_verdict (*check_name)(const struct meta_image *image, struct kb_arena *arena,
                                      const char *name, uint64_t creator_id);
    struct meta_verdict (*check_configs)(const struct meta_controller *c, struct kb_arena *arena,
                                         const char *name, const struct meta_configs *configs);
    /* The id under which it has made the entry, or 0. */
    uint64_t (*acl_owner)(const struct meta_image *image, const struct kw_acl *acl);
    /* When the thing that the record would change was last changed (rule 6.12), or 0. */
    uint64_t (*changed_index)(const struct meta_image *image, const Kc__Record *record);
};

/* Ends with NULL. A program that links only the core defines an empty list. */
extern const struct meta_extension *const meta_extensions[];

/* Runs a statement for each extension *e that has the hook, in the list's order. */
#define META_EACH_EXTENSION(hook)                                                                  \
    for (const struct meta_extension *const *e = meta_extensions; *e != NULL; e++)                 \
        if ((*e)->hook != NULL)

/* Each calls the hook of its name, and asserts the contract. The first result or refusal counts. */
int meta_extensions_apply(const struct meta_replay *r);
void meta_extensions_topic_changed(const struct meta_replay *r, struct meta_topic *t);
void meta_extensions_recover(struct meta_image *image);
void meta_extensions_emit(const struct meta_image *image, enum meta_section section,
                          const struct meta_topic *t, meta_emit_fn *emit, void *arg);
struct meta_verdict meta_extensions_check_configs(const struct meta_controller *c,
                                                  struct kb_arena *arena, const char *name,
                                                  const struct meta_configs *configs);
uint64_t meta_extensions_acl_owner(const struct meta_image *image, const struct kw_acl *acl);

#endif
