/* The deleted topics that lose copies with a node. No reassignment moves the trash. */
#include "broker/admin/report/floor.h"
#include "broker/admin/report/trash.h"
#include "broker/cli/scale/private.h"
#include "proto/base/scoped.h"

enum { TOPICS_SHOWN = 20 }; /* beyond that, only those that lose a last copy */

static void add_topic(struct scale *s, const struct cli_trash *trash, const Kvorum__TrashTopic *t)
{
    struct kb_uuid id = cli_trash_id(t);
    json_int_t partitions = 0;
    json_int_t last = 0;
    for (size_t i = 0; i < t->n_partitions; i++) {
        const Kvorum__TrashPartition *p = t->partitions[i];
        struct cli_copies leaving = {0};
        struct cli_copies staying = {0};
        for (size_t k = 0; k < p->n_replicas; k++)
            cli_trash_add_copy(trash, t, i, k,
                               plan_has(s->nodes, p->replicas[k]) ? &leaving : &staying);
        if (leaving.count + leaving.silent == 0)
            continue;
        partitions++;
        last += staying.complete == 0;
    }
    if (partitions > 0)
        cli_row_add(s->deleted_topics, "{s:o, s:o, s:I, s:I}", "topic", cli_text_json(t->name),
                    "topic_id", cli_uuid_json(&id), "partitions", partitions, "last_copies", last);
}

int scale_plan_trash(struct scale *s)
{
    struct cli_client *c = &s->client;
    struct cli_trash trash = {0};
    KB_SCOPED_ARENA arena = kb_arena_empty(CLI_ARENA_BYTES);
    s->deleted_topics = json_array();
    c->deadline_ms = cli_now_ms() + (uint64_t)s->args->timeout_ms;
    int r = cli_refresh_for(c, s->what, NULL, 0);
    if (r == CLI_OK && cli_is_kvorum(c, &arena))
        r = cli_trash_load(c, &arena, NULL, 0, &trash);
    for (size_t i = 0; r == CLI_OK && trash.listed != NULL && i < trash.listed->n_topics; i++)
        add_topic(s, &trash, trash.listed->topics[i]);
    return r;
}

void scale_warn_of_trash(const struct scale *s)
{
    size_t hidden = 0;
    for (size_t i = 0; i < json_array_size(s->deleted_topics); i++) {
        const char *name = NULL;
        const char *id = NULL;
        int partitions = 0;
        int last = 0;
        if (json_unpack(json_array_get(s->deleted_topics, i), "{s:s, s:s, s:i, s:i}", "topic",
                        &name, "topic_id", &id, "partitions", &partitions, "last_copies",
                        &last) != 0 ||
            (last == 0 && i >= TOPICS_SHOWN)) {
            hidden++;
            continue;
        }
        cli_print(stderr,
                  "warning: the trash is not moved, so the deleted topic \"%s\" loses copies "
                  "of %d partition(s).",
                  name, partitions);
        if (last > 0)
            cli_print(stderr,
                      " For %d of them, no other running broker has all records. To keep them, "
                      "first run: %s",
                      last, KW_COMMAND("kvorum topic restore %s", id));
        (void)fputc('\n', stderr);
    }
    if (hidden > 0)
        (void)fprintf(stderr, "warning: %zu more deleted topics lose copies; -o json lists them.\n",
                      hidden);
}
