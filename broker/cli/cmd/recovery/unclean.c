/* Unclean elections in two steps: a dry run gives the plan, and the election names what it showed.
 */
#include <errno.h>
#include <stdlib.h>

#include "broker/admin/report/cluster.h"
#include "broker/cli/cmd/recovery/unclean_private.h"
#include "proto/cluster/field.h"

enum {
    ITEMS_MAX = 2000,   /* per request */
    TIMEOUT_MS = 20000, /* the controller waits up to 10 s for a silent replica */
    RESPONSE_MS = 200,  /* of the timeout, for the broker's own response */
};

static const char FAILURE[] = "cannot elect leaders";

struct election {
    struct cli_client *client;
    struct kb_arena *arena;
    char *host; /* of the broker that forwards the requests */
    uint16_t port;
    struct unclean_plan plan;
};

/* Choose the first broker that responds, and return its status. NULL if there is none. */
static const Kvorum__StatusResponse *choose_broker(struct election *e)
{
    CLI_GAPS_EXCUSED; /* any broker will do, and Apache Kafka does not respond */
    const struct kw_metadata_response *m = e->client->metadata;
    const Kvorum__StatusRequest request = KVORUM__STATUS_REQUEST__INIT;
    const void *status = NULL;
    for (int32_t i = 0; status == NULL && i < m->brokers_count; i++) {
        e->host = kb_arena_printf(e->arena, "%.*s", CLI_STR(m->brokers[i].host));
        e->port = (uint16_t)m->brokers[i].port;
        if (e->host != NULL)
            status = cli_call_once(e->client->args, e->host, e->port, &request.base,
                                   e->client->args->timeout_ms, e->arena, NULL);
    }
    return status;
}

int cli_unclean_has_plans(struct cli_client *c, struct kb_arena *arena)
{
    struct election e = {.client = c, .arena = arena};
    const Kvorum__StatusResponse *status = choose_broker(&e);
    if (status != NULL && status->denied != NULL)
        return -EACCES;
    return status != NULL && status->n_features > 0;
}

/* ---- requests ---- */

static void fill_item(const struct unclean_row *row, Kvorum__ElectRequest__Item *ret)
{
    kvorum__elect_request__item__init(ret);
    ret->topic = kc_str(row->item.topic);
    KC_SET(ret, partition, row->item.partition);
    KC_SET(ret, node_id, row->item.node);
    if (row->plan == NULL)
        return;
    KC_SET(ret, leader, row->plan->leader);
    KC_SET(ret, leader_epoch, row->plan->leader_epoch);
}

static int send_request(struct election *e, Kvorum__ElectRequest *request,
                        const Kvorum__ElectResponse **ret)
{
    const struct cli_args *args = e->client->args;
    int64_t timeout_ms = CLI_GIVEN(args, timeout_ms) && args->timeout_ms < INT32_MAX
                             ? args->timeout_ms
                             : TIMEOUT_MS;
    int r = 0;
    kc_request_set_timeout(&request->base, (int32_t)timeout_ms);
    *ret = cli_call_once(args, e->host, e->port, &request->base, timeout_ms + RESPONSE_MS, e->arena,
                         &r);
    if (*ret != NULL && (*ret)->error != KW_NONE)
        return cli_kafka_fail(FAILURE, (int16_t)(*ret)->error, kw_str_of((*ret)->message));
    if (*ret != NULL && (*ret)->n_items == request->n_items)
        return CLI_OK;
    cli_error("%s: %s:%u did not respond: %s. It is safe to run the command again", FAILURE,
              e->host, e->port, cli_result_text(r < 0 ? r : -EPROTO));
    return r == -ETIMEDOUT ? CLI_TIMEOUT : CLI_FAILED;
}

/* A dry run covers all rows, and the election those with a winner. */
static int request_all(struct election *e, bool dry_run)
{
    Kvorum__ElectRequest__Item *items = kb_new_array(Kvorum__ElectRequest__Item, ITEMS_MAX);
    Kvorum__ElectRequest__Item **list = kb_new_array(Kvorum__ElectRequest__Item *, ITEMS_MAX);
    size_t *indexes = kb_new_array(size_t, ITEMS_MAX);
    struct unclean_row *rows = e->plan.rows;
    int r = CLI_OK;
    for (size_t at = 0; r == CLI_OK && at < e->plan.count;) {
        Kvorum__ElectRequest request = KVORUM__ELECT_REQUEST__INIT;
        const Kvorum__ElectResponse *response = NULL;
        size_t count = 0;
        for (; at < e->plan.count && count < ITEMS_MAX; at++) {
            if (!dry_run && unclean_winner(&rows[at]) == NULL)
                continue;
            fill_item(&rows[at], &items[count]);
            list[count] = &items[count];
            indexes[count++] = at;
        }
        request.items = list;
        request.n_items = count;
        request.has_dry_run = request.dry_run = dry_run;
        r = count > 0 ? send_request(e, &request, &response) : CLI_OK;
        for (size_t i = 0; r == CLI_OK && response != NULL && i < count; i++)
            *(dry_run ? &rows[indexes[i]].plan : &rows[indexes[i]].result) = response->items[i];
    }
    (void)kb_free(indexes);
    (void)kb_free((void *)list);
    (void)kb_free(items);
    return r;
}

/* ---- the steps ---- */

static int make_plan(struct election *e, const struct cli_unclean *what)
{
    struct unclean_plan *plan = &e->plan;
    int r = e->client->metadata == NULL ? cli_refresh_for(e->client, FAILURE, NULL, 0) : CLI_OK;
    if (r != CLI_OK)
        return r;
    plan->rows = kb_arena_new_array(e->arena, struct unclean_row, what->count + 1);
    plan->status = choose_broker(e);
    if (plan->rows == NULL || plan->status == NULL) {
        cli_error("%s: no broker responds. See: kvorum status", FAILURE);
        return CLI_NO_NODE;
    }
    for (size_t i = 0; i < what->count; i++)
        plan->rows[i] = (struct unclean_row){.item = what->items[i]};
    qsort(plan->rows, what->count, sizeof(plan->rows[0]), unclean_row_order);
    for (size_t i = 0; i < what->count; i++) {
        if (i == 0 || unclean_row_order(&plan->rows[plan->count - 1], &plan->rows[i]) != 0)
            plan->rows[plan->count++] = plan->rows[i];
    }
    return request_all(e, true);
}

static size_t count_winners(const struct unclean_plan *plan)
{
    size_t count = 0;
    for (size_t i = 0; i < plan->count; i++)
        count += unclean_winner(&plan->rows[i]) != NULL;
    return count;
}

/* Prints why partitions get no leader, by the plan or by the election. */
static int report_failures(const struct unclean_plan *plan, bool of_plan)
{
    int r = CLI_OK;
    for (size_t i = 0; i < plan->count; i++) {
        const struct unclean_row *row = &plan->rows[i];
        const Kvorum__ElectResponse__Item *w = of_plan ? row->plan : row->result;
        if (w == NULL || w->error == KW_NONE || w->error == KW_ELECTION_NOT_NEEDED)
            continue;
        char *what = kb_asprintf("%s-%d: no leader %s elected", row->item.topic,
                                 row->item.partition, of_plan ? "can be" : "was");
        (void)cli_kafka_fail(what, (int16_t)w->error, kw_str_of(w->message));
        (void)kb_free(what);
        r = CLI_FAILED;
    }
    return r;
}

static void show_plan(const struct election *e, bool will_ask)
{
    struct cli_args args = *e->client->args;
    if (args.json && !will_ask)
        return;
    if (args.json) { /* stdout has only the result */
        args.out = stderr;
        args.color = false;
    }
    unclean_print_plan(&args, &e->plan);
    (void)fflush(args.out);
}

static int confirm(const struct election *e, size_t winners)
{
    return cli_confirm(e->client->args,
                       "An unclean election may lose acknowledged records. This elects "
                       "leaders for %zu partition%s.",
                       winners, winners == 1 ? "" : "s");
}

static void print_outcome(const struct election *e, json_t **ret)
{
    const struct cli_args *args = e->client->args;
    if (args->json && ret != NULL)
        *ret = unclean_json(&e->plan);
    else if (args->json)
        cli_json_print(args,
                       json_pack("{s:o, s:b, s:b}", "partitions", unclean_json(&e->plan), "dry_run",
                                 args->dry_run, "groups_complete", e->plan.groups_complete));
    else if (!args->dry_run || count_winners(&e->plan) == 0)
        unclean_print_results(args, &e->plan);
}

int cli_unclean_elect(struct cli_client *c, struct kb_arena *arena, const struct cli_unclean *what,
                      json_t **ret)
{
    struct election e = {.client = c, .arena = arena, .plan.groups_complete = true};
    const struct cli_args *args = c->args;
    if (ret != NULL)
        *ret = NULL;
    int r = make_plan(&e, what);
    if (r != CLI_OK)
        return r;
    size_t winners = count_winners(&e.plan);
    bool elects = winners > 0 && !args->dry_run;
    if (winners > 0)
        unclean_find_groups(c, arena, &e.plan);
    show_plan(&e, elects && !what->confirmed && !args->yes);
    int refused = report_failures(&e.plan, true);
    if (elects && !what->confirmed)
        r = confirm(&e, winners);
    if (r == CLI_OK) {
        r = elects ? request_all(&e, false) : CLI_OK;
        if (report_failures(&e.plan, false) != CLI_OK)
            refused = CLI_FAILED;
        cli_client_renew(c);
        if (elects)
            (void)cli_client_pause(c); /* until the other nodes have heard of it */
        print_outcome(&e, ret);
    }
    (void)kb_free(e.plan.groups);
    return r != CLI_OK ? r : refused;
}
