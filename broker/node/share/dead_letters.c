/* Writes dead letters (KIP-1191), one batch per share partition at a time:
 *
 * 1. Wait until the decision is committed, so that no later leader delivers these records.
 * 2. Read the records, if they are to be copied, and build the batch in a job.
 * 3. Have the leader of the dead-letter partition commit it.
 * 4. Archive the records. A failure before that is committed repeats their dead letters. */
#include "broker/node/base/defaults.h"
#include "broker/node/partition/partition.h"
#include "broker/node/share/private.h"
#include "coordinator/metadata/policy.h"
#include "coordinator/share/dead_letter.h"
#include "proto/base/mutant.h"
#include "proto/base/quote.h"

enum {
    WRITERS_MAX = 8, /* past step 1, where each holds a read and a batch */
    LETTERS_MAX = 2000,
    READ_BYTES = 512 << 10,
    BATCH_BYTES_MAX = NODE_PEER_FRAME_BYTES_MAX / 2,
    APPEND_TIMEOUT_MS = 2000,
    RETRY_MS = 250,
};

struct dead_letter_writer {
    struct kb_job job;                      /* first */
    struct node_share_partition *partition; /* referenced */
    uint64_t generation;
    int64_t version; /* the version of the state that holds the decision */
    bool started;
    struct share_key target;
    struct node_read_op read;
    char topic[META_TOPIC_NAME_MAX + 1];
    struct share_dead_letters letters;
};

void node_share_dead_letters_free(struct node_share_partition *sp)
{
    struct dead_letter_writer *w = sp->dead_letters;
    if (w == NULL)
        return;
    sp->group->node->share_groups->dead_letter_writers -= w->started;
    node_read_cancel(&w->read);
    node_read_release(&w->read);
    (void)kb_free(w->letters.offsets.items);
    (void)kb_block_unref(w->letters.batch);
    sp->dead_letters = kb_free(w);
    node_share_partition_unref(sp);
}

static void report(const struct dead_letter_writer *w, const char *event, const char *why)
{
    const struct node_share_group *g = w->partition->group;
    kb_log_rate_warn(&g->node->share_groups->dead_letter_rate, node_now(g->node), "share",
                     "event=%s group=%s tp=%s-%d offset=%lld why=\"%s\"", event,
                     KB_QUOTE_BYTES(g->id.data, g->id.size), w->topic, w->partition->key.partition,
                     (long long)w->letters.offsets.items[0].first, why);
}

static void retry_later(struct dead_letter_writer *w, const char *why)
{
    struct node_share_partition *sp = w->partition;
    if (!w->read.downloading) /* a download is normal, and the cache logs its failure */
        report(w, "dead_letter_delayed", why);
    sp->dead_letter_retry_ms = node_now(sp->group->node) + RETRY_MS;
    node_share_dead_letters_free(sp);
}

static void archive(const struct dead_letter_writer *w, int64_t last_offset)
{
    struct node_share_partition *sp = w->partition;
    if (sp->generation != w->generation)
        return;
    share_partition_archive(&sp->state, &w->letters.offsets, last_offset);
    node_share_changed(sp);
}

static void on_response(void *arg, const Kvorum__PeerMessage *m, struct kb_block *frame,
                        struct kb_view payload)
{
    struct dead_letter_writer *w = arg;
    enum kw_error error = node_share_call_error(m);
    (void)frame;
    (void)payload;
    if (error != KW_NONE) {
        retry_later(w, kw_error_name(error));
        return;
    }
    if (w->letters.uncopied > 0)
        report(w, "dead_letter_without_copy",
               "a record is deleted, corrupt or above the dead-letter topic's max.message.bytes");
    archive(w, w->letters.last_offset);
    node_share_dead_letters_free(w->partition);
}

static int build(struct kb_job *job, struct kb_fs *fs)
{
    (void)fs;
    share_dead_letters_build(&((struct dead_letter_writer *)job)->letters);
    return 0;
}

static void on_built(struct kb_job *job, int result)
{
    struct dead_letter_writer *w = (struct dead_letter_writer *)job;
    struct node *n = w->partition->group->node;
    const struct meta_partition *m = meta_image_partition(n->image, &w->target.topic_id,
                                                          w->target.partition);
    struct share_items items = {0};
    (void)result;
    node_read_release(&w->read);
    if (w->letters.batch == NULL) {
        retry_later(w, "the record cannot be read now");
        return;
    }
    (void)share_items_add(&items, &w->target, (struct kb_view){0});
    node_share_call(n,
                    &(struct share_call){.kind = SHARE_CALL_DEAD_LETTERS,
                                         .broker_id = m != NULL ? m->leader : -1,
                                         .items = &items,
                                         .payload = w->letters.batch},
                    on_response, w);
    share_items_release(&items);
}

/* A read that failed or found nothing leads to no batch, and so to a retry. */
static void on_read(struct node_read_op *read)
{
    struct dead_letter_writer *w =
        (struct dead_letter_writer *)((char *)read - offsetof(struct dead_letter_writer, read));
    kb_env_job(w->partition->group->node->env, &w->job);
}

bool node_share_is_dead_letter_name(const struct node *n, const char *topic)
{
    const char *prefix = n->config.dead_letter_prefix != NULL ? n->config.dead_letter_prefix : "";
    return strncmp(topic, "__", 2) != 0 && strncmp(topic, prefix, strlen(prefix)) == 0;
}

/* Returns NULL, or why the topic cannot be used. */
static const char *choose_target(struct dead_letter_writer *w, struct node *n, const char *name)
{
    const struct meta_topic *t = meta_image_topic(n->image, name);
    enum meta_config_source source;
    struct meta_log_config config;
    if (!node_share_is_dead_letter_name(n, name))
        return "errors.deadletterqueue.topic.name must start with the broker's "
               "errors.deadletterqueue.topic.name.prefix";
    if (t == NULL ||
        strcmp(meta_topic_value(n->image, t, NULL, META_DEAD_LETTER_QUEUE_ENABLE, &source),
               "true") != 0)
        return "errors.deadletterqueue.topic.name must name a topic with "
               "errors.deadletterqueue.group.enable=true";
    enum meta_owner owner = meta_topic_owner(t, false);
    if (owner == META_OWNER_RESTORE)
        return "errors.deadletterqueue.topic.name names a topic that is being restored. Wait for "
               "the restore";
    if (owner == META_OWNER_MIRROR || owner == META_OWNER_REVERSAL)
        return "errors.deadletterqueue.topic.name names a mirror's read-only copy. Name another "
               "topic, or promote the mirror";
    node_topic_log_config(n, &t->id, &config);
    const size_t limits[] = {(size_t)config.max_message_bytes, (size_t)config.segment_bytes,
                             n->config.request_bytes_max};
    w->letters.bytes_max = BATCH_BYTES_MAX;
    for (size_t i = 0; i < sizeof(limits) / sizeof(limits[0]); i++) {
        if (limits[i] < w->letters.bytes_max)
            w->letters.bytes_max = limits[i];
    }
    w->target = (struct share_key){t->id,
                                   w->partition->key.partition % (int32_t)t->partitions_count};
    return NULL;
}

static void start(struct dead_letter_writer *w, struct node_partition *p)
{
    struct node *n = node_partition_node(p);
    struct node_share_config config = node_share_config_of(n, w->letters.group);
    if (config.dead_letter_topic == NULL || KB_MUTANT("share-archives-before-dead-letter"))
        archive(w, INT64_MAX);
    if (config.dead_letter_topic == NULL) { /* the setting was removed */
        node_share_dead_letters_free(w->partition);
        return;
    }
    const char *why = choose_target(w, n, config.dead_letter_topic);
    if (why != NULL) {
        retry_later(w, why);
        return;
    }
    w->started = true;
    n->share_groups->dead_letter_writers++;
    w->letters.timestamp_ms = node_wall_ms(n);
    w->letters.source = config.copy_dead_letters ? &w->read.records : NULL;
    w->letters.log_start_offset = node_partition_log_start(p);
    w->read = (struct node_read_op){.partition = p,
                                    .offset = w->letters.offsets.items[0].first,
                                    .max_bytes = READ_BYTES,
                                    .min_one = true,
                                    .parsed = true,
                                    .current_leader_epoch = -1,
                                    .last_fetched_epoch = -1,
                                    .done = on_read};
    if (config.copy_dead_letters)
        node_read(&w->read);
    else
        on_read(&w->read);
}

static struct dead_letter_writer *writer_new(struct node_share_partition *sp, const char *topic)
{
    struct dead_letter_writer *w = kb_new(struct dead_letter_writer);
    w->job = (struct kb_job){.run = build, .done = on_built};
    w->partition = node_share_partition_ref(sp);
    w->generation = sp->generation;
    w->version = sp->state.version;
    memcpy(w->topic, topic, strlen(topic) + 1);
    w->letters = (struct share_dead_letters){
        .group = sp->group->id, .topic = w->topic, .partition = sp->key.partition};
    share_partition_dead_letters(&sp->state, LETTERS_MAX, &w->letters.offsets);
    return w;
}

void node_share_dead_letters_poll(struct node_share_partition *sp)
{
    struct node *n = sp->group->node;
    if (sp->dead_letters != NULL ? sp->dead_letters->started : !sp->state.has_dead_letters)
        return;
    struct node_partition *p = node_share_refresh(sp);
    if (sp->dead_letters != NULL && sp->dead_letters->generation != sp->generation)
        node_share_dead_letters_free(sp);
    if (p == NULL || !sp->state.has_dead_letters || node_now(n) < sp->dead_letter_retry_ms)
        return;
    if (sp->dead_letters == NULL)
        sp->dead_letters = writer_new(sp, node_partition_topic(p));
    if (sp->committed_version >= sp->dead_letters->version &&
        n->share_groups->dead_letter_writers < WRITERS_MAX)
        start(sp->dead_letters, p);
}

/* ---- at the leader of the dead-letter partition ---- */

struct dead_letter_append {
    struct node_append_op op; /* first */
    struct node_reply reply;
};

static void on_appended(struct node_append_op *op)
{
    struct dead_letter_append *a = (struct dead_letter_append *)op;
    node_share_respond(node_partition_node(op->partition), &a->reply, op->error, NULL);
    (void)kb_free(a);
}

void node_share_serve_dead_letters(struct node *n, const Kvorum__ShareRequest *q,
                                   struct kb_view batch, const struct node_reply *reply)
{
    struct share_key key = q->n_items == 1 ? share_item_key(q->items[0]) : (struct share_key){0};
    struct node_partition *p = node_share_led(n, &key);
    if (p == NULL || batch.size == 0 || meta_topic_name_internal(node_partition_topic(p))) {
        node_share_respond(n, reply, KW_NOT_LEADER_OR_FOLLOWER, NULL);
        return;
    }
    struct dead_letter_append *a = kb_new(struct dead_letter_append);
    struct kb_block *block = kb_block_copy(batch.data, batch.size); /* the append changes it */
    a->reply = *reply;
    a->op = (struct node_append_op){.partition = p,
                                    .block = block,
                                    .size = batch.size,
                                    .acks = -1,
                                    .timeout_ms = APPEND_TIMEOUT_MS,
                                    .zstd_allowed = true,
                                    .done = on_appended};
    node_append(&a->op);
    (void)kb_block_unref(block);
}
