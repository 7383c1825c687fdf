/* Moves replicas between the log directories of their brokers: a few at a time, and on one broker
 * at a time. */
#include "broker/cli/plan/directories.h"
#include "broker/cli/scale/private.h"

enum {
    WAVE_REPLICAS_MAX = 32,
    WAVE_THROTTLED_S = 10,
    POLL_MS_MIN = 50,
    POLL_MS_MAX = 1000,
};
constexpr int64_t WAVE_BYTES_MAX = INT64_C(16) << 30;

/* ---- planning ---- */

int32_t scale_directory_of(const struct scale_partition *p, int32_t node_id)
{
    for (int32_t i = 0; i < p->all.count; i++) {
        if (p->all.at[i] == node_id)
            return p->directories[i];
    }
    return -1;
}

int64_t scale_directory_copied(const struct scale_partition *p, int32_t node_id)
{
    for (int32_t i = 0; i < p->all.count; i++) {
        if (p->all.at[i] == node_id)
            return p->copied[i];
    }
    return -1;
}

void scale_directory_move_add(struct scale *s, const struct scale_broker *b,
                              const struct scale_partition *p, size_t to)
{
    struct scale_directory_moves *m = &s->directory_moves;
    kb_array_reserve(m->items, m->count, m->capacity);
    m->items[m->count++] =
        (struct scale_directory_move){.node_id = b->id,
                                      .topic = p->topic,
                                      .index = p->index,
                                      .from = b->directories[scale_directory_of(p, b->id)].path,
                                      .to = b->directories[to].path,
                                      .size_bytes = p->size_bytes};
}

static struct plan_directory directory_of(const struct scale_broker *b, struct kc_room room,
                                          size_t i)
{
    const struct scale_directory *d = &b->directories[i];
    int64_t room_bytes = scale_room_bytes(room, i, KC_SPACE_COPY);
    return (struct plan_directory){.open = !d->offline && !d->cordoned,
                                   .leaving = d->cordoned,
                                   .room_bytes = room_bytes,
                                   .reserved_bytes = room_bytes -
                                                     scale_room_bytes(room, i, KC_SPACE_OPTIONAL),
                                   .volume_id = d->volume_id,
                                   .total_bytes = d->total_bytes};
}

struct kc_room scale_room_after_directory_moves(const struct scale *s, const struct scale_broker *b)
{
    struct kc_room room = scale_room(&s->state, b, false);
    for (size_t i = 0; i < s->directory_moves.count; i++) {
        const struct scale_directory_move *m = &s->directory_moves.items[i];
        if (m->node_id != b->id || kw_str_equal(m->from, m->to) ||
            scale_directory_copied(scale_partition(&s->state, m->topic, m->index), b->id) >= 0)
            continue;
        for (size_t k = 0; k < room.count; k++) {
            if (kw_str_equal(m->to, b->directories[k].path))
                room.directories[k].incoming_bytes += (uint64_t)m->size_bytes;
        }
    }
    return room;
}

static void warn_of_room(struct scale *s, const struct scale_broker *b, struct kc_room before)
{
    struct kc_room after = scale_room_after_directory_moves(s, b);
    for (size_t i = 0; i < after.count; i++) {
        if (after.directories[i].incoming_bytes > before.directories[i].incoming_bytes)
            scale_warn_of_room(s, b, after, i);
    }
    (void)kb_free(after.directories);
}

/* Returns the number of selected replicas that must stay in a cordoned directory. */
static size_t plan_broker(struct scale *s, const struct scale_broker *b)
{
    const struct scale_state *state = &s->state;
    struct plan_directory *directories = kb_new_array(struct plan_directory, b->directories_count);
    struct plan_replica *replicas = kb_new_array(struct plan_replica, state->partitions_count);
    size_t *positions = kb_new_array(size_t, state->partitions_count);
    size_t count = 0;
    size_t left = 0;
    int32_t topic = 0;
    struct kc_room room = scale_room(state, b, false);
    for (size_t i = 0; i < b->directories_count; i++)
        directories[i] = directory_of(b, room, i);
    for (size_t i = 0; i < state->partitions_count; i++) {
        const struct scale_partition *p = &state->partitions[i];
        int32_t at = scale_directory_of(p, b->id);
        topic += i > 0 && !kw_str_equal(p->topic, p[-1].topic);
        if (at < 0 || !plan_has(p->target, b->id))
            continue;
        positions[count] = i;
        replicas[count++] = (struct plan_replica){.topic = topic,
                                                  .size_bytes = p->size_bytes,
                                                  .leader = p->target.at[0] == b->id,
                                                  .movable = p->selected && !s->args->cancel,
                                                  .directory = (size_t)at};
    }
    plan_directories(directories, b->directories_count, replicas, count);
    for (size_t i = 0; i < count; i++) {
        const struct scale_partition *p = &state->partitions[positions[i]];
        left += p->selected && !s->args->cancel && directories[replicas[i].directory].leaving;
        if (replicas[i].directory != (size_t)scale_directory_of(p, b->id) ||
            (p->selected && scale_directory_copied(p, b->id) >= 0))
            scale_directory_move_add(s, b, p, replicas[i].directory);
    }
    if (!s->started)
        warn_of_room(s, b, room);
    (void)kb_free(room.directories);
    (void)kb_free(positions);
    (void)kb_free(replicas);
    (void)kb_free(directories);
    return left;
}

/* A broker does not list the replicas of its offline directories. */
static size_t count_unlisted(const struct scale *s, const struct scale_broker *b)
{
    size_t count = 0;
    for (size_t i = 0; i < s->state.partitions_count; i++) {
        const struct scale_partition *p = &s->state.partitions[i];
        count += p->selected && plan_has(p->to, b->id) && plan_has(p->target, b->id) &&
                 scale_directory_of(p, b->id) < 0;
    }
    return count;
}

static void plan_and_explain(struct scale *s, const struct scale_broker *b)
{
    size_t cordoned = 0;
    bool has_failed = false;
    for (size_t i = 0; i < b->directories_count; i++) {
        cordoned += b->directories[i].cordoned;
        has_failed |= b->directories[i].cordoned && b->directories[i].offline;
    }
    bool all = cordoned == b->directories_count;
    size_t left = all ? 0 : plan_broker(s, b);
    size_t offline = has_failed && !all && !s->args->cancel ? count_unlisted(s, b) : 0;
    s->directory_moves.stranded += left + offline;
    if (s->started || s->args->cancel || cordoned == 0)
        return;
    if (all)
        scale_note(s,
                   "All directories of node %d are cordoned. To empty them: kvorum node drain %d",
                   b->id, b->id);
    else if (offline > 0)
        scale_note(s,
                   "A cordoned directory of node %d is offline, so its replicas cannot move. See: "
                   "kvorum health",
                   b->id);
    else if (left > 0)
        scale_note(s,
                   "Replicas that stay in a cordoned directory of node %d: %zu. No other directory "
                   "has room.",
                   b->id, left);
    else
        scale_note(s,
                   "The trash, stray logs and the metadata log stay in a cordoned directory of "
                   "node %d. Check it for folders before you remove its disk.",
                   b->id);
}

void scale_plan_directories(struct scale *s)
{
    s->directory_moves.count = s->directory_moves.stranded = 0;
    for (size_t i = 0; i < s->state.brokers_count; i++) {
        if (s->state.brokers[i].directories_count > 1)
            plan_and_explain(s, &s->state.brokers[i]);
    }
}

/* ---- moving ---- */

struct wave {
    struct scale_directory_move *first, *end; /* all on one broker */
    int64_t size_bytes;
};

static struct wave next_wave(const struct scale *s, struct scale_directory_move *first)
{
    const struct scale_directory_move *last = s->directory_moves.items + s->directory_moves.count;
    int64_t rate = s->args->throttle;
    int64_t limit = rate > 0 && rate < WAVE_BYTES_MAX / WAVE_THROTTLED_S ? rate * WAVE_THROTTLED_S
                                                                         : WAVE_BYTES_MAX;
    struct wave w = {first, first + 1, first->size_bytes};
    while (w.end < last && w.end->node_id == first->node_id && w.end - first < WAVE_REPLICAS_MAX &&
           w.size_bytes + w.end->size_bytes <= limit)
        w.size_bytes += w.end++->size_bytes;
    return w;
}

static int take_error(struct scale *s, struct scale_directory_move *m, int16_t error)
{
    char what[512];
    if (error == KW_NONE || error == KW_REPLICA_NOT_AVAILABLE ||
        error == KW_UNKNOWN_TOPIC_OR_PARTITION)
        return CLI_OK;
    (void)snprintf(what, sizeof(what), "cannot move %.*s-%d to %.*s on node %d", CLI_STR(m->topic),
                   m->index, CLI_STR(m->to), m->node_id);
    scale_progress_end(s);
    if (error == KW_KAFKA_STORAGE_ERROR || error == KW_INVALID_REPLICA_ASSIGNMENT)
        return cli_kafka_fail(
            what, error,
            KW_STR("a directory is offline, full or cordoned, or the copy failed. See kvorum dir "
                   "ls, and move_failed in the broker's log"));
    return cli_kafka_fail(what, error, (struct kw_str){0});
}

/* A request that is lost is sent again after the next look at the cluster. */
static int submit(struct scale *s, struct scale_state *now, struct scale_directory_move **moves,
                  int32_t count)
{
    struct kw_alter_replica_log_dirs_request_dir dirs[WAVE_REPLICAS_MAX];
    struct kw_alter_replica_log_dirs_request_topic topics[WAVE_REPLICAS_MAX];
    const struct kw_alter_replica_log_dirs_request request = {.dirs = dirs, .dirs_count = count};
    struct cli_request call = {.node_id = moves[0]->node_id,
                               .api_key = KW_API_ALTER_REPLICA_LOG_DIRS,
                               .request = &request};
    int r = CLI_OK;
    for (int32_t i = 0; i < count; i++) {
        topics[i] = (struct kw_alter_replica_log_dirs_request_topic){
            .name = moves[i]->topic, .partitions = &moves[i]->index, .partitions_count = 1};
        dirs[i] = (struct kw_alter_replica_log_dirs_request_dir){
            .path = moves[i]->to, .topics = &topics[i], .topics_count = 1};
    }
    s->client.deadline_ms = cli_now_ms() + (uint64_t)s->args->timeout_ms;
    CLI_GAPS_EXCUSED; /* the next round repeats what has not started */
    (void)cli_client_call(&s->client, &now->responses, &call, 1);
    const struct kw_alter_replica_log_dirs_response *got = call.response;
    for (int32_t t = 0; got != NULL && t < got->results_count; t++) {
        const struct kw_alter_replica_log_dirs_response_result *x = &got->results[t];
        for (int32_t k = 0; k < x->partitions_count; k++) {
            for (int32_t i = 0; r == CLI_OK && i < count; i++) {
                if (moves[i]->index == x->partitions[k].partition_index &&
                    kw_str_equal(moves[i]->topic, x->topic_name))
                    r = take_error(s, moves[i], x->partitions[k].error_code);
            }
        }
    }
    return r;
}

static bool has_arrived(const struct scale_state *now, const struct scale_partition *p,
                        const struct scale_directory_move *m)
{
    int32_t at = scale_directory_of(p, m->node_id);
    return at >= 0 && scale_directory_copied(p, m->node_id) < 0 &&
           kw_str_equal(scale_broker(now, m->node_id)->directories[at].path, m->to);
}

static int32_t node_that_is_down(const struct scale_state *now, const struct scale_partition *p)
{
    for (int32_t i = 0; i < p->to.count; i++) {
        if (!scale_broker(now, p->to.at[i])->up)
            return p->to.at[i];
    }
    return -1;
}

static void find_crowded(const struct scale_broker *b, const struct scale_directory_move *m,
                         struct scale_progress *progress)
{
    for (size_t i = 0; i < b->directories_count; i++) {
        if (b->directories[i].copies_wait && kw_str_equal(b->directories[i].path, m->to)) {
            progress->crowded = &b->directories[i];
            progress->crowded_node = b->id;
        }
    }
}

/* Adds the finished moves to *progress, and asks for those that have not begun. */
static int advance(struct scale *s, struct scale_state *now, struct wave w,
                   struct scale_progress *progress)
{
    struct scale_directory_move *wanted[WAVE_REPLICAS_MAX];
    int32_t count = 0;
    for (struct scale_directory_move *m = w.first; m < w.end; m++) {
        const struct scale_partition *p = scale_partition(now, m->topic, m->index);
        const struct scale_broker *b = scale_broker(now, m->node_id);
        if (p == NULL && (b == NULL || !b->up)) { /* a cluster that restarts lists no topics */
            progress->waiting_for = m->node_id;
            continue;
        }
        if (p == NULL || !plan_has(p->to, m->node_id) ||
            (has_arrived(now, p, m) && (plan_has(p->isr, m->node_id) || p->leader < 0))) {
            progress->done++;
            progress->bytes_done += m->size_bytes;
            continue;
        }
        int64_t copied = scale_directory_copied(p, m->node_id);
        if (copied > 0)
            progress->bytes_done += copied < m->size_bytes ? copied : m->size_bytes;
        if (copied >= 0)
            find_crowded(b, m, progress);
        if (progress->waiting_for < 0)
            progress->waiting_for = node_that_is_down(now, p);
        if (!has_arrived(now, p, m) && scale_broker(now, m->node_id)->up)
            wanted[count++] = m;
    }
    return count > 0 ? submit(s, now, wanted, count) : CLI_OK;
}

/* The pace is kept here, so that an interrupted command leaves no throttle behind. */
static int move_wave(struct scale *s, struct scale_state *now, struct wave w,
                     struct scale_progress *progress)
{
    const struct scale_progress before = *progress;
    uint64_t began_ms = cli_now_ms();
    int64_t rate = s->args->throttle;
    int64_t due_ms = rate > 0 ? (int64_t)((double)w.size_bytes * 1000 / (double)rate) : 0;
    for (;;) {
        *progress = before;
        progress->crowded = NULL; /* the old value points into *now, which is reloaded */
        int r = scale_state_load(s, now);
        if (r == CLI_OK)
            r = advance(s, now, w, progress);
        if (r != CLI_OK)
            return r;
        scale_progress(s, progress);
        int64_t elapsed_ms = (int64_t)(cli_now_ms() - began_ms);
        if (progress->done == before.done + (size_t)(w.end - w.first))
            return progress->done < progress->total && due_ms > elapsed_ms
                       ? scale_pause(s, due_ms - elapsed_ms)
                       : CLI_OK;
        int64_t pause_ms = POLL_MS_MIN + elapsed_ms / 20;
        r = scale_pause(s, pause_ms < POLL_MS_MAX ? pause_ms : POLL_MS_MAX);
        if (r != CLI_OK)
            return r;
    }
}

static int check_all_moved(struct scale *s)
{
    const struct scale_directory_moves *m = &s->directory_moves;
    if (m->stranded > 0)
        return scale_fail(s, CLI_FAILED,
                          "cordoned directories still have %zu replica%s. Do not remove their "
                          "disks. See: kvorum dir ls",
                          m->stranded, m->stranded == 1 ? "" : "s");
    return CLI_OK;
}

int scale_move_directories(struct scale *s)
{
    const struct scale_directory_moves *m = &s->directory_moves;
    struct scale_progress progress = {.things = "replicas", .total = m->count, .waiting_for = -1};
    struct scale_state now = {0};
    int r = CLI_OK;
    if (m->count == 0)
        return check_all_moved(s);
    for (size_t i = 0; i < m->count; i++)
        progress.bytes_total += m->items[i].size_bytes;
    for (struct wave w = {.end = m->items}; r == CLI_OK && w.end < m->items + m->count;) {
        w = next_wave(s, w.end);
        r = move_wave(s, &now, w, &progress);
    }
    scale_progress_end(s);
    if (r == CLI_OK && !s->args->cancel)
        r = scale_elect_preferred(s, &now);
    scale_state_release(&now);
    return r == CLI_OK ? check_all_moved(s) : r;
}
