/* Requests about this broker's log directories: DescribeLogDirs, and Kvorum's own request that
 * lists and removes stray logs. */
#include "broker/api/log_dirs.h"

#include <stdlib.h>

#include "broker/api/access/access.h"
#include "broker/api/private_api.h"
#include "proto/cluster/status.pb-c.h"
#include "broker/node/partition/move.h"
#include "broker/node/partition/offsets.h"
#include "coordinator/metadata/disks/directory.h"

enum {
    VOLUME_WAIT_MS = 1000, /* the sizes of partitions are known without the disk */
    STRAYS_WAIT_MS = 600000,
};

struct scan_wait {
    uint64_t scans[KB_DISKS_MAX];
    uint64_t deadline_ms;
    api_scanned_fn *respond;
    const void *arg;
};

static void respond_when_scanned(struct node_request *rq)
{
    const struct scan_wait *w = rq->op;
    struct node *n = rq->node;
    bool scanned = true;
    for (size_t i = 0; i < n->dirs_count; i++)
        scanned = scanned && node_storage_is_scanned(&n->dirs[i], w->scans[i]);
    if (scanned || node_now(n) >= w->deadline_ms ||
        !api_waits_until(rq, w->deadline_ms, respond_when_scanned))
        w->respond(rq, w->arg, scanned);
}

void api_after_scan(struct node_request *rq, uint64_t wait_ms, api_scanned_fn *respond,
                    const void *arg)
{
    struct scan_wait *w = kb_arena_new(&rq->arena, struct scan_wait);
    if (w == NULL) {
        node_request_reject_no_memory(rq);
        return;
    }
    for (size_t i = 0; i < rq->node->dirs_count; i++)
        w->scans[i] = node_storage_scan(&rq->node->dirs[i]);
    w->deadline_ms = node_now(rq->node) + wait_ms;
    w->respond = respond;
    w->arg = arg;
    node_request_attach(rq, w, NULL);
    respond_when_scanned(rq);
}

int api_scan_error(struct node *n)
{
    for (struct node_dir *d = n->dirs; d < n->dirs + n->dirs_count; d++) {
        if (d->state != NODE_DIR_FAILED && node_storage_report(d)->error < 0)
            return node_storage_report(d)->error;
    }
    return 0;
}

static bool is_path(struct kw_str given, const char *path)
{
    return given.size > 0 && path != NULL && meta_path_equal(given.data, (size_t)given.size, path);
}

struct node_dir *api_log_dir_named(struct node *n, struct kw_str path)
{
    for (struct node_dir *d = n->dirs; d < n->dirs + n->dirs_count; d++) {
        if (d->holds_replicas && (is_path(path, d->absolute_path) || is_path(path, d->path) ||
                                  is_path(path, node_storage_report(d)->volume.path)))
            return d;
    }
    return NULL;
}

/* ---- DescribeLogDirs ---- */

/* Maps each requested topic to one flag per partition, so repeated names appear only once. */
static void select_partitions(struct node_request *rq,
                              const struct kw_describe_log_dirs_request *req,
                              struct kb_map *selected)
{
    for (int32_t i = 0; i < req->topics_count; i++) {
        const struct kw_describe_log_dirs_request_topic *q = &req->topics[i];
        const struct meta_topic *t = api_topic(rq, q->topic, &(struct kb_uuid){0});
        if (t == NULL)
            continue;
        bool *flags = kb_map_get(selected, (uintptr_t)t);
        if (flags == NULL)
            flags = api_new_array(rq, bool, t->partitions_count);
        if (flags == NULL)
            return;
        (void)kb_map_put(selected, (uintptr_t)t, flags);
        for (int32_t k = 0; k < q->partitions_count; k++) {
            if (q->partitions[k] >= 0 && (size_t)q->partitions[k] < t->partitions_count)
                flags[q->partitions[k]] = true;
        }
    }
}

/* Returns whether d has the replica's log or, during a move, its copy. Only that has an offset lag,
 * because a replica's own high watermark never exceeds its log end. */
static bool describe_partition(const struct node_dir *d, const struct meta_topic *t, int32_t index,
                               struct kw_describe_log_dirs_response_partition *ret)
{
    const struct node_partition *p = node_partition_find(d->node, &t->id, index);
    struct node_move_progress move;
    kw_describe_log_dirs_response_partition_init(ret);
    ret->partition_index = index;
    if (node_move_progress(d->node, &t->id, index, &move)) {
        ret->is_future_key = d == move.to;
        ret->partition_size = (int64_t)(d == move.to ? move.copied_bytes : move.size_bytes);
        ret->offset_lag = d == move.to ? move.offset_lag : 0;
        return d == move.from || d == move.to;
    }
    if (p == NULL || !node_partition_status(p).has_log || node_partition_dir(p) != d)
        return false;
    ret->partition_size = (int64_t)node_partition_offsets(p).size_bytes;
    return true;
}

/* Returns whether d has any selected partition. flags NULL: all partitions. */
static bool describe_topic(struct node_request *rq, const struct node_dir *d,
                           const struct meta_topic *t, const bool *flags,
                           struct kw_describe_log_dirs_response_topic *ret)
{
    struct kw_describe_log_dirs_response_partition one;
    kw_describe_log_dirs_response_topic_init(ret);
    ret->name = kw_str_of(t->name);
    size_t count = 0;
    for (size_t i = 0; i < t->partitions_count; i++)
        count += (flags == NULL || flags[i]) && describe_partition(d, t, (int32_t)i, &one);
    if (count == 0)
        return false;
    ret->partitions = api_new_array(rq, struct kw_describe_log_dirs_response_partition, count);
    for (size_t i = 0; ret->partitions != NULL && i < t->partitions_count; i++) {
        if ((flags == NULL || flags[i]) && describe_partition(d, t, (int32_t)i, &one))
            ret->partitions[ret->partitions_count++] = one;
    }
    return ret->partitions_count > 0;
}

/* selected NULL: all topics. */
static void describe_topics(struct node_request *rq, const struct node_dir *d,
                            const struct kb_map *selected,
                            struct kw_describe_log_dirs_response_result *dir)
{
    const struct meta_image *image = rq->node->image;
    size_t count = meta_image_topics_count(image);
    dir->topics = api_new_array(rq, struct kw_describe_log_dirs_response_topic, count);
    for (size_t i = 0; dir->topics != NULL && i < count; i++) {
        const struct meta_topic *t = meta_image_topic_at(image, i);
        const bool *flags = selected != NULL ? kb_map_get(selected, (uintptr_t)t) : NULL;
        if ((selected == NULL || flags != NULL) &&
            describe_topic(rq, d, t, flags, &dir->topics[dir->topics_count]))
            dir->topics_count++;
    }
}

static void describe_dir(struct node_request *rq, struct node_dir *d, const struct kb_map *selected,
                         struct kw_describe_log_dirs_response_result *ret)
{
    const struct kb_fs_volume *volume = &node_storage_report(d)->volume;
    const struct meta_directory named = {.path = d->absolute_path};
    kw_describe_log_dirs_response_result_init(ret);
    ret->log_dir = kw_str_of(d->absolute_path);
    ret->is_cordoned = meta_directory_cordoned(rq->node->image, rq->node->config.node_id, &named);
    if (d->state == NODE_DIR_FAILED) {
        ret->error_code = KW_KAFKA_STORAGE_ERROR;
        return;
    }
    if (volume->path != NULL) {
        ret->total_bytes = (int64_t)volume->total_bytes;
        ret->usable_bytes = (int64_t)volume->free_bytes;
    }
    describe_topics(rq, d, selected, ret);
}

static void describe_room(struct node_dir *d, struct kw_describe_log_dirs_response_result *ret)
{
    ret->volume_id = (int64_t)node_storage_report(d)->volume.id;
    if (d->state != NODE_DIR_ONLINE)
        return;
    ret->margin_bytes = (int64_t)log_volume_margin(log_dir_volume(d->store));
    ret->copies_wait = d->crowded || node_move_waits_for(d);
}

static void respond_log_dirs(struct node_request *rq, const void *request, bool fresh)
{
    const struct kw_describe_log_dirs_request *req = request;
    struct node *n = rq->node;
    struct kw_describe_log_dirs_response resp;
    struct kw_describe_log_dirs_response_result dirs[KB_DISKS_MAX];
    struct kb_map selected = {0};
    (void)fresh; /* older figures of the volume are better than none */
    kw_describe_log_dirs_response_init(&resp);
    resp.results = dirs;
    select_partitions(rq, req, &selected);
    for (struct node_dir *d = n->dirs; d < n->dirs + n->dirs_count; d++) {
        if (!d->holds_replicas)
            continue;
        struct kw_describe_log_dirs_response_result *result = &dirs[resp.results_count++];
        describe_dir(rq, d, req->topics_count < 0 ? NULL : &selected, result);
        if (req->include_volume_ids)
            describe_room(d, result);
    }
    kb_map_release(&selected);
    api_respond(rq, &resp);
}

/* Before version 3, a response without directories means that the client is not authorized. */
void api_describe_log_dirs_fail(struct node_request *rq, int error, const char *text)
{
    const struct kw_describe_log_dirs_response resp = {.error_code = (int16_t)error};
    (void)text;
    node_request_respond(rq, &resp);
}

void api_describe_log_dirs(struct node_request *rq)
{
    api_after_scan(rq, VOLUME_WAIT_MS, respond_log_dirs, rq->message);
}

/* ---- stray logs ---- */

const struct log_stray *api_stray_log(struct node *n, const char *name, struct node_dir **ret_dir)
{
    for (struct node_dir *d = n->dirs; d < n->dirs + n->dirs_count; d++) {
        const struct log_stray *s = log_strays_find(&node_storage_report(d)->strays, name);
        if (s != NULL && d->state != NODE_DIR_FAILED) {
            *ret_dir = d;
            return s;
        }
    }
    return NULL;
}

static void list_strays(struct node_request *rq, struct node_dir *d,
                        Kvorum__StrayLogsResponse *resp)
{
    const struct log_strays *strays = &node_storage_report(d)->strays;
    Kvorum__StrayLog *logs = api_new_array(rq, Kvorum__StrayLog, strays->count);
    for (size_t i = 0; !rq->arena.failed && i < strays->count; i++) {
        const struct log_stray *s = &strays->items[i];
        kvorum__stray_log__init(&logs[i]);
        logs[i].name = s->name;
        logs[i].log_dir = kc_str(d->path);
        KC_SET(&logs[i], size_bytes, s->size_bytes);
        if (s->error == -KB_EEXIST)
            logs[i].error = kc_str("it holds files that Kvorum did not create; move them out");
        else if (s->error < 0)
            logs[i].error = kc_str(kb_err_text(s->error));
        resp->logs[resp->n_logs++] = &logs[i];
    }
}

static int by_name(const void *a, const void *b)
{
    const Kvorum__StrayLog *x = *(Kvorum__StrayLog *const *)a;
    const Kvorum__StrayLog *y = *(Kvorum__StrayLog *const *)b;
    int order = strcmp(x->name, y->name);
    return order != 0 ? order : strcmp(x->log_dir, y->log_dir);
}

static void respond_strays(struct node_request *rq, const void *arg, bool fresh)
{
    struct node *n = rq->node;
    Kvorum__StrayLogsResponse resp = KVORUM__STRAY_LOGS_RESPONSE__INIT;
    size_t count = 0;
    (void)arg;
    for (size_t i = 0; i < n->dirs_count; i++)
        count += node_storage_report(&n->dirs[i])->strays.count;
    resp.logs = kb_arena_calloc(&rq->arena, count, sizeof(void *));
    if (!fresh)
        resp.error = kc_str("the broker is stopping or its disk is too slow");
    else if (api_scan_error(n) < 0)
        resp.error = kc_str(kb_err_text(api_scan_error(n)));
    for (size_t i = 0; resp.error == NULL && i < n->dirs_count; i++) {
        if (n->dirs[i].state != NODE_DIR_FAILED)
            list_strays(rq, &n->dirs[i], &resp);
    }
    if (rq->arena.failed) {
        node_request_reject_no_memory(rq);
        return;
    }
    qsort(resp.logs, resp.n_logs, sizeof(void *), by_name);
    node_request_respond(rq, &resp);
}

void api_stray_logs_fail(struct node_request *rq, int error, const char *text)
{
    Kvorum__StrayLogsResponse resp = KVORUM__STRAY_LOGS_RESPONSE__INIT;
    resp.error = kc_str(text);
    resp.has_denied = resp.denied = error == KW_CLUSTER_AUTHORIZATION_FAILED;
    node_request_respond(rq, &resp);
}

void api_stray_logs(struct node_request *rq)
{
    const Kvorum__StrayLogsRequest *req = rq->message;
    if (req->n_remove > 0 && !api_private_admit(rq, KW_ACL_ALTER, "The request"))
        return;
    for (size_t i = 0; i < req->n_remove; i++) {
        node_audit(rq, "delete_stray_log", "name=%s", KB_QUOTE(req->remove[i]));
        for (size_t k = 0; k < rq->node->dirs_count; k++)
            node_storage_mark_for_removal(&rq->node->dirs[k], req->remove[i]);
    }
    api_after_scan(rq, STRAYS_WAIT_MS, respond_strays, NULL);
}
