/* Registration (rules 1.3, 4.4, 8.2-8.4, 9.13, 9.15): the end of the old incarnation, what its
 * replicas are still worth, and the new incarnation, in one batch. */
#include <stdlib.h>
#include <string.h>

#include "coordinator/metadata/controller_private.h"
#include "coordinator/metadata/features.h"
#include "coordinator/metadata/disks/register_directories_private.h"
#include "proto/base/quote.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"
#include "proto/cluster/unpack.h"
#include "proto/kafka/error.h"

static const char TOO_LARGE[] = "the registration is too large. Use fewer or shorter listeners";

struct registration {
    const struct meta_register_request *req;
    const struct meta_broker *old;  /* NULL: first time */
    struct meta_log_report *given;  /* as received, sorted */
    struct meta_log_report *judged; /* one per replica of this broker */
    size_t judged_count;
    size_t judged_capacity;
    struct meta_arrivals directories;
    struct meta_spread spread;
};

static bool text_same(const char *a, const char *b)
{
    return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0;
}

/* What a replica is worth, and where it is. */
struct verdict {
    struct meta_log_report report;
    const struct meta_arrival *directory; /* NULL: its directory is gone */
};

static bool is_offline(const struct verdict *v)
{
    return v->directory != NULL && v->directory->report == NULL;
}

/* Rule 8.2. Only a partition's first replicas enter the ISR before they have a log, and not those
 * of a restored partition, whose first election is an unclean one. */
static bool was_never_created(const struct meta_partition *p, size_t replica,
                              const struct meta_directory_report *directory)
{
    return (p->topic->restored_epoch == 0 || p->last_unclean_epoch < 0) &&
           (p->replica_indexes[replica] == p->assigned_index ||
            KB_MUTANT("added-replica-counts-as-new")) &&
           p->assigned_index > directory->creations_synced_index;
}

/* The log is what a move to another directory has left behind, and others have its records. */
static bool is_left_behind(const struct meta_partition *p, int32_t id,
                           const struct meta_log_report *log)
{
    return log->last_epoch < p->last_removal_epoch && p->isr_count + p->elr_count > 0 &&
           !meta_partition_in_isr(p, id) && !meta_partition_in_elr(p, id);
}

/* Rule 9.15: a clean stop closed the log in its assigned directory, which has not served since. */
static bool is_proved_current(const struct registration *reg, const struct kb_uuid *assigned,
                              const struct meta_log_report *log)
{
    const struct meta_directory *d = meta_broker_directory(reg->old, assigned);
    return d != NULL && kb_uuid_equal(&log->origin, assigned) && log->origin_epoch > 0 &&
           (log->origin_epoch >= d->last_unfenced_epoch || KB_MUTANT("origin-epoch-ignored"));
}

/* Of the replica's logs, the assigned one, else a current one, else the latest. NULL if it has
 * none. */
static const struct meta_log_report *find_log(const struct registration *reg,
                                              const struct meta_log_report *key,
                                              const struct kb_uuid *assigned)
{
    size_t count = reg->req->logs_count;
    const struct meta_log_report *best = NULL;
    const struct meta_log_report *log =
        count > 0 ? bsearch(key, reg->given, count, sizeof(*log), meta_report_order) : NULL;
    while (log != NULL && log > reg->given && meta_report_order(log - 1, key) == 0)
        log--;
    for (; log != NULL && log < reg->given + count && meta_report_order(log, key) == 0; log++) {
        const struct meta_arrival *at = meta_arrival_of_log(&reg->directories, log);
        if (at == NULL || log->state == META_LOG_MISSING)
            continue;
        if (at == meta_arrival_find(&reg->directories, assigned))
            return log;
        if (best == NULL || is_proved_current(reg, assigned, log) ||
            (!is_proved_current(reg, assigned, best) && log->last_epoch > best->last_epoch))
            best = log;
    }
    return best;
}

/* Rule 9.15 for a log without an origin. A disk that was away may have an old copy instead. */
static bool is_moved_by_hand(const struct meta_arrival *from, const struct meta_arrival *to)
{
    if (KB_MUTANT("old-copy-counts-as-moved"))
        return true;
    if (from == NULL || from->is_new || from->rolled_back || !from->report->clean ||
        to->rolled_back)
        return false;
    return to->report->previous_broker_epoch == 0 ||
           (to->report->clean &&
            to->report->previous_broker_epoch == from->report->previous_broker_epoch);
}

/* By report, directory and history. */
static struct verdict judge(const struct registration *reg, const struct meta_partition *p,
                            size_t replica)
{
    const struct meta_register_request *req = reg->req;
    const struct meta_arrival *own = meta_arrival_find(&reg->directories, &p->directories[replica]);
    struct verdict v = {.report = {.topic_id = p->topic->id,
                                   .partition = p->index,
                                   .last_epoch = -1,
                                   .state = META_LOG_MISSING},
                        .directory = own};
    const struct meta_log_report *found = find_log(reg, &v.report, &p->directories[replica]);
    const struct meta_arrival *at = found != NULL ? meta_arrival_of_log(&reg->directories, found)
                                                  : NULL;
    if (at != NULL && at != own && is_proved_current(reg, &p->directories[replica], found))
        return (struct verdict){*found, at};
    if (is_offline(&v))
        return v;
    if (at == NULL) {
        if (own != NULL && !own->rolled_back && was_never_created(p, replica, own->report))
            v.report.state = META_LOG_WHOLE; /* nothing was lost */
    } else if (at == own) {
        if (!own->rolled_back)
            v.report = *found;
    } else if (own == NULL || !is_left_behind(p, req->broker_id, found)) {
        v.directory = at;
        if (kb_uuid_is_zero(&found->origin) && is_moved_by_hand(own, at))
            v.report = *found;
    }
    return v;
}

/* Rule 4.4. A replica in an offline directory is judged when that returns (9.13). */
static bool worthless(const struct registration *reg, const struct meta_image *image,
                      const struct meta_partition *p, const struct verdict *v)
{
    if (is_offline(v) && !KB_MUTANT("offline-log-counts-as-lost"))
        return false;
    if ((v->report.state == META_LOG_DAMAGED || v->report.state == META_LOG_MISSING) &&
        !KB_MUTANT("empty-disk-stays-in-isr"))
        return true;
    const struct meta_arrival *own =
        meta_arrival_find(&reg->directories, meta_replica_directory(p, reg->req->broker_id));
    return own != NULL && own->unclean && (!meta_topic_strong(image, p->topic) || p->unsynced);
}

static void take_judgement(struct registration *reg, struct meta_log_report report)
{
    kb_array_reserve(reg->judged, reg->judged_count, reg->judged_capacity);
    reg->judged[reg->judged_count++] = report;
}

static struct meta_broker broker_of(const struct registration *reg)
{
    const struct meta_register_request *req = reg->req;
    return (struct meta_broker){
        .id = req->broker_id,
        .incarnation = req->incarnation,
        .boot_id = kc_str(req->boot_id != NULL ? req->boot_id : ""),
        .rack = kc_str(req->rack),
        .directories = reg->directories.directories,
        .directories_count = reg->directories.count,
        .endpoints = (struct meta_endpoint *)(uintptr_t)req->endpoints,
        .endpoints_count = req->endpoints_count,
        .peer_endpoints = (struct meta_endpoint *)(uintptr_t)req->peer_endpoints,
        .peer_endpoints_count = req->peer_endpoints_count,
        .features = (struct meta_feature *)(uintptr_t)req->features,
        .features_count = req->features_count,
        .fenced = true,
        .controller_only = req->controller_only,
    };
}

/* The replicas of a replaced disk go to its successor, so that they cannot fill the others. */
static struct kb_uuid directory_for(struct registration *reg, const struct meta_partition *p,
                                    size_t replica, const struct verdict *v)
{
    const struct meta_arrival *a = v->directory;
    if (is_offline(v) && !KB_MUTANT("offline-log-counts-as-new"))
        return p->directories[replica];
    if (a == NULL)
        a = meta_arrival_replacing(&reg->directories,
                                   meta_broker_directory(reg->old, &p->directories[replica]));
    if (a != NULL && a->report != NULL)
        return a->report->id;
    struct meta_broker b = broker_of(reg);
    return meta_spread_choose(&reg->spread, &b, &p->topic->id, replica == 0);
}

static void visit_replica(struct meta_plan *plan, const struct meta_partition *p, void *arg)
{
    struct registration *reg = arg;
    int32_t id = reg->req->broker_id;
    size_t replica = (size_t)meta_partition_replica(p, id);
    struct verdict v = judge(reg, p, replica);
    struct meta_change ch;
    meta_change_begin(&ch, p);
    meta_change_remove_dead(&ch, plan);
    if (worthless(reg, plan->c->image, p, &v))
        meta_change_disqualify(&ch, plan, id);
    if (v.report.state == META_LOG_MISSING && !is_offline(&v) &&
        meta_ids_contain(ch.known, ch.known_count, id))
        ch.known_lost = true;
    ch.directories[replica] = directory_for(reg, p, replica, &v);
    meta_arrivals_note_replica(&reg->directories, &ch.directories[replica]);
    ch.touched = !kb_uuid_equal(&ch.directories[replica], &p->directories[replica]);
    if (KB_MUTANT("offline-log-counts-as-new") && is_offline(&v))
        v.report.state = META_LOG_WHOLE;
    take_judgement(reg, v.report);
    meta_elect(&ch, plan);
    (void)meta_change_emit(&ch, plan);
}

/* -1: replay would refuse it. */
static int emit_broker(struct meta_result *result, const struct meta_broker *b,
                       struct kb_arena *arena, bool with_state)
{
    Kc__BrokerRecord broker;
    if (b->endpoints_count > META_LIST_MAX || b->peer_endpoints_count > META_LIST_MAX ||
        b->features_count > META_LIST_MAX)
        return -1;
    meta_broker_record_fill(&broker, b, arena, with_state);
    if (arena->failed || meta_broker_record_check(&broker) < 0)
        return -1;
    Kc__Record record = KC__RECORD__INIT;
    record.kind_case = KC__RECORD__KIND_BROKER;
    record.broker = &broker;
    size_t count = result->records.count;
    meta_records_add(&result->records, &record);
    if (meta_records_at(&result->records, count).size <= META_RECORD_BYTES_MAX)
        return 0;
    meta_records_truncate(&result->records, count);
    return -1;
}

static bool endpoints_same(const struct meta_endpoint *a, size_t a_count,
                           const struct meta_endpoint *b, size_t b_count)
{
    if (a_count != b_count)
        return false;
    for (size_t i = 0; i < a_count; i++) {
        if (strcmp(a[i].listener, b[i].listener) != 0 || strcmp(a[i].host, b[i].host) != 0 ||
            a[i].port != b[i].port || a[i].security_protocol != b[i].security_protocol)
            return false;
    }
    return true;
}

/* A controller of the first release drops the ranges, so the next controller records them. */
static bool features_same(const struct meta_broker *a, const struct meta_broker *b)
{
    if (a->features_count != b->features_count)
        return false;
    for (size_t i = 0; i < a->features_count; i++) {
        const struct meta_feature *x = &a->features[i];
        const struct meta_feature *y = &b->features[i];
        if (strcmp(x->name, y->name) != 0 || x->level_min != y->level_min ||
            x->level_max != y->level_max)
            return false;
    }
    return true;
}

/* Reports of a living incarnation, for a new controller. What was assigned to this incarnation has
 * none and needs none. */
static void take_reports_again(struct registration *reg, const struct meta_image *image)
{
    for (size_t i = 0; i < image->topics_count; i++) {
        const struct meta_topic *t = image->topics[i];
        for (size_t k = 0; k < t->partitions_count; k++) {
            const struct meta_partition *p = t->partitions[k];
            int replica = meta_partition_replica(p, reg->req->broker_id);
            if (replica >= 0 && p->replica_indexes[replica] <= reg->old->epoch)
                take_judgement(reg, judge(reg, p, (size_t)replica).report);
        }
    }
}

static void register_again(struct registration *reg, struct meta_plan *plan, struct kb_arena *arena,
                           struct meta_register_response *ret)
{
    const struct meta_register_request *req = reg->req;
    const struct meta_broker *old = reg->old;
    struct meta_session *s = meta_session_get(plan->c, req->broker_id);
    take_reports_again(reg, plan->c->image);
    meta_session_set_reports(s, old->epoch, reg->judged, reg->judged_count);
    if (!meta_walk(plan, req->broker_id, meta_visit_leaderless, NULL))
        plan->c->recheck_all = true;
    struct meta_broker b = broker_of(reg);
    /* The directories stay as they are, but kvorum.version 8 records the path of the only one. */
    struct meta_directory only = old->directories[0];
    bool learns_path = old->directories_count == 1 && only.path == NULL &&
                       b.directories[0].path != NULL &&
                       kb_uuid_equal(&b.directories[0].id, &only.id);
    only.path = b.directories[0].path;
    b.directories = learns_path ? &only : old->directories;
    b.directories_count = old->directories_count;
    if (learns_path || !text_same(old->rack, b.rack) || !features_same(old, &b) ||
        !endpoints_same(old->endpoints, old->endpoints_count, b.endpoints, b.endpoints_count) ||
        !endpoints_same(old->peer_endpoints, old->peer_endpoints_count, b.peer_endpoints,
                        b.peer_endpoints_count)) {
        b.epoch = old->epoch;
        b.last_unfenced_epoch = old->last_unfenced_epoch;
        b.fenced = old->fenced;
        b.stopping = old->stopping;
        b.stalled = old->stalled;
        b.slow = old->slow;
        if (emit_broker(plan->result, &b, arena, true) < 0) {
            ret->error = KW_INVALID_REGISTRATION;
            ret->message = TOO_LARGE;
            return;
        }
    }
    ret->broker_epoch = old->epoch;
}

static void note_registration(const struct registration *reg, struct meta_result *result,
                              uint64_t epoch)
{
    const struct meta_register_request *req = reg->req;
    const struct meta_arrivals *a = &reg->directories;
    bool rolled_back = reg->old != NULL &&
                       req->previous_broker_epoch < reg->old->last_unfenced_epoch;
    for (size_t i = 0; i < a->count; i++) {
        const char *path = a->directories[i].path;
        rolled_back |= a->arrivals[i].rolled_back;
        if (a->directories[i].failed)
            meta_note(result, "event=directory_offline broker=%d dir=%s", req->broker_id,
                      KB_QUOTE(path != NULL ? path : ""));
    }
    meta_note(result, "event=broker_registered broker=%d broker_epoch=%llu clean=%d rolled_back=%d",
              req->broker_id, (unsigned long long)epoch, req->clean, rolled_back);
}

static void register_new(struct registration *reg, struct meta_plan *plan, struct kb_arena *arena,
                         struct meta_register_response *ret)
{
    const struct meta_register_request *req = reg->req;
    struct meta_result *result = plan->result;
    struct meta_session *s = meta_session_get(plan->c, req->broker_id);
    /* Whoever else is dead now leaves in the same step (rule 4.3). */
    int32_t *dead = meta_dead_now(plan->c, plan->now_ms, req->broker_id, &plan->dead_count);
    plan->dead = dead;
    bool whole = meta_walk(plan, req->broker_id, visit_replica, reg);
    free(dead);
    if (!whole) {
        /* The rest follows: what was written stands by itself (rule 6.5). */
        ret->error = KW_NOT_CONTROLLER;
        ret->message = "the registration is handled in several steps; register again";
        return;
    }
    meta_arrivals_drop_emptied(&reg->directories);
    ret->broker_epoch = plan->c->image->last_index + 1 + result->records.count;
    struct meta_broker b = broker_of(reg);
    if (emit_broker(result, &b, arena, false) < 0) {
        ret->error = KW_INVALID_REGISTRATION;
        ret->message = TOO_LARGE;
        meta_result_clear(result);
        return;
    }
    meta_session_set_reports(s, ret->broker_epoch, reg->judged, reg->judged_count);
    s->crashed_until_ms = reg->old != NULL && !req->clean
                              ? plan->now_ms + plan->c->config.cut_wait_ms
                              : 0;
    s->stalled = s->stall_known = false;
    s->disks_count = 0;
    s->dead_links_count = 0;
    s->fenced_ms = 0;
    s->registered_ms = plan->now_ms;
    meta_links_restarted(s, plan->now_ms, reg->old != NULL && !req->clean);
    note_registration(reg, result, ret->broker_epoch);
}

static bool has_replicas(const struct meta_image *image, int32_t id)
{
    for (size_t i = 0; i < image->topics_count; i++) {
        for (size_t k = 0; k < image->topics[i]->partitions_count; k++) {
            if (meta_partition_replica(image->topics[i]->partitions[k], id) >= 0)
                return true;
        }
    }
    return false;
}

static int16_t check(struct meta_controller *c, uint64_t now_ms,
                     const struct meta_register_request *req, const struct meta_broker *old,
                     struct kb_arena *arena, const char **ret_message)
{
    const char *cluster_id = meta_image_cluster_id(c->image);
    if (c->scanning) {
        *ret_message =
            "the new controller is still checking which brokers are running; register again";
        return KW_NOT_CONTROLLER;
    }
    if (req->cluster_id != NULL && cluster_id != NULL && strcmp(req->cluster_id, cluster_id) != 0) {
        *ret_message = kb_arena_printf(arena,
                                       "node %d belongs to cluster %.64s, this is cluster %s",
                                       req->broker_id, req->cluster_id, cluster_id);
        return KW_INCONSISTENT_CLUSTER_ID;
    }
    if (req->broker_id < 0 || kb_uuid_is_zero(&req->directory)) {
        *ret_message = "a registration needs a node id and a directory id";
        return KW_INVALID_REGISTRATION;
    }
    int16_t error = KW_NONE;
    *ret_message = meta_arrivals_check(req, &error);
    if (*ret_message != NULL)
        return error;
    if (req->controller_only && has_replicas(c->image, req->broker_id)) {
        *ret_message = "this node still has replicas; start it with the broker role and run kvorum "
                       "node drain before setting process.roles=controller";
        return KW_INVALID_REGISTRATION;
    }
    char why[META_FEATURE_TEXT_SIZE];
    struct meta_supported supported = meta_supported_of(req->features, req->features_count);
    struct meta_levels finalized = meta_features_finalized(c->image);
    if (!meta_supported_check(&supported, req->broker_id, &finalized, why)) {
        *ret_message = kb_arena_strndup(arena, why, strlen(why));
        return KW_UNSUPPORTED_VERSION;
    }
    if (old != NULL && old->incarnation != req->incarnation && meta_session_lives(c, old, now_ms) &&
        !KB_MUTANT("second-process-displaces-first")) {
        *ret_message = kb_arena_printf(
            arena, "another process with node.id=%d is running; each node needs an id of its own",
            req->broker_id);
        return KW_DUPLICATE_BROKER_REGISTRATION;
    }
    return KW_NONE;
}

void meta_controller_register(struct meta_controller *c, uint64_t now_ms,
                              const struct meta_register_request *req, struct kb_arena *arena,
                              struct meta_result *result, struct meta_register_response *ret)
{
    struct registration reg = {.req = req, .old = meta_image_broker(c->image, req->broker_id)};
    *ret = (struct meta_register_response){0};
    ret->error = check(c, now_ms, req, reg.old, arena, &ret->message);
    if (ret->error != KW_NONE)
        return;
    /* A registration comes over the control link: it is up. */
    meta_controller_link(c, now_ms, req->broker_id, META_LINK_UP, req->incarnation);
    struct meta_plan plan = meta_plan_make(c, now_ms, result);
    reg.given = kb_new_array(struct meta_log_report, req->logs_count);
    for (size_t i = 0; i < req->logs_count; i++)
        reg.given[i] = req->logs[i];
    qsort(reg.given, req->logs_count, sizeof(reg.given[0]), meta_report_order);
    meta_arrivals_init(&reg.directories, c->image, req);
    reg.spread.controller = c;
    if (reg.old != NULL && reg.old->incarnation == req->incarnation)
        register_again(&reg, &plan, arena, ret);
    else
        register_new(&reg, &plan, arena, ret);
    meta_arrivals_release(&reg.directories);
    meta_spread_release(&reg.spread);
    free(reg.given);
    free(reg.judged);
}
