/* kvorum stray ls|rm: logs that a broker renamed because they were corrupt or of an unknown topic.
 * Both commands ask each node directly, so they work without a quorum and on a full disk. */
#include <errno.h>

#include "broker/cli/cmd/cmd.h"
#include "broker/cli/cmd/trash.h"
#include "broker/admin/report/client_text.h"
#include "broker/admin/report/cluster.h"

enum {
    ARENA_BYTES = 512 << 20,
    REMOVALS_MAX = 10000, /* per request, which may have 4 MiB */
};

struct stray {
    const struct cli_node *node;
    const Kvorum__StrayLog *log;
    bool removed;
};

struct strays {
    const struct cli_args *args;
    struct cli_cluster cluster;
    struct kb_arena arena;
    struct stray *items; /* the stray logs that the operands select, ordered by node and name */
    size_t count;
    size_t capacity;
    bool matched[CLI_OPERANDS_MAX];
    bool failed;
    bool denied;
};

/* NULL after an error, which is printed. */
static const Kvorum__StrayLogsResponse *call_node(struct strays *s, const struct cli_node *n,
                                                  const Kvorum__StrayLogsRequest *request)
{
    int result = 0;
    const Kvorum__StrayLogsResponse *response = cli_call_once(
        s->args, n->host, n->port, &request->base, s->args->timeout_ms, &s->arena, &result);
    for (size_t i = 0; response != NULL && i < response->n_logs; i++) {
        if (response->logs[i]->name == NULL) {
            response = NULL;
            result = -EPROTO;
        }
    }
    if (response != NULL && response->error == NULL)
        return response;
    s->denied |= response != NULL && response->denied;
    if (response != NULL && response->denied)
        cli_error("node %d: not authorized. %s", n->id, response->error);
    else if (response != NULL)
        cli_error("node %d cannot list its stray logs: %s", n->id, response->error);
    else if (result == -ETIMEDOUT)
        cli_error("node %d has not finished yet. Check with a longer --timeout: kvorum stray ls",
                  n->id);
    else if (n->status->log_dir == NULL)
        cli_error("node %d is too old for this command. Upgrade it, or look for *-stray in its "
                  "data directory",
                  n->id);
    else
        cli_error("node %d did not respond: %s", n->id, cli_result_text(result));
    s->failed = true;
    return NULL;
}

/* The name is TOPIC-PARTITION.ID-stray. */
bool cli_stray_matches(const char *name, const char *operand)
{
    const char *dot = strrchr(name, '.');
    const char *dash = dot != NULL ? memrchr(name, '-', (size_t)(dot - name)) : NULL;
    size_t size = strlen(operand);
    return strcmp(name, operand) == 0 ||
           (dash != NULL && (size_t)(dash - name) == size && memcmp(name, operand, size) == 0);
}

static void list_node(struct strays *s, const struct cli_node *n)
{
    const Kvorum__StrayLogsRequest request = KVORUM__STRAY_LOGS_REQUEST__INIT;
    const Kvorum__StrayLogsResponse *response = call_node(s, n, &request);
    for (size_t i = 0; response != NULL && i < response->n_logs; i++) {
        bool selected = s->args->operands_count == 0;
        for (size_t k = 0; k < s->args->operands_count; k++) {
            if (cli_stray_matches(response->logs[i]->name, s->args->operands[k]))
                selected = s->matched[k] = true;
        }
        if (!selected)
            continue;
        kb_array_reserve(s->items, s->count, s->capacity);
        s->items[s->count++] = (struct stray){.node = n, .log = response->logs[i]};
    }
}

static int list_all(struct strays *s)
{
    int r = cli_cluster_gather(s->args, s->args->local, &s->cluster);
    if (r != CLI_OK)
        return r;
    if (s->cluster.conflicts > 0) {
        cli_error("the nodes do not form one cluster (see: kvorum status). Choose one with --local "
                  "-b HOST:PORT");
        return CLI_FAILED;
    }
    for (size_t i = 0; i < s->cluster.nodes_count; i++) {
        const struct cli_node *n = &s->cluster.nodes[i];
        if (n->status != NULL) {
            list_node(s, n);
        } else if (!s->args->local && !n->controller_only) {
            cli_error("node %d is down, so its stray logs are unknown", n->id);
            s->failed = true;
        }
    }
    for (size_t k = 0; k < s->args->operands_count; k++) {
        if (s->matched[k])
            continue;
        cli_error("no stray log matches \"%s\". See: kvorum stray ls", s->args->operands[k]);
        r = s->failed ? CLI_FAILED : CLI_NOT_FOUND;
    }
    return r;
}

static int confirm(const struct strays *s)
{
    uint64_t bytes = 0;
    char size[16];
    for (size_t i = 0; i < s->count; i++)
        bytes += s->items[i].log->size_bytes;
    cli_bytes_text(bytes, size);
    return cli_confirm(
        s->args,
        "This deletes %zu stray log%s (%s). A stray log may hold the last copy of its records.",
        s->count, s->count == 1 ? "" : "s", size);
}

/* Remove items of one node, starting at first. Returns how many were tried. */
static size_t remove_some(struct strays *s, size_t first)
{
    struct stray *items = &s->items[first];
    Kvorum__StrayLogsRequest request = KVORUM__STRAY_LOGS_REQUEST__INIT;
    request.remove = kb_new_array(char *, REMOVALS_MAX);
    for (size_t i = 0; i < REMOVALS_MAX && first + i < s->count && items[i].node == items->node;
         i++)
        request.remove[request.n_remove++] = items[i].log->name;
    const Kvorum__StrayLogsResponse *left = call_node(s, items->node, &request);
    for (size_t i = 0, k = 0; left != NULL && i < request.n_remove; i++) {
        const char *name = items[i].log->name;
        while (k < left->n_logs && strcmp(left->logs[k]->name, name) < 0)
            k++;
        items[i].removed = k == left->n_logs || strcmp(left->logs[k]->name, name) != 0;
        if (items[i].removed)
            continue;
        cli_error("node %d kept %s: %s", items->node->id, name,
                  left->logs[k]->error != NULL ? left->logs[k]->error
                                               : "the reason is unknown. Run the command again");
        s->failed = true;
    }
    (void)kb_free(request.remove);
    return request.n_remove;
}

static void print_list(const struct strays *s, bool removing)
{
    const struct cli_column columns[] = {{">NODE", "node_id"},
                                         {">SIZE", "size_bytes", cli_cell_bytes},
                                         {"NAME", "name"},
                                         {"DIRECTORY", "log_dir", .hidden = removing},
                                         {"RESULT", .hidden = !removing},
                                         {NULL}};
    json_t *list = json_array();
    for (size_t i = 0; i < s->count; i++) {
        const struct stray *item = &s->items[i];
        json_t *o = cli_row_add(list, "{s:i, s:o, s:o, s:I}", "node_id", item->node->id, "log_dir",
                                cli_text_json(item->log->log_dir), "name",
                                cli_text_json(item->log->name), "size_bytes",
                                (json_int_t)item->log->size_bytes);
        if (removing)
            (void)json_object_set_new(o, "removed", json_boolean(item->removed));
        cli_row_cell(s->args, o, "RESULT",
                     s->args->dry_run ? "planned"
                     : item->removed  ? "removed"
                                      : "failed");
    }
    if (s->count == 0 && !s->args->json && !s->args->no_headers && !s->failed)
        cli_say(s->args, "no stray logs found");
    cli_report_print(s->args, "stray_logs", columns,
                     json_pack("{s:o, s:b}", "stray_logs", list, "complete", !s->failed));
}

static int run(const struct cli_args *args, bool removing)
{
    struct strays s = {.args = args};
    kb_arena_init(&s.arena, ARENA_BYTES);
    bool deletes = removing && !args->dry_run;
    int r = list_all(&s);
    if (r == CLI_OK && deletes && s.count > 0)
        r = confirm(&s);
    for (size_t i = 0; r == CLI_OK && deletes && i < s.count;)
        i += remove_some(&s, i);
    if (r == CLI_OK)
        print_list(&s, removing);
    (void)kb_free(s.items);
    kb_arena_release(&s.arena);
    cli_cluster_release(&s.cluster);
    if (s.denied)
        return CLI_UNAUTHORIZED;
    return r == CLI_OK && s.failed ? CLI_FAILED : r;
}

int cli_stray_ls(const struct cli_args *args)
{
    return run(args, false);
}

int cli_stray_rm(const struct cli_args *args)
{
    return run(args, true);
}
