/* What the driver reads from metadata records before they are committed, and the metadata that this
 * node must not run with.
 *
 * Like a voter set, a feature level binds peers from the moment its record is appended. A majority
 * holds every committed record, so a build that lacks the level cannot win an election, even after
 * a restart of all nodes, when none has replayed the record yet. */
#include "broker/node/quorum/private.h"
#include "broker/node/peer/floor.h"
#include "broker/node/quorum/identity.h"
#include "coordinator/metadata/floor.h"

enum { RECORD_ARENA_BYTES = 8 << 20 };

static char *unsupported_level(const struct node *n, const char *name, int32_t level)
{
    struct meta_supported own = node_config_supported(&n->config);
    int id = meta_feature_find(name);
    struct meta_level_range range = id >= 0 ? own.range[id] : (struct meta_level_range){0};
    if (level <= range.max) /* a level below the floor will be raised */
        return NULL;
    return kb_asprintf(
        "the cluster is finalized at %.100s=%d, and this build supports levels %d to "
        "%d; run a release that supports it",
        name, level, range.min, range.max);
}

char *quorum_image_problem(const struct node *n)
{
    const char *cluster_id = meta_image_cluster_id(n->image);
    const char *configured = n->config.cluster_id;
    char *problem = NULL;
    /* Founders of the first release do not announce their configured id in the hello. */
    if (n->blank && cluster_id != NULL && configured != NULL && strcmp(cluster_id, configured) != 0)
        return kb_asprintf(
            "the cluster has the id %.100s, and this node is configured with %.100s; "
            "give all nodes the same cluster.id",
            cluster_id, configured);
    for (size_t i = 0; problem == NULL && i < meta_image_features_count(n->image); i++) {
        int16_t level = 0;
        const char *name = meta_image_feature_at(n->image, i, &level);
        problem = unsupported_level(n, name, level);
    }
    return problem;
}

void quorum_require_levels(struct node_quorum *q)
{
    struct meta_levels levels = meta_features_finalized(q->node->image);
    levels.level[META_FEATURE_KVORUM] = meta_kvorum_stored(q->node->image);
    for (size_t i = 0; i < META_FEATURE_COUNT; i++) {
        if (q->appended_levels[i].level > levels.level[i])
            levels.level[i] = q->appended_levels[i].level;
    }
    const bool was_below = node_floor_is_below(q->node);
    node_links_require(q->node, &levels);
    if (was_below && !node_floor_is_below(q->node))
        node_floor_reached(q->node);
}

void quorum_records_truncated(struct node_quorum *q, uint64_t last_index)
{
    for (size_t i = 0; i < META_FEATURE_COUNT; i++) {
        if (q->appended_levels[i].index > last_index)
            q->appended_levels[i].level = 0;
    }
    const bool was_below = node_floor_is_below(q->node);
    quorum_require_levels(q);
    if (!was_below && node_floor_is_below(q->node))
        node_floor_lost(q->node);
}

static void note_level(struct node_quorum *q, uint64_t index, const Kc__Record *r)
{
    if (r->kind_case != KC__RECORD__KIND_FEATURE || r->feature->name == NULL)
        return;
    int id = meta_feature_find(r->feature->name);
    if (id < 0)
        return;
    q->appended_levels[id].index = index;
    q->appended_levels[id].level = (int16_t)r->feature->level;
    quorum_require_levels(q);
}

static void note_recovered(struct node_quorum *q, uint64_t index, const Kc__Record *r)
{
    if (q->refusal != NULL)
        return;
    note_level(q, index, r);
    quorum_addresses_recovered(q, r);
    if (r->kind_case == KC__RECORD__KIND_BROKER && r->broker->broker_id != q->node->config.node_id)
        q->others_registered = true;
    if (r->kind_case == KC__RECORD__KIND_FEATURE && r->feature->name != NULL)
        q->refusal = unsupported_level(q->node, r->feature->name, r->feature->level);
    else if (r->kind_case == KC__RECORD__KIND__NOT_SET && r->base.n_unknown_fields > 0)
        q->refusal = kb_asprintf("the record of kind %u at offset %llu " NODE_NEWER_FORMAT,
                                 r->base.unknown_fields[0].tag, (unsigned long long)index);
}

static void note_appended(struct node_quorum *q, uint64_t index, const Kc__Record *r)
{
    note_level(q, index, r);
    if (r->kind_case == KC__RECORD__KIND_VOTERS)
        quorum_addresses_appended(q, r->voters);
}

/* Records that cannot be decoded are skipped: replay reports them. */
static void each_record(struct node_quorum *q, struct kb_view batches,
                        void (*fn)(struct node_quorum *, uint64_t, const Kc__Record *))
{
    struct kw_batches it;
    struct kw_batch b;
    struct kb_arena arena;
    kb_arena_init(&arena, RECORD_ARENA_BYTES);
    kw_batches_init(&it, batches.data, batches.size);
    while (kw_batches_next(&it, &b) == KW_BATCHES_ONE) {
        struct kw_records *records = NULL;
        struct kw_record record;
        if (!kw_batch_crc_ok(&b) || kw_records_open(&b, META_BATCH_BYTES_MAX, &records) < 0)
            continue;
        quorum_checksums_add(&q->checksums, &b);
        while (kw_records_next(records, &record) == 1) {
            ProtobufCMessage *m = NULL;
            if (kc_unpack(&kc__record__descriptor, &arena, kw_bytes_view(record.value),
                          META_RECORD_BYTES_MAX, &m) == 0)
                fn(q, (uint64_t)record.offset, (const Kc__Record *)m);
            kb_arena_reset(&arena);
        }
        (void)kw_records_close(records);
    }
    kb_arena_release(&arena);
}

void quorum_records_appended(struct node_quorum *q, struct kb_view batches)
{
    each_record(q, batches, note_appended);
}

void quorum_records_recovered(struct node_quorum *q, struct kb_view batches)
{
    each_record(q, batches, note_recovered);
}
