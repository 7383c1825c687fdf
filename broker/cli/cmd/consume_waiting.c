/* What `consume --exit` has left unread in a delayed topic. */
#include <stdlib.h>

#include "broker/cli/cmd/records.h"
#include "broker/admin/report/client_text.h"
#include "proto/base/scoped.h"

/* The records are already printed, so a slow broker only costs the notice. */
enum { TIMEOUT_MS = 3000, MAX_TIMESTAMP = -3 };

struct selection {
    bool *chosen;
    int32_t count;
};

static void choose(void *arg, struct kw_str topic, int32_t partition)
{
    const struct selection *s = arg;
    for (int32_t i = 0; i < s->count; i++)
        s->chosen[i] |= partition < 0 || partition == i;
}

/* -1 if it is unknown. */
static int64_t last_append_ms(struct cli_client *c, struct kb_arena *arena,
                              const struct cli_offset *end)
{
    struct kw_list_offsets_request_partition partition = {
        .partition_index = end->partition, .current_leader_epoch = -1, .timestamp = MAX_TIMESTAMP};
    struct kw_list_offsets_request_topic topic = {
        .name = end->topic, .partitions = &partition, .partitions_count = 1};
    const struct kw_list_offsets_request request = {
        .replica_id = -1, .include_waiting = true, .topics = &topic, .topics_count = 1};
    struct cli_request r = {
        .node_id = cli_client_partition(cli_client_topic(c, end->topic), end->partition)->leader_id,
        .api_key = KW_API_LIST_OFFSETS,
        .request = &request};
    if (cli_client_call(c, arena, &r, 1) < 0)
        return -1;
    const struct kw_list_offsets_response *got = r.response;
    bool complete = got->topics_count == 1 && got->topics->partitions_count == 1;
    return complete ? got->topics->partitions->timestamp : -1;
}

static void report_ends(struct cli_client *c, struct kb_arena *arena, const struct cli_offset *ends,
                        size_t count)
{
    uint64_t waiting = 0;
    int64_t last_ms = 0;
    for (size_t i = 0; i < count; i++) {
        if (ends[i].result != 0 || ends[i].waiting <= 0)
            continue;
        waiting += (uint64_t)ends[i].waiting;
        int64_t append_ms = last_ms >= 0 ? last_append_ms(c, arena, &ends[i]) : -1;
        if (append_ms < 0 || append_ms > last_ms)
            last_ms = append_ms;
    }
    if (waiting == 0)
        return;
    const char *delay = cli_config_fetch(c, arena, ends->topic, "kvorum.delivery.delay.ms");
    int64_t delay_ms = delay != NULL ? strtoll(delay, NULL, 10) : -1;
    bool known = last_ms >= 0 && delay_ms >= 0 && last_ms <= INT64_MAX - delay_ms;
    cli_error("the delayed topic \"%.*s\" has %" PRIu64 " waiting record%s%s%s. To read ahead, add "
              "--include-waiting",
              CLI_STR(ends->topic), waiting, CLI_PLURAL(waiting), known ? ", due by " : "",
              known ? CLI_TIME_TEXT(last_ms + delay_ms) : "");
}

static void report_topic(struct cli_client *c, struct kw_str name, const char *partitions)
{
    const struct kw_metadata_response_topic *t = cli_client_topic(c, name);
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    size_t count = 0;
    if (t == NULL || t->partitions_count <= 0)
        return;
    struct selection s = {kb_new_array(bool, (size_t)t->partitions_count), t->partitions_count};
    struct cli_offset *ends = kb_new_array(struct cli_offset, (size_t)s.count);
    (void)cli_parse_partitions(name, partitions, choose, &s);
    for (int32_t i = 0; i < s.count; i++) {
        if (s.chosen[i])
            ends[count++] =
                (struct cli_offset){.topic = name, .partition = i, .timestamp = CLI_LATEST};
    }
    cli_offsets_fetch(c, &arena, ends, count, false);
    report_ends(c, &arena, ends, count);
    (void)kb_free(ends);
    (void)kb_free(s.chosen);
}

void cli_report_waiting(const struct cli_args *args, const char *const *partitions)
{
    CLI_GAPS_EXCUSED; /* only for advice */
    struct cli_client c;
    int r = cli_client_open(&c, args);
    c.deadline_ms = cli_now_ms() + TIMEOUT_MS;
    if (r == 0)
        r = cli_client_refresh(&c, args->operands, (int32_t)args->operands_count);
    for (size_t i = 0; r == 0 && i < args->operands_count; i++)
        report_topic(&c, kw_str_of(args->operands[i]), partitions[i]);
    cli_client_release(&c);
}
