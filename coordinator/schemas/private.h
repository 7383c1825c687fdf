#ifndef REG_PRIVATE_H
#define REG_PRIVATE_H

#include <uthash.h>

#include "proto/cluster/guid.h"
#include "coordinator/schemas/shard.h"
#include "proto/base/assert.h"
#include "proto/base/map.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"
#include "proto/cluster/unpack.h"

/* Registries spell the same key differently, and compaction keeps a value for each spelling. So
 * every value remembers its keys, and its deletion writes a tombstone for each. */
struct reg_key {
    struct reg_key *next;
    char text[];
};

struct reg_version {
    /* The version owns all that `schema` points to, except that the versions of a shard share equal
     * texts. */
    Kvorum__RegistrySchema schema;
    uint64_t text_hash;
    size_t text_bytes;
    struct kb_uuid guid; /* a cache, which reads fill */
    bool has_guid;
    struct reg_key *keys;
};

/* Ordered by subject and version. Does not own them. */
struct reg_list {
    struct reg_version **items;
    size_t count;
    size_t capacity;
};

enum reg_setting_kind { REG_CONFIG, REG_MODE, REG_SETTING_KINDS };
struct reg_setting {
    char *value;      /* NULL: not set */
    bool has_ignored; /* members of a config */
    struct reg_key *keys;
};

/* A subject exists while it has a version or a setting. */
struct reg_subject {
    char *name; /* NULL for the global settings */
    struct reg_setting settings[REG_SETTING_KINDS];
    int64_t changed_at;
    UT_hash_handle hh;
};

struct reg_shard {
    struct reg_list all;
    /* Each maps a number to a struct reg_list that is not empty. */
    struct kb_map by_id, by_text, by_reference;
    struct reg_subject *subjects;
    struct reg_subject global;
    struct reg_stats stats;
};

/* ---- state.c. A list that is returned is a view, valid until the next replay. ---- */

/* The position of the first version that is not before this one. */
size_t reg_list_position(struct reg_list list, const char *subject, int64_t version);
struct reg_list reg_list_of_subject(struct reg_list list, const char *subject);
struct reg_list reg_with_id(const struct reg_shard *s, int32_t id);
/* The versions whose text has the same hash as that of v. */
struct reg_list reg_with_text(const struct reg_shard *s, const struct reg_version *v);
struct reg_list reg_referrers(const struct reg_shard *s, const char *subject, int32_t version);
/* version may be KC_REGISTRY_LATEST. NULL if there is none. */
struct reg_version *reg_version_find(const struct reg_shard *s, const char *subject,
                                     int32_t version, bool also_deleted);

/* A deep copy. */
struct reg_version *reg_version_new(const Kvorum__RegistrySchema *schema);
/* One that is in no shard. Accepts NULL; returns NULL. */
struct reg_version *reg_version_free(struct reg_version *v);
size_t reg_contents_bytes(const Kvorum__RegistrySchema *schema);
bool reg_contents_equal(const Kvorum__RegistrySchema *a, const Kvorum__RegistrySchema *b);
/* The memory that a version uses, without its text. */
size_t reg_version_memory(const struct reg_version *v);
/* Another version whose text equals that of v, or NULL. */
struct reg_version *reg_text_sharer(const struct reg_shard *s, const struct reg_version *v);
/* Takes v, and replaces the version with its number. */
void reg_version_put(struct reg_shard *s, struct reg_version *v, struct kb_view key);
void reg_version_remove(struct reg_shard *s, struct reg_version *v);

/* In these, a NULL subject means the global settings. */
const struct reg_setting *reg_setting_get(const struct reg_shard *s, const char *subject,
                                          enum reg_setting_kind kind);
/* value is copied; NULL deletes the setting. */
void reg_setting_put(struct reg_shard *s, const char *subject, enum reg_setting_kind kind,
                     const char *value, struct kb_view key);
/* Call it after each change of the subject. */
void reg_subject_changed(struct reg_shard *s, const char *subject, int64_t offset);
int64_t reg_changed_at(const struct reg_shard *s, const char *subject);

/* ---- records.c ---- */

bool reg_is_in_context(const char *subject);
bool reg_is_utf8(const char *text);
/* The schema as a replay would store it, and the size of its record. NULL if it has no record. */
struct reg_version *reg_version_as_stored(const Kvorum__RegistrySchema *schema, size_t *ret_bytes);
/* A new string: `stored`, which may be NULL, with the members of `changes`. NULL if those are no
 * JSON object. */
char *reg_config_merge(const char *stored, const char *changes);
/* The names of the members that have no effect, in a new string. NULL if there are none. */
char *reg_config_ignored(const char *config);
void reg_write_version(struct coord_effects *fx, const Kvorum__RegistrySchema *schema);
void reg_write_setting(struct coord_effects *fx, const char *subject, enum reg_setting_kind kind,
                       const char *value);
void reg_write_subject_deletion(struct coord_effects *fx, const char *subject, int32_t version);
void reg_write_highest_id(struct coord_effects *fx, int32_t id);
void reg_write_tombstones(struct coord_effects *fx, const struct reg_key *keys);

/* ---- find.c ---- */

void reg_find(const struct reg_shard *s, const struct reg_command *c);
void reg_survey(const struct reg_shard *s, const struct reg_command *c);
/* Sets the response's code and message. Returns false. */
bool reg_refuse(const struct reg_command *c, enum kc_registry_code code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* These three refuse the request if they return false or NULL. */
bool reg_authorize(const struct reg_command *c, enum kw_acl_operation operation,
                   const char *subject);
bool reg_authorize_read(const struct reg_shard *s, const struct reg_command *c, const char *subject,
                        int32_t version);
const struct reg_version *reg_need_version(const struct reg_shard *s, const struct reg_command *c,
                                           const char *subject, int32_t version, bool also_deleted);
void reg_respond_schema(const struct reg_command *c, const Kvorum__RegistrySchema *schema,
                        bool with_text);
void reg_respond_settings(const struct reg_shard *s, const struct reg_command *c,
                          const char *subject);

#endif
