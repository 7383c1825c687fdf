#include "broker/cli/cmd/directories.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/admin/report/client_text.h"
#include "broker/admin/report/conditions.h"
#include "broker/admin/report/directories.h"
#include "broker/cli/scale/scale.h"
#include "proto/base/scoped.h"
#include "proto/cluster/field.h"
#include "proto/cluster/directory.pb-c.h"

#define REPLACE_FILE "kvorum.replace"

/* Gathers the cluster, and finds the node of the first operand if there is one. */
static int gather(const struct cli_args *args, struct cli_cluster *c, const struct cli_node **ret)
{
    int64_t id = -1;
    *ret = NULL;
    if (args->operands_count > 0 && !cli_parse_number(args->operands[0], 0, INT32_MAX, &id)) {
        cli_error("\"%s\" is not a node id. See: kvorum dir ls", args->operands[0]);
        return CLI_USAGE;
    }
    int r = cli_cluster_gather(args, false, c);
    if (r != CLI_OK || id < 0)
        return r;
    *ret = cli_cluster_node(c, (int32_t)id);
    if (*ret == NULL)
        cli_error("node %d is not in the cluster. See: kvorum status", (int)id);
    return *ret != NULL ? CLI_OK : CLI_NOT_FOUND;
}

/* ---- ls ---- */

static void add_row(const struct cli_args *args, json_t *rows, const struct cli_node *n,
                    json_t *directory)
{
    const char *state = cli_json_text(directory, "state");
    bool offline = strcmp(state, "offline") == 0;
    json_t *row = cli_row_add(rows, "{s:i, s:b}", "node_id", n->id, "node_up", cli_node_is_up(n));
    (void)json_object_update(row, directory);
    cli_row_cell(args, row, "STATE", "%s%s", cli_node_is_up(n) || offline ? state : "node down",
                 json_is_true(json_object_get(row, "cordoned")) ? ", cordoned" : "");
    if (!cli_node_is_in_service(n))
        cli_row_cell(args, row, "LEADERS", "0");
    if (offline || !cli_node_is_up(n))
        cli_row_color(args, row, CLI_RED);
    else if (strcmp(state, "online") != 0)
        cli_row_color(args, row, CLI_YELLOW);
}

static void print_list(const struct cli_args *args, const struct cli_cluster *c,
                       const struct cli_node *only)
{
    static const struct cli_column columns[] = {{">NODE", "node_id"},
                                                {"PATH", "path", .absent = "?"},
                                                {"STATE"},
                                                {">REPLICAS", "replicas"},
                                                {">LEADERS", "leaders"},
                                                {">SIZE", "log_bytes", cli_cell_bytes},
                                                {">FREE", "free_bytes", cli_cell_bytes},
                                                {">VOLUME", "total_bytes", cli_cell_bytes},
                                                {"METADATA", "metadata"},
                                                {NULL}};
    json_t *all = json_array();
    for (const struct cli_node *n = c->nodes; n < c->nodes + c->nodes_count; n++) {
        json_auto_t *own = cli_directories_json(c, n);
        for (size_t i = 0; i < json_array_size(own) && (only == NULL || only == n); i++)
            add_row(args, all, n, json_array_get(own, i));
    }
    cli_list_print(args, "directories", columns, all);
    if (cli_cluster_is_outdated(c))
        cli_error("warning: the counts of replicas are old: " CLI_OUTDATED_TEXT);
}

int cli_dir_ls(const struct cli_args *args)
{
    struct cli_cluster c = {.storage = true, .summary = true};
    const struct cli_node *only = NULL;
    int r = gather(args, &c, &only);
    if (r == CLI_OK)
        print_list(args, &c, only);
    cli_cluster_release(&c);
    return r;
}

/* ---- remove ---- */

struct removal {
    const struct cli_args *args;
    struct cli_cluster cluster;
    struct kb_arena arena;
    Kvorum__DirectoryRemoval request;
    const Kvorum__DirectoryResult *result;
};

/* Any broker that is in service passes it on to the controller. Sets r->result, or returns a
 * negative errno. */
static int call_node(struct removal *r, size_t attempt)
{
    const struct cli_cluster *c = &r->cluster;
    int result = -ENOTCONN;
    const struct cli_node *n = NULL;
    for (size_t i = 0; i < c->nodes_count && n == NULL; i++) {
        n = &c->nodes[(attempt + i) % c->nodes_count];
        n = cli_node_serves(n) && n->status != NULL && !n->controller_only ? n : NULL;
    }
    r->result = NULL;
    if (n != NULL)
        r->result = cli_call_once(r->args, n->host, n->port, &r->request.base, r->args->timeout_ms,
                                  &r->arena, &result);
    return result;
}

static int submit(struct removal *r)
{
    CLI_GAPS_EXCUSED; /* only the last attempt counts, and its failure is returned */
    static const char what[] = "cannot remove the directory";
    uint64_t deadline_ms = cli_now_ms() + (uint64_t)r->args->timeout_ms;
    bool in_doubt = false;
    int result = 0;
    for (size_t attempt = 0;; attempt++) {
        result = call_node(r, attempt);
        if (r->result != NULL && r->result->unfinished)
            continue;
        if ((r->result != NULL && r->result->error != KW_NOT_CONTROLLER) ||
            cli_now_ms() >= deadline_ms)
            break;
        in_doubt = !r->request.dry_run;
        (void)poll(NULL, 0, CLI_RETRY_MS);
    }
    if (r->result == NULL) {
        cli_error("%s: no broker has responded (%s). See: kvorum status", what,
                  cli_result_text(result));
        return CLI_FAILED;
    }
    int32_t error = r->result->error;
    if (error == KW_NONE || (error == KW_LOG_DIR_NOT_FOUND && in_doubt))
        return CLI_OK;
    int code = cli_kafka_fail(what, (int16_t)error, kw_str_of(r->result->message));
    return error == KW_LOG_DIR_NOT_FOUND ? CLI_NOT_FOUND : code;
}

static int confirm(const struct removal *r)
{
    const Kvorum__DirectoryResult *plan = r->result;
    KB_SCOPED_BUF text = {0};
    kb_buf_printf(
        &text, "This gives up %s of node %d, and copies %u replica%s to its other directories.",
        r->request.directory, r->request.node_id, plan->replicas, plan->replicas == 1 ? "" : "s");
    if (plan->last_copies > 0)
        kb_buf_printf(&text, " Partitions that lose their last eligible copy: %u.",
                      plan->last_copies);
    int code = CLI_OK;
    if (!r->args->dry_run)
        code = cli_confirm(r->args, "%s", (const char *)text.data);
    else if (!r->args->json)
        cli_say(r->args, "%s", (const char *)text.data);
    return code;
}

static void print_removal(const struct removal *r, const Kvorum__DirectoryResult *plan)
{
    const struct cli_args *args = r->args;
    if (args->json)
        cli_json_print(args,
                       json_pack("{s:s, s:i, s:o, s:I, s:I}", "status",
                                 args->dry_run ? "planned" : "done", "node_id", r->request.node_id,
                                 "path", cli_text_json(r->request.directory), "replicas",
                                 (json_int_t)plan->replicas, "last_copies",
                                 (json_int_t)plan->last_copies));
    else if (!args->dry_run)
        cli_say(
            args,
            "Removed %s of node %d. Take it out of log.dirs. To follow the copying: kvorum status",
            r->request.directory, r->request.node_id);
}

int cli_dir_remove(const struct cli_args *args)
{
    struct removal r = {
        .args = args, .cluster = {.nodes_only = true}, .request = KVORUM__DIRECTORY_REMOVAL__INIT};
    const struct cli_node *n = NULL;
    kb_arena_init(&r.arena, CLI_ARENA_BYTES);
    int code = gather(args, &r.cluster, &n);
    if (code == CLI_OK && n != NULL) {
        KC_SET(&r.request, dry_run, true);
        KC_SET(&r.request, node_id, n->id);
        r.request.directory = kc_str(args->operands[1]);
        KC_SET(&r.request, force, args->force);
        code = submit(&r);
    }
    const Kvorum__DirectoryResult *plan = r.result;
    if (code == CLI_OK && plan != NULL) {
        if (plan->replicas > 0)
            code = cli_dir_check_removal(args, r.request.node_id, plan->replicas);
        if (code == CLI_OK)
            code = confirm(&r);
        r.request.dry_run = 0;
        if (code == CLI_OK && !args->dry_run)
            code = submit(&r);
        if (code == CLI_OK)
            print_removal(&r, plan);
    }
    kb_arena_release(&r.arena);
    cli_cluster_release(&r.cluster);
    return code;
}

/* ---- replace ---- */

static bool may_be_on_new_disk(const char *name)
{
    return strcmp(name, ".") == 0 || strcmp(name, "..") == 0 || strcmp(name, "lost+found") == 0 ||
           strcmp(name, ".lock") == 0 || strcmp(name, REPLACE_FILE) == 0;
}

static int check_empty(DIR *dir, const char *path)
{
    for (const struct dirent *e = readdir(dir); e != NULL; e = readdir(dir)) {
        if (may_be_on_new_disk(e->d_name))
            continue;
        cli_error("%s is not empty: it has %s. Mount the new, empty disk there first", path,
                  e->d_name);
        return CLI_FAILED;
    }
    return CLI_OK;
}

static int plan_replacement(const struct cli_args *args, const char *path)
{
    char *copy = kb_strdup(path);
    DIR *dir = opendir(path);
    int r = CLI_FAILED;
    if (dir != NULL ? access(path, W_OK) == 0 : errno == ENOENT && access(dirname(copy), W_OK) == 0)
        r = dir != NULL ? check_empty(dir, path) : CLI_OK;
    else
        cli_error("cannot write to %s: %s", path, strerror(errno));
    if (dir != NULL)
        (void)closedir(dir);
    (void)kb_free(copy);
    return r == CLI_OK ? cli_would(args, NULL, "mark %s as the replacement of a lost disk", path)
                       : r;
}

static int mark_as_replaced(DIR *dir, const char *path)
{
    if (check_empty(dir, path) != CLI_OK)
        return CLI_FAILED;
    int fd = openat(dirfd(dir), REPLACE_FILE, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0644);
    if (fd >= 0 && close(fd) == 0 && fsync(dirfd(dir)) == 0)
        return CLI_OK;
    cli_error("cannot create %s/" REPLACE_FILE ": %s. Run the command as the broker's user", path,
              strerror(errno));
    return CLI_FAILED;
}

int cli_dir_replace(const struct cli_args *args)
{
    const char *path = args->operands[0];
    if (args->dry_run)
        return plan_replacement(args, path);
    /* On a new disk, the directory below the mount point does not exist yet. */
    DIR *dir = mkdir(path, 0755) == 0 || errno == EEXIST ? opendir(path) : NULL;
    if (dir == NULL) {
        cli_error("cannot create or open %s: %s. Mount the new disk, and run the command as the "
                  "broker's user on its host",
                  path, strerror(errno));
        return CLI_FAILED;
    }
    int r = mark_as_replaced(dir, path);
    (void)closedir(dir);
    if (r == CLI_OK && args->json)
        cli_json_print(args, json_pack("{s:o, s:b}", "path", cli_text_json(path), "marked", true));
    else if (r == CLI_OK)
        cli_say(
            args,
            "Restart the node. It then formats %s and fetches the old disk's replicas again. To "
            "undo this before, delete " REPLACE_FILE " there.",
            path);
    return r;
}
