/* Tells the controller which directory has a replica's log. One request is in flight at a time. */
#include "broker/node/partition/private.h"
#include "broker/node/task/calls.h"
#include "proto/cluster/directory.pb-c.h"

enum { BATCH_MAX = 1000 };

struct wish {
    Kvorum__DirectoryMove message;
    struct kb_uuid topic_id;
};

struct node_directory_wishes {
    struct node_task task;
    struct wish *items;
    size_t count, capacity;
};

static void send_all(struct node_task *t)
{
    struct node_directory_wishes *w = (struct node_directory_wishes *)t;
    Kvorum__DirectoryUpdate update = KVORUM__DIRECTORY_UPDATE__INIT;
    Kvorum__DirectoryMove *moves[BATCH_MAX];
    for (size_t i = 0; i < w->count; i++) {
        moves[i] = &w->items[i].message;
        moves[i]->topic_id = kc_uuid_field(&w->items[i].topic_id);
    }
    update.moves = moves;
    update.n_moves = w->count;
    w->count = 0;
    node_task_update(t, NODE_UPDATE_DIRECTORY, &update.base, NULL, NULL);
}

void node_assign_directory(struct node_dir *d, const struct meta_partition *m)
{
    struct node *n = d->node;
    struct node_directory_wishes *w = n->replicas->directory_wishes;
    Kvorum__DirectoryMove q = KVORUM__DIRECTORY_MOVE__INIT;
    if (w == NULL) {
        w = n->replicas->directory_wishes = kb_new(struct node_directory_wishes);
        node_task_init(&w->task, n);
    }
    if ((w->count == 0 && !node_task_is_idle(&w->task)) || w->count == BATCH_MAX)
        return;
    q.has_topic_id = true;
    KC_SET(&q, partition, m->index);
    KC_SET(&q, directory_id, kc_uuid_field(&d->id));
    KC_SET(&q, partition_epoch, m->partition_epoch);
    kb_array_reserve(w->items, w->count, w->capacity);
    w->items[w->count++] = (struct wish){q, m->topic->id};
    if (w->count == 1)
        node_task_then(&w->task, send_all);
}

void node_directory_wishes_free(struct node *n)
{
    struct node_directory_wishes *w = n->replicas->directory_wishes;
    if (w == NULL)
        return;
    node_task_release(&w->task);
    (void)kb_free(w->items);
    n->replicas->directory_wishes = kb_free(w);
}
