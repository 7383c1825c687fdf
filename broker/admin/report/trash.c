/* Asking a cluster about its trash. */
#include "broker/admin/report/trash.h"

#include <errno.h>

#include "broker/admin/report/floor.h"

int cli_trash_begin(struct cli_client *c, struct kb_arena *arena, const char *what)
{
    int r = cli_refresh_for(c, what, NULL, 0);
    if (r != CLI_OK || cli_is_kvorum(c, arena))
        return r;
    cli_error("%s: this cluster has no trash. Apache Kafka and Kvorum's first release have none",
              what);
    return CLI_FAILED;
}

const struct cli_request *cli_ask_brokers(struct cli_client *c, struct kb_arena *arena,
                                          ProtobufCMessage *request)
{
    size_t count = (size_t)c->metadata->brokers_count;
    struct cli_request *calls = kb_arena_new_array(arena, struct cli_request, count);
    for (size_t i = 0; i < count; i++)
        calls[i] = (struct cli_request){.node_id = c->metadata->brokers[i].node_id,
                                        .message = request};
    (void)cli_client_call(c, arena, calls, count);
    cli_client_renew(c);
    return calls;
}

static bool is_well_formed(Kvorum__TrashTopic *const *topics, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (topics[i]->name == NULL || topics[i]->topic_id.len != sizeof(struct kb_uuid))
            return false;
    }
    return true;
}

static bool is_usable(const Kvorum__TrashResponse *got)
{
    return got != NULL && is_well_formed(got->topics, got->n_topics) &&
           is_well_formed(got->live, got->n_live);
}

int cli_trash_call(struct cli_client *c, struct kb_arena *arena, const char *what, int32_t node_id,
                   Kvorum__TrashRequest *request, const Kvorum__TrashResponse **ret)
{
    struct cli_request r = {.node_id = node_id, .message = &request->base};
    cli_client_renew(c);
    int code = cli_private_call(c, arena, what, &r);
    if (code != CLI_OK)
        return code;
    if (!is_usable(r.response)) {
        r.result = -EPROTO;
        return cli_client_fail(c, what, &r);
    }
    if (ret != NULL)
        *ret = r.response;
    return CLI_OK;
}

int cli_trash_load(struct cli_client *c, struct kb_arena *arena, const char *const *names,
                   size_t count, struct cli_trash *ret)
{
    Kvorum__TrashList list = KVORUM__TRASH_LIST__INIT;
    Kvorum__TrashRequest request = KVORUM__TRASH_REQUEST__INIT;
    list.n_live = count;
    list.live = (char **)(uintptr_t)names;
    request.kind_case = KVORUM__TRASH_REQUEST__KIND_LIST;
    request.list = &list;
    int r = cli_trash_call(c, arena, "cannot list the trash", CLI_ANY_NODE, &request, &ret->listed);
    if (r != CLI_OK || ret->listed->n_topics + count == 0) /* no broker need be waited for */
        return r;
    ret->count = (size_t)c->metadata->brokers_count;
    ret->ids = kb_arena_new_array(arena, int32_t, ret->count);
    ret->brokers = kb_arena_calloc(arena, ret->count, sizeof(void *));
    CLI_GAPS_EXCUSED; /* such a broker counts as silent */
    const struct cli_request *got = cli_ask_brokers(c, arena, &request.base);
    for (size_t i = 0; i < ret->count; i++) {
        const Kvorum__TrashResponse *response = got[i].response;
        ret->ids[i] = c->metadata->brokers[i].node_id;
        ret->brokers[i] = is_usable(response) && response->error == KW_NONE ? response : NULL;
        ret->partial |= ret->brokers[i] == NULL;
    }
    return CLI_OK;
}

const Kvorum__TrashTopic *cli_trash_live(const Kvorum__TrashResponse *list, const char *name)
{
    for (size_t i = 0; i < list->n_live; i++) {
        if (strcmp(list->live[i]->name, name) == 0)
            return list->live[i];
    }
    return NULL;
}

struct kb_uuid cli_trash_id(const Kvorum__TrashTopic *t)
{
    struct kb_uuid id;
    memcpy(id.bytes, t->topic_id.data, sizeof(id.bytes));
    return id;
}

bool cli_trash_matches(const Kvorum__TrashTopic *t, const char *operand)
{
    char text[KB_UUID_TEXT_SIZE];
    struct kb_uuid id = cli_trash_id(t);
    kb_uuid_format(&id, text);
    return strcmp(t->name, operand) == 0 || strcmp(text, operand) == 0;
}

/* The same topic in another broker's response, which may be a moment ahead or behind. */
static const Kvorum__TrashTopic *same_topic(const Kvorum__TrashResponse *list,
                                            const Kvorum__TrashTopic *t)
{
    for (size_t i = 0; i < list->n_topics + list->n_live; i++) {
        const Kvorum__TrashTopic *other = i < list->n_live ? list->live[i]
                                                           : list->topics[i - list->n_live];
        if (memcmp(other->topic_id.data, t->topic_id.data, t->topic_id.len) == 0)
            return other;
    }
    return NULL;
}

static const Kvorum__TrashResponse *response_of(const struct cli_trash *trash, int32_t id)
{
    for (size_t i = 0; i < trash->count; i++) {
        if (trash->ids[i] == id)
            return trash->brokers[i];
    }
    return NULL;
}

static bool has_id(const int32_t *ids, size_t count, int32_t id)
{
    while (count > 0 && ids[count - 1] != id)
        count--;
    return count > 0;
}

void cli_trash_add_copy(const struct cli_trash *trash, const Kvorum__TrashTopic *t,
                        size_t partition, size_t replica, struct cli_copies *sum)
{
    const Kvorum__TrashPartition *p = t->partitions[partition];
    const int32_t id = p->replicas[replica];
    const Kvorum__TrashResponse *list = response_of(trash, id);
    const Kvorum__TrashTopic *there = list != NULL ? same_topic(list, t) : NULL;
    bool eligible = has_id(p->eligible, p->n_eligible, id);
    if (list == NULL && !has_id(p->removed, p->n_removed, id)) {
        sum->silent++;
        sum->silent_complete += eligible;
    }
    if (there == NULL || partition >= there->n_partitions ||
        !there->partitions[partition]->has_size_bytes)
        return;
    sum->count++;
    sum->size_bytes += there->partitions[partition]->size_bytes;
    bool outdated = there->expires_ms != 0 && there->partitions[partition]->corrupt != NULL;
    sum->complete += eligible && !outdated;
}

struct cli_copies cli_trash_copies(const struct cli_trash *trash, const Kvorum__TrashTopic *t,
                                   size_t partition)
{
    const Kvorum__TrashPartition *p = t->partitions[partition];
    struct cli_copies copies = {0};
    for (size_t i = 0; i < p->n_replicas; i++)
        cli_trash_add_copy(trash, t, partition, i, &copies);
    /* The topic was deleted before this partition had an election. If all replicas have responded,
     * the best of their logs has everything that the partition had then. */
    if (p->n_eligible == 0 && copies.count + copies.silent == p->n_replicas) {
        copies.complete = copies.silent == 0;
        copies.silent_complete = copies.silent;
    }
    return copies;
}

uint64_t cli_trash_size(const struct cli_trash *trash, const Kvorum__TrashTopic *t)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < t->n_partitions; i++)
        bytes += cli_trash_copies(trash, t, i).size_bytes;
    return bytes;
}
