#ifndef CLI_APPLY_STATE_H
#define CLI_APPLY_STATE_H

/* Topics, users, quotas and ACLs, as a file wants them or as a cluster has them. */

#include "broker/cli/cmd/access/user.h"
#include "proto/kafka/acl.h"

/* The kinds before APPLY_PRINCIPALS are a file's sections. A file owns the ACLs of its principals,
 * and with --prune those of its resources and of the patterns under `owns`. */
enum apply_kind {
    APPLY_TOPICS,
    APPLY_USERS,
    APPLY_QUOTAS,
    APPLY_ACLS,
    APPLY_PRINCIPALS,
    APPLY_RESOURCES,
    APPLY_OWNED, /* a file's patterns under `owns`, in `acl`; in a cluster, the names of all topics
                  */
    APPLY_KINDS
};
extern const char *const apply_sections[APPLY_PRINCIPALS + 1]; /* up to a NULL */

/* The parts of a quota's entity: their keys in a file, and their types in a request. */
enum { APPLY_USER, APPLY_CLIENT, APPLY_IP, APPLY_PARTS };
extern const char *const apply_part_keys[APPLY_PARTS], *const apply_part_types[APPLY_PARTS];

/* A config or a quota. */
struct apply_setting {
    const char *key;
    const char *value; /* NULL: the broker hides it */
};

/* How a cluster's user compares with the file's password. */
enum apply_password { APPLY_PASSWORD_UNCHECKED, APPLY_PASSWORD_SAME, APPLY_PASSWORD_DIFFERS };

struct apply_item {
    const char *name;  /* unique within its kind */
    const char *path;  /* of its file, or "" */
    const char *doubt; /* why a file's rule probably matches nothing, or NULL */
    unsigned line;     /* in the file, or 0 */
    bool deleted;      /* for a principal: it is to have no ACLs */
    bool optional;     /* a file's ACL that has no effect, and is neither added nor removed */
    struct apply_setting *settings;
    size_t settings_count;
    union {
        struct {
            int32_t partitions, factor; /* -1: the file does not say */
            struct kb_uuid id;
            bool compacted; /* only in a cluster; also by the brokers' default */
        } topic;
        struct {
            const char *password_file, *password; /* may be NULL */
            int32_t iterations;
            int8_t mechanisms[CLI_SCRAM_MECHANISMS]; /* 0: none */
            enum apply_password compared;
        } user;
        const char *entity[APPLY_PARTS]; /* NULL: no such part. "*": the default */
        struct kw_acl acl;               /* the ACL's strings end with a NUL */
    };
};

struct apply_list {
    struct apply_item *items;
    size_t count, capacity;
};

struct apply_state {
    struct apply_list lists[APPLY_KINDS];
    struct kb_arena arena; /* has all texts and settings */
    const char *path;      /* which new items get; borrowed */
    size_t acl_bytes;      /* of the names in the ACLs that files have added */
    bool hides_acls;       /* a cluster that may have ACLs, which the caller cannot list */
};

void apply_state_init(struct apply_state *s);
void apply_state_release(struct apply_state *s);
/* The apply_add functions copy the texts. The result is valid until the next item of its kind is
 * added. */
struct apply_item *apply_add(struct apply_state *s, enum apply_kind kind, struct kw_str name,
                             unsigned line);
struct apply_item *apply_add_quota(struct apply_state *s, const struct kw_str entity[APPLY_PARTS],
                                   unsigned line);
struct apply_item *apply_add_acl(struct apply_state *s, struct kw_acl acl, unsigned line);
/* Only the resource, pattern and name count. The resource KW_ACL_ANY stands for all. */
void apply_add_owned(struct apply_state *s, struct kw_acl pattern, unsigned line);
/* The pattern under `owns` that covers every name which this one matches, or NULL. */
const struct apply_item *apply_find_owner(const struct apply_state *s, const struct kw_acl *acl);
/* Orders the items by name, path and line, and their settings by key. Repeated ACLs and resources
 * are dropped. The ACLs that differ only in their operation become neighbours. */
void apply_state_sort(struct apply_state *s);
/* In a sorted state. NULL if there is none. */
const struct apply_item *apply_find(const struct apply_state *s, enum apply_kind kind,
                                    const char *name);
const struct apply_setting *apply_find_setting(const struct apply_item *item, const char *key);

/* Whether neither command touches this topic, or this config. */
bool apply_is_internal(const char *topic);
bool apply_is_throttle(const char *key);

/* A name of kw_acl_*_name as a file spells it: "describe-configs". */
const char *apply_acl_word(struct kb_arena *arena, const char *name);
/* "topic:orders", "group:shop-*" or "cluster". */
const char *apply_acl_resource(struct kb_arena *arena, const struct kw_acl *acl);
/* Whether that text would be taken for a prefix, but is none. */
bool apply_acl_needs_exact(const struct kw_acl *acl);
/* The name of the ACL's resource pattern among APPLY_RESOURCES. */
struct kw_str apply_resource_key(struct kb_arena *arena, const struct kw_acl *acl);

/* As with kb_new, the process ends if memory runs out. The copy of null text is NULL. */
void *apply_allocated(void *memory);
const char *apply_copy(struct kb_arena *arena, struct kw_str text);
#define APPLY_ARRAY(arena, type, count)                                                            \
    ((type *)apply_allocated(kb_arena_new_array((arena), type, (size_t)(count) + 1)))
#define APPLY_TEXT(arena, ...)                                                                     \
    ((const char *)apply_allocated(kb_arena_printf((arena), __VA_ARGS__)))

#endif
