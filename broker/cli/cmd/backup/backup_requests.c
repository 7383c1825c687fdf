/* Asking a cluster about backups and restores, and waiting for them. */
#include <openssl/rand.h>

#include "broker/cli/cmd/backup/backup.h"
#include "broker/admin/report/bucket.h"
#include "broker/admin/report/levels.h"
#include "proto/base/assert.h"

enum {
    REQUEST_MS = 120000, /* a broker may wait for the bucket's timeouts */
    POLL_REQUEST_MS = 5000,
};

static int check_cluster(const struct cli_backup_run *run)
{
    struct cli_cluster c;
    bool has_broker = false;
    int r = cli_cluster_await(run->args, false, run->client.deadline_ms, &c);
    if (r == CLI_FAILED)
        cli_error("%s: only Kvorum has backups. To copy a Kafka cluster, see: kvorum mirror create "
                  "--help",
                  run->what);
    if (r == CLI_OK)
        r = cli_need_member(&c, run->what);
    for (size_t i = 0; i < c.nodes_count; i++)
        has_broker |= cli_node_serves(&c.nodes[i]) && !c.nodes[i].controller_only;
    if (r == CLI_OK && has_broker && !cli_has_bucket(&c)) {
        cli_error("%s: the brokers have no bucket. Set kvorum.bucket.dir or "
                  "rsm.config.storage.s3.bucket.name on every broker",
                  run->what);
        r = CLI_FAILED;
    }
    cli_cluster_release(&c);
    return r;
}

int cli_backup_with(const struct cli_args *args, const char *what, cli_backup_fn *fn, void *arg)
{
    struct cli_backup_run run = {.args = args, .what = what, .arg = arg};
    kb_arena_init(&run.arena, CLI_ARENA_BYTES);
    int r = cli_client_init(&run.client, args);
    run.deadline_ms = CLI_GIVEN(args, timeout_ms) ? run.client.deadline_ms : UINT64_MAX;
    if (r == CLI_OK)
        r = check_cluster(&run);
    if (r == CLI_OK)
        r = fn(&run);
    cli_progress_end(&run.line);
    kb_arena_release(&run.arena);
    cli_client_release(&run.client);
    return r;
}

/* ---- requests ---- */

/* Every request gets all of --timeout, because the question before it may have taken any time. */
static const void *ask(struct cli_backup_run *run, ProtobufCMessage *request, int *ret_code)
{
    struct cli_request r = {.message = request, .patient = true, .line = &run->line};
    const int64_t given_ms = run->args->timeout_ms;
    const bool is_shorter = CLI_GIVEN(run->args, timeout_ms) && given_ms < REQUEST_MS;
    run->client.deadline_ms = cli_now_ms() + (uint64_t)(is_shorter ? given_ms : REQUEST_MS);
    *ret_code = cli_admin(&run->client, &run->arena, run->what, &r);
    return r.response;
}

int cli_backup_ask(struct cli_backup_run *run, Kvorum__BackupRequest *request,
                   const Kvorum__BackupResponse **ret)
{
    int code = CLI_OK;
    *ret = ask(run, &request->base, &code);
    return code;
}

int cli_restore_ask(struct cli_backup_run *run, Kvorum__RestoreRequest *request,
                    const Kvorum__RestoreResponse **ret)
{
    int code = CLI_OK;
    *ret = ask(run, &request->base, &code);
    return code;
}

int cli_backup_check(struct cli_backup_run *run, int32_t error, const char *message)
{
    if (error == KW_NONE)
        return CLI_OK;
    cli_progress_end(&run->line);
    if (error == KW_NOT_CONTROLLER || error == KW_REQUEST_TIMED_OUT)
        (void)cli_tell_no_quorum(run->args);
    int r = cli_kafka_fail(run->what, (int16_t)error, kw_str_of(message));
    return r != CLI_OK ? r : CLI_FAILED;
}

/* These actions are flags that share their place in the request. */
static Kvorum__BackupRequest simple_request(Kvorum__BackupRequest__ActionCase action)
{
    Kvorum__BackupRequest request = KVORUM__BACKUP_REQUEST__INIT;
    request.action_case = action;
    request.status = true;
    return request;
}

int cli_backup_call(struct cli_backup_run *run, Kvorum__BackupRequest__ActionCase action,
                    const char *id, const Kvorum__BackupResponse **ret)
{
    Kvorum__BackupRequest request = simple_request(action);
    request.id = kc_str(id);
    int r = cli_backup_ask(run, &request, ret);
    if (r != CLI_OK)
        return r;
    KB_ASSERT(*ret != NULL);
    return cli_backup_check(run, (*ret)->error, (*ret)->message);
}

static const void *poll_node(struct cli_backup_run *run, int32_t node_id, ProtobufCMessage *request)
{
    struct cli_client *c = &run->client;
    struct cli_request r = {.node_id = node_id, .message = request};
    int result = node_id == CLI_ANY_NODE ? cli_client_ask(c, &run->arena, &r)
                                         : cli_client_call(c, &run->arena, &r, 1);
    return result == 0 && kc_response_error(r.response) == KW_NONE ? r.response : NULL;
}

const Kvorum__BackupResponse *cli_backup_poll_node(struct cli_backup_run *run, int32_t node_id)
{
    CLI_GAPS_EXCUSED; /* the caller polls again, or shows no progress */
    Kvorum__BackupRequest request = simple_request(KVORUM__BACKUP_REQUEST__ACTION_STATUS);
    run->client.deadline_ms = cli_now_ms() + POLL_REQUEST_MS;
    /* The refresh also teaches the client the other brokers, in case its first broker fails. */
    if (!cli_client_knows(&run->client, node_id) && node_id != CLI_ANY_NODE)
        (void)cli_client_refresh(&run->client, NULL, 0);
    return poll_node(run, node_id, &request.base);
}

const Kvorum__BackupResponse *cli_backup_poll(struct cli_backup_run *run, bool *ret_coordinates)
{
    const Kvorum__BackupResponse *any = cli_backup_poll_node(run, CLI_ANY_NODE);
    const Kvorum__BackupResponse *own = any != NULL && any->coordinator >= 0
                                            ? cli_backup_poll_node(run, any->coordinator)
                                            : NULL;
    *ret_coordinates = own != NULL && own->coordinator == any->coordinator &&
                       own->applied_index >= any->applied_index;
    return *ret_coordinates ? own : any;
}

const Kvorum__RestoreResponse *cli_restore_poll(struct cli_backup_run *run)
{
    CLI_GAPS_EXCUSED; /* the caller polls again, or shows no progress */
    Kvorum__RestoreRequest request = KVORUM__RESTORE_REQUEST__INIT;
    request.action_case = KVORUM__RESTORE_REQUEST__ACTION_STATUS;
    request.status = true;
    run->client.deadline_ms = cli_now_ms() + POLL_REQUEST_MS;
    if (run->client.metadata == NULL)
        (void)cli_client_refresh(&run->client, NULL, 0);
    return poll_node(run, CLI_ANY_NODE, &request.base);
}

/* ---- waiting ---- */

static int look_anew(void *arg, struct kb_buf *ret_line)
{
    struct cli_backup_run *run = arg;
    kb_arena_reset(&run->arena);
    return run->look_(run, ret_line);
}

int cli_backup_await(struct cli_backup_run *run, cli_backup_look_fn *look, const char *farewell)
{
    const struct cli_wait w = {look_anew, run, run->args->quiet, run->deadline_ms, "", farewell};
    if (run->line.drawn_ms == 0) /* a short wait leaves no line in a script's log */
        run->line.drawn_ms = cli_now_ms();
    run->look_ = look;
    return cli_progress_await(&run->line, w);
}

uint64_t cli_backup_token(void)
{
    uint64_t token = 0;
    int done = RAND_bytes((unsigned char *)&token, sizeof(token));
    KB_ASSERT(done == 1);
    return token | 1;
}
