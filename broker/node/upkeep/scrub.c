/* The bytes that a start does not read are read once per kvorum.scrub.interval.ms, a piece at a
 * time, so that damage is found while others still have what it took (fault row 41). Which log
 * comes next is left to chance: brokers that restart often get round, too. */
#include "broker/node/upkeep/private.h"
#include "replication/log/save.h"

enum {
    PIECE_BYTES = 1 << 20,
    PAUSE_MS_MAX = 1000,  /* between two pieces */
    FIRST_MS_MAX = 60000, /* a start has better things to do */
};

/* A segment that failed is read again: at once after a bad checksum, else after a pause. */
static const struct node_retry_policy after_checksum = {0};
static const struct node_retry_policy after_error = {.pause_ms = PAUSE_MS_MAX};

struct node_scrub {
    struct node_task task; /* task.retry counts the failed reads at `suspect` */
    struct node_wait reading;
    struct log_scrub read;
    struct node_partition *partition; /* NULL between two logs */
    int64_t end_offset; /* of its log when it was chosen; appends must not keep the scrub there */
    int64_t suspect;
    uint64_t due_ms;
    uint64_t round_ms; /* when this round began; 0: none is under way */
    uint32_t round;
    uint64_t covered_bytes; /* of all logs, when the round began */
    uint64_t read_bytes;
    uint64_t total_bytes; /* of all rounds */
};

static uint64_t covered_bytes(const struct node_partition *p)
{
    size_t active = node_partition_segment_count(p) - 1;
    return node_partition_size_bytes(p) - node_partition_segment(p, active).size_bytes +
           log_saved_bytes(log_of(p));
}

static bool can_be_read(const struct node_partition *p)
{
    return node_partition_in_service(p) &&
           (log_segment_count(log_of(p)) > 1 || log_saved_bytes(log_of(p)) != 0);
}

/* Any of those that this round has not met yet. */
static struct node_partition *choose(struct node_scrub *s)
{
    struct node_partition *p = NULL;
    struct node_partition *chosen = NULL;
    uint64_t count = 0;
    for (p = node_partition_first(s->task.node); p != NULL; p = node_partition_next(p)) {
        if (node_partition_upkeep(p)->scrub_round != s->round && can_be_read(p) &&
            kb_env_random_u64(s->task.node->env) % ++count == 0)
            chosen = p;
    }
    return chosen;
}

static void round_begin(struct node_scrub *s, uint64_t now_ms)
{
    struct node_partition *p = NULL;
    s->round++;
    s->round_ms = now_ms;
    s->covered_bytes = s->read_bytes = 0;
    for (p = node_partition_first(s->task.node); p != NULL; p = node_partition_next(p)) {
        if (can_be_read(p))
            s->covered_bytes += covered_bytes(p);
    }
}

static void round_end(struct node_scrub *s, uint64_t now_ms)
{
    uint64_t next_ms = s->round_ms + s->task.node->config.scrub_interval_ms;
    if (s->read_bytes != 0)
        kb_log_info("scrub", "event=scrubbed bytes=%llu seconds=%llu",
                    (unsigned long long)s->read_bytes,
                    (unsigned long long)((now_ms - s->round_ms) / 1000));
    s->round_ms = 0;
    s->due_ms = next_ms > now_ms ? next_ms : now_ms;
}

/* A round is through in half its time, and no piece waits longer than PAUSE_MS_MAX. */
static uint64_t pause_ms(const struct node_scrub *s)
{
    double share = (double)s->read.bytes_read / ((double)s->covered_bytes + 1);
    double ms = share * (double)s->task.node->config.scrub_interval_ms / 2;
    return ms < PAUSE_MS_MAX ? (uint64_t)ms : PAUSE_MS_MAX;
}

static bool lacks_resources(int result)
{
    return result == -KB_ELIMIT || result == -KB_ENOMEM;
}

/* A bad checksum must be seen twice, and an error must last, because all disks may have it at once.
 * A lack of descriptors or memory never counts. */
static bool is_corruption(const struct node_task *t, int result)
{
    if (t->retry.failures == 0 || lacks_resources(result))
        return false;
    return result == -KB_ECORRUPT ||
           node_retry_has_lasted(t->node, &t->retry, UPKEEP_UNREADABLE_MS);
}

static void read_failed(struct node_scrub *s, struct node_partition *p, int result)
{
    struct node_task *t = &s->task;
    if (s->suspect != s->read.damaged_from)
        node_retry_reset(t->node, &t->retry);
    s->suspect = s->read.damaged_from;
    if (!is_corruption(t, result)) {
        (void)node_retry_pause(t->node, &t->retry,
                               result == -KB_ECORRUPT ? &after_checksum : &after_error);
        return;
    }
    /* The repair reads the rest of this segment. */
    s->read.offset =
        node_partition_segment(p, node_partition_segment_at(p, s->suspect)).next_offset;
    node_upkeep_corrupt(p, log_generation(log_of(p)), s->suspect);
}

static void on_read(struct log_scrub *read, int result)
{
    struct node_scrub *s = read->user;
    node_wait_end(&s->reading);
    s->read_bytes += read->bytes_read;
    s->total_bytes += read->bytes_read;
    s->due_ms = node_now(s->task.node) + pause_ms(s);
    /* Only a lack of resources is reported here. Other errors end in a repair, which has its own
     * notices. */
    node_upkeep_report(s->partition, UPKEEP_SCRUB,
                       lacks_resources(result) ? kb_err_text(result) : NULL);
    if (!can_be_read(s->partition))
        s->partition = NULL;
    else if (result < 0)
        read_failed(s, s->partition, result);
    else if (read->offset > s->suspect)
        s->suspect = -1; /* the suspect offset could be read after all */
    if (s->due_ms <= node_now(s->task.node))
        node_task_wake(&s->task);
}

static void cancel_read(void *read)
{
    log_scrub_cancel(read);
}

static void read_piece(struct node_scrub *s, uint64_t now_ms)
{
    struct node_partition *p = s->partition;
    if (p == NULL || !can_be_read(p) || s->read.offset >= s->end_offset) {
        p = s->partition = choose(s);
        if (p == NULL) {
            round_end(s, now_ms);
            return;
        }
        node_partition_upkeep(p)->scrub_round = s->round;
        s->end_offset = log_end_offset(log_of(p));
        s->suspect = -1;
        s->read = (struct log_scrub){.offset = log_segment_info(log_of(p), 0).base_offset,
                                     .max_bytes = PIECE_BYTES,
                                     .done = on_read,
                                     .user = s};
    }
    int r = log_scrub(log_of(p), &s->read);
    if (r == LOG_SCRUB_PENDING)
        node_wait_begin(&s->reading, &s->task, cancel_read, &s->read);
    else if (r == LOG_SCRUB_END)
        s->partition = NULL;
}

static void scrub_if_due(struct node_task *t)
{
    struct node_scrub *s = (struct node_scrub *)t;
    uint64_t now_ms = node_now(t->node);
    uint64_t interval_ms = t->node->config.scrub_interval_ms;
    if (interval_ms == 0 || node_partitions_closing(t->node))
        return;
    if (s->due_ms == 0)
        s->due_ms = now_ms + (interval_ms / 8 < FIRST_MS_MAX ? interval_ms / 8 : FIRST_MS_MAX);
    if (now_ms < s->due_ms)
        return;
    if (s->round_ms == 0)
        round_begin(s, now_ms);
    read_piece(s, now_ms);
}

void node_scrub_start(struct node_upkeep *u)
{
    u->scrub = kb_new(struct node_scrub);
    node_task_start(&u->scrub->task, &u->task, NULL);
    node_task_poll(&u->scrub->task, scrub_if_due);
}

void node_scrub_forget(const struct node_partition *p)
{
    struct node_scrub *s = node_partition_node(p)->upkeep->scrub;
    if (s->partition != p)
        return;
    node_task_cancel(&s->task);
    s->partition = NULL;
}

void node_scrub_progress(const struct node *n, uint64_t *ret_bytes, uint64_t *ret_percent)
{
    const struct node_scrub *s = n->upkeep->scrub;
    bool unfinished = s->round_ms != 0 && s->read_bytes < s->covered_bytes;
    *ret_bytes = s->total_bytes;
    *ret_percent = unfinished ? s->read_bytes * 100 / s->covered_bytes : 100;
}
