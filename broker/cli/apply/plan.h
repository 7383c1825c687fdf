#ifndef CLI_APPLY_PLAN_H
#define CLI_APPLY_PLAN_H

/* The changes that make a cluster match a file. Nothing here sends or prints. */

#include "broker/cli/apply/state.h"

/* In the order in which they are made. See README.md. */
enum apply_step {
    APPLY_CONFLICT, /* a difference that apply cannot resolve */
    APPLY_ADD_DENY,
    APPLY_ADD_ALLOW,
    APPLY_CREATE_TOPIC,
    APPLY_ALTER_CONFIGS,
    APPLY_ADD_PARTITIONS,
    APPLY_ALTER_QUOTAS,
    APPLY_DELETE_TOPIC,
    APPLY_DELETE_USER,
    APPLY_REMOVE_ALLOW,
    APPLY_REMOVE_DENY,
    APPLY_SET_PASSWORD,
    APPLY_STEPS,
};

struct apply_edit {
    const char *key, *from, *to; /* a value is NULL if the key is not set */
};

struct apply_change {
    const struct apply_item *item;    /* the file's, or the cluster's for an ACL that is removed */
    const struct apply_item *present; /* the cluster's, or NULL */
    const struct apply_item *source;  /* the file's item that causes it */
    struct apply_edit *edits;
    size_t edits_count;
    const char *note; /* for people, or NULL */
    const char *loss; /* why it needs --accept-loss, or NULL */
};

struct apply_changes {
    struct apply_change *items; /* sorted by name, except for conflicts */
    size_t count, capacity;
};

struct apply_plan {
    const struct apply_state *wanted; /* borrowed */
    /* The cluster's state; its arena also has the edits and notes. */
    struct apply_state present;
    struct apply_changes steps[APPLY_STEPS];
    bool prunes;                   /* set it before comparing */
    struct apply_changes unlisted; /* the removals that only pruning would make */
    struct apply_changes
        strays;     /* topics and users under `owns` that no file lists; `note` has the kind */
    size_t unowned; /* the number of ACLs that the files neither list nor own */
    size_t drift;   /* the number of changes, without the unchecked passwords */
};

/* Then fill and sort p->present, and compare. */
void apply_plan_init(struct apply_plan *p, const struct apply_state *wanted);
void apply_plan_compare(struct apply_plan *p);
void apply_plan_release(struct apply_plan *p);
/* The change of this name, or NULL. */
struct apply_change *apply_plan_find(const struct apply_plan *p, enum apply_step step,
                                     struct kw_str name);
/* Whether the change writes a password that may be the same as before. */
bool apply_is_unchecked(enum apply_step step, const struct apply_change *c);
/* Whether an ACL of the cluster is still there afterwards. */
bool apply_plan_keeps(const struct apply_plan *p, const struct apply_item *acl);

/* ---- lockout.c ---- */

/* Who runs the command. Only Kvorum says so. */
struct apply_caller {
    const char *principal, *host; /* NULL: unknown */
    const char *roles;            /* as in proto/kafka/roles.h, or NULL */
    bool open;                    /* allow.everyone.if.no.acl.found may be true */
};

struct apply_lockout {
    /* The change after which the caller, unless a super user, may be unable to manage ACLs. */
    const struct apply_change *cause;
    /* The caller's new right, if any other ACL before it would lock the caller out. */
    const struct kw_acl *first;
};
/* For a caller that has Alter on the cluster now. Both members may be NULL. */
struct apply_lockout apply_plan_lockout(const struct apply_plan *p,
                                        const struct apply_caller *caller);

#endif
