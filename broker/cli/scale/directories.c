/* kvorum dir move, cordon and uncordon. Their first two operands are a node and its directory. */
#include "broker/admin/report/directories.h"
#include "broker/cli/scale/private.h"

struct target {
    struct scale *scale;
    const struct scale_broker *broker;
    size_t directory;
    int result; /* of selecting partitions */
};

static int find_target(struct scale *s, struct target *ret)
{
    const char *path = s->args->operands[1];
    int64_t id = 0;
    *ret = (struct target){.scale = s};
    if (!cli_parse_number(s->args->operands[0], 0, INT32_MAX, &id))
        return scale_fail(s, CLI_USAGE, "\"%s\" is not a node id. See: kvorum dir ls",
                          s->args->operands[0]);
    int r = scale_state_load(s, &s->state);
    const struct scale_broker *b = scale_broker(&s->state, (int32_t)id);
    if (r != CLI_OK)
        return r;
    if (b == NULL)
        return scale_fail(s, CLI_NOT_FOUND, "node %d is not a broker. See: kvorum status", (int)id);
    if (!b->up)
        return scale_fail(s, CLI_FAILED, "node %d is down or unreachable. Start it first", b->id);
    while (ret->directory < b->directories_count &&
           !cli_directory_has_path(b->directories[ret->directory].path, path))
        ret->directory++;
    if (ret->directory == b->directories_count)
        return scale_fail(s, CLI_NOT_FOUND,
                          "node %d has no log directory %s. See: kvorum dir ls %d", b->id, path,
                          b->id);
    ret->broker = b;
    return CLI_OK;
}

/* ---- move ---- */

static void select_partitions(void *arg, struct kw_str topic, int32_t index)
{
    struct target *t = arg;
    struct scale *s = t->scale;
    int32_t id = t->broker->id;
    bool found = false;
    for (size_t i = 0; i < s->state.partitions_count; i++) {
        struct scale_partition *p = &s->state.partitions[i];
        if (!kw_str_equal(p->topic, topic) || (index >= 0 && p->index != index) ||
            !plan_has(p->to, id))
            continue;
        found = true;
        int32_t at = scale_directory_of(p, id);
        if (t->result == CLI_OK && at < 0)
            t->result = scale_fail(s, CLI_FAILED,
                                   "node %d has no open log of %.*s-%d. See: kvorum dir ls %d", id,
                                   CLI_STR(topic), p->index, id);
        if (!p->selected && at >= 0 &&
            ((size_t)at != t->directory || scale_directory_copied(p, id) >= 0))
            scale_directory_move_add(s, t->broker, p, t->directory);
        p->selected = true;
    }
    if (!found && t->result == CLI_OK)
        t->result = scale_fail(s, CLI_NOT_FOUND, "node %d has no such replica of %.*s. See: %s", id,
                               CLI_STR(topic),
                               KW_COMMAND("kvorum topic describe %.*s", CLI_STR(topic)));
}

static int check_room(struct scale *s, const struct scale_broker *b, size_t directory)
{
    const struct scale_directory *to = &b->directories[directory];
    int64_t bytes = 0;
    bool adds = false;
    for (size_t i = 0; i < s->directory_moves.count; i++) {
        const struct scale_directory_move *m = &s->directory_moves.items[i];
        if (kw_str_equal(m->from, m->to))
            continue;
        adds = true;
        bytes += m->size_bytes;
    }
    if (adds && (to->offline || to->cordoned))
        return scale_fail(s, CLI_FAILED, "%.*s is %s. Choose another directory", CLI_STR(to->path),
                          to->offline ? "offline" : "cordoned");
    struct kc_room room = scale_room_after_directory_moves(s, b);
    bool fits = bytes == 0 || kc_room_left(room, directory, KC_SPACE_COPY) >= 0;
    if (fits && bytes > 0)
        scale_warn_of_room(s, b, room, directory);
    (void)kb_free(room.directories);
    return fits ? CLI_OK
                : scale_fail(s, CLI_FAILED, "%.*s has no room for %s. Move fewer replicas",
                             CLI_STR(to->path), CLI_BYTES_TEXT((uint64_t)bytes));
}

static int move(struct scale *s)
{
    struct target t;
    int r = find_target(s, &t);
    if (t.broker == NULL)
        return r;
    for (size_t i = 2; t.result == CLI_OK && i < s->args->operands_count; i++) {
        if (!cli_parse_topic(s->args->operands[i], select_partitions, &t))
            return cli_topic_syntax_fail(s->args->operands[i]);
    }
    r = t.result != CLI_OK ? t.result : check_room(s, t.broker, t.directory);
    if (r == CLI_OK)
        r = scale_confirm(s);
    if (r == CLI_OK && s->started)
        r = scale_move_directories(s);
    return r;
}

int cli_dir_move(const struct cli_args *args)
{
    return scale_run(args, "cannot move", move);
}

/* ---- cordons ---- */

static int set_cordon(struct scale *s, bool cordoned)
{
    struct kb_buf list = {0};
    struct target t;
    bool all = true;
    int r = find_target(s, &t);
    if (t.broker == NULL)
        return r;
    struct kw_str path = t.broker->directories[t.directory].path;
    if (s->args->dry_run)
        return cli_would(s->args, NULL, "%s %.*s of node %d", cordoned ? "cordon" : "uncordon",
                         CLI_STR(path), t.broker->id);
    for (size_t i = 0; i < t.broker->directories_count; i++) {
        const struct scale_directory *d = &t.broker->directories[i];
        if (i == t.directory ? cordoned : d->cordoned)
            kb_buf_printf(&list, "%s%.*s", list.size > 0 ? "," : "", CLI_STR(d->path));
        else
            all = false;
    }
    r = scale_cordon(s, t.broker->id, list.size > 0 ? (const char *)list.data : NULL);
    kb_buf_release(&list);
    if (r == CLI_OK && s->args->json)
        cli_json_print(s->args, json_pack("{s:i, s:o, s:b}", "node_id", t.broker->id, "path",
                                          cli_str_json(path), "cordoned", cordoned));
    else if (r == CLI_OK && all)
        cli_say(s->args,
                "Node %d gets no new replicas, because all its directories are cordoned. To empty "
                "them: kvorum node drain %d",
                t.broker->id, t.broker->id);
    else if (r == CLI_OK)
        cli_say(s->args, "%.*s of node %d %s", CLI_STR(path), t.broker->id,
                cordoned ? "gets no new replicas. To empty it: kvorum rebalance"
                         : "may get new replicas again.");
    return r;
}

static int cordon(struct scale *s)
{
    return set_cordon(s, true);
}

static int uncordon(struct scale *s)
{
    return set_cordon(s, false);
}

int cli_dir_cordon(const struct cli_args *args)
{
    return scale_run(args, "cannot cordon", cordon);
}

int cli_dir_uncordon(const struct cli_args *args)
{
    return scale_run(args, "cannot uncordon", uncordon);
}
