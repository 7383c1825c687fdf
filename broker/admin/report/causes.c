#include "broker/admin/report/causes.h"

#include "broker/admin/report/cluster.h"

enum { PROBLEMS_MAX = 5 };

static void print_bucket_failure(const struct cli_cluster *c)
{
    for (size_t i = 0; i < c->nodes_count; i++) {
        const Kvorum__StatusResponse *s = c->nodes[i].status;
        if (s != NULL && s->bucket != NULL && s->bucket->last_error != NULL) {
            cli_error("the bucket fails on node %d, so tiered records may be unreadable: %s",
                      s->node_id, s->bucket->last_error);
            return;
        }
    }
}

void cli_print_causes(const struct cli_args *args)
{
    struct cli_cluster c = {.summary = true};
    if (cli_cluster_probe(args, &c) == CLI_OK) {
        json_auto_t *problems = cli_words_problems(&c);
        for (size_t i = 0; i < json_array_size(problems) && i < PROBLEMS_MAX; i++)
            cli_error("%s", json_string_value(json_array_get(problems, i)));
        print_bucket_failure(&c);
    }
    cli_cluster_release(&c);
}

const char *cli_left_reason_text(const char *reason)
{
    static const char *const texts[][2] = {{"disk_stalled", "disk full or stalled"},
                                           {"disk_slow", "slow disk"},
                                           {"by_controller", "removed by the controller"}};
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        if (strcmp(reason, texts[i][0]) == 0)
            return texts[i][1];
    }
    return reason;
}
