#ifndef CLI_REPORT_TRASH_H
#define CLI_REPORT_TRASH_H

/* What the brokers hold of deleted topics. Responses live in the arena of the command. Functions
 * that return an exit code have printed their errors. */

#include "broker/admin/report/client_text.h"
#include "proto/cluster/trash.pb-c.h"

/* Refreshes the metadata, and fails if the cluster has no trash. */
int cli_trash_begin(struct cli_client *c, struct kb_arena *arena, const char *what);
/* One of Kvorum's own requests to each broker of the metadata, in that order. A response is NULL if
 * the broker has not given it in time. Prints nothing. */
const struct cli_request *cli_ask_brokers(struct cli_client *c, struct kb_arena *arena,
                                          ProtobufCMessage *request);
/* To this node, or CLI_ANY_NODE. It gets the whole of --timeout. ret may be NULL. */
int cli_trash_call(struct cli_client *c, struct kb_arena *arena, const char *what, int32_t node_id,
                   Kvorum__TrashRequest *request, const Kvorum__TrashResponse **ret);

/* The trash as one broker's metadata has it, and what each broker holds of it. */
struct cli_trash {
    const Kvorum__TrashResponse *listed;
    const Kvorum__TrashResponse **brokers; /* NULL: no response */
    int32_t *ids;
    size_t count;
    bool partial; /* one of them is NULL */
};
/* Also describes the live topics of these names. */
int cli_trash_load(struct cli_client *c, struct kb_arena *arena, const char *const *names,
                   size_t count, struct cli_trash *ret);
/* The live topic of this name, or NULL. */
const Kvorum__TrashTopic *cli_trash_live(const Kvorum__TrashResponse *list, const char *name);
/* The operand is the topic's name or its id. */
bool cli_trash_matches(const Kvorum__TrashTopic *t, const char *operand);
struct kb_uuid cli_trash_id(const Kvorum__TrashTopic *t);

struct cli_copies {
    uint64_t size_bytes; /* of all together */
    size_t count;
    size_t complete;        /* on brokers that were in the ISR or ELR */
    size_t silent;          /* replicas whose broker is registered, but has not responded */
    size_t silent_complete; /* silent replicas that were in the ISR or ELR */
};
/* Adds the partition's replica at this position to *sum. */
void cli_trash_add_copy(const struct cli_trash *trash, const Kvorum__TrashTopic *t,
                        size_t partition, size_t replica, struct cli_copies *sum);
struct cli_copies cli_trash_copies(const struct cli_trash *trash, const Kvorum__TrashTopic *t,
                                   size_t partition);
uint64_t cli_trash_size(const struct cli_trash *trash, const Kvorum__TrashTopic *t);

#endif
