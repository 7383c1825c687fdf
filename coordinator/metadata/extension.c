#include "coordinator/metadata/extension.h"

#include "proto/base/assert.h"
#include "proto/base/err.h"

/* Changes if a hook adds or removes something that belongs to the core. */
static uint64_t core_count(const struct meta_image *image)
{
    return image->last_index + image->brokers_count + image->topics_count +
           image->partitions_count + image->trash.count + image->acls.count;
}

int meta_extensions_apply(const struct meta_replay *r)
{
    const uint64_t before = core_count(r->image);
    KB_ASSERT(r->snapshot || r->index == r->image->last_index + 1);
    META_EACH_EXTENSION (apply) {
        int result = (*e)->apply(r);
        KB_ASSERT(result <= 0 && core_count(r->image) == before);
        if (result != -KB_EUNSUPPORTED)
            return result;
    }
    return -KB_EUNSUPPORTED;
}

void meta_extensions_topic_changed(const struct meta_replay *r, struct meta_topic *t)
{
    const uint64_t before = core_count(r->image) + t->partitions_count + t->configs.count;
    KB_ASSERT(r->record->kind_case != KC__RECORD__KIND_TOPIC || t->partitions_count == 0);
    META_EACH_EXTENSION (topic_changed)
        (*e)->topic_changed(r, t);
    KB_ASSERT(core_count(r->image) + t->partitions_count + t->configs.count == before);
}

void meta_extensions_recover(struct meta_image *image)
{
    const uint64_t before = core_count(image);
    META_EACH_EXTENSION (recover)
        (*e)->recover(image);
    KB_ASSERT(core_count(image) == before);
}

void meta_extensions_emit(const struct meta_image *image, enum meta_section section,
                          const struct meta_topic *t, meta_emit_fn *emit, void *arg)
{
    KB_ASSERT((section == META_IN_TOPIC) == (t != NULL));
    META_EACH_EXTENSION (emit)
        (*e)->emit(image, section, t, emit, arg);
}

struct meta_verdict meta_extensions_check_configs(const struct meta_controller *c,
                                                  struct kb_arena *arena, const char *name,
                                                  const struct meta_configs *configs)
{
    META_EACH_EXTENSION (check_configs) {
        struct meta_verdict v = (*e)->check_configs(c, arena, name, configs);
        if (v.error != KW_NONE)
            return v;
    }
    return meta_fine();
}

uint64_t meta_extensions_acl_owner(const struct meta_image *image, const struct kw_acl *acl)
{
    uint64_t owner = 0;
    META_EACH_EXTENSION (acl_owner) {
        uint64_t id = (*e)->acl_owner(image, acl);
        KB_ASSERT(id == 0 || owner == 0);
        owner |= id;
    }
    return owner;
}
