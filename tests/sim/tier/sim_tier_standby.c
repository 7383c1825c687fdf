/* The mirror may begin late or copy a topic again, and then reads it from the source's bucket. Its
 * checker gets the ledgers of the tiered run, because a source's disk holds only the newest
 * records. */
#include "coordinator/metadata/tier/tier.h"
#include "tests/sim/tier/sim_tier_private.h"

enum { CREATE_MS_MAX = 12000, NEXT_TICK_MS = 10 };

struct sim_tier_standby {
    struct sim_tier *tier;
    const struct sim_tier_watch *logs;
    struct sim_mirror_watch *watch;
    struct sim_mirror_operator *op;
    struct sim_mirror_readers *readers;
    enum { COPYING, PROMOTING, READING } phase;
};

void sim_tier_standby_take(struct sim_tier *t, struct sim_tier_log *log)
{
    struct sim_mirror_check *check = t->m.check;
    if (check == NULL)
        return;
    struct sim_origin *o = sim_mirror_origin(check, log->partition, &log->topic_id,
                                             log->first_epoch);
    if (o->first_epoch != log->first_epoch) { /* the topic is back from the trash */
        sim_mirror_check_diverged(check, log->partition, log->first_epoch);
        o = sim_mirror_current(check, log->partition);
    }
    while (o->ledger.count < log->ledger.count)
        sim_ledger_add(&o->ledger, &log->ledger.entries[o->ledger.count]);
    o->ledger.end = log->ledger.end;
}

static void follow_deletions(struct sim_tier_standby *s)
{
    struct sim_mirror *m = &s->tier->m;
    struct sim_origin *trimmed = sim_mirror_current(m->check, SIM_MIRROR_TRIMMED);
    struct sim_copy *late = sim_mirror_copy_now(m, SIM_MIRROR_LATE);
    /* Records also expire while the source has no controller. */
    struct sim_tier_log *log = trimmed != NULL
                                   ? sim_tier_log_of(s->logs, SIM_MIRROR_TRIMMED,
                                                     &trimmed->topic_id, trimmed->first_epoch)
                                   : NULL;
    if (log != NULL) {
        struct sim_tier_log ahead = *log; /* the other checkers keep the present time */
        trimmed->ledger.start = sim_tier_gone(&ahead, sim_world_wall_ms(m->world) + NEXT_TICK_MS);
    }
    if (late != NULL) /* the source topic keeps going to the trash, so its copy may halt */
        late->doubted = true;
}

static bool has_caught_up(const struct sim_tier *t)
{
    for (uint32_t p = 0; p < SIM_MIRROR_PARTITIONS; p++) {
        const struct sim_copy *copy = sim_mirror_copy_now(&t->m, p);
        const struct sim_origin *o = sim_mirror_current(t->m.check, p);
        if (copy == NULL || !sim_mirror_has_copied(t->m.check, copy, o->ledger.end))
            return false;
    }
    return true;
}

static bool has_uploaded_if_able(const struct sim_tier *t)
{
    const struct meta_image *image = sim_mirror_image(&t->m.target);
    return image != NULL &&
           (meta_broker_without(image, META_ABILITY_TIERING) >= 0 ||
            meta_partition_tier(sim_mirror_partition(image, SIM_MIRROR_EVENTS)) != NULL);
}

void sim_tier_standby_tick(struct sim_tier_standby *s)
{
    struct sim_tier *t = s->tier;
    bool idle = t->m.source_stopped && sim_mirror_writers_have_stopped(t->writers);
    follow_deletions(s);
    sim_mirror_operator_tick(s->op, idle);
    sim_mirror_readers_tick(s->readers);
    if (s->phase == COPYING && idle && has_caught_up(t) && has_uploaded_if_able(t)) {
        sim_mirror_operator_switch(s->op, false);
        s->phase = PROMOTING;
    } else if (s->phase == PROMOTING && sim_mirror_operator_is_done(s->op)) {
        sim_mirror_watch_replicas(s->watch);
        sim_mirror_readers_rewind(s->readers);
        s->phase = READING;
    }
}

bool sim_tier_standby_is_done(const struct sim_tier_standby *s)
{
    return s->phase == READING && sim_mirror_readers_are_at_end(s->readers);
}

struct sim_tier_standby *sim_tier_standby_new(struct sim_tier *t, const struct sim_tier_watch *w)
{
    struct sim_tier_standby *s = kb_new(struct sim_tier_standby);
    struct sim_mirror *m = &t->m;
    m->check = sim_mirror_check_new(&m->target.checks, false);
    s->tier = t;
    s->logs = w;
    s->watch = sim_mirror_watch_new_for_target(m);
    s->op = sim_mirror_operator_new(m, sim_mirror_now_ms(m) + sim_mirror_draw(m, 0, CREATE_MS_MAX));
    s->readers = sim_mirror_readers_new(m);
    return s;
}

void sim_tier_standby_free(struct sim_tier_standby *s)
{
    if (s == NULL)
        return;
    sim_mirror_readers_free(s->readers);
    sim_mirror_operator_free(s->op);
    sim_mirror_watch_free(s->watch);
    s->tier->m.check = sim_mirror_check_free(s->tier->m.check);
    (void)kb_free(s);
}
