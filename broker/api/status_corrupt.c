/* Logs whose corruption could not be bounded to a range. Such a replica cannot lead, so without
 * this notice an operator would see only a partition without a leader. */
#include "broker/api/status_corrupt.h"

#include "broker/node/base/notices.h"
#include "broker/node/partition/partition.h"
#include "replication/log/format/scan.h"
#include "proto/kafka/names.h"

static bool is_corrupt(const struct node_partition *p)
{
    return node_partition_is_open(p) && node_partition_is_damaged(p);
}

static char *segment_of(const struct log *log, int64_t offset)
{
    size_t i = log_segment_count(log);
    while (i > 1 && log_segment_info(log, i - 1).base_offset > offset)
        i--;
    return i > 0 ? log_segment_path(log_dir_path(log), log_segment_info(log, i - 1).base_offset,
                                    ".log")
                 : kb_strdup(log_dir_path(log));
}

static Kvorum__StatusNotice *make_notice(struct kb_arena *arena, const struct node_partition *p)
{
    Kvorum__StatusNotice *w = kb_arena_new(arena, Kvorum__StatusNotice);
    if (w == NULL)
        return NULL;
    int64_t offset = node_partition_usable_end(p);
    char *file = segment_of(node_partition_log(p), offset);
    char *text = kb_asprintf("%s-%d is corrupt from offset %lld on, in %s. The broker copies the "
                             "log again once the partition has a leader. If no intact replica can "
                             "return, see what an election would lose: %s",
                             node_partition_topic(p), node_partition_index(p), (long long)offset,
                             file,
                             KW_COMMAND("kvorum leader elect %s:%d --unclean --dry-run",
                                        node_partition_topic(p), node_partition_index(p)));
    kvorum__status_notice__init(w);
    w->key = kc_str("corrupt-log");
    w->text = kb_arena_strndup(arena, text, strlen(text));
    KC_SET(w, problem, true);
    (void)kb_free(text);
    (void)kb_free(file);
    return w;
}

bool api_status_corrupt_logs(struct node_request *rq, Kvorum__StatusResponse *ret)
{
    size_t capacity = ret->n_notices + NODE_NOTICES_MAX;
    Kvorum__StatusNotice **notices = api_new_array(rq, Kvorum__StatusNotice *, capacity);
    if (notices == NULL)
        return false;
    for (size_t i = 0; i < ret->n_notices; i++)
        notices[i] = ret->notices[i];
    ret->notices = notices;
    for (const struct node_partition *p = node_partition_first(rq->node);
         p != NULL && ret->n_notices < capacity; p = node_partition_next(p)) {
        if (is_corrupt(p))
            notices[ret->n_notices++] = make_notice(&rq->arena, p);
    }
    return !rq->arena.failed;
}
