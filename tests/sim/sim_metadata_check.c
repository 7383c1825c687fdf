#include "tests/sim/sim_metadata_check.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/arena.h"
#include "proto/base/assert.h"
#include "proto/base/mem.h"
#include "proto/cluster/metadata.pb-c.h"
#include "proto/cluster/unpack.h"
#include "proto/kafka/batch.h"
#include "tests/sim/sim_return_check.h"

#define NODES_MAX 16
#define OFFLINE_MAX 8 /* directories of one broker */

/* Node ids of a partition's sets fit a bit mask: the simulator's ids are small. */
struct partition {
    uint8_t topic_id[16];
    int32_t index;
    int32_t leader; /* -1 none */
    uint64_t leader_broker_epoch;
    int32_t leader_epoch, partition_epoch;
    uint32_t replicas, isr, elr;
    uint32_t last_leader; /* the latest one that this checker has seen, as a mask */
    uint32_t original;    /* the replicas before a reassignment in progress, or 0 */
    bool shared;          /* two were eligible once; since its topic was restored, if it was */
    bool unelected;       /* it has had no leader since a recovery of the quorum */
    bool settling;        /* it was restored, and has not had a full ISR since */
    struct sim_metadata_deletions deletions;
    uint8_t directories[NODES_MAX][16]; /* by node id */
};

struct broker {
    bool known, removed, fenced, stopping;
    uint64_t incarnation, epoch;
    int32_t level_max;                /* of kvorum.version */
    uint8_t offline[OFFLINE_MAX][16]; /* directories, until the next registration (rule 9.12) */
    size_t offline_count;
};

/* A topic id, for ever: from the first to before the second index; the second is 0 for one that is
 * there. */
struct topic {
    uint8_t id[16];
    uint64_t created, removed;
    bool in_trash; /* then a later entry may have the same id */
};

struct sim_metadata_check {
    struct sim_checks *checks;
    struct sim_return_check *returns;
    sim_has_copy_fn *has_copy;
    void *has_copy_arg;
    struct topic *topics;
    size_t topic_count, topic_capacity;
    struct partition *partitions;
    size_t count, capacity;
    uint64_t elections;
    struct broker brokers[32]; /* by id */
    uint64_t newest_epoch;     /* of any broker */
    int64_t next_producer_id;
    struct sim_votes votes;
    uint32_t without_replicas; /* controller-only and unregistered nodes */
    int32_t level;             /* of kvorum.version; 0 = no record */
    bool in_snapshot;
    /* Of the batch under way: who joined an ISR, and what lies in an ISR somebody wrote. */
    uint32_t joined, members;
    int32_t example; /* the number of a partition that has them */
};

uint64_t sim_metadata_check_elections(const struct sim_metadata_check *c)
{
    return c->elections;
}

struct sim_metadata_check *sim_metadata_check_new(struct sim_checks *checks)
{
    struct sim_metadata_check *c = kb_new(struct sim_metadata_check);
    c->checks = checks;
    c->returns = sim_return_check_new(checks);
    return c;
}

struct sim_metadata_check *sim_metadata_check_free(struct sim_metadata_check *c)
{
    if (c == NULL)
        return NULL;
    c->returns = sim_return_check_free(c->returns);
    free(c->partitions);
    free(c->topics);
    free(c);
    return NULL;
}

static uint32_t mask_of(const int32_t *ids, size_t count)
{
    uint32_t mask = 0;
    for (size_t i = 0; i < count; i++)
        mask |= ids[i] >= 0 && ids[i] < 32 ? 1U << ids[i] : 0;
    return mask;
}

static uint32_t bit_of(int32_t id)
{
    return id >= 0 && id < 32 ? 1U << id : 0;
}

static struct topic *topic_of(const struct sim_metadata_check *c, const uint8_t id[16])
{
    for (size_t i = c->topic_count; i-- > 0;) {
        if (memcmp(c->topics[i].id, id, 16) == 0)
            return &c->topics[i];
    }
    return NULL;
}

/* What holds of every record alone. */
static void check_state(struct sim_metadata_check *c, const struct partition *p)
{
    sim_check(c->checks, SIM_CHECK_R16, (p->isr & ~p->replicas) == 0,
              "partition %d epoch %d: ISR %x is not within replicas %x", p->index,
              p->partition_epoch, p->isr, p->replicas);
    sim_check(c->checks, SIM_CHECK_R16, (p->isr & p->elr) == 0 && (p->elr & ~p->replicas) == 0,
              "partition %d epoch %d: ISR %x and ELR %x", p->index, p->partition_epoch, p->isr,
              p->elr);
    sim_check(c->checks, SIM_CHECK_R16, p->leader < 0 || (p->isr & bit_of(p->leader)) != 0,
              "partition %d epoch %d: leader %d is not in ISR %x", p->index, p->partition_epoch,
              p->leader, p->isr);
}

static bool is_live(const struct broker *b, const uint8_t directory[16])
{
    for (size_t i = 0; i < b->offline_count; i++) {
        if (memcmp(b->offline[i], directory, 16) == 0)
            return false;
    }
    return b->known && !b->fenced;
}

/* Returns whether a workload allows this partition unclean elections. */
static bool tell_election(const struct sim_metadata_check *c, const struct partition *from,
                          const struct partition *to)
{
    struct sim_election e = {.topic_id = to->topic_id,
                             .leader = to->leader,
                             .unclean = (bit_of(to->leader) & ~from->isr & ~from->elr) != 0};
    for (int32_t id = 0; id < NODES_MAX; id++)
        e.live |= is_live(&c->brokers[id], to->directories[id]) ? bit_of(id) : 0;
    return c->checks->on_election != NULL && c->checks->on_election(c->checks->on_election_arg, &e);
}

static void check_move(struct sim_metadata_check *c, const struct partition *from,
                       const struct partition *to)
{
    sim_check(c->checks, SIM_CHECK_R16, to->partition_epoch > from->partition_epoch,
              "partition %d: partition epoch goes from %d to %d", to->index, from->partition_epoch,
              to->partition_epoch);
    bool new_leader = to->leader != from->leader ||
                      (to->leader >= 0 && to->leader_broker_epoch != from->leader_broker_epoch);
    sim_check(c->checks, SIM_CHECK_R16,
              new_leader ? to->leader_epoch > from->leader_epoch
                         : to->leader_epoch >= from->leader_epoch,
              "partition %d: leader %d epoch %d becomes leader %d epoch %d", to->index,
              from->leader, from->leader_epoch, to->leader, to->leader_epoch);
    c->elections += new_leader;
    bool may_be_unclean = to->leader != from->leader && tell_election(c, from, to);
    if (to->leader < 0 || to->leader == from->leader || may_be_unclean)
        return;
    /* From the ISR; from the ELR only when no member of that ISR is left. */
    bool legal = (from->isr & bit_of(to->leader)) != 0 ||
                 ((from->elr & bit_of(to->leader)) != 0 && (to->isr & from->isr) == 0) ||
                 (from->deletions.count > 0 && (from->isr | from->elr) == 0) || from->unelected ||
                 c->checks->unclean_asked || (c->checks->electing_all && from->leader < 0);
    sim_check(c->checks, SIM_CHECK_R16, legal,
              "partition %d epoch %d: %d is elected out of ISR %x and ELR %x", to->index,
              to->leader_epoch, to->leader, from->isr, from->elr);
}

/* Rules 4.10 and 4.11. */
static void check_reassignment(struct sim_metadata_check *c, const struct partition *from,
                               const struct partition *to)
{
    uint32_t before = from->original != 0 ? from->original : from->replicas;
    uint32_t removed = from->replicas & ~to->replicas;
    int needed = __builtin_popcount(to->replicas) >= 3 ? 2 : 1;
    sim_check(c->checks, SIM_CHECK_R16,
              to->original != 0 ? to->original == before
                                : (to->replicas & ~before & ~from->isr) == 0,
              "partition %d: replicas %x with ISR %x become %x, originally %x", to->index, before,
              from->isr, to->replicas, to->original);
    sim_check(c->checks, SIM_CHECK_R16, removed == 0 || to->leader_epoch > from->leader_epoch,
              "partition %d: replicas %x are removed within leader epoch %d", to->index, removed,
              to->leader_epoch);
    sim_check(c->checks, SIM_CHECK_R16,
              (removed & (from->isr | from->elr)) == 0 || __builtin_popcount(to->isr) >= needed,
              "partition %d: removing replicas %x leaves ISR %x", to->index, removed, to->isr);
}

/* Rule 8.7: a restored partition starts without eligible replicas, in a new leader epoch. */
static void follow_restore(struct sim_metadata_check *c, const struct partition *from,
                           struct partition *to)
{
    to->deletions = from->deletions;
    to->deletions.in_trash = false;
    to->deletions.at_risk = from->deletions.at_risk && !to->shared;
    to->settling = (from->settling || from->deletions.in_trash) && to->isr != to->replicas;
    if (from->deletions.in_trash)
        sim_check(c->checks, SIM_CHECK_R16,
                  (to->isr | to->elr) == 0 && to->leader_epoch > from->leader_epoch,
                  "partition %d is restored with ISR %x and ELR %x, in epoch %d after %d",
                  to->index, to->isr, to->elr, to->leader_epoch, from->leader_epoch);
    if (from->deletions.count > 0 && (from->isr | from->elr) == 0 && to->leader >= 0) {
        to->deletions.elections++;
        to->deletions.first_leader = to->leader;
    }
}

/* A record without directories leaves them as they were. from may be NULL. */
static void take_directories(const struct partition *from, const Kc__PartitionRecord *r,
                             struct partition *to)
{
    if (from != NULL)
        memcpy(to->directories, from->directories, sizeof(to->directories));
    for (size_t i = 0; i < r->n_directory_ids && i < r->n_replicas; i++) {
        if (r->replicas[i] >= 0 && r->replicas[i] < NODES_MAX && r->directory_ids[i].len == 16)
            memcpy(to->directories[r->replicas[i]], r->directory_ids[i].data, 16);
    }
}

void sim_metadata_check_on_move(struct sim_metadata_check *c, sim_has_copy_fn *fn, void *arg)
{
    c->has_copy = fn;
    c->has_copy_arg = arg;
}

/* A replica whose directory changes has a copy there (9.14), or starts a new log (4.4). */
static void check_directories(struct sim_metadata_check *c, const struct partition *from,
                              const struct partition *to)
{
    uint32_t kept = from->replicas & (to->isr | to->elr);
    for (int32_t id = 0; id < NODES_MAX && (from->isr | from->elr) != 0; id++) {
        const struct sim_directory_move move = {id, to->index, to->topic_id, from->directories[id],
                                                to->directories[id]};
        if ((kept & bit_of(id)) != 0 && !c->checks->unclean_asked)
            sim_check(
                c->checks, SIM_CHECK_P42,
                memcmp(move.from, move.to, 16) == 0 ||
                    (c->has_copy != NULL && c->has_copy(c->has_copy_arg, &move)),
                "partition %d epoch %d: broker %d stays eligible in a directory without its log",
                to->index, to->partition_epoch, id);
    }
}

static void take_partition(struct sim_metadata_check *c, const Kc__PartitionRecord *r)
{
    struct partition p = {.index = r->partition,
                          .leader = r->has_leader ? r->leader : -1,
                          .leader_broker_epoch = r->leader_broker_epoch,
                          .leader_epoch = r->leader_epoch,
                          .partition_epoch = r->partition_epoch,
                          .replicas = mask_of(r->replicas, r->n_replicas),
                          .original = mask_of(r->original_replicas, r->n_original_replicas),
                          .isr = mask_of(r->isr, r->n_isr),
                          .elr = mask_of(r->elr, r->n_elr)};
    p.shared = __builtin_popcount(p.isr | p.elr) > 1;
    p.unelected = c->in_snapshot;
    if (!sim_check(c->checks, SIM_CHECK_R16, r->topic_id.len == sizeof(p.topic_id),
                   "partition %d: a record without a topic id", p.index))
        return;
    memcpy(p.topic_id, r->topic_id.data, sizeof(p.topic_id));
    check_state(c, &p);
    sim_check(c->checks, SIM_CHECK_R17, (p.replicas & c->without_replicas) == 0,
              "partition %d has replicas on nodes %#x, which are not brokers", p.index,
              p.replicas & c->without_replicas);
    c->members |= p.isr;
    c->example = p.index;
    for (size_t i = 0; i < c->count; i++) {
        struct partition *old = &c->partitions[i];
        if (old->index == p.index && memcmp(old->topic_id, p.topic_id, sizeof(p.topic_id)) == 0) {
            take_directories(old, r, &p);
            check_directories(c, old, &p);
            check_move(c, old, &p);
            follow_restore(c, old, &p);
            if (!old->deletions.in_trash &&
                (p.replicas != old->replicas || p.original != old->original))
                check_reassignment(c, old, &p);
            /* Who is elected from outside the ISR did not join: no member lives (4.5, 4.6). */
            c->joined |= p.isr & ~old->isr & ~bit_of(p.leader);
            p.shared = p.shared || old->shared;
            if (r->has_last_leader_index) /* otherwise nobody waits for it */
                p.last_leader = old->leader >= 0 ? bit_of(old->leader) : old->last_leader;
            p.unelected = old->unelected && p.leader < 0;
            *old = p;
            return;
        }
    }
    take_directories(NULL, r, &p);
    kb_array_reserve(c->partitions, c->count, c->capacity);
    c->partitions[c->count++] = p;
}

/* ---- brokers (R17, R18) ---- */

static struct broker *broker_of(struct sim_metadata_check *c, int32_t id)
{
    bool ok = sim_check(c->checks, SIM_CHECK_R17, bit_of(id) != 0, "a record of broker %d", id);
    return ok ? &c->brokers[id] : NULL;
}

static void note_offline(struct broker *b, const ProtobufCBinaryData *directory)
{
    KB_ASSERT(directory->len == 16 && b->offline_count < OFFLINE_MAX);
    memcpy(b->offline[b->offline_count++], directory->data, 16);
}

/* A process's registration, or the same process with other addresses. */
static void take_broker(struct sim_metadata_check *c, int64_t index, const Kc__BrokerRecord *r)
{
    struct broker *b = broker_of(c, r->broker_id);
    uint64_t epoch = r->has_epoch ? r->epoch : (uint64_t)index;
    if (b == NULL)
        return;
    if (b->known && !b->removed && b->incarnation == r->incarnation && r->has_epoch) {
        sim_check(c->checks, SIM_CHECK_R17, b->epoch == epoch,
                  "broker %d: epoch goes from %llu to %llu in one life", r->broker_id,
                  (unsigned long long)b->epoch, (unsigned long long)epoch);
        b->fenced = !r->unfenced;
        b->stopping = r->stopping;
        return;
    }
    sim_check(c->checks, SIM_CHECK_R17, !b->known || epoch > b->epoch,
              "broker %d registers with epoch %llu after %llu", r->broker_id,
              (unsigned long long)epoch, (unsigned long long)b->epoch);
    sim_check(c->checks, SIM_CHECK_R18, epoch > c->newest_epoch || c->in_snapshot,
              "broker %d gets epoch %llu, and %llu was given before", r->broker_id,
              (unsigned long long)epoch, (unsigned long long)c->newest_epoch);
    c->newest_epoch = epoch > c->newest_epoch ? epoch : c->newest_epoch;
    *b = (struct broker){.known = true,
                         .fenced = !r->unfenced,
                         .stopping = r->stopping,
                         .incarnation = r->incarnation,
                         .epoch = epoch};
    for (size_t i = 0; i < r->n_directories && i < r->n_directory_ids; i++) {
        if (r->directories[i]->failed)
            note_offline(b, &r->directory_ids[i]);
    }
    sim_return_check_registered(c->returns, r);
}

static void take_broker_change(struct sim_metadata_check *c, const Kc__BrokerChangeRecord *r)
{
    struct broker *b = broker_of(c, r->broker_id);
    if (b == NULL ||
        !sim_check(c->checks, SIM_CHECK_R17, b->known && !b->removed && b->epoch == r->broker_epoch,
                   "broker %d of epoch %llu is changed as if it had %llu", r->broker_id,
                   (unsigned long long)b->epoch, (unsigned long long)r->broker_epoch))
        return;
    if (b->fenced && r->has_fenced && !r->fenced)
        sim_return_check_unfenced(c->returns, r->broker_id, b->epoch);
    if (r->directory != NULL && r->directory->failed && r->directory->id.len == 16) {
        note_offline(b, &r->directory->id);
        sim_return_check_failed(c->returns, r->broker_id, r->directory->id.data);
    }
    b->fenced = r->has_fenced ? r->fenced : b->fenced;
    b->stopping = r->has_stopping ? r->stopping : b->stopping;
}

static void take_broker_remove(struct sim_metadata_check *c, const Kc__BrokerRemoveRecord *r)
{
    struct broker *b = broker_of(c, r->broker_id);
    if (b == NULL)
        return;
    sim_check(c->checks, SIM_CHECK_R17, b->epoch == r->broker_epoch,
              "broker %d of epoch %llu is removed as if it had %llu", r->broker_id,
              (unsigned long long)b->epoch, (unsigned long long)r->broker_epoch);
    sim_check(c->checks, SIM_CHECK_R17, (c->votes.voters & mask_of(&r->broker_id, 1)) == 0,
              "voter %d is unregistered", r->broker_id);
    b->removed = true;
}

/* A batch happens at once: when it is over, no ISR it wrote has a member that is fenced, and nobody
 * has joined who is stopping. */
static void check_members(struct sim_metadata_check *c)
{
    for (int32_t id = 0; id < 32 && c->members != 0; id++) {
        const struct broker *b = &c->brokers[id];
        if ((c->members & bit_of(id)) == 0)
            continue;
        sim_check(c->checks, SIM_CHECK_R17, b->known && !b->removed && !b->fenced,
                  "partition %d: broker %d is in a new ISR and fenced", c->example, id);
        sim_check(c->checks, SIM_CHECK_R17, (c->joined & bit_of(id)) == 0 || !b->stopping,
                  "partition %d: broker %d joins an ISR and is stopping", c->example, id);
    }
    c->members = c->joined = 0;
}

/* What the brokers that returned in this batch are to their partitions now. */
static void check_returns(struct sim_metadata_check *c)
{
    if (!sim_return_check_any(c->returns))
        return;
    for (size_t i = 0; i < c->count; i++) {
        const struct partition *p = &c->partitions[i];
        const struct topic *t = topic_of(c, p->topic_id);
        if (t != NULL && t->removed != 0)
            continue;
        struct sim_return_partition now = {p->topic_id, p->index, p->leader,
                                           p->isr,      p->elr,   p->directories};
        now.awaited = p->isr == 0 ? p->last_leader & p->elr : 0;
        sim_return_check_partition(c->returns, &now);
    }
    sim_return_check_end(c->returns);
}

struct sim_return_check *sim_metadata_check_returns(const struct sim_metadata_check *c)
{
    return c->returns;
}

/* ---- what is given once (R18) ---- */

static void take_topic(struct sim_metadata_check *c, int64_t index, const Kc__TopicRecord *r)
{
    if (!sim_check(c->checks, SIM_CHECK_R16, r->topic_id.len == 16, "topic %s has no id", r->name))
        return;
    const struct topic *former = topic_of(c, r->topic_id.data);
    if (!sim_check(c->checks, SIM_CHECK_R18,
                   former == NULL || (former->in_trash && r->restored_epoch > 0),
                   "topic %s gets an id that another one had", r->name))
        return;
    kb_array_reserve(c->topics, c->topic_count, c->topic_capacity);
    struct topic *t = &c->topics[c->topic_count++];
    *t = (struct topic){.created = (uint64_t)index};
    memcpy(t->id, r->topic_id.data, sizeof(t->id));
}

static void move_to_trash(struct sim_metadata_check *c, const struct topic *t)
{
    for (size_t i = 0; i < c->count; i++) {
        struct partition *p = &c->partitions[i];
        if (memcmp(p->topic_id, t->id, sizeof(t->id)) != 0)
            continue;
        p->deletions.count++;
        p->deletions.eligible = p->shared ? p->isr | p->elr : p->deletions.eligible;
        p->deletions.in_trash = p->deletions.at_risk = true;
        p->shared = false;
    }
}

static void take_topic_remove(struct sim_metadata_check *c, int64_t index,
                              const Kc__TopicRemoveRecord *r)
{
    struct topic *t = r->topic_id.len == 16 ? topic_of(c, r->topic_id.data) : NULL;
    if (!sim_check(c->checks, SIM_CHECK_R16,
                   t != NULL && (t->removed == 0 || (t->in_trash && !r->has_expires_ms)),
                   "a topic is removed that is not there") ||
        t == NULL)
        return;
    sim_check(c->checks, SIM_CHECK_R19, !r->has_expires_ms || c->level >= 6,
              "a topic goes to the trash at kvorum.version %d", c->level);
    t->removed = t->removed != 0 ? t->removed : (uint64_t)index;
    t->in_trash = r->has_expires_ms;
    if (t->in_trash)
        move_to_trash(c, t);
    if (c->in_snapshot)
        c->members = 0; /* a snapshot begins with the trash, whose ISRs are those at the deletion */
}

bool sim_metadata_check_deletions(const struct sim_metadata_check *c, const uint8_t topic_id[16],
                                  int32_t partition, struct sim_metadata_deletions *ret)
{
    for (size_t i = 0; i < c->count; i++) {
        const struct partition *p = &c->partitions[i];
        if (p->index == partition && memcmp(p->topic_id, topic_id, sizeof(p->topic_id)) == 0) {
            *ret = p->deletions;
            return true;
        }
    }
    return false;
}

static void take_producer_ids(struct sim_metadata_check *c, const Kc__ProducerIdsRecord *r)
{
    sim_check(c->checks, SIM_CHECK_R18, r->next_id > c->next_producer_id,
              "producer ids below %lld are given, and they were up to %lld", (long long)r->next_id,
              (long long)c->next_producer_id);
    c->next_producer_id = r->next_id > c->next_producer_id ? r->next_id : c->next_producer_id;
}

int64_t sim_metadata_check_producer_ids(const struct sim_metadata_check *c)
{
    return c->next_producer_id;
}

bool sim_metadata_check_topic(const struct sim_metadata_check *c, const uint8_t topic_id[16])
{
    return topic_of(c, topic_id) != NULL;
}

bool sim_metadata_check_has_topic(const struct sim_metadata_check *c, const uint8_t topic_id[16],
                                  uint64_t index)
{
    for (size_t i = 0; i < c->topic_count; i++) {
        const struct topic *t = &c->topics[i];
        if (memcmp(t->id, topic_id, sizeof(t->id)) == 0 && index >= t->created &&
            (t->removed == 0 || index < t->removed))
            return true;
    }
    return false;
}

const uint8_t *sim_metadata_check_any_topic(const struct sim_metadata_check *c, uint64_t chance)
{
    return c->topic_count > 0 ? c->topics[chance % c->topic_count].id : NULL;
}

uint64_t sim_metadata_check_broker_epoch(const struct sim_metadata_check *c, int32_t id,
                                         uint64_t *ret_incarnation)
{
    const struct broker *b = bit_of(id) != 0 ? &c->brokers[id] : NULL;
    if (b == NULL || !b->known || b->removed)
        return 0;
    if (ret_incarnation != NULL)
        *ret_incarnation = b->incarnation;
    return b->epoch;
}

bool sim_metadata_check_whole(const struct sim_metadata_check *c, char text[96])
{
    for (size_t i = 0; i < c->count; i++) {
        const struct partition *p = &c->partitions[i];
        const struct topic *t = topic_of(c, p->topic_id);
        /* A restore may come at any time after the faults; its workload waits for it itself. */
        if ((t != NULL && t->removed != 0) || p->settling ||
            (p->leader >= 0 && p->isr == p->replicas && p->original == 0))
            continue;
        (void)snprintf(text, 96, "partition %d of topic %02x%02x: leader %d, ISR %x of %x",
                       p->index, p->topic_id[0], p->topic_id[1], p->leader, p->isr, p->replicas);
        return false;
    }
    return true;
}

bool sim_metadata_check_alone(const struct sim_metadata_check *c, int32_t id)
{
    for (size_t i = 0; i < c->count; i++) {
        const struct partition *p = &c->partitions[i];
        const struct topic *t = topic_of(c, p->topic_id);
        if ((t == NULL || t->removed == 0) && !p->shared && (p->isr | p->elr) == bit_of(id))
            return true;
    }
    return false;
}

/* ---- the log ---- */

bool sim_metadata_check_find(const struct sim_metadata_check *c, const uint8_t topic_id[16],
                             int32_t partition, struct sim_metadata_partition *ret)
{
    for (size_t i = 0; i < c->count; i++) {
        const struct partition *p = &c->partitions[i];
        if (p->index != partition || memcmp(p->topic_id, topic_id, sizeof(p->topic_id)) != 0)
            continue;
        *ret = (struct sim_metadata_partition){p->leader, p->leader_epoch, p->partition_epoch,
                                               p->isr, p->elr};
        return true;
    }
    return false;
}

const uint8_t *sim_metadata_check_directory(const struct sim_metadata_check *c,
                                            const uint8_t topic_id[16], int32_t partition,
                                            int32_t id)
{
    for (const struct partition *p = c->partitions; p < c->partitions + c->count; p++) {
        if (p->index == partition && memcmp(p->topic_id, topic_id, sizeof(p->topic_id)) == 0)
            return id < NODES_MAX && (p->replicas & bit_of(id)) != 0 ? p->directories[id] : NULL;
    }
    return NULL;
}

int32_t sim_metadata_check_level(const struct sim_metadata_check *c)
{
    return c->level > 0 ? c->level : 1;
}

static void check_support(struct sim_metadata_check *c)
{
    for (size_t id = 0; id < sizeof(c->brokers) / sizeof(c->brokers[0]); id++) {
        const struct broker *b = &c->brokers[id];
        if (b->known && !b->removed)
            sim_check(c->checks, SIM_CHECK_R19, b->level_max >= c->level,
                      "kvorum.version is %d, and broker %zu supports only %d", c->level, id,
                      b->level_max);
    }
}

static void take_support(struct sim_metadata_check *c, const Kc__BrokerRecord *r)
{
    struct broker *b = broker_of(c, r->broker_id);
    if (b == NULL)
        return;
    b->level_max = 1;
    for (size_t i = 0; i < r->n_features; i++) {
        if (strcmp(r->features[i]->name, "kvorum.version") == 0)
            b->level_max = r->features[i]->level_max;
    }
    check_support(c);
}

static void take_feature(struct sim_metadata_check *c, const Kc__FeatureRecord *r)
{
    if (strcmp(r->name, "kvorum.version") != 0)
        return;
    sim_check(c->checks, SIM_CHECK_R19, r->level > c->level, "kvorum.version goes from %d to %d",
              c->level, r->level);
    c->level = r->level;
    check_support(c);
}

static void take_voters(struct sim_metadata_check *c, const Kc__VotersRecord *r)
{
    uint32_t voters = 0, retired = 0;
    for (size_t i = 0; i < r->n_voters; i++)
        voters |= mask_of(&r->voters[i]->node_id, 1);
    for (size_t i = 0; i < r->n_retired; i++)
        retired |= mask_of(&r->retired[i]->node_id, 1);
    uint32_t changed = (c->votes.voters ^ voters) | (c->votes.seats ^ (voters | retired));
    for (uint32_t id = 0; id < 32; id++)
        c->votes.changes[id] += changed >> id & 1;
    c->votes.voters = voters;
    c->votes.seats = voters | retired;
}

const struct sim_votes *sim_metadata_check_votes(const struct sim_metadata_check *c)
{
    return &c->votes;
}

static void take_broker_role(struct sim_metadata_check *c, int32_t id, bool has_role)
{
    uint32_t bit = mask_of(&id, 1);
    c->without_replicas = has_role ? c->without_replicas & ~bit : c->without_replicas | bit;
    for (size_t i = 0; i < c->count && !has_role; i++) {
        const struct partition *p = &c->partitions[i];
        const struct topic *t = topic_of(c, p->topic_id);
        sim_check(c->checks, SIM_CHECK_R17,
                  (p->replicas & bit) == 0 || (t != NULL && t->removed != 0),
                  "node %d is no longer a broker but has a replica of partition %d", id, p->index);
    }
}

static void take_record(struct sim_metadata_check *c, int64_t index, const Kc__Record *r)
{
    switch (r->kind_case) {
    case KC__RECORD__KIND_PARTITION:
        take_partition(c, r->partition);
        break;
    case KC__RECORD__KIND_BROKER:
        take_broker(c, index, r->broker);
        take_support(c, r->broker);
        take_broker_role(c, r->broker->broker_id, !r->broker->controller_only);
        break;
    case KC__RECORD__KIND_VOTERS:
        take_voters(c, r->voters);
        break;
    case KC__RECORD__KIND_FEATURE:
        take_feature(c, r->feature);
        break;
    case KC__RECORD__KIND_BROKER_CHANGE:
        take_broker_change(c, r->broker_change);
        break;
    case KC__RECORD__KIND_BROKER_REMOVE:
        take_broker_remove(c, r->broker_remove);
        take_broker_role(c, r->broker_remove->broker_id, false);
        break;
    case KC__RECORD__KIND_TOPIC:
        take_topic(c, index, r->topic);
        break;
    case KC__RECORD__KIND_TOPIC_REMOVE:
        take_topic_remove(c, index, r->topic_remove);
        break;
    case KC__RECORD__KIND_PRODUCER_IDS:
        take_producer_ids(c, r->producer_ids);
        break;
    default:
        break;
    }
}

/* False: it is no batch. A record that cannot be read comes as NULL. */
static bool each_record(struct kb_view batch,
                        void (*visit)(void *arg, int64_t index, const Kc__Record *r), void *arg)
{
    struct kw_batch b;
    struct kw_records *it = NULL;
    struct kw_record record;
    struct kb_arena arena;
    if (kw_batch_parse(batch.data, batch.size, &b) != KW_BATCH_WHOLE ||
        kw_records_open(&b, 64 << 20, &it) < 0)
        return false;
    kb_arena_init(&arena, 16 << 20);
    while (kw_records_next(it, &record) == 1) {
        ProtobufCMessage *m = NULL;
        int r = kc_unpack(&kc__record__descriptor, &arena, kw_bytes_view(record.value), 8 << 20,
                          &m);
        visit(arg, record.offset, r == 0 ? (const Kc__Record *)m : NULL);
    }
    kb_arena_release(&arena);
    (void)kw_records_close(it);
    return true;
}

static void visit_committed(void *arg, int64_t index, const Kc__Record *r)
{
    struct sim_metadata_check *c = arg;
    if (sim_check(c->checks, SIM_CHECK_R16, r != NULL, "metadata record %lld cannot be read",
                  (long long)index) &&
        r != NULL)
        take_record(c, index, r);
}

void sim_metadata_check_batch(struct sim_metadata_check *c, struct kb_view batch)
{
    if (!each_record(batch, visit_committed, c))
        return;
    check_members(c);
    check_returns(c);
}

void sim_metadata_check_snapshot(struct sim_metadata_check *c, struct kb_view snapshot)
{
    enum { FRAME_HEAD = 8 }; /* size and checksum */
    struct kb_arena arena;
    int64_t index = 0;
    kb_arena_init(&arena, 16 << 20);
    c->in_snapshot = true;
    for (size_t at = 0; at + FRAME_HEAD <= snapshot.size;) {
        ProtobufCMessage *m = NULL;
        struct kb_view bytes = kb_view_of(snapshot.data + at + FRAME_HEAD,
                                          kb_get_be32(snapshot.data + at));
        at += FRAME_HEAD + bytes.size;
        bool read = at <= snapshot.size &&
                    kc_unpack(&kc__record__descriptor, &arena, bytes, 8 << 20, &m) == 0;
        const Kc__Record *r = read ? (const Kc__Record *)m : NULL;
        if (r != NULL && r->kind_case == KC__RECORD__KIND_SNAPSHOT_HEADER)
            index = (int64_t)r->snapshot_header->last_index;
        visit_committed(c, index, r);
    }
    c->in_snapshot = false;
    kb_arena_release(&arena);
    for (size_t i = 0; i < c->count; i++) {
        const struct partition *p = &c->partitions[i];
        sim_check(c->checks, SIM_CHECK_P27,
                  p->deletions.in_trash || (p->leader < 0 && (p->isr | p->elr) == 0),
                  "partition %d is recovered with leader %d, ISR %x and ELR %x", p->index,
                  p->leader, p->isr, p->elr);
    }
    check_members(c);
    sim_return_check_end(c->returns);
}

size_t sim_metadata_check_unelected(const struct sim_metadata_check *c)
{
    size_t count = 0;
    for (size_t i = 0; i < c->count; i++) {
        const struct topic *t = topic_of(c, c->partitions[i].topic_id);
        count += c->partitions[i].unelected && t != NULL && t->removed == 0;
    }
    return count;
}

struct alone_search {
    const struct sim_metadata_check *check;
    int32_t id;
    bool found;
};

static void visit_uncommitted(void *arg, int64_t index, const Kc__Record *r)
{
    (void)index;
    struct alone_search *s = arg;
    if (r == NULL || r->kind_case != KC__RECORD__KIND_PARTITION)
        return;
    const Kc__PartitionRecord *p = r->partition;
    struct sim_metadata_partition known;
    if (p->topic_id.len == 16 &&
        !sim_metadata_check_find(s->check, p->topic_id.data, p->partition, &known) &&
        (mask_of(p->isr, p->n_isr) | mask_of(p->elr, p->n_elr)) == bit_of(s->id))
        s->found = true;
}

bool sim_metadata_check_makes_alone(const struct sim_metadata_check *c, struct kb_view batch,
                                    int32_t id)
{
    struct alone_search s = {.check = c, .id = id};
    return each_record(batch, visit_uncommitted, &s) && s.found;
}
