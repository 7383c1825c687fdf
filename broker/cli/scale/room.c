/* Estimates which log directories get the replicas of a plan, and how full they will be. */
#include "broker/cli/scale/private.h"

static int32_t position_of(const struct scale_partition *p, int32_t node_id)
{
    int32_t at = p->all.count - 1;
    while (at >= 0 && p->all.at[at] != node_id)
        at--;
    return at;
}

static uint64_t unsigned_bytes(int64_t bytes)
{
    return bytes > 0 ? (uint64_t)bytes : 0;
}

static struct kc_room empty_room(const struct scale_broker *b)
{
    struct kc_room room = {kb_new_array(struct kc_room_directory, b->directories_count),
                           b->directories_count};
    for (size_t i = 0; i < room.count; i++) {
        const struct scale_directory *d = &b->directories[i];
        room.directories[i] = (struct kc_room_directory){
            /* The controller uses a cordoned directory if the broker has no other. */
            .open = !d->offline && (!d->cordoned || b->cordoned),
            .volume_id = (uint64_t)d->volume_id,
            .total_bytes = d->free_bytes >= 0 ? unsigned_bytes(d->total_bytes) : 0,
            .free_bytes = unsigned_bytes(d->free_bytes),
            .margin_bytes = unsigned_bytes(d->margin_bytes)};
    }
    return room;
}

static bool is_being_added(const struct scale_partition *p, int32_t node_id)
{
    return p->moving && plan_has(p->to, node_id) && !plan_has(p->from, node_id) &&
           !plan_has(p->isr, node_id);
}

static void add_log(struct kc_room room, const struct scale_partition *p, int32_t node_id)
{
    int32_t at = position_of(p, node_id);
    if (at < 0 || p->directories[at] < 0)
        return;
    struct kc_room_directory *d = &room.directories[p->directories[at]];
    kc_directory_count(&d->load, at == 0);
    if (is_being_added(p, node_id))
        d->incoming_bytes += unsigned_bytes(p->size_bytes - p->sizes[at]);
    if (p->copied[at] >= 0)
        room.directories[p->copy_directories[at]].incoming_bytes +=
            unsigned_bytes(p->sizes[at] - p->copied[at]);
}

/* Counts, per directory, the node's replicas and leaders of one topic, whose partitions are [first,
 * end). */
static void count_topic(struct kc_room room, const struct scale_partition *first,
                        const struct scale_partition *end, int32_t node_id)
{
    for (size_t i = 0; i < room.count; i++)
        room.directories[i].load.own_replicas = room.directories[i].load.own_leaders = 0;
    for (const struct scale_partition *p = first; p < end; p++) {
        int32_t at = scale_directory_of(p, node_id);
        if (at < 0)
            continue;
        room.directories[at].load.own_replicas++;
        room.directories[at].load.own_leaders += p->all.at[0] == node_id;
    }
}

enum arrivals { IN_PROGRESS, PLANNED, OFFLINE };

/* Whether the partition will get a new log on this node, in a directory that the controller has yet
 * to choose or report. */
static bool arrives(const struct scale_partition *p, int32_t node_id, enum arrivals which)
{
    if (scale_directory_of(p, node_id) >= 0)
        return false;
    if (which == OFFLINE)
        return plan_has(p->all, node_id);
    return is_being_added(p, node_id) ||
           (which == PLANNED && plan_has(p->target, node_id) && !plan_has(p->all, node_id));
}

static struct kc_room estimate(const struct scale_state *state, const struct scale_broker *b,
                               enum arrivals which)
{
    struct kc_room room = empty_room(b);
    for (size_t i = 0; i < state->partitions_count; i++)
        add_log(room, &state->partitions[i], b->id);
    for (size_t i = 0; i < state->partitions_count;) {
        size_t end = scale_topic_end(state, i);
        count_topic(room, &state->partitions[i], &state->partitions[end], b->id);
        for (; i < end; i++) {
            const struct scale_partition *p = &state->partitions[i];
            if (arrives(p, b->id, which))
                (void)kc_room_place(room, unsigned_bytes(p->size_bytes), p->target.at[0] == b->id);
        }
    }
    return room;
}

struct kc_room scale_room(const struct scale_state *state, const struct scale_broker *b,
                          bool planned)
{
    return estimate(state, b, planned ? PLANNED : IN_PROGRESS);
}

int64_t scale_room_bytes(struct kc_room room, size_t directory, enum kc_space_class class)
{
    int64_t left = kc_room_left(room, directory, class);
    return left > 0 ? left : 0;
}

static double percent_full(struct kc_room room, size_t directory)
{
    return 100 - (double)kc_room_free(room, directory) * 100 /
                     (double)room.directories[directory].total_bytes;
}

void scale_warn_of_room(struct scale *s, const struct scale_broker *b, struct kc_room room,
                        size_t directory)
{
    if (kc_room_left(room, directory, KC_SPACE_OPTIONAL) < 0)
        (void)json_array_append_new(s->warnings,
                                    json_sprintf("%.*s of node %d will be about %.0f %% full.",
                                                 CLI_STR(b->directories[directory].path), b->id,
                                                 percent_full(room, directory)));
}

/* ---- kvorum dir remove ---- */

struct removal {
    int32_t node_id;
    size_t replicas;
};

/* Estimates the space after an offline directory with this many replicas is removed. A broker does
 * not say which of its offline directories has a replica. With several, the removed directory is
 * assumed to have the same share of the offline bytes as of the offline replicas. */
static struct kc_room room_after_removal(const struct scale_state *state,
                                         const struct scale_broker *b, size_t replicas)
{
    struct kc_room room = estimate(state, b, OFFLINE);
    size_t offline = 0;
    for (size_t i = 0; i < state->partitions_count; i++)
        offline += arrives(&state->partitions[i], b->id, OFFLINE);
    for (size_t i = 0; offline > replicas && i < room.count; i++)
        room.directories[i].incoming_bytes = room.directories[i].incoming_bytes / offline *
                                             replicas;
    return room;
}

static int check_removal(struct scale *s)
{
    const struct removal *removal = s->input;
    int r = scale_state_load(s, &s->state);
    const struct scale_broker *b = scale_broker(&s->state, removal->node_id);
    if (r != CLI_OK)
        return r;
    if (b == NULL || !b->up) {
        scale_note(s, "Node %d is down, so it is unknown whether its other directories have room.",
                   removal->node_id);
        return CLI_OK;
    }
    struct kc_room room = room_after_removal(&s->state, b, removal->replicas);
    for (size_t i = 0; r == CLI_OK && i < room.count; i++) {
        if (room.directories[i].incoming_bytes == 0)
            continue;
        if (kc_room_left(room, i, KC_SPACE_COPY) >= 0)
            scale_warn_of_room(s, b, room, i);
        else
            r = scale_fail(s, CLI_FAILED,
                           "too little disk space: %.*s would get %s, and be %.0f %% full. Mount a "
                           "new disk (kvorum dir replace), or move the node's replicas to other "
                           "brokers: kvorum node drain %d",
                           CLI_STR(b->directories[i].path),
                           CLI_BYTES_TEXT(room.directories[i].incoming_bytes),
                           percent_full(room, i), b->id);
    }
    (void)kb_free(room.directories);
    if (r == CLI_OK)
        scale_show_warnings(s);
    return r;
}

int cli_dir_check_removal(const struct cli_args *args, int32_t node_id, size_t replicas)
{
    return scale_run_with(args, "cannot remove the directory", check_removal,
                          &(struct removal){node_id, replicas});
}
