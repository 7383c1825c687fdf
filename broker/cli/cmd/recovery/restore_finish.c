/* The end of a restore from the trash or from stray logs: leaders, and a check against the plan. */
#include "broker/cli/cmd/trash.h"
#include "broker/cli/cmd/recovery/unclean.h"
#include "proto/base/scoped.h"
#include "proto/cluster/field.h"

/* ---- waiting for leaders ---- */

static int describe(struct cli_client *c, struct kb_arena *arena, const char *name,
                    const Kvorum__TrashTopic **ret)
{
    Kvorum__TrashList list = KVORUM__TRASH_LIST__INIT;
    Kvorum__TrashRequest request = KVORUM__TRASH_REQUEST__INIT;
    const Kvorum__TrashResponse *got = NULL;
    list.n_live = 1;
    list.live = (char **)(uintptr_t)&name;
    KC_SET(&list, only_live, true);
    request.kind_case = KVORUM__TRASH_REQUEST__KIND_LIST;
    request.list = &list;
    int r = cli_trash_call(c, arena, "cannot describe the topic", CLI_ANY_NODE, &request, &got);
    *ret = r == CLI_OK ? cli_trash_live(got, name) : NULL;
    return r;
}

/* A replica whose broker is not running, or -1. */
static int32_t absent_replica(const struct cli_client *c, const Kvorum__TrashPartition *p)
{
    for (size_t i = 0; i < p->n_replicas; i++) {
        bool running = false;
        for (int32_t k = 0; k < c->metadata->brokers_count; k++)
            running = running || c->metadata->brokers[k].node_id == p->replicas[i];
        if (!running)
            return p->replicas[i];
    }
    return -1;
}

struct progress {
    size_t electing; /* the controller does that by itself */
    size_t blocked;
    int32_t absent; /* a broker that one of the blocked ones waits for */
};

static struct progress progress_of(const struct cli_client *c, const Kvorum__TrashTopic *t)
{
    struct progress p = {.electing = t == NULL, .absent = -1};
    for (size_t i = 0; t != NULL && i < t->n_partitions; i++) {
        int32_t absent = t->partitions[i]->restoring ? absent_replica(c, t->partitions[i]) : -1;
        p.electing += t->partitions[i]->restoring && absent < 0;
        p.blocked += absent >= 0;
        p.absent = absent >= 0 ? absent : p.absent;
    }
    return p;
}

static int wait_for_leaders(struct cli_client *c, const char *name, struct progress *ret)
{
    uint64_t deadline_ms = cli_now_ms() + (uint64_t)c->args->timeout_ms;
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    int r = CLI_OK;
    do {
        const Kvorum__TrashTopic *t = NULL;
        kb_arena_reset(&arena);
        r = describe(c, &arena, name, &t);
        if (r == CLI_OK)
            r = cli_refresh_for(c, "cannot list the brokers", NULL, 0);
        if (r == CLI_OK)
            *ret = progress_of(c, t);
        c->deadline_ms = deadline_ms;
    } while (r == CLI_OK && ret->electing > 0 && cli_client_pause(c));
    return r;
}

static int elect_without_absent(struct cli_client *c, struct kb_arena *arena, const char *name,
                                const bool *elect, size_t count)
{
    struct cli_unclean_item *items = kb_arena_new_array(arena, struct cli_unclean_item, count);
    struct cli_unclean what = {.items = items, .confirmed = true};
    json_t *unused = NULL;
    for (size_t i = 0; i < count; i++) {
        if (elect[i])
            items[what.count++] =
                (struct cli_unclean_item){.topic = name, .partition = (int32_t)i, .node = -1};
    }
    cli_client_renew(c);
    int r = what.count > 0 ? cli_unclean_elect(c, arena, &what, &unused) : CLI_OK;
    json_decref(unused);
    return r;
}

static int bring_online(struct cli_client *c, struct kb_arena *arena, const char *name,
                        const bool *elect, size_t count)
{
    struct progress p = {0};
    int r = wait_for_leaders(c, name, &p);
    if (r == CLI_OK && p.blocked > 0 && elect != NULL) {
        (void)elect_without_absent(c, arena, name, elect, count); /* what is left is told below */
        r = wait_for_leaders(c, name, &p);
    }
    if (r != CLI_OK || p.blocked + p.electing == 0)
        return r;
    if (p.blocked == 0) {
        cli_error("\"%s\" is being restored, but its brokers are still reading %zu of its "
                  "partitions. The restore finishes by itself. Check with: %s",
                  name, p.electing, KW_COMMAND("kvorum topic describe %s", name));
        return CLI_TIMEOUT;
    }
    cli_error("\"%s\" is not restored yet: a broker that is down, such as node %d, keeps %zu of "
              "its partitions offline. Start it, or accept data loss: %s",
              name, p.absent, p.blocked, KW_COMMAND("kvorum leader elect %s --unclean", name));
    return CLI_FAILED;
}

/* ---- checking the restored logs ---- */

/* The longest open log of the partition; of equal ones, one that is intact and not new. NULL: none
 * is open. Raises *end to the highest offset that a replica knew to be committed at the deletion.
 */
static const Kvorum__TrashPartition *best_log(const struct cli_trash *trash, const char *name,
                                              size_t index, int64_t *end)
{
    const Kvorum__TrashPartition *best = NULL;
    for (size_t i = 0; i < trash->count; i++) {
        const Kvorum__TrashResponse *list = trash->brokers[i];
        const Kvorum__TrashTopic *t = list != NULL ? cli_trash_live(list, name) : NULL;
        if (t == NULL || index >= t->n_partitions || !t->partitions[index]->has_end_offset)
            continue;
        const Kvorum__TrashPartition *p = t->partitions[index];
        *end = p->deleted_end > *end ? p->deleted_end : *end;
        if (best == NULL || p->end_offset > best->end_offset ||
            (p->end_offset == best->end_offset && p->corrupt == NULL &&
             (best->corrupt != NULL || best->started_empty)))
            best = p;
    }
    return best;
}

/* 0 unless the plan states it. Its rows are in order, but some partitions may have none. */
static int64_t planned_number(const json_t *plan, size_t index, const char *key)
{
    const json_t *rows = json_object_get(plan, "partitions");
    for (size_t i = index + 1; i-- > 0;) {
        const json_t *row = json_array_get(rows, i);
        if (row != NULL &&
            json_integer_value(json_object_get(row, "partition")) == (json_int_t)index)
            return json_integer_value(json_object_get(row, key));
    }
    return 0;
}

/* Prints what the partition lacks, if anything. */
static bool is_intact(const Kvorum__TrashPartition *p, const char *name, size_t index,
                      int64_t planned)
{
    if (p->end_offset < planned)
        cli_error("%s-%zu ends at offset %" PRId64 " instead of %" PRId64
                  ", because the rest of its log is corrupt or missing. See: kvorum health, "
                  "and kvorum stray ls",
                  name, index, p->end_offset, planned);
    if (p->corrupt != NULL)
        cli_error(
            "%s-%zu is restored, but corrupt at offsets %" PRId64 " to %" PRId64
            ". Unless another replica has them, the partition is unavailable until you run: %s",
            name, index, p->corrupt->from_offset, p->corrupt->to_offset - 1,
            KW_COMMAND("kvorum log repair %s:%zu --accept-loss", name, index));
    return p->end_offset >= planned && p->corrupt == NULL;
}

/* Prints what is wrong and returns the status for it, or NULL. Consumers and new replicas stop at a
 * corrupt range, so a leader alone is no success. */
static const char *check_partition(const struct cli_trash *trash, const char *name, size_t index,
                                   const json_t *plan)
{
    int64_t end = planned_number(plan, index, "end_offset");
    const Kvorum__TrashPartition *p = best_log(trash, name, index, &end);
    int64_t replicas = planned_number(plan, index, "replicas");
    if (p == NULL) {
        cli_error("%s-%zu cannot be checked, because no broker that responds has its log open. "
                  "See: kvorum health",
                  name, index);
        return "waiting";
    }
    if (!is_intact(p, name, index, end))
        return "corrupt";
    if (p->started_empty && p->end_offset == 0 && planned_number(plan, index, "size_bytes") > 0) {
        cli_error("%s-%zu is empty, because no broker could take its copy. See: kvorum stray ls",
                  name, index);
        return "incomplete";
    }
    if ((int64_t)p->n_replicas >= replicas)
        return NULL;
    cli_error("%s-%zu has %zu of its %" PRId64 " replicas. To add the others: %s", name, index,
              p->n_replicas, replicas,
              KW_COMMAND("kvorum topic alter %s -r %" PRId64, name, replicas));
    return "incomplete";
}

static int check_logs(struct cli_client *c, struct kb_arena *arena, const char *name,
                      const json_t *plan, const char **ret_failure)
{
    struct cli_trash trash = {0};
    int r = cli_trash_load(c, arena, &name, 1, &trash);
    const Kvorum__TrashTopic *t = r == CLI_OK ? cli_trash_live(trash.listed, name) : NULL;
    if (r == CLI_OK && t == NULL) {
        cli_error(
            "\"%s\" cannot be checked, because it is not listed any more. See: kvorum trash ls",
            name);
        return CLI_FAILED;
    }
    for (size_t i = 0; t != NULL && i < t->n_partitions; i++) {
        const char *failure = check_partition(&trash, name, i, plan);
        if (failure != NULL) {
            *ret_failure = failure;
            r = CLI_FAILED;
        }
    }
    return r;
}

int cli_restore_finish(struct cli_client *c, struct kb_arena *arena, const char *name, json_t *plan,
                       const bool *elect, size_t count)
{
    const struct cli_args *args = c->args;
    const bool lossy = json_array_size(json_object_get(plan, "losses")) > 0;
    const char *status = "waiting";
    int r = args->dry_run ? CLI_OK : bring_online(c, arena, name, elect, count);
    if (r == CLI_OK && !args->dry_run)
        r = check_logs(c, arena, name, plan, &status);
    if (r == CLI_OK)
        status = lossy ? "incomplete" : "restored";
    if (args->json) {
        cli_json_print(args, json_pack("{s:o, s:s, s:o?}", "topic", cli_text_json(name), "status",
                                       args->dry_run ? "planned" : status, "plan", plan));
        return r;
    }
    if (r == CLI_OK && !args->dry_run)
        cli_print(args->out, "restored %s\"%s\"\n", lossy ? "what was left of " : "", name);
    json_decref(plan);
    return r;
}

int cli_restore_repeat(struct cli_client *c, struct kb_arena *arena, const char *name)
{
    if (!c->args->json)
        cli_print(c->args->out,
                  "The restore of \"%s\" was requested earlier. This run checks its logs, but "
                  "cannot compare them with that plan.\n",
                  name);
    return cli_restore_finish(c, arena, name, NULL, NULL, 0);
}
