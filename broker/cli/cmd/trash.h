#ifndef CLI_TRASH_H
#define CLI_TRASH_H

/* The commands about deleted topics and stray logs, and what they share. Responses live in the
 * arena of the command. Functions that return an exit code have printed their errors. */

#include "broker/cli/report/client_text.h"
#include "proto/cluster/trash.pb-c.h"

int cli_trash_ls(const struct cli_args *args);
int cli_trash_rm(const struct cli_args *args);
int cli_topic_restore(const struct cli_args *args);
int cli_stray_restore(const struct cli_args *args);

/* ---- trash_requests.c ---- */

/* False for Apache Kafka and below kvorum.version 6. Prints nothing. */
bool cli_trash_is_supported(struct cli_client *c, struct kb_arena *arena);
/* Refreshes the metadata, and fails if the cluster has no trash. */
int cli_trash_begin(struct cli_client *c, struct kb_arena *arena, const char *what);
/* One of Kvorum's own requests to each broker of the metadata, in that order. A response is NULL if
 * the broker has not given it in time. Prints nothing. */
const void **cli_ask_brokers(struct cli_client *c, struct kb_arena *arena, int16_t api_key,
                             const ProtobufCMessage *request,
                             const ProtobufCMessageDescriptor *type);
/* To this node, or CLI_ANY_NODE. It gets the whole of --timeout. ret may be NULL. */
int cli_trash_call(struct cli_client *c, struct kb_arena *arena, const char *what, int32_t node_id,
                   Kvorum__TrashRequest *request, const Kvorum__TrashResponse **ret);

/* The trash as one broker's metadata has it, and what each broker holds of it. */
struct cli_trash {
    const Kvorum__TrashResponse *listed;
    const Kvorum__TrashResponse **brokers; /* NULL: no response */
    int32_t *ids;
    size_t count;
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
    size_t complete; /* on brokers that were in the ISR or ELR */
    size_t silent;   /* replicas whose broker has not responded */
};
struct cli_copies cli_trash_copies(const struct cli_trash *trash, const Kvorum__TrashTopic *t,
                                   size_t partition);
uint64_t cli_trash_size(const struct cli_trash *trash, const Kvorum__TrashTopic *t);

/* ---- topic_restore.c ---- */

/* Ends a restore that has been requested, or only planned with --dry-run: waits for the topic's
 * leaders and prints the outcome. A corrupt log is a failure. It takes plan, which may be NULL. The
 * controller elects once all replicas have responded. For the partitions with elect[i] set, an
 * unclean election replaces the wait for brokers that are down. elect may be NULL. */
int cli_restore_finish(struct cli_client *c, struct kb_arena *arena, const char *name, json_t *plan,
                       const bool *elect, size_t count);
/* The same for a restore that an earlier run has requested. */
int cli_restore_repeat(struct cli_client *c, struct kb_arena *arena, const char *name);

/* ---- topic_rm_plan.c ---- */

/* What deleting the operands of topic rm does, for people: a new string. *ret_json gets the same as
 * an object by topic name. It asks the cluster for sizes and groups, and leaves out what it is not
 * told. */
char *cli_topic_rm_plan(struct cli_client *c, struct kb_arena *arena, json_t **ret_json);

/* ---- stray.c ---- */

/* The operand is the stray log's whole name, or its topic. */
bool cli_stray_matches(const char *name, const char *operand);

#endif
