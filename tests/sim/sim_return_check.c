#include "tests/sim/sim_return_check.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/map.h"
#include "proto/base/mem.h"

#define BROKERS_MAX 32
#define DIRECTORIES_MAX 8 /* that a broker has ever had */
#define LOG_WHOLE 0U      /* as peers report it */
#define LOG_DAMAGED 2U

struct report {
    uint8_t topic_id[16];
    int32_t partition;
    bool whole, damaged;  /* each time it was reported */
    uint32_t directories; /* that have a copy, as a mask of positions in its registration */
};
struct directory {
    uint8_t id[16];
    uint64_t epoch; /* asked: the newest that it knows; broker: the newest that it must know */
    bool offline;
};
struct directories {
    struct directory list[DIRECTORIES_MAX];
    size_t count;
};
/* What one life of a broker asked to be registered with. */
struct asked {
    bool crashed;
    uint64_t former_epoch;          /* the newest that its directory knows */
    struct directories directories; /* none if the metadata directory is the only one */
    struct report *reports;
    size_t count, capacity;
};

struct broker {
    uint8_t directory[16];
    uint64_t incarnation;
    uint64_t unfenced_epoch; /* the newest it was unfenced under */
    struct directories directories;
    uint32_t went_back;        /* directories of its registration, as a mask */
    struct directories failed; /* by its registration's record, which also has absent ones */
    bool known, single, other_directory;
    bool returns;              /* registered, and not unfenced since */
    bool registered, unfenced; /* by the batch under way */
};

struct sim_return_check {
    struct sim_checks *checks;
    struct kb_map asked;                /* incarnation -> struct asked */
    struct broker brokers[BROKERS_MAX]; /* by id */
};

struct sim_return_check *sim_return_check_new(struct sim_checks *checks)
{
    struct sim_return_check *c = kb_new(struct sim_return_check);
    c->checks = checks;
    return c;
}

struct sim_return_check *sim_return_check_free(struct sim_return_check *c)
{
    size_t cursor = 0;
    struct asked *a;
    if (c == NULL)
        return NULL;
    while ((a = kb_map_next(&c->asked, &cursor, NULL)) != NULL) {
        free(a->reports);
        free(a);
    }
    kb_map_release(&c->asked);
    free(c);
    return NULL;
}

static struct broker *broker_of(struct sim_return_check *c, int32_t id)
{
    return id >= 0 && id < BROKERS_MAX ? &c->brokers[id] : NULL;
}

/* ---- what is reported ---- */

static struct report *report_of(const struct asked *a, const uint8_t topic_id[16],
                                int32_t partition)
{
    for (size_t i = 0; a != NULL && i < a->count; i++) {
        struct report *r = &a->reports[i];
        if (r->partition == partition && memcmp(r->topic_id, topic_id, 16) == 0)
            return r;
    }
    return NULL;
}

static struct directory *directory_of(struct directories *all, const uint8_t id[16])
{
    for (size_t i = 0; i < all->count; i++) {
        if (memcmp(all->list[i].id, id, 16) == 0)
            return &all->list[i];
    }
    return NULL;
}

static void take_directories(struct asked *a, const Kvorum__RegisterRequest *q)
{
    for (size_t i = 0; i < q->n_directories && i < DIRECTORIES_MAX; i++) {
        const Kvorum__PeerDirectory *from = q->directories[i];
        struct directory *d = &a->directories.list[i];
        if (from->id.len == sizeof(d->id))
            memcpy(d->id, from->id.data, sizeof(d->id));
        d->epoch = from->previous_broker_epoch;
        d->offline = d->offline || from->offline;
        if (i > 0 || q->directory_id.len != 16 || memcmp(d->id, q->directory_id.data, 16) != 0)
            a->directories.count = i + 1;
    }
}

/* A life asks each controller anew, and the answer to an earlier question may be the one that
 * counts: only what it says every time is held against anybody. */
void sim_return_check_asked(struct sim_return_check *c, const Kvorum__RegisterRequest *q)
{
    struct asked *a = kb_map_get(&c->asked, q->incarnation);
    if (a == NULL) {
        a = kb_new(struct asked);
        (void)kb_map_put(&c->asked, q->incarnation, a);
    }
    a->crashed = !q->clean;
    a->former_epoch = q->previous_broker_epoch;
    take_directories(a, q);
    for (size_t i = 0; i < q->n_logs; i++) {
        const Kvorum__PeerLogReport *l = q->logs[i];
        bool whole = l->state == LOG_WHOLE, damaged = l->state == LOG_DAMAGED;
        if (l->topic_id.len != 16)
            continue;
        struct report *r = report_of(a, l->topic_id.data, l->partition);
        if (r != NULL) {
            r->whole = r->whole && whole;
            r->damaged = r->damaged && damaged;
            r->directories |= 1U << l->directory;
            continue;
        }
        kb_array_reserve(a->reports, a->count, a->capacity);
        r = &a->reports[a->count++];
        *r = (struct report){.partition = l->partition,
                             .whole = whole,
                             .damaged = damaged,
                             .directories = 1U << l->directory};
        memcpy(r->topic_id, l->topic_id.data, 16);
    }
}

void sim_return_check_damaged(struct sim_return_check *c, int32_t id, const uint8_t topic_id[16],
                              int32_t partition)
{
    const struct broker *b = broker_of(c, id);
    struct report *r = b == NULL
                           ? NULL
                           : report_of(kb_map_get(&c->asked, b->incarnation), topic_id, partition);
    if (r != NULL)
        r->whole = false;
}

/* ---- what is committed ---- */

static uint32_t find_went_back(struct broker *b, const struct asked *a)
{
    uint32_t mask = a->directories.count == 0 && b->single && a->former_epoch < b->unfenced_epoch;
    for (size_t i = 0; i < a->directories.count; i++) {
        const struct directory *now = &a->directories.list[i];
        const struct directory *was = directory_of(&b->directories, now->id);
        mask |= (uint32_t)(was != NULL && !now->offline && now->epoch < was->epoch) << i;
    }
    return mask;
}

void sim_return_check_registered(struct sim_return_check *c, const Kc__BrokerRecord *r)
{
    struct broker *b = broker_of(c, r->broker_id);
    const struct asked *a = kb_map_get(&c->asked, r->incarnation);
    if (b == NULL || r->n_directory_ids == 0 || r->directory_ids[0].len != sizeof(b->directory))
        return;
    if (b->known && b->incarnation == r->incarnation)
        return; /* the same life has another address */
    const uint8_t *directory = r->directory_ids[0].data;
    /* With several, sim_metadata_check.c follows the directory of each replica. */
    b->other_directory = b->single && r->n_directory_ids == 1 &&
                         memcmp(b->directory, directory, sizeof(b->directory)) != 0;
    b->single = r->n_directory_ids == 1;
    b->known = b->registered = b->returns = true;
    b->incarnation = r->incarnation;
    /* An earlier request may have had it online (seed 1448). */
    b->failed.count = 0;
    for (size_t i = 0; i < r->n_directories && i < r->n_directory_ids && i < DIRECTORIES_MAX; i++) {
        if (!r->directories[i]->failed || r->directory_ids[i].len != sizeof(b->directory))
            continue;
        memcpy(b->failed.list[b->failed.count++].id, r->directory_ids[i].data,
               sizeof(b->directory));
        sim_return_check_failed(c, r->broker_id, r->directory_ids[i].data);
    }
    b->went_back = a != NULL ? find_went_back(b, a) : 0;
    memcpy(b->directory, directory, sizeof(b->directory));
}

void sim_return_check_unfenced(struct sim_return_check *c, int32_t id, uint64_t epoch)
{
    struct broker *b = broker_of(c, id);
    if (b == NULL)
        return;
    b->unfenced = b->returns;
    b->returns = false;
    b->unfenced_epoch = epoch;
    const struct asked *a = kb_map_get(&c->asked, b->incarnation);
    for (size_t i = 0; a != NULL && i < a->directories.count; i++) {
        const struct directory *now = &a->directories.list[i];
        struct directory *d = directory_of(&b->directories, now->id);
        if (d == NULL && b->directories.count < DIRECTORIES_MAX)
            d = &b->directories.list[b->directories.count++];
        if (d != NULL && !now->offline) {
            *d = *now;
            d->epoch = epoch;
        }
    }
}

/* It may have failed before it stored the epoch, and the same batch may have unfenced the broker.
 */
void sim_return_check_failed(struct sim_return_check *c, int32_t id, const uint8_t directory[16])
{
    struct broker *b = broker_of(c, id);
    struct asked *a = b != NULL ? kb_map_get(&c->asked, b->incarnation) : NULL;
    struct directory *now = a != NULL ? directory_of(&a->directories, directory) : NULL;
    if (now == NULL)
        return;
    struct directory *d = directory_of(&b->directories, directory);
    now->offline = true;
    if (d != NULL && b->unfenced)
        d->epoch = 0;
    for (size_t i = 0; i < a->count; i++) {
        struct report *r = &a->reports[i];
        if ((r->directories >> (now - a->directories.list) & 1) != 0)
            r->whole = r->damaged = false;
    }
}

bool sim_return_check_any(const struct sim_return_check *c)
{
    for (int32_t id = 0; id < BROKERS_MAX; id++) {
        if (c->brokers[id].registered || c->brokers[id].unfenced)
            return true;
    }
    return false;
}

/* A copy in another directory, such as what a move has left, then stays unused (9.15). */
static bool is_assigned_offline(struct sim_return_check *c, int32_t id,
                                const struct sim_return_partition *p)
{
    struct asked *a = kb_map_get(&c->asked, c->brokers[id].incarnation);
    const struct directory *d = a != NULL && p->directories != NULL
                                    ? directory_of(&a->directories, p->directories[id])
                                    : NULL;
    return (d != NULL && d->offline) ||
           (p->directories != NULL &&
            directory_of(&c->brokers[id].failed, p->directories[id]) != NULL);
}

static void check_replica(struct sim_return_check *c, int32_t id,
                          const struct sim_return_partition *p)
{
    const struct broker *b = &c->brokers[id];
    const struct asked *a = kb_map_get(&c->asked, b->incarnation);
    const struct report *r = report_of(a, p->topic_id, p->index);
    bool awaits_other = a != NULL && a->crashed && p->isr == 0 && p->elr != 1U << id;
    awaits_other |= p->awaited != 0 && p->awaited != 1U << id;
    bool damaged = r != NULL && r->damaged;
    /* An older directory may bring back a copy of a log that has moved to another since. */
    bool went_back = b->single ? b->went_back != 0
                               : r != NULL && (r->directories & ~b->went_back) == 0;
    bool eligible = ((p->isr | p->elr) >> id & 1) != 0;
    if (b->registered && (b->other_directory || went_back || damaged))
        sim_check(c->checks, SIM_CHECK_R16, !eligible,
                  "partition %d: broker %d returns %s, and is in ISR %x or ELR %x", p->index, id,
                  b->other_directory ? "with another directory"
                  : went_back        ? "with an older directory"
                                     : "with a damaged log",
                  p->isr, p->elr);
    if (b->unfenced && ((p->isr != 0 ? p->isr : p->elr) >> id & 1) != 0 && r != NULL && r->whole &&
        !is_assigned_offline(c, id, p) && !awaits_other)
        sim_check(c->checks, SIM_CHECK_P21, p->leader >= 0,
                  "partition %d: broker %d is back with a whole log, ISR %x, ELR %x, and nobody "
                  "leads",
                  p->index, id, p->isr, p->elr);
}

void sim_return_check_partition(struct sim_return_check *c, const struct sim_return_partition *p)
{
    for (int32_t id = 0; id < BROKERS_MAX; id++) {
        if (c->brokers[id].registered || c->brokers[id].unfenced)
            check_replica(c, id, p);
    }
}

void sim_return_check_end(struct sim_return_check *c)
{
    for (int32_t id = 0; id < BROKERS_MAX; id++)
        c->brokers[id].registered = c->brokers[id].unfenced = false;
}
