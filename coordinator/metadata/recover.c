#include "coordinator/metadata/recover.h"

#include <string.h>

#include "coordinator/metadata/extension.h"
#include "coordinator/metadata/image_private.h"
#include "proto/base/assert.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"

/* Terms and the epochs of deleted topics end at 2^30. This leaves room for the step. */
enum { EPOCH_MAX = (1 << 30) - 2 * META_RECOVERY_EPOCH_STEP };

size_t meta_image_previous_founding_ids(const struct meta_image *image, const uint64_t **ret)
{
    *ret = image->previous_founding_ids;
    return image->recoveries;
}

int32_t meta_recovery_epoch(const struct meta_image *image)
{
    return (int32_t)image->recoveries * META_RECOVERY_EPOCH_STEP;
}

bool meta_image_can_recover(const struct meta_image *image, uint64_t term)
{
    bool fits = image->recoveries < META_RECOVERIES_MAX && term <= EPOCH_MAX &&
                image->last_term <= EPOCH_MAX && image->last_index <= INT64_MAX / 2 &&
                image->next_producer_id <= INT64_MAX / 2;
    for (size_t i = 0; i < image->deleted.count; i++)
        fits = fits && image->deleted.next_epochs[i] <= EPOCH_MAX;
    for (size_t i = 0; i < image->topics_count; i++) {
        for (size_t k = 0; k < image->topics[i]->partitions_count; k++) {
            const struct meta_partition *p = image->topics[i]->partitions[k];
            fits = fits && p->leader_epoch <= EPOCH_MAX && p->partition_epoch <= EPOCH_MAX;
        }
    }
    return fits;
}

/* The image may be stale, so it proves of no replica that it has all committed records. */
static struct meta_partition *recover_partition(const struct meta_partition *old)
{
    struct meta_partition p = *old;
    p.leader = -1;
    p.leader_broker_epoch = 0;
    p.last_leader = (struct meta_last_leader){};
    p.elr_count = p.last_known_elr_count = 0;
    p.last_known_lost = false;
    if (!KB_MUTANT("recover-keeps-isr"))
        p.isr_count = 0;
    p.leader_epoch += KB_MUTANT("recover-keeps-leader-epochs") ? 1 : META_RECOVERY_EPOCH_STEP;
    p.partition_epoch += META_RECOVERY_EPOCH_STEP;
    /* The reassignment may have completed, and then the added replicas have the newest records.
     * They must be able to win the election (rule 4.12), and a cancellation must keep them. */
    if (meta_partition_moving(old)) {
        p.original = old->replicas;
        p.original_count = old->replicas_count;
    }
    return meta_partition_pack(&p);
}

static void recover_topics(struct meta_image *image)
{
    for (size_t i = 0; i < image->topics_count; i++) {
        struct meta_topic *t = image->topics[i];
        for (size_t k = 0; k < t->partitions_count; k++) {
            struct meta_partition *old = t->partitions[k];
            t->partitions[k] = recover_partition(old);
            (void)kb_free(old);
        }
    }
    for (size_t i = 0; i < image->deleted.count; i++)
        image->deleted.next_epochs[i] += META_RECOVERY_EPOCH_STEP;
}

/* A retired directory would give its node a vote without a request (rule 11.3). */
static void recover_voters(struct meta_image *image, const struct meta_voter *voter)
{
    struct meta_voter *only = kb_new(struct meta_voter);
    *only = *voter;
    only->host = kb_strdup(voter->host); /* voter->host may belong to an old voter, freed below */
    meta_voters_release(image->voters, image->voters_count);
    meta_voters_release(image->retired, image->retired_count);
    image->voters = only;
    image->voters_count = 1;
    image->retired = kb_new_array(struct meta_voter, 0);
    image->retired_count = 0;
}

void meta_image_recover(struct meta_image *image, const struct meta_recovery *r)
{
    KB_ASSERT(meta_image_can_recover(image, r->term));
    KB_ASSERT(image->cluster_id != NULL);
    KB_ASSERT(r->founding_id != 0);
    KB_ASSERT(r->founding_id != image->founding_id);
    if (!KB_MUTANT("recover-keeps-bootstrap-id")) {
        image->previous_founding_ids[image->recoveries++] = image->founding_id;
        image->founding_id = r->founding_id;
    }
    recover_voters(image, &r->voter);
    for (size_t i = 0; i < image->brokers_count; i++) {
        struct meta_broker *b = image->brokers[i];
        b->fenced = true;
        b->stopping = b->stalled = b->slow = false;
        for (size_t k = 0; k < b->directories_count; k++)
            b->directories[k].stalled = b->directories[k].slow = false;
    }
    recover_topics(image);
    meta_extensions_recover(image);
    if (!KB_MUTANT("recover-keeps-producer-ids"))
        image->next_producer_id += META_RECOVERY_PRODUCER_ID_STEP;
    if (!KB_MUTANT("recover-reuses-entries"))
        image->last_index += META_RECOVERY_INDEX_STEP;
    image->last_term = (r->term > image->last_term ? r->term : image->last_term) +
                       (KB_MUTANT("recover-reuses-entries") ? 0 : META_RECOVERY_EPOCH_STEP);
    image->digest ^= r->founding_id;
}
