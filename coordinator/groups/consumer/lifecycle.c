/* Loading, timers and deletion of a consumer group. */
#include "coordinator/groups/consumer/internal.h"

static void start(struct group *g, struct coord_now now, struct coord_effects *fx)
{
    const struct consumer_command cmd = {g->typed, now, fx};
    /* Commands rely on the epoch record to keep the group alive, and on epochs above 0. */
    if (cmd.c->epoch <= 0)
        consumer_write_epoch(g, 1, 0, fx);
    if (cmd.c->target_epoch <= 0)
        consumer_write_target_epoch(&cmd, 1);
    if (g->image != NULL) {
        /* The log ends inside a migration. In both directions the classic record is complete. */
        consumer_delete(g, fx);
        group_start(g, now, fx);
        return;
    }
    g->empty_since_ms = now.mono_ms;
    cmd.c->changed_ms = now.mono_ms;
    for (struct consumer_member *m = cmd.c->members; m != NULL; m = m->hh.next) {
        consumer_restart_session(&cmd, m);
        if (m->current.state == CONSUMER_REVOKING)
            consumer_start_rebalance_timer(&cmd, m);
    }
    if (KB_MUTANT("consumer-owners-lost-at-load"))
        kb_map_release(&cmd.c->owners);
}

static void timers(struct group *g, struct coord_now now, struct coord_effects *fx)
{
    const struct consumer_command cmd = {g->typed, now, fx};
    struct consumer_member *next = NULL;
    const char *reason = NULL;
    group_heap_set(g, UINT64_MAX);
    for (struct consumer_member *m = cmd.c->members; m != NULL; m = next) {
        bool silent = m->session_deadline_ms <= m->rebalance_deadline_ms;
        uint64_t deadline_ms = silent ? m->session_deadline_ms : m->rebalance_deadline_ms;
        next = m->hh.next;
        if (deadline_ms > now.mono_ms) {
            group_heap_want(g, deadline_ms);
            continue;
        }
        if (KB_MUTANT("consumer-never-expires"))
            continue;
        reason = silent ? "a member's session ended" : "a member exceeded its rebalance timeout";
        kb_log_info("groups", "event=member_expired group=%s member=%s reason=\"%s\"",
                    KB_QUOTE_BYTES(g->id.data, g->id.size), KB_QUOTE_BYTES(m->id.data, m->id.size),
                    reason);
        consumer_delete_member(&cmd, m);
    }
    if (reason != NULL)
        consumer_members_left(&cmd, reason);
    else
        (void)consumer_update_target(&cmd); /* for classic members, whose heartbeats cannot write */
}

static enum kw_error remove_group(struct group *g, struct coord_effects *fx)
{
    if (!consumer_is_empty(g))
        return KW_NON_EMPTY_GROUP;
    consumer_delete(g, fx);
    return KW_NONE;
}

const struct group_type consumer_group_type = {
    .name = "consumer",
    .offsets = &consumer_offset_rules,
    .group_records = 1U << CONSUMER_KEY_EPOCH | 1U << CONSUMER_KEY_TARGET_EPOCH,
    .named_records = 1U << CONSUMER_KEY_MEMBER | 1U << CONSUMER_KEY_TARGET |
                     1U << CONSUMER_KEY_CURRENT | 1U << CONSUMER_KEY_PATTERN,
    .applies_at_once = true,
    .apply = consumer_apply,
    .state_name = consumer_state_name,
    .start = start,
    .timers = timers,
    .remove = remove_group,
    .dump = consumer_dump,
    .release = consumer_release,
};
