#ifndef FEATURES_MIRROR_SYNC_H
#define FEATURES_MIRROR_SYNC_H

/* The broker that meta_mirror_poller names polls each source for topics, partitions, configs, ACLs
 * and group offsets, and tells the controller when a promotion may go on. */

#include "broker/node/base/state.h"

/* For wiring.c, after each batch; and for node.c, after the clients' requests are freed. */
void node_mirror_sync_applied(struct node *n, const struct meta_delta *delta);
void node_mirror_sync_free(struct node *n);

enum { MIRROR_NOTES_MAX = 1000, MIRROR_NOTES_BYTES_MAX = 256 << 10 };

struct mirror_note {
    struct kw_str name; /* of a topic or group, followed by a NUL; null = it concerns all */
    char *reason;
    bool used_here; /* of a group: it has had members or commits here */
};
struct mirror_notes {
    struct mirror_note *items; /* the first ones */
    size_t count, capacity, size_bytes;
    uint32_t total;
};

/* What has happened on the source to the topics that are promoted (rule 14.15). */
struct mirror_promoted_report {
    struct mirror_notes late; /* topics with records or commits since their promotion */
    struct mirror_notes unchecked;
    struct mirror_notes retired;
};

/* How access here differs from the source: MirrorAccessStatus. */
struct mirror_access_report {
    struct mirror_notes differences;
    uint32_t revoked_count;
    bool switched;
};

struct mirror_sync_report {
    uint64_t reached_ms; /* monotonic, of the last poll that reached the source; 0 = none did */
    char *error;         /* of the last poll, or NULL */
    char *address_error; /* the source responds, but at no address of meta_mirror.source */
    struct mirror_notes skipped_topics;
    struct mirror_notes skipped_groups;
    struct mirror_notes waiting; /* what a promotion waits for */
    bool needs_force;            /* some of that is skipped until an operator acts */
    uint32_t copied_groups, active_groups;
    uint64_t offsets_ms; /* monotonic: when the source had the groups' offsets; 0 = unknown */
    struct mirror_notes offsets_held;     /* at most one: what newer offsets wait for */
    uint64_t held_ms;                     /* since when */
    struct mirror_notes repeating_groups; /* share groups with acknowledgements that are lost */
    /* Groups whose handover waits; with used_here, for an operator. */
    struct mirror_notes waiting_groups;
    struct mirror_promoted_report promoted;
    struct mirror_access_report access;
    struct kb_map sizes; /* the sizes of the source's partitions, for mirror_source_bytes */
};
/* NULL unless this broker polls for the mirror. Valid until the next event. */
const struct mirror_sync_report *node_mirror_sync_report(const struct node *n, uint64_t mirror_id);

/* The partition's size on the source, as of a recent poll; -1 = unknown. r may be NULL. */
int64_t mirror_source_bytes(const struct mirror_sync_report *r, const struct meta_partition *p);

struct node_message;
/* import_serve, with the progress of the copies that this broker leads. */
void node_mirror_serve(struct node *n, const struct node_message *msg);

#endif
