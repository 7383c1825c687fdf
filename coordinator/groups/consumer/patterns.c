/* Resolving a pattern to topics. It happens in the heartbeats of the pattern's subscribers, whose
 * ACLs apply, and each heartbeat does a bounded slice of the work. */
#include "coordinator/groups/consumer/internal.h"
#include "proto/base/regex.h"

enum {
    SLICE_STEPS = 4 << 20, /* enough for the largest pattern and the longest topic name */
    RESCAN_MS = 60000,     /* notices changed ACLs */
};

static struct kw_str topic_at(const struct group_options *o, size_t index)
{
    return o->topic_at != NULL ? o->topic_at(o->topic_arg, index) : kw_str_null();
}

/* A scan resumes by name, because topics may come and go between its slices. */
static size_t lower_bound(const struct group_options *o, struct kw_str name)
{
    size_t low = 0;
    size_t high = INT32_MAX;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        struct kw_str at = topic_at(o, middle);
        if (at.data != NULL && kw_str_compare(at, name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void scan_slice(struct group_shard *s, struct consumer_pattern *p,
                       const struct consumer_caller *caller)
{
    struct kb_regex *re = NULL;
    if (kb_regex_compile(p->text.data, (size_t)p->text.size, &re, NULL) < 0)
        return; /* another build accepted it; here it matches nothing */
    size_t count = (size_t)p->found.count;
    size_t capacity = count;
    struct kw_str *found = count > 0 ? kb_memdup(p->found.items, count * sizeof(*found)) : NULL;
    size_t next = lower_bound(&s->options, p->resume_at);
    struct kw_str name = topic_at(&s->options, next);
    for (uint64_t steps = SLICE_STEPS; name.data != NULL; name = topic_at(&s->options, ++next)) {
        int r = kb_regex_match(re, name.data, (size_t)name.size, &steps);
        if (r < 0)
            break;
        if (r == 1 && (caller->may_describe == NULL || caller->may_describe(caller->arg, name))) {
            kb_array_reserve(found, count, capacity);
            found[count++] = name;
        }
    }
    group_str_free(&p->resume_at);
    p->resume_at = group_str_dup(name);
    consumer_names_set(s, &p->found, found, (int32_t)count);
    (void)kb_free(found);
    (void)kb_regex_free(re);
}

static bool found_the_same(const struct consumer_pattern *p)
{
    bool same = p->resolved && p->found.count == p->topics.count;
    for (int32_t i = 0; same && i < p->found.count; i++)
        same = kw_str_equal(p->found.items[i], p->topics.items[i]);
    return same;
}

static enum kw_error check_room(const struct consumer_command *cmd,
                                const struct consumer_pattern *p)
{
    struct group_shard *s = cmd->c->shard;
    if (p->found.bytes > s->options.group_bytes_max)
        return group_limit_hit(cmd->fx, GROUP_LIMIT_METADATA, s->options.group_bytes_max);
    if (p->found.bytes > p->topics.bytes && !group_has_room_for_members(s, cmd->c->group, 0))
        return group_limit_hit(cmd->fx, GROUP_LIMIT_MEMORY, s->options.shard_bytes_max);
    return KW_NONE;
}

enum kw_error consumer_resolve(const struct consumer_command *cmd, struct consumer_pattern *p,
                               const struct consumer_caller *caller)
{
    struct group_shard *s = cmd->c->shard;
    if (p->resume_at.data == NULL) {
        if (p->resolved && p->topics_version == s->topics_version &&
            cmd->now.mono_ms < p->rescan_ms)
            return KW_NONE;
        p->topics_version = s->topics_version;
    }
    p->rescan_ms = cmd->now.mono_ms + RESCAN_MS;
    scan_slice(s, p, caller);
    enum kw_error error = check_room(cmd, p);
    if (error == KW_NONE && p->resume_at.data != NULL)
        return KW_NONE;
    if (error == KW_NONE && !found_the_same(p)) {
        if (cmd->c->epoch == cmd->c->target_epoch)
            consumer_rebalance(cmd, "the topics that match a pattern changed");
        consumer_write_pattern(cmd, p, &p->found);
    }
    group_str_free(&p->resume_at);
    consumer_names_set(s, &p->found, NULL, 0);
    return error;
}
