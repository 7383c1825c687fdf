#include "tests/sim/sim_issued_check.h"

#include <inttypes.h>
#include <stdio.h>

#include "proto/base/mem.h"

/* The highest value of the old history and the lowest of the new one. */
struct gap {
    int64_t old_max, new_min;
};
static const struct gap NO_GAP = {-1, INT64_MAX};

struct partition {
    struct kb_uuid topic_id;
    int32_t index;
    char name[64];
    struct gap leader_epoch, partition_epoch;
};

struct sim_issued_check {
    struct sim_checks *checks;
    struct partition *partitions;
    size_t count, capacity;
    struct gap broker_epoch, producer_id;
    uint64_t first_index; /* of the new history; 0 = not seen yet */
};

struct sim_issued_check *sim_issued_check_new(struct sim_checks *checks)
{
    struct sim_issued_check *c = kb_new(struct sim_issued_check);
    c->checks = checks;
    c->broker_epoch = c->producer_id = NO_GAP;
    return c;
}

struct sim_issued_check *sim_issued_check_free(struct sim_issued_check *c)
{
    if (c != NULL)
        (void)kb_free(c->partitions);
    return kb_free(c);
}

static void note(struct gap *gap, int64_t value, bool old)
{
    if (old && value > gap->old_max)
        gap->old_max = value;
    if (!old && value < gap->new_min)
        gap->new_min = value;
}

static struct partition *partition_of(struct sim_issued_check *c, const struct meta_partition *m)
{
    for (size_t i = 0; i < c->count; i++) {
        struct partition *p = &c->partitions[i];
        if (p->index == m->index && kb_uuid_equal(&p->topic_id, &m->topic->id))
            return p;
    }
    kb_array_reserve(c->partitions, c->count, c->capacity);
    struct partition *p = &c->partitions[c->count++];
    *p = (struct partition){.topic_id = m->topic->id,
                            .index = m->index,
                            .leader_epoch = NO_GAP,
                            .partition_epoch = NO_GAP};
    (void)snprintf(p->name, sizeof(p->name), "%s-%d", m->topic->name, m->index);
    return p;
}

void sim_issued_check_image(struct sim_issued_check *c, const struct meta_image *image, bool old)
{
    if (!old && c->first_index == 0)
        c->first_index = meta_image_last_index(image);
    if (old)
        note(&c->producer_id, meta_image_next_producer_id(image) - 1, true);
    for (size_t i = 0; i < meta_image_brokers_count(image); i++) {
        uint64_t epoch = meta_image_broker_at(image, i)->epoch;
        if (old || epoch > c->first_index)
            note(&c->broker_epoch, (int64_t)epoch, old);
    }
    for (size_t i = 0; i < meta_image_topics_count(image); i++) {
        const struct meta_topic *t = meta_image_topic_at(image, i);
        for (size_t k = 0; k < t->partitions_count; k++) {
            const struct meta_partition *m = t->partitions[k];
            struct partition *p = partition_of(c, m);
            note(&p->leader_epoch, m->leader_epoch, old);
            /* A partition that is added again counts from 0, in leader epochs of its own. */
            if (old || m->assigned_index <= c->first_index)
                note(&p->partition_epoch, m->partition_epoch, old);
        }
    }
}

void sim_issued_check_producer(struct sim_issued_check *c, int64_t producer_id)
{
    note(&c->producer_id, producer_id, false);
}

static void check_gap(struct sim_issued_check *c, enum sim_check_id id, const struct gap *gap,
                      const char *owner, const char *what)
{
    sim_check(c->checks, id, gap->old_max < gap->new_min,
              "%s has %s %" PRId64 " in the new history, and the old one reached %" PRId64, owner,
              what, gap->new_min, gap->old_max);
}

void sim_issued_check_final(struct sim_issued_check *c)
{
    check_gap(c, SIM_CHECK_R18, &c->broker_epoch, "a broker", "epoch");
    check_gap(c, SIM_CHECK_R18, &c->producer_id, "a producer", "id");
    for (size_t i = 0; i < c->count; i++) {
        const struct partition *p = &c->partitions[i];
        check_gap(c, SIM_CHECK_R16, &p->leader_epoch, p->name, "leader epoch");
        check_gap(c, SIM_CHECK_R16, &p->partition_epoch, p->name, "partition epoch");
    }
}
