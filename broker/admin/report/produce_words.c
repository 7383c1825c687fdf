/* Why a record was not acknowledged, or a topic not found, in sentences. */
#include "broker/admin/report/produce_words.h"

#include "broker/admin/client/security.h"
#include "broker/admin/report/causes.h"
#include "broker/admin/report/client_text.h"

enum { UNKNOWN_TOPIC_MS = 1000, CHECK_MS = 100, MIB = 1 << 20 };

/* ---- topics ------------------------------------------------------------------------------------
 */

static bool is_final(int16_t error)
{
    return error > 0 && error != KW_UNKNOWN_TOPIC_OR_PARTITION && !kw_error_retriable(error);
}

/* The topic is missing: say so with the most similar name. */
static int offer_similar(struct cli_client *c, struct kb_arena *arena)
{
    const char *name = c->args->operands[0];
    (void)arena;
    int r = cli_refresh_for(c, "cannot find the topic", &name, 1);
    if (r == CLI_OK)
        r = cli_need_topic(c, name);
    if (r == CLI_OK)
        cli_error("topic \"%s\" has only just been created. Run the command again", name);
    return r == CLI_OK ? CLI_FAILED : r;
}

static int tell_topic(const struct cli_args *args, const struct cli_topic *t)
{
    struct cli_args one = *args;
    one.operands[0] = t->name;
    one.operands_count = 1;
    if (t->error == KW_UNKNOWN_TOPIC_OR_PARTITION)
        return cli_with_client(&one, offer_similar);
    cli_error("topic \"%s\" cannot be used: %s (%s)", t->name, kw_error_message(t->error),
              kw_error_name(t->error));
    return is_final(t->error) ? cli_denied_or_failed(t->error) : CLI_TIMEOUT;
}

int cli_topic_wait(const struct cli_args *args, struct cli_wire *wire, size_t topic,
                   uint64_t began_ms)
{
    const struct cli_topic *t = cli_wire_topic_at(wire, topic);
    uint64_t now_ms = cli_now_ms();
    bool late = now_ms - began_ms >= (uint64_t)args->timeout_ms;
    if (t->error == KW_NONE && t->partitions_count > 0) {
        if (t->created && !args->quiet)
            cli_error("created topic \"%s\" with %d partition%s, because it did not exist", t->name,
                      t->partitions_count, CLI_PLURAL(t->partitions_count));
        return CLI_OK;
    }
    /* A node that is behind does not know it yet; after a second it does not exist. */
    if (is_final(t->error) || (t->error == KW_UNKNOWN_TOPIC_OR_PARTITION &&
                               (late || now_ms - t->error_ms >= UNKNOWN_TOPIC_MS)))
        return tell_topic(args, t);
    if (late && !cli_wire_reached(wire))
        return cli_unreachable_fail(wire);
    if (late && t->error > 0)
        return tell_topic(args, t);
    if (late) {
        cli_error(
            "no broker returned the metadata of topic \"%s\" within %.1f s. See: kvorum status",
            t->name, (double)args->timeout_ms / 1000);
        return CLI_TIMEOUT;
    }
    cli_wire_refresh(wire);
    cli_wire_poke_in(wire, CHECK_MS);
    return -1;
}

/* ---- records -----------------------------------------------------------------------------------
 */

static bool has_left(const Kvorum__StatusReplica *r)
{
    return !r->in_isr && r->left_reason != NULL;
}

/* "4.1 s and 3.8 s": the items of those that left, one after the other. */
static void list_leavers(const Kvorum__StatusPartition *p, size_t count, bool ages,
                         struct kb_buf *ret)
{
    size_t at = 0;
    for (size_t i = 0; i < p->n_peers; i++) {
        const Kvorum__StatusReplica *r = p->peers[i];
        if (!has_left(r))
            continue;
        if (at > 0)
            kb_buf_append_str(ret, at + 1 == count ? " and " : ", ");
        if (ages)
            kb_buf_printf(ret, "%.1f s", (double)r->left_age_ms / 1000);
        else
            kb_buf_printf(ret, "%d", r->node_id);
        at++;
    }
}

void cli_produce_leavers(const Kvorum__StatusPartition *p, struct kb_buf *ret)
{
    size_t count = 0;
    const char *reason = NULL;
    bool same = true;
    for (size_t i = 0; i < p->n_peers; i++) {
        if (!has_left(p->peers[i]))
            continue;
        same = same && (reason == NULL || strcmp(reason, p->peers[i]->left_reason) == 0);
        reason = p->peers[i]->left_reason;
        count++;
    }
    if (count == 0)
        return;
    kb_buf_append_str(ret, count == 1 ? " Node " : " Nodes ");
    list_leavers(p, count, false, ret);
    kb_buf_append_str(ret, " left the ISR ");
    list_leavers(p, count, true, ret);
    kb_buf_append_str(ret, " ago");
    if (same)
        kb_buf_printf(ret, " (%s)",
                      strcmp(reason, "lagging") == 0 ? "no fetch" : cli_left_reason_text(reason));
    kb_buf_append_str(ret, ".");
}

/* What the partition's leader says of it; NULL when it cannot be asked. */
static const Kvorum__StatusPartition *find_partition(const struct cli_cluster *c, const char *topic,
                                                     int32_t index)
{
    for (size_t n = 0; n < c->nodes_count; n++) {
        const Kvorum__StatusResponse *s = c->nodes[n].status;
        for (size_t i = 0; s != NULL && i < s->n_partitions; i++) {
            const Kvorum__StatusPartition *p = s->partitions[i];
            if (p->leader == s->node_id && p->index == index && p->topic != NULL &&
                strcmp(p->topic, topic) == 0)
                return p;
        }
    }
    return NULL;
}

static void tell_replicas(const struct cli_args *args, const struct cli_topic *t,
                          const struct cli_delivery *d, const char *end)
{
    struct cli_cluster c = {.topic = t->name};
    struct kb_buf text = {0};
    const Kvorum__StatusPartition *p = NULL;
    if (cli_cluster_probe(args, &c) == CLI_OK)
        p = find_partition(&c, t->name, d->partition);
    if (p != NULL) {
        kb_buf_printf(&text, "%zu in-sync replica%s, %d required (%s).", p->n_isr,
                      p->n_isr == 1 ? "" : "s", p->min_isr, kw_error_name(d->error));
        cli_produce_leavers(p, &text);
    } else {
        kb_buf_printf(&text, "too few in-sync replicas (%s).", kw_error_name(d->error));
    }
    if (d->text != NULL)
        kb_buf_printf(&text, " %s.", d->text);
    cli_error("write to %s-%d not acknowledged: %.*s %s", t->name, d->partition, (int)text.size,
              (const char *)text.data, end);
    kb_buf_release(&text);
    cli_cluster_release(&c);
}

/* A numeric config of the topic, or -1 if it cannot be read. */
static int64_t topic_limit(const struct cli_args *args, const char *topic, const char *name)
{
    CLI_GAPS_EXCUSED; /* only for advice */
    struct cli_client c;
    struct kb_arena arena;
    int64_t limit = -1;
    kb_arena_init(&arena, CLI_ARENA_BYTES);
    bool opened = cli_client_open(&c, args) == 0;
    c.deadline_ms = cli_now_ms() + cli_security_node_timeout_ms(args->security);
    const char *text = opened ? cli_config_fetch(&c, &arena, kw_str_of(topic), name) : NULL;
    if (text != NULL)
        (void)cli_parse_number(text, 0, INT64_MAX, &limit);
    kb_arena_release(&arena);
    cli_client_release(&c);
    return limit;
}

/* False if the batch's size was not the cause. A broker closes the connection for a request above
 * socket.request.max.bytes, so a network error can be one. */
static bool tell_size(const struct cli_args *args, const char *topic, const struct cli_delivery *d)
{
    bool refused = d->error == KW_MESSAGE_TOO_LARGE || d->error == KW_RECORD_LIST_TOO_LARGE;
    if (!refused && (d->error != KW_NETWORK_EXCEPTION || d->size_bytes <= MIB))
        return false;
    const char *key = d->error == KW_RECORD_LIST_TOO_LARGE ? "segment.bytes" : "max.message.bytes";
    int64_t limit = topic_limit(args, topic, key);
    char records[48] = "the record";
    char value[32] = "";
    if (limit >= 0 ? (int64_t)d->size_bytes <= limit : !refused)
        return false;
    if (d->count > 1)
        (void)snprintf(records, sizeof(records), "a batch of %u records", d->count);
    if (limit >= 0)
        (void)snprintf(value, sizeof(value), " of %" PRId64, limit);
    cli_error("write to %s-%d refused: %s takes %zu bytes, which is more than the topic's %s%s "
              "(%s). To raise the limit: %s",
              topic, d->partition, records, d->size_bytes, key, value,
              kw_error_name(refused ? d->error : KW_MESSAGE_TOO_LARGE),
              KW_COMMAND("kvorum config set topic %s %s=%zu", topic, key,
                         (d->size_bytes / MIB + 1) * MIB));
    return true;
}

void cli_produce_tell(const struct cli_args *args, const struct cli_wire *wire,
                      const struct cli_delivery *d)
{
    const struct cli_topic *t = cli_wire_topic_at(wire, d->topic);
    const char *end = d->doubtful
                          ? "It may have been written, so sending it again can duplicate it."
                      : d->result < 0 ? "The record is not committed; it is safe to retry."
                                      : "The record was not written.";
    if (tell_size(args, t->name, d))
        return;
    if (d->error == KW_NOT_ENOUGH_REPLICAS || d->error == KW_NOT_ENOUGH_REPLICAS_AFTER_APPEND)
        tell_replicas(args, t, d, end);
    else
        cli_error("write to %s-%d not acknowledged%s: %s (%s). %s", t->name, d->partition,
                  d->result < 0 ? " in time" : "",
                  d->text != NULL ? d->text : kw_error_message(d->error), kw_error_name(d->error),
                  end);
    if (d->result < 0)
        cli_print_causes(args);
}
