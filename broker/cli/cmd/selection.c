#include "broker/cli/cmd/selection.h"

#include "proto/base/assert.h"

struct selection {
    struct cli_client *client;
    struct kb_arena *arena;
    struct cli_group *rows;
    int code;
};

static void add_rows(void *arg, struct kw_str topic, int32_t partition)
{
    struct selection *s = arg;
    if (s->code != CLI_OK)
        return;
    const char *name = kb_arena_strndup(s->arena, topic.data, (size_t)topic.size);
    KB_ASSERT(name != NULL);
    s->code = cli_need_topic(s->client, name);
    if (s->code != CLI_OK)
        return;
    const struct kw_metadata_response_topic *t = cli_client_topic(s->client, topic);
    if (partition >= 0 && cli_client_partition(t, partition) == NULL)
        s->code = cli_partition_missing(name, partition, t->partitions_count);
    else if (partition >= 0)
        (void)cli_group_row(s->rows, kw_str_of(name), partition);
    for (int32_t i = 0; partition < 0 && i < t->partitions_count; i++)
        (void)cli_group_row(s->rows, kw_str_of(name), t->partitions[i].partition_index);
}

int cli_select_text(struct cli_client *c, struct kb_arena *arena, const char *text,
                    struct cli_group *ret)
{
    struct selection s = {c, arena, ret, CLI_OK};
    return cli_parse_topic(text, add_rows, &s) ? s.code : CLI_USAGE;
}

int cli_select_partitions(struct cli_client *c, struct kb_arena *arena, const char *const *texts,
                          size_t count, struct cli_group *ret)
{
    int r = CLI_OK;
    for (size_t i = 0; i < count && r == CLI_OK; i++) {
        r = cli_select_text(c, arena, texts[i], ret);
        if (r == CLI_USAGE)
            (void)cli_topic_syntax_fail(texts[i]);
    }
    cli_group_sort(ret);
    return r;
}
