#ifndef NODE_BASE_AGREEMENT_H
#define NODE_BASE_AGREEMENT_H

/* Each node has an opinion: its clock, and the settings in its file that delete something. Deletion
 * follows what a majority allows (section 19 of the rules). clock.h has the agreed time. */

#include "broker/node/base/state.h"

/* A higher value keeps more, and NODE_KEEP_ALL is no limit. Peers send them in this order. */
enum node_agreed_key {
    NODE_AGREED_RETENTION_MS,
    NODE_AGREED_RETENTION_BYTES,
    NODE_AGREED_DELETE_RETENTION_MS,
    NODE_AGREED_MIN_COMPACTION_LAG_MS,
    NODE_AGREED_POLICY_DELETE, /* these two are 0 if cleanup.policy has the word */
    NODE_AGREED_POLICY_COMPACT,
    NODE_AGREED_OFFSETS_MS,
    NODE_AGREED_TRANSACTIONAL_ID_MS,
    NODE_AGREED_PRODUCER_ID_MS,
    NODE_AGREED_BACKUPS,
    NODE_AGREED_APPEND_TIME, /* 0 for CreateTime, by which a new record may have expired */
    NODE_AGREED_TRASH_MS,    /* among the voters; the others among the brokers */
    NODE_AGREED_COUNT_
};
#define NODE_KEEP_ALL INT64_MAX

struct node_opinion {
    int64_t wall_ms;
    int64_t jumped_ms; /* how much of that comes from jumps ahead */
    bool has_settings; /* not before the node knows its cluster */
    int64_t settings[NODE_AGREED_COUNT_];
};

void node_agreement_init(struct node *n);
void node_agreement_free(struct node *n);
/* Call every tick, and with recount when the image has other nodes. Returns whether the agreed
 * settings have changed. */
bool node_agreement_update(struct node *n, bool recount);

void node_own_opinion(struct node *n, struct node_opinion *ret);
/* A peer gave this opinion within the last took_ms. It counts until the next one replaces it. */
void node_agreement_take(struct node *n, int32_t id, const struct node_opinion *o,
                         uint64_t took_ms);
/* The peer runs a release without opinions. */
void node_agreement_forget(struct node *n, int32_t id);
/* Whether to ask this peer now. If so, the request counts as sent. */
bool node_agreement_asks(struct node *n, int32_t id);
bool node_gives_opinions(struct meta_supported supported);

/* The time is unknown, or on a broker the settings are. */
bool node_awaits_agreement(struct node *n);
/* Whether enough brokers have given their settings. */
bool node_settings_are_agreed(const struct node *n);
/* It takes the place of the file's value, so dynamic configs override it. NODE_KEEP_ALL while it
 * is unknown. */
int64_t node_agreed(const struct node *n, enum node_agreed_key key);
/* The agreed time in the trash, or file_ms while that is unknown. */
uint64_t node_agreed_trash_ms(const struct node *n, uint64_t file_ms);
/* The same for this node as the controller, with dynamic configs. */
uint64_t node_trash_retention_ms(const struct node *n);
/* As node_static_configs, with the agreed values. While those are unknown, retention keeps
 * everything, and compaction must not run. Valid until the next update. */
struct meta_static_configs node_agreed_configs(const struct node *n);
/* For whoever reports, saves or compares the defaults: this node's `own`, with the agreed values
 * where it is outvoted. The entries may be in the arena. */
struct meta_static_configs
node_overrule_configs(const struct node *n, struct meta_static_configs own, struct kb_arena *arena);
/* The broker has just registered, and is about to hear the other brokers' settings. */
bool node_settings_are_awaited(const struct node *n);

#endif
