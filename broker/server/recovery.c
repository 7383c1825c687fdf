#include "broker/server/recovery.h"

#include <errno.h>
#include <grp.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/node/quorum/recovery.h"
#include "broker/server/env.h"
#include "broker/server/server.h"
#include "proto/base/err.h"
#include "proto/base/log.h"
#include "proto/base/mem.h"

struct run {
    const struct srv_config *config;
    struct srv_env *env;
    json_t *report;
};

/* Paths and settings need not be UTF-8. */
static json_t *text_json(const char *text)
{
    if (text == NULL)
        return json_null();
    json_t *value = json_string(text);
    if (value != NULL)
        return value;
    char *ascii = kb_strdup(text);
    for (char *c = ascii; *c != '\0'; c++)
        *c = (char)((unsigned char)*c < 0x80 ? *c : '?');
    value = json_string(ascii);
    (void)kb_free(ascii);
    return value;
}

static json_t *id_json(uint64_t id)
{
    return id != 0 ? json_sprintf("%016llx", (unsigned long long)id) : json_null();
}

static json_t *metadata_json(const struct node_recovery_report *r)
{
    json_t *voters = json_array();
    for (size_t i = 0; i < r->voters_count; i++)
        (void)json_array_append_new(voters, json_integer(r->voters[i]));
    return json_pack("{sI sI so sb so sI sI}", "offset", (json_int_t)r->last_index, "term",
                     (json_int_t)r->last_term, "timestamp",
                     r->last_wall_ms > 0 ? json_integer(r->last_wall_ms) : json_null(), "truncated",
                     r->truncated, "voters", voters, "topics", (json_int_t)r->topics_count,
                     "partitions", (json_int_t)r->partitions_count);
}

static void on_report(void *arg, const struct node_recovery_report *r)
{
    static const char *const outcomes[] = {
        [NODE_RECOVERY_PLANNED] = "planned",     [NODE_RECOVERY_DONE] = "done",
        [NODE_RECOVERY_UNCHANGED] = "unchanged", [NODE_RECOVERY_REFUSED] = "refused",
        [NODE_RECOVERY_FAILED] = "failed",
    };
    struct run *run = arg;
    json_t *nodes = json_array();
    for (size_t i = 0; i < r->peers_count; i++) {
        const struct node_recovery_peer *p = &r->peers[i];
        (void)json_array_append_new(nodes, json_pack("{so so si ss}", "node_id",
                                                     p->id >= 0 ? json_integer(p->id) : json_null(),
                                                     "host", text_json(p->host), "port", p->port,
                                                     "state", p->state));
    }
    run->report = json_pack(
        "{ss so si so so so so so so so}", "outcome", outcomes[r->outcome], "reason",
        text_json(r->reason), "node_id", run->config->node_id, "log_dir",
        text_json(run->config->log_dir), "cluster_id", text_json(r->cluster_id), "old_bootstrap_id",
        id_json(r->old_bootstrap_id), "new_bootstrap_id", id_json(r->new_bootstrap_id), "old_log",
        text_json(r->old_log), "metadata", metadata_json(r), "nodes", nodes);
    srv_env_stop(run->env);
}

/* Takes reason. */
static json_t *stopped_early(const char *outcome, char *reason)
{
    json_t *report = json_pack("{ss so}", "outcome", outcome, "reason", text_json(reason));
    (void)kb_free(reason);
    return report;
}

static json_t *run_once(const struct srv_config *c, const struct node_recovery_options *options)
{
    struct run run = {.config = c};
    struct node_config node;
    int r = srv_env_new(&(struct srv_env_options){.config = c}, &run.env);
    if (r < 0)
        return stopped_early("failed", kb_asprintf("cannot start: %s", kb_err_text(r)));
    srv_node_config(c, &node);
    struct node_recovery *recovery = node_recovery_start(srv_env_base(run.env), &node, options,
                                                         on_report, &run);
    node_config_release(&node);
    srv_env_run(run.env);
    srv_env_halt(run.env);
    (void)node_recovery_free(recovery);
    (void)srv_env_free(run.env);
    return run.report;
}

/* Only their owner can read the metadata files, so the node could not use those that root made. */
static bool become_owner(const char *log_dir)
{
    struct stat st;
    char *path = kb_asprintf("%s/kvorum.state", log_dir);
    bool foreign = geteuid() == 0 && stat(path, &st) == 0 && st.st_uid != 0;
    (void)kb_free(path);
    return !foreign ||
           (setgroups(0, NULL) == 0 && setgid(st.st_gid) == 0 && setuid(st.st_uid) == 0);
}

static json_t *run_with(const struct srv_config *c, struct node_recovery_options options,
                        bool (*approve)(void *arg, const json_t *plan), void *arg)
{
    if (c->errors_count > 0)
        return stopped_early("invalid", kb_strdup(c->errors[0]));
    if (!become_owner(c->log_dir))
        return stopped_early("refused", kb_asprintf("cannot act as the owner of %s: %s. Run the "
                                                    "command as that user",
                                                    c->log_dir, strerror(errno)));
    options.dry_run = true;
    json_t *plan = run_once(c, &options);
    if (strcmp(json_string_value(json_object_get(plan, "outcome")), "planned") != 0 ||
        !approve(arg, plan))
        return plan;
    json_decref(plan);
    options.dry_run = false;
    return run_once(c, &options);
}

json_t *srv_recovery_run(const char *action, bool force, int argc, char *const *argv,
                         bool (*approve)(void *arg, const json_t *plan), void *arg)
{
    static const struct srv_host this_machine = {.root = ""};
    struct node_recovery_options options = {
        .action = strcmp(action, "recover") == 0  ? NODE_RECOVER
                  : strcmp(action, "rejoin") == 0 ? NODE_REJOIN
                                                  : NODE_RECOVERY_UNDO,
        .force = force,
    };
    struct srv_config c;
    kb_log_set_level(KB_LOG_WARN);
    srv_config_init(&c);
    srv_config_load(&c, &this_machine, argc, argv, environ);
    if (srv_config_load_packaged(&c) && c.files_read != NULL)
        (void)fprintf(stderr, "kvorum: read %s\n", c.files_read);
    srv_config_finish(&c);
    json_t *report = run_with(&c, options, approve, arg);
    srv_config_release(&c);
    return report;
}
