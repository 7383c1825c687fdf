/* What every broker does for the one that polls or checks a source, or restores a backup. */
#include "broker/node/base/storage.h"
#include "broker/node/coord/group.h"
#include "broker/features/import/import.h"
#include "broker/node/partition/query.h"
#include "broker/node/quorum/quorum.h"
#include "coordinator/groups/mirrored.h"
#include "coordinator/metadata/backup/restore.h"
#include "coordinator/metadata/disks/directory.h"
#include "coordinator/metadata/mirror/mirror.h"
#include "proto/base/mutant.h"
#include "proto/cluster/room.h"

enum { VOLUME_AGE_MS = 1000 };

static void respond(struct node *n, const struct node_reply *reply,
                    const Kvorum__MirrorPeerResponse *response)
{
    Kvorum__PeerMessage m = KVORUM__PEER_MESSAGE__INIT;
    Kvorum__MirrorCall result = KVORUM__MIRROR_CALL__INIT;
    struct kb_buf body = {0};
    (void)kc_pack(&body, &response->base);
    result.has_body = body.size > 0;
    result.body = (ProtobufCBinaryData){body.size, body.data};
    m.body_case = KVORUM__PEER_MESSAGE__BODY_MIRROR_RESULT;
    m.mirror_result = &result;
    node_reply_send(n, reply, &m, NULL);
    kb_buf_release(&body);
}

/* ---- group offsets ---- */

struct commit {
    struct node *node;
    struct node_reply reply;
    size_t count;
    int32_t errors[];
};

static void on_committed(void *arg, enum kw_error error)
{
    struct commit *c = arg;
    Kvorum__MirrorPeerResponse response = KVORUM__MIRROR_PEER_RESPONSE__INIT;
    for (size_t i = 0; error != KW_NONE && i < c->count; i++)
        c->errors[i] = error;
    response.group_errors = c->errors;
    response.n_group_errors = c->count;
    if (!c->node->freeing)
        respond(c->node, &c->reply, &response);
    (void)kb_free(c);
}

static bool read_group(const Kvorum__MirrorGroup *from, struct kb_arena *arena,
                       struct group_mirrored *ret)
{
    struct group_mirrored_offset *offsets = NULL;
    *ret = (struct group_mirrored){.id = import_str_of(&from->name), .share = from->share};
    for (size_t i = 0; i < from->n_topics; i++) {
        const Kvorum__MirrorOffsets *t = from->topics[i];
        struct kb_uuid id;
        if (kc_uuid_get(t->has_topic_id, &t->topic_id, &id) < 0 ||
            t->n_offsets != t->n_partitions || t->n_metadata != t->n_partitions)
            return false;
        for (size_t k = 0; k < t->n_partitions; k++)
            *NODE_PUSH(arena, offsets, ret->offsets_count) = (struct group_mirrored_offset){
                id, t->partitions[k], t->offsets[k], import_str_of(&t->metadata[k]),
                k < t->n_at_least && t->at_least[k]};
    }
    ret->offsets = offsets;
    return true;
}

/* Once a new poller has been served, this image shows that its predecessor is none any more. So a
 * late request cannot bring older offsets back. */
static bool is_from_poller(const struct node *n, const Kvorum__MirrorPeerRequest *q, int32_t sender)
{
    const struct meta_restore *r = meta_restore_running(n->image);
    if (q->has_restore_id) /* whoever drives it sends the same offsets */
        return node_quorum_applied(n) >= q->applied_index && r != NULL && r->id == q->restore_id &&
               r->phase == META_RESTORE_GROUPS;
    return node_quorum_applied(n) >= q->applied_index &&
           (meta_mirror_poller(n->image) == sender || KB_MUTANT("mirror-stale-poller-writes"));
}

/* All groups of a request belong to one shard, so that one batch holds their changes. */
static void copy_offsets(struct node *n, const Kvorum__MirrorPeerRequest *q, struct kb_arena *arena,
                         const struct node_reply *reply)
{
    struct commit *c = kb_alloc(sizeof(*c) + q->n_groups * sizeof(c->errors[0]));
    struct group_mirrored *groups = kb_arena_new_array(arena, struct group_mirrored, q->n_groups);
    struct kw_str first = import_str_of(&q->groups[0]->name);
    enum kw_error error = KW_NONE;
    struct coord_shard *s = coord_find_writable(n, &coord_groups, first, &error);
    struct coord_effects fx;
    *c = (struct commit){.node = n, .reply = *reply, .count = q->n_groups};
    if (error == KW_NONE && !q->probe && !is_from_poller(n, q, reply->peer_id))
        error = KW_NOT_COORDINATOR;
    for (size_t i = 0; error == KW_NONE && i < q->n_groups; i++) {
        if (!read_group(q->groups[i], arena, &groups[i]) ||
            coord_partition_of(n, &coord_groups, groups[i].id) !=
                coord_partition_of(n, &coord_groups, first))
            error = KW_INVALID_REQUEST;
        groups[i].restored = q->has_restore_id;
        groups[i].probe = q->probe;
    }
    if (error != KW_NONE) {
        on_committed(c, error);
        return;
    }
    coord_effects_init(&fx);
    group_shard_mirror(coord_machine(s), coord_time(s), groups, q->n_groups, &fx);
    for (size_t i = 0; i < q->n_groups; i++)
        c->errors[i] = groups[i].error;
    coord_commit(s, &fx, on_committed, c);
}

/* Adds nothing after an error. */
static void add_group_offsets(struct node *n, const Kvorum__MirrorGroup *asked,
                              struct kb_arena *arena, Kvorum__MirrorPeerResponse *ret)
{
    struct kw_offset_fetch_request_group q = {.group_id = import_str_of(&asked->name),
                                              .member_epoch = -1};
    struct kw_offset_fetch_response_group r;
    enum kw_error error = KW_NONE;
    const struct coord_shard *s = coord_find(n, &coord_groups, q.group_id, &error);
    for (size_t i = 0; i < asked->n_topics; i++) {
        const Kvorum__MirrorOffsets *from = asked->topics[i];
        struct kw_offset_fetch_request_group_topic *t = NODE_PUSH(arena, q.topics, q.topics_count);
        (void)kc_uuid_get(from->has_topic_id, &from->topic_id, &t->topic_id);
        t->partition_indexes = from->partitions;
        t->partition_indexes_count = (int32_t)from->n_partitions;
    }
    if (s == NULL || group_shard_fetch(coord_machine(s), &q, true, arena, &r) < 0)
        return;
    for (int32_t i = 0; i < r.topics_count; i++) {
        for (int32_t k = 0; k < r.topics[i].partitions_count; k++)
            *NODE_PUSH(arena, ret->group_offsets,
                       ret->n_group_offsets) = r.topics[i].partitions[k].committed_offset;
    }
    q.topics_count = -1;
    if (group_shard_fetch(coord_machine(s), &q, true, arena, &r) < 0)
        return;
    for (int32_t i = 0; i < r.topics_count; i++) {
        Kvorum__MirrorOffsets *o = kb_arena_new(arena, Kvorum__MirrorOffsets);
        kvorum__mirror_offsets__init(o);
        *NODE_PUSH(arena, ret->all_offsets, ret->n_all_offsets) = o;
        KC_SET(o, topic_id, kc_uuid_field(&r.topics[i].topic_id));
        for (int32_t k = 0; k < r.topics[i].partitions_count; k++) {
            const struct kw_offset_fetch_response_group_topic_partition *p =
                &r.topics[i].partitions[k];
            *NODE_PUSH(arena, o->partitions, o->n_partitions) = p->partition_index;
            *NODE_PUSH(arena, o->offsets, o->n_offsets) = p->committed_offset;
        }
    }
    *NODE_PUSH(arena, ret->group_errors, ret->n_group_errors) = KW_NONE;
}

/* NULL unless it is loaded here. */
static struct coord_shard *shard_at(struct node *n, int32_t index)
{
    const struct meta_topic *topic = meta_image_topic(n->image, NODE_OFFSETS_TOPIC);
    struct coord_shard *s = topic != NULL
                                ? node_partition_shard(node_partition_find(n, &topic->id, index))
                                : NULL;
    return s != NULL && coord_machine(s) != NULL ? s : NULL;
}

static void add_group_ids(const struct coord_shard *s, struct kb_arena *arena,
                          Kvorum__MirrorPeerResponse *ret)
{
    const struct kw_list_groups_request all = {0};
    struct kw_list_groups_response_group *groups = NULL;
    int32_t count = 0;
    size_t size_bytes = 0;
    if (s == NULL || group_shard_list(coord_machine(s), &all, arena, &groups, &count) < 0)
        return;
    Kvorum__MirrorPeerRequest list = KVORUM__MIRROR_PEER_REQUEST__INIT;
    for (int32_t i = 0; i < count; i++) {
        size_bytes += (size_t)groups[i].group_id.size;
        if (size_bytes > IMPORT_REQUEST_BYTES)
            return;
        import_add_group(&list, arena, groups[i].group_id,
                         kw_str_is(groups[i].group_type, "share"));
    }
    ret->listed_groups = list.groups;
    ret->n_listed_groups = list.n_groups;
    *NODE_PUSH(arena, ret->group_errors, ret->n_group_errors) = KW_NONE;
}

struct listed_mirror {
    struct node *node;
    uint64_t id;
};

static bool is_copied_by(void *arg, const struct kb_uuid *topic_id)
{
    const struct listed_mirror *m = arg;
    const struct meta_topic *t = meta_image_topic_by_id(m->node->image, topic_id);
    return t != NULL && meta_topic_is_copying(t) && t->mirrored->mirror_id == m->id;
}

static void expire_share(void *arg, struct kw_str id)
{
    const struct listed_mirror *m = arg;
    import_expire_share_group(m->node, m->id, id);
}

static void take_listing(struct node *n, const Kvorum__MirrorListing *from)
{
    struct coord_shard *s = shard_at(n, from->shard);
    struct listed_mirror m = {n, from->mirror_id};
    struct coord_effects fx;
    if (s == NULL || !coord_is_writable(s))
        return;
    coord_effects_init(&fx);
    group_shard_follow_listing(
        coord_machine(s), coord_time(s),
        (struct group_listing){from->hashes, from->n_hashes, is_copied_by, &m, expire_share}, &fx);
    coord_submit(s, &fx);
}

static bool takes_replicas(const struct node_dir *d)
{
    return d->holds_replicas && d->state == NODE_DIR_ONLINE;
}

/* An earlier directory has the same free space. */
static bool is_counted(struct node_dir *d)
{
    uint64_t id = node_storage_report(d)->volume.id;
    for (struct node_dir *earlier = d->node->dirs; id != 0 && earlier < d; earlier++) {
        if (takes_replicas(earlier) && node_storage_report(earlier)->volume.id == id)
            return true;
    }
    return false;
}

static void add_free_space(struct node *n, Kvorum__MirrorPeerResponse *ret)
{
    struct kc_room_directory directories[KB_DISKS_MAX];
    struct kc_room room = {directories, 0};
    for (struct node_dir *d = n->dirs; d < n->dirs + n->dirs_count; d++) {
        if (!takes_replicas(d))
            continue;
        node_storage_refresh(d, VOLUME_AGE_MS);
        const struct kb_fs_volume *volume = &node_storage_report(d)->volume;
        const struct meta_directory named = {.path = d->absolute_path};
        ret->has_free_bytes |= volume->path != NULL;
        ret->free_bytes = kc_space_add(ret->free_bytes, is_counted(d) ? 0 : volume->free_bytes);
        directories[room.count++] = (struct kc_room_directory){
            .open = !meta_directory_cordoned(n->image, n->config.node_id, &named),
            .volume_id = volume->id,
            .total_bytes = volume->total_bytes,
            .free_bytes = volume->free_bytes,
            .margin_bytes = log_volume_margin(log_dir_volume(d->store))};
    }
    KC_SET(ret, copy_room_bytes, (uint64_t)kc_room_spread(room, KC_SPACE_COPY));
    KC_SET(ret, ample_room_bytes, (uint64_t)kc_room_spread(room, KC_SPACE_OPTIONAL));
}

void import_serve(struct node *n, const struct node_message *msg, import_describe_fn *describe)
{
    Kvorum__MirrorPeerResponse response = KVORUM__MIRROR_PEER_RESPONSE__INIT;
    const Kvorum__MirrorPeerRequest nothing = KVORUM__MIRROR_PEER_REQUEST__INIT;
    ProtobufCMessage *message = NULL;
    struct kb_arena decoded;
    struct kb_arena arena;
    kb_arena_init(&decoded, IMPORT_DECODED_BYTES_MAX);
    kb_arena_init(&arena, SIZE_MAX / 2);
    bool valid = n->image != NULL &&
                 kc_unpack(&kvorum__mirror_peer_request__descriptor, &decoded,
                           kc_view(&msg->m->mirror_call->body), KC_FRAME_BYTES_MAX, &message) == 0;
    const Kvorum__MirrorPeerRequest *q = valid ? (const Kvorum__MirrorPeerRequest *)message
                                               : &nothing;
    if (q->n_groups > 0) {
        copy_offsets(n, q, &arena, &msg->reply);
    } else {
        for (size_t i = 0; i < q->n_high_watermarks; i++) {
            describe(n, &arena, q->high_watermarks[i]);
            *NODE_PUSH(&arena, response.high_watermarks,
                       response.n_high_watermarks) = q->high_watermarks[i];
        }
        if (q->read_group != NULL)
            add_group_offsets(n, q->read_group, &arena, &response);
        if (q->has_list_shard)
            add_group_ids(shard_at(n, q->list_shard), &arena, &response);
        else if (q->listing != NULL && is_from_poller(n, q, msg->reply.peer_id))
            take_listing(n, q->listing);
        if (q->free_space)
            add_free_space(n, &response);
        respond(n, &msg->reply, &response);
    }
    kb_arena_release(&arena);
    kb_arena_release(&decoded);
}
