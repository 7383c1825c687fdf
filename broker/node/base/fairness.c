#include "broker/node/base/fairness.h"

#include <string.h>

#include "coordinator/common/stem.h"
#include "proto/base/crc32c.h"

enum { HALF_LIFE_MS = 300000 };

static uint32_t address_hash(const struct node_sender *o)
{
    uint32_t hash = kb_crc32c(0, o->principal, strlen(o->principal) + 1);
    return kb_crc32c(hash, o->host, strlen(o->host));
}

uint32_t node_sender_application(const struct node_sender *o)
{
    return coord_stem_hash(coord_stem_hash(address_hash(o), o->client_id), o->transactional_id);
}

static size_t slot(uint32_t hash, int row)
{
    return (hash >> (16 * row)) % NODE_FAIRNESS_SLOTS;
}

static uint32_t estimate(uint32_t counts[2][NODE_FAIRNESS_SLOTS], uint32_t hash)
{
    uint32_t first = counts[0][slot(hash, 0)];
    uint32_t second = counts[1][slot(hash, 1)];
    return first < second ? first : second;
}

static void decay(struct node_fairness *f, uint64_t now_ms)
{
    uint64_t halvings = (now_ms - f->halved_ms) / HALF_LIFE_MS;
    if (halvings == 0)
        return;
    unsigned shift = halvings < 31 ? (unsigned)halvings : 31;
    f->halved_ms = now_ms;
    for (int row = 0; row < 2; row++) {
        for (size_t i = 0; i < NODE_FAIRNESS_SLOTS; i++) {
            f->applications[row][i] >>= shift;
            f->addresses[row][i] >>= shift;
        }
    }
}

void node_fairness_add(struct node_fairness *f, const struct node_sender *o, uint64_t now_ms)
{
    uint32_t application = node_sender_application(o);
    uint32_t address = address_hash(o);
    decay(f, now_ms);
    for (int row = 0; row < 2; row++) {
        f->applications[row][slot(application, row)]++;
        f->addresses[row][slot(address, row)]++;
    }
}

static bool reaches_average(const struct node_fairness *f, uint32_t count)
{
    uint64_t total = 0;
    uint64_t active = 0;
    for (size_t i = 0; i < NODE_FAIRNESS_SLOTS; i++) {
        total += f->applications[0][i];
        active += f->applications[0][i] != 0;
    }
    return count * active >= total;
}

enum node_demand node_fairness_demand(struct node_fairness *f, const struct node_sender *o,
                                      uint64_t now_ms)
{
    decay(f, now_ms);
    uint32_t count = estimate(f->applications, node_sender_application(o));
    if (count > NODE_FAIRNESS_FEW && reaches_average(f, count))
        return NODE_DEMAND_HIGH;
    return estimate(f->addresses, address_hash(o)) > NODE_FAIRNESS_FEW ? NODE_DEMAND_HIGH_AT_ADDRESS
                                                                       : NODE_DEMAND_LOW;
}

void node_tally_add(struct node_tally *t, const struct node_sender *o, uint64_t amount)
{
    if (amount == 0)
        return;
    uint32_t application = node_sender_application(o);
    struct node_tally_slot *least = t->slots;
    for (struct node_tally_slot *s = t->slots; s < t->slots + NODE_TALLY_SLOTS; s++) {
        if (s->amount > 0 && s->application == application) {
            s->amount += amount;
            return;
        }
        if (s->amount < least->amount)
            least = s;
    }
    *least = (struct node_tally_slot){*o, application, least->amount + amount, least->amount};
}

const struct node_sender *node_tally_top(const struct node_tally *t)
{
    const struct node_tally_slot *top = t->slots;
    for (const struct node_tally_slot *s = t->slots; s < t->slots + NODE_TALLY_SLOTS; s++) {
        if (s->amount > top->amount)
            top = s;
    }
    return top->amount > 2 * top->inherited ? &top->sender : NULL;
}
