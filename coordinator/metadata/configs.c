/* AlterConfigs and IncrementalAlterConfigs, for topics, brokers and groups. */
#include <stdlib.h>
#include <string.h>

#include "coordinator/metadata/config/config_rules_private.h"
#include "coordinator/metadata/copy.h"
#include "coordinator/metadata/policy.h"
#include "proto/base/assert.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/cluster/unpack.h"

enum { OP_SET = 0, OP_DELETE = 1, OP_APPEND = 2, OP_SUBTRACT = 3 };

void meta_emit_config(struct meta_result *result, int32_t type, const char *resource,
                      const char *name, const char *value)
{
    Kc__ConfigRecord config = KC__CONFIG_RECORD__INIT;
    config.has_resource_type = 1;
    config.resource_type = type;
    config.resource_name = kc_str(resource);
    config.name = kc_str(name);
    config.value = kc_str(value);
    Kc__Record record = KC__RECORD__INIT;
    record.kind_case = KC__RECORD__KIND_CONFIG;
    record.config = &config;
    meta_records_add(&result->records, &record);
}

bool meta_configs_differ(const struct meta_configs *a, const struct meta_configs *b,
                         const char *name)
{
    const char *x = meta_configs_get(a, name);
    const char *y = meta_configs_get(b, name);
    return x != NULL && y != NULL ? strcmp(x, y) != 0 : x != y;
}

/* ---- one resource -------------------------------------------------------------------------------
 */

/* Configs of a resource as they will be. */
struct alteration {
    struct meta_config_target target;
    struct kw_str resource;
    struct meta_configs next;
    bool *consequential; /* set when partitions are concerned: see emit_consequences */
};

/* ---- lists --------------------------------------------------------------------------------------
 */

/* Words of `list` without those of `minus`, then those of `plus` that are not there. */
static char *list_combine(struct kb_arena *arena, const char *list, const char *minus,
                          const char *plus)
{
    struct kb_buf out = {0};
    struct meta_names seen = {0};
    const char *sources[3] = {minus, list, plus}; /* the first only marks its words as seen */
    kb_buf_append(&out, "", 1);
    for (int i = 0; i < 3; i++) {
        const char *at = sources[i];
        while (*at != '\0') {
            size_t length = strcspn(at, ",");
            bool is_new = meta_names_add(&seen, (struct kw_str){at, (int32_t)length});
            if (is_new && i > 0 && length > 0) {
                out.size--;
                if (out.size > 0)
                    kb_buf_append(&out, ",", 1);
                kb_buf_append(&out, at, length);
                kb_buf_append(&out, "", 1);
            }
            at += length;
            at += *at == ',';
        }
    }
    char *text = kb_arena_strndup(arena, (const char *)out.data, out.size - 1);
    kb_buf_release(&out);
    meta_names_release(&seen);
    return text;
}

/* What APPEND and SUBTRACT start from: the value that counts. */
static const char *current_value(const struct alteration *a, const struct meta_key *k,
                                 const char *name)
{
    const struct meta_controller *c = a->target.c;
    const char *value = meta_configs_get(&a->next, name);
    int key = meta_topic_key_find(k->info.name);
    if (value != NULL)
        return value;
    if (key < 0)
        return k->info.default_value;
    return meta_topic_value(c->image, NULL, &c->config.statics, (enum meta_topic_key)key, NULL);
}

static struct meta_verdict apply_op(struct alteration *a, int8_t op, const char *name,
                                    const char *value)
{
    struct kb_arena *arena = a->target.arena;
    const struct meta_key *k = name != NULL ? meta_key_find(a->target.type, name) : NULL;
    if (op == OP_DELETE) {
        if (name != NULL) /* what is not set is gone already, whatever its name */
            meta_configs_set(&a->next, name, NULL);
        return meta_fine();
    }
    struct meta_verdict v = meta_config_check_one(&a->target, name, &value);
    if (k != NULL && value != NULL && (op == OP_APPEND || op == OP_SUBTRACT)) {
        if (k->info.type != META_TYPE_LIST)
            return meta_refuse(arena, KW_INVALID_CONFIG,
                               "Can't %s to key %s because its type is not LIST.",
                               op == OP_APPEND ? "APPEND" : "SUBTRACT", name);
        const char *current = current_value(a, k, name);
        value = op == OP_APPEND ? list_combine(arena, current, "", value)
                                : list_combine(arena, current, value, "");
        v = meta_config_check_one(&a->target, name, &value);
    } else if (op != OP_SET && k != NULL) {
        return meta_refuse(arena, KW_INVALID_REQUEST, "unknown config operation %d", op);
    }
    if (v.error == KW_NONE)
        meta_configs_set(&a->next, name, value);
    return v;
}

/* ---- records ------------------------------------------------------------------------------------
 */

static void emit_difference(const struct alteration *a, struct meta_result *result,
                            const char *name, const char *value)
{
    const struct meta_config_target *t = &a->target;
    const struct meta_key *k = meta_key_find(t->type, name);
    int key = k != NULL ? meta_topic_key_find(k->info.name) : -1;
    *a->consequential |= key == META_MIN_INSYNC_REPLICAS || key == META_FLUSH_MESSAGES;
    meta_emit_config(result, (int32_t)t->type, t->name, name, value);
    if (k != NULL && value != NULL && !meta_key_has_effect(k))
        meta_note(result, "event=config_without_effect key=%s", name);
    if (key == META_UNCLEAN_LEADER_ELECTION && value != NULL && strcmp(value, "true") == 0)
        meta_note(result, "event=unclean_election_enabled topic=%s possible_loss=true",
                  t->type == META_RESOURCE_TOPIC ? t->name : "*");
}

static void emit_differences(const struct alteration *a, struct meta_result *result)
{
    static const struct meta_configs none;
    const struct meta_configs *old = a->target.old != NULL ? a->target.old : &none;
    for (size_t i = 0; i < old->count; i++) {
        if (meta_configs_get(&a->next, old->entries[i].name) == NULL)
            emit_difference(a, result, old->entries[i].name, NULL);
    }
    for (size_t i = 0; i < a->next.count; i++) {
        const struct meta_config_entry *e = &a->next.entries[i];
        const char *before = meta_configs_get(old, e->name);
        if (before == NULL || strcmp(before, e->value) != 0)
            emit_difference(a, result, e->name, e->value);
    }
}

static struct meta_verdict check_mirrored(const struct alteration *a)
{
    const struct meta_topic *t = a->target.type == META_RESOURCE_TOPIC
                                     ? meta_image_topic(a->target.c->image, a->target.name)
                                     : NULL;
    if (meta_topic_is_from_backup(t))
        return meta_fine();
    for (int key = 0; t != NULL && meta_topic_is_copying(t) && key < META_TOPIC_KEY_COUNT_; key++) {
        const char *name = meta_topic_key_info((enum meta_topic_key)key)->name;
        if (meta_mirror_copies_config((enum meta_topic_key)key) &&
            meta_configs_differ(&t->configs, &a->next, name))
            return meta_refuse(a->target.arena, KW_POLICY_VIOLATION,
                               "Mirror %s copies %s of topic %s. Change it at the source, or "
                               "promote the mirror first.",
                               t->mirrored->mirror_name, name, t->name);
    }
    return meta_fine();
}

/* Removing the key counts too, because the brokers' defaults may differ from the controller's. */
static struct meta_verdict check_cleanup(const struct alteration *a)
{
    static const char key[] = "cleanup.policy";
    const struct meta_image *image = a->target.c->image;
    const struct meta_topic *t = a->target.type == META_RESOURCE_TOPIC
                                     ? meta_image_topic(image, a->target.name)
                                     : NULL;
    const char *value = meta_configs_get(&a->next, key);
    if (t == NULL || !meta_configs_differ(&t->configs, &a->next, key) ||
        (value != NULL && strcmp(value, "compact") == 0))
        return meta_fine();
    struct meta_permit permit = meta_topic_permits(image, t, META_OP_SET_CLEANUP);
    return permit.error != KW_NONE ? meta_refuse(a->target.arena, permit.error, "%s", permit.text)
                                   : meta_fine();
}

/* Kafka always has min.insync.replicas as a dynamic default, and refuses to remove it. That also
 * stops a program that names one key from erasing all other defaults. Here the key may be unset,
 * so a request without it passes if it removes nothing. */
static struct meta_verdict check_replaced_defaults(const struct alteration *a)
{
    const struct meta_configs *old = a->target.old;
    if (a->target.type != META_RESOURCE_BROKER || a->resource.size > 0 || old == NULL ||
        meta_configs_get(&a->next, "min.insync.replicas") != NULL)
        return meta_fine();
    for (size_t i = 0; i < old->count; i++) {
        if (meta_configs_get(&a->next, old->entries[i].name) == NULL)
            return meta_refuse(a->target.arena, KW_INVALID_CONFIG,
                               "AlterConfigs replaces all cluster defaults, so this request would "
                               "remove %s. Use IncrementalAlterConfigs, or include "
                               "min.insync.replicas to replace them all.",
                               old->entries[i].name);
    }
    return meta_fine();
}

static struct meta_verdict finish(struct alteration *a, bool validate_only,
                                  struct meta_result *result)
{
    struct meta_verdict v = check_mirrored(a);
    if (v.error == KW_NONE)
        v = check_cleanup(a);
    if (v.error == KW_NONE)
        v = meta_config_check_all(&a->target, &a->next);
    if (v.error != KW_NONE)
        return v;
    if (meta_records_bytes(&result->records) > META_PLAN_BYTES_MAX)
        return meta_refuse(a->target.arena, KW_POLICY_VIOLATION,
                           "the request is too large; send several");
    if (!validate_only)
        emit_differences(a, result);
    return meta_fine();
}

/* What the new values mean for partitions, in the same batch: a minimum that the ISR now meets
 * clears the ELR (rules 3.2, 4.3; below it the high watermark goes on standing still, and the
 * members keep all that counts); a topic turned strong is not yet known to have synced (4.4). */
static void emit_consequences(struct meta_controller *c, struct meta_result *result)
{
    struct meta_plan plan = meta_plan_make(c, 0, result);
    size_t count = result->records.count;
    struct meta_image *next = meta_image_clone(c->image);
    for (size_t i = 0; i < count; i++) {
        int r = meta_image_apply(next, next->last_index + 1, next->last_term,
                                 meta_records_at(&result->records, i), NULL);
        KB_ASSERT(r == 0);
    }
    for (size_t i = 0; i < c->image->topics_count; i++) {
        const struct meta_topic *t = c->image->topics[i];
        bool was_strong = meta_topic_strong(c->image, t);
        bool strong = meta_topic_strong(next, next->topics[i]);
        for (size_t k = 0; k < t->partitions_count; k++) {
            const struct meta_partition *p = t->partitions[k];
            struct meta_change ch;
            meta_change_begin(&ch, p);
            if (p->isr_count >= (size_t)meta_min_isr(next, next->topics[i]->partitions[k]))
                ch.elr_count = 0;
            if (was_strong != strong && p->unsynced != strong) {
                ch.unsynced = strong;
                ch.touched = true;
            }
            (void)meta_change_emit(&ch, &plan);
        }
    }
    (void)meta_image_free(next);
}

/* ---- requests -----------------------------------------------------------------------------------
 */

/* Either request in a common form. */
struct item {
    struct kw_str name;
    struct kw_str value;
    int8_t op;
};
struct resource {
    int8_t type;
    struct kw_str name;
    struct item *items;
    size_t count;
    struct meta_verdict verdict;
};
struct request {
    struct meta_controller *c;
    struct kb_arena *arena;
    struct resource *resources;
    size_t count;
    bool replace; /* AlterConfigs: what is not named goes back to its default */
    bool validate_only;
};

static struct meta_verdict alter(struct alteration *a, bool replace, const struct item *items,
                                 size_t count, bool validate_only, struct meta_result *result)
{
    struct meta_names seen = {0};
    struct meta_verdict v = meta_config_target_find(&a->target, a->resource);
    if (!replace && a->target.old != NULL)
        meta_configs_copy(&a->next, a->target.old);
    for (size_t i = 0; i < count && v.error == KW_NONE; i++) {
        const char *name = meta_text(a->target.arena, items[i].name);
        const char *value = meta_text(a->target.arena, items[i].value);
        if (!meta_names_add(&seen, items[i].name))
            v = meta_refuse(a->target.arena, KW_INVALID_REQUEST,
                            "Error due to duplicate config keys");
        else
            v = apply_op(a, items[i].op, name, value);
    }
    if (v.error == KW_NONE && replace)
        v = check_replaced_defaults(a);
    if (v.error == KW_NONE)
        v = finish(a, validate_only, result);
    meta_configs_release(&a->next);
    meta_names_release(&seen);
    return v;
}

/* A resource may be named once per request: names with the type before them. */
static enum meta_mention *resource_mentions(const struct request *q)
{
    struct kw_str *keys = kb_arena_new_array(q->arena, struct kw_str, q->count);
    for (size_t i = 0; keys != NULL && i < q->count; i++) {
        const struct resource *r = &q->resources[i];
        char *key = kb_arena_alloc(q->arena, (size_t)r->name.size + 1);
        if (key == NULL)
            return NULL;
        key[0] = (char)r->type;
        if (r->name.size > 0)
            memcpy(key + 1, r->name.data, (size_t)r->name.size);
        keys[i] = (struct kw_str){key, r->name.size + 1};
    }
    return keys != NULL ? meta_mentions(q->arena, keys, q->count) : NULL;
}

/* All of it is one batch (6.5), or nothing: half of the consequences would be wrong. */
static void refuse_too_large(struct request *q, struct meta_result *result)
{
    enum { FRAME_BYTES = 16 }; /* around a record in its batch, at most */
    size_t bytes = meta_records_bytes(&result->records) + result->records.count * FRAME_BYTES;
    if (bytes <= META_BATCH_BYTES_MAX)
        return;
    meta_result_clear(result);
    for (size_t i = 0; i < q->count; i++) {
        struct resource *r = &q->resources[i];
        if (r->verdict.error == KW_NONE)
            r->verdict = meta_refuse(q->arena, KW_POLICY_VIOLATION,
                                     "this change affects too many partitions at once; set the "
                                     "config for a few topics at a time");
    }
}

static void run(struct request *q, struct meta_result *result)
{
    const enum meta_mention *mentions = resource_mentions(q);
    bool consequential = false;
    for (size_t i = 0; i < q->count && !q->arena->failed; i++) {
        struct resource *r = &q->resources[i];
        struct alteration a = {.target = {q->c, q->arena, (enum meta_resource)r->type},
                               .resource = r->name,
                               .consequential = &consequential};
        r->verdict = mentions[i] == META_MENTION_ONCE
                         ? alter(&a, q->replace, r->items, r->count, q->validate_only, result)
                         : meta_refuse(q->arena, KW_INVALID_REQUEST,
                                       "the request names this resource twice");
    }
    if (consequential) {
        emit_consequences(q->c, result);
        refuse_too_large(q, result);
    }
}

/* Room for count resources; -KB_ENOMEM when the arena refuses. */
static int request_begin(struct request *q, int32_t count)
{
    q->count = count > 0 ? (size_t)count : 0;
    q->resources = kb_arena_new_array(q->arena, struct resource, q->count);
    return q->resources != NULL ? 0 : -KB_ENOMEM;
}

static struct item *resource_begin(struct request *q, size_t i, int8_t type, struct kw_str name,
                                   int32_t count)
{
    struct resource *r = &q->resources[i];
    r->type = type;
    r->name = name;
    r->count = count > 0 ? (size_t)count : 0;
    r->items = kb_arena_new_array(q->arena, struct item, r->count);
    return r->items;
}

int meta_controller_alter_configs(struct meta_controller *c,
                                  const struct kw_alter_configs_request *req,
                                  struct kb_arena *arena, struct meta_result *result,
                                  struct kw_alter_configs_response *ret)
{
    struct request q = {
        .c = c, .arena = arena, .replace = true, .validate_only = req->validate_only};
    if (request_begin(&q, req->resources_count) < 0)
        return -KB_ENOMEM;
    for (size_t i = 0; i < q.count; i++) {
        const struct kw_alter_configs_request_resource *r = &req->resources[i];
        struct item *items = resource_begin(&q, i, r->resource_type, r->resource_name,
                                            r->configs_count);
        for (size_t k = 0; items != NULL && k < q.resources[i].count; k++)
            items[k] = (struct item){r->configs[k].name, r->configs[k].value, OP_SET};
    }
    run(&q, result);
    kw_alter_configs_response_init(ret);
    ret->responses = kb_arena_new_array(arena, struct kw_alter_configs_response_topic, q.count);
    if (ret->responses == NULL)
        return -KB_ENOMEM;
    ret->responses_count = (int32_t)q.count;
    for (size_t i = 0; i < q.count; i++)
        ret->responses[i] = (struct kw_alter_configs_response_topic){
            .error_code = q.resources[i].verdict.error,
            .error_message = q.resources[i].verdict.message,
            .resource_type = q.resources[i].type,
            .resource_name = q.resources[i].name};
    return 0;
}

int meta_controller_incremental_alter_configs(
    struct meta_controller *c, const struct kw_incremental_alter_configs_request *req,
    struct kb_arena *arena, struct meta_result *result,
    struct kw_incremental_alter_configs_response *ret)
{
    struct request q = {.c = c, .arena = arena, .validate_only = req->validate_only};
    if (request_begin(&q, req->resources_count) < 0)
        return -KB_ENOMEM;
    for (size_t i = 0; i < q.count; i++) {
        const struct kw_incremental_alter_configs_request_resource *r = &req->resources[i];
        struct item *items = resource_begin(&q, i, r->resource_type, r->resource_name,
                                            r->configs_count);
        for (size_t k = 0; items != NULL && k < q.resources[i].count; k++)
            items[k] = (struct item){r->configs[k].name, r->configs[k].value,
                                     r->configs[k].config_operation};
    }
    run(&q, result);
    kw_incremental_alter_configs_response_init(ret);
    ret->responses = kb_arena_new_array(arena, struct kw_incremental_alter_configs_response_topic,
                                        q.count);
    if (ret->responses == NULL)
        return -KB_ENOMEM;
    ret->responses_count = (int32_t)q.count;
    for (size_t i = 0; i < q.count; i++)
        ret->responses[i] = (struct kw_incremental_alter_configs_response_topic){
            .error_code = q.resources[i].verdict.error,
            .error_message = q.resources[i].verdict.message,
            .resource_type = q.resources[i].type,
            .resource_name = q.resources[i].name};
    return 0;
}
