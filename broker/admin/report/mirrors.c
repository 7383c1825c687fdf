/* Each broker knows the metadata, but only the progress of the partitions that it leads. The newest
 * response is the frame, and the others fill in their parts. */
#include "broker/admin/report/mirrors.h"

#include <stdlib.h>
#include <sys/param.h>

#include "broker/admin/report/conditions.h"
#include "proto/cluster/field.h"

enum { PATIENCE_MS = 5000 };

bool cli_node_has_mirrors(const Kvorum__StatusResponse *s)
{
    for (size_t i = 0; s != NULL && i < s->n_counters; i++) {
        if (kw_str_is(kw_str_of(s->counters[i]->name), "mirrors"))
            return s->counters[i]->value > 0;
    }
    return false;
}

static bool is_well_formed(const Kvorum__MirrorStatus *m)
{
    if (m->name == NULL || m->settings == NULL || m->settings->source == NULL)
        return false;
    for (size_t i = 0; i < m->n_topics; i++) {
        if (m->topics[i]->name == NULL)
            return false;
    }
    return true;
}

static bool is_usable(const Kvorum__MirrorResponse *response)
{
    bool usable = response != NULL && response->error == KW_NONE;
    for (size_t i = 0; usable && i < response->n_mirrors; i++)
        usable = is_well_formed(response->mirrors[i]);
    return usable;
}

static Kvorum__MirrorStatus *find_mirror(const Kvorum__MirrorResponse *response, const char *name)
{
    for (size_t i = 0; response != NULL && i < response->n_mirrors; i++) {
        if (strcmp(response->mirrors[i]->name, name) == 0)
            return response->mirrors[i];
    }
    return NULL;
}

const Kvorum__MirrorStatus *cli_mirror_find(const struct cli_cluster *c, const char *name)
{
    return find_mirror(c->mirrors, name);
}

static int compare_name(const void *name, const void *topic)
{
    return strcmp(name, (*(Kvorum__MirrorTopicStatus *const *)topic)->name);
}

const Kvorum__MirrorTopicStatus *cli_mirror_topic(const Kvorum__MirrorStatus *m, const char *name)
{
    if (m->n_topics == 0)
        return NULL;
    Kvorum__MirrorTopicStatus *const *found = bsearch(name, m->topics, m->n_topics, sizeof(void *),
                                                      compare_name);
    return found != NULL ? *found : NULL;
}

static void merge_topic(const Kvorum__MirrorTopicStatus *to, const Kvorum__MirrorTopicStatus *from)
{
    /* After `recopy`, a broker may still report the earlier copy. */
    if (to == NULL || to->topic_id.len != sizeof(struct kb_uuid) ||
        from->topic_id.len != to->topic_id.len ||
        memcmp(to->topic_id.data, from->topic_id.data, to->topic_id.len) != 0)
        return;
    for (size_t i = 0; i < MIN(to->n_partitions, from->n_partitions); i++) {
        Kvorum__MirrorPartitionStatus *newest = to->partitions[i];
        Kvorum__MirrorPartitionStatus *p = from->partitions[i];
        /* Only the broker that polls the source knows the source's size, so both responses get
         * it. */
        if (p->index == newest->index) {
            p->has_source_bytes = newest->has_source_bytes |= p->has_source_bytes;
            p->source_bytes = newest->source_bytes = MAX(newest->source_bytes, p->source_bytes);
        }
        if (!p->led || p->index != newest->index || p->leader != newest->leader)
            continue;
        p->halt_reason = newest->halt_reason;
        p->halt_message = newest->halt_message;
        p->sealed = newest->sealed;
        p->has_recorded_lag_records = newest->has_recorded_lag_records;
        p->recorded_lag_records = newest->recorded_lag_records;
        p->recorded_ms = newest->recorded_ms;
        to->partitions[i] = p;
    }
}

static void merge_mirror(Kvorum__MirrorStatus *to, const Kvorum__MirrorStatus *from)
{
    if (to == NULL || to == from || to->created_ms != from->created_ms)
        return;
    to->copied_bytes += from->copied_bytes;
    to->copied_records += from->copied_records;
    to->errors += from->errors;
    to->bytes_per_s += from->bytes_per_s;
    to->backlog_bytes_per_s += from->backlog_bytes_per_s;
    if (to->sync == NULL)
        to->sync = from->sync;
    for (size_t i = 0; i < from->n_topics; i++)
        merge_topic(cli_mirror_topic(to, from->topics[i]->name), from->topics[i]);
}

/* Adds what no leader reports. A promotion leaves nothing behind, whatever a leader recorded before
 * it, and a partition without a leader is not being copied. */
static void complete_mirror(struct cli_cluster *c, const Kvorum__MirrorStatus *m)
{
    for (size_t i = 0; i < m->n_topics; i++) {
        const Kvorum__MirrorTopicStatus *t = m->topics[i];
        for (size_t k = 0; k < t->n_partitions; k++) {
            Kvorum__MirrorPartitionStatus *p = t->partitions[k];
            if (t->state == CLI_COPY_WRITABLE && !t->failed_over)
                KC_SET(p, recorded_lag_records, 0);
            if (t->state >= CLI_COPY_SEALING || p->led ||
                cli_node_is_in_service(cli_cluster_node(c, p->leader)))
                continue;
            KC_SET(p, activity, CLI_FETCH_RETRYING);
            p->error = kc_str(
                kb_arena_printf(&c->arena_, "the copy of %s-%d has no leader. Check kvorum health",
                                t->name, p->index));
        }
    }
}

static void ask_brokers(const struct cli_cluster *c, struct cli_calls *calls)
{
    Kvorum__MirrorRequest request = KVORUM__MIRROR_REQUEST__INIT;
    Kvorum__MirrorRequest__Status status = KVORUM__MIRROR_REQUEST__STATUS__INIT;
    KC_SET(&status, partitions, true);
    status.topic = kc_str(c->topic);
    request.action_case = KVORUM__MIRROR_REQUEST__ACTION_STATUS;
    request.status = &status;
    for (size_t i = 0; i < c->responses_count; i++) {
        const struct cli_response *r = &c->responses[i];
        const struct cli_call *first = c->calls_.calls[r->order];
        if (r->shown && cli_node_has_mirrors(r->status))
            (void)cli_calls_add_as(calls, r->host, r->port, cli_call_tls_name(first),
                                   &request.base);
    }
}

void cli_mirrors_gather(const struct cli_args *args, struct cli_cluster *c)
{
    CLI_GAPS_EXCUSED; /* shown as mirrors_missing, or as partitions without a report */
    struct cli_calls calls = {.security = args->security};
    c->mirrors_missing = cli_cluster_is_outdated(c);
    if (c->mirrors_missing)
        return;
    ask_brokers(c, &calls);
    cli_calls_run(&calls, cli_now_ms() + (uint64_t)MIN(args->timeout_ms, PATIENCE_MS), NULL, NULL);
    const Kvorum__MirrorResponse **got = kb_calloc(calls.count + 1, sizeof(void *));
    size_t count = 0;
    for (size_t i = 0; i < calls.count; i++) {
        got[count] = cli_call_response(calls.calls[i], &c->arena_);
        if (!is_usable(got[count]))
            continue;
        if (c->mirrors == NULL || got[count]->applied_index > c->mirrors->applied_index)
            c->mirrors = got[count];
        count++;
    }
    for (size_t i = 0; i < count; i++) {
        for (size_t k = 0; k < got[i]->n_mirrors; k++)
            merge_mirror(find_mirror(c->mirrors, got[i]->mirrors[k]->name), got[i]->mirrors[k]);
    }
    for (size_t i = 0; c->mirrors != NULL && i < c->mirrors->n_mirrors; i++)
        complete_mirror(c, c->mirrors->mirrors[i]);
    c->mirrors_missing = calls.count > 0 && c->mirrors == NULL;
    (void)kb_free(got);
    cli_calls_release(&calls);
}

json_t *cli_mirrored_topics_json(const struct cli_cluster *c)
{
    json_t *topics = json_object();
    for (size_t i = 0; c->mirrors != NULL && i < c->mirrors->n_mirrors; i++) {
        const Kvorum__MirrorStatus *m = c->mirrors->mirrors[i];
        for (size_t k = 0; k < m->n_topics; k++) {
            const Kvorum__MirrorTopicStatus *t = m->topics[k];
            if (t->state == CLI_COPY_WRITABLE)
                continue;
            const struct cli_copy_progress p = cli_topic_progress(t);
            json_t *o = json_pack("{s:o, s:o, s:s}", "name", cli_text_json(m->name), "source",
                                  cli_text_json(m->settings->source), "state",
                                  cli_copy_state(m, t, &p));
            (void)json_object_set_new(topics, t->name, cli_copy_lag_json(o, &p));
        }
    }
    return topics;
}
