#ifndef FEATURES_BACKUP_PRIVATE_H
#define FEATURES_BACKUP_PRIVATE_H

/* The tasks of this folder poll the image, so none of them has to be told of a change. */

#include "broker/features/backup/backup.h"
#include "broker/features/backup/catalog.h"
#include "broker/node/task/calls.h"
#include "broker/features/tier/folder.h"

enum {
    BACKUP_RETRY_MS = 500,
    /* A backup fails after the bucket has made no progress for this long. */
    BACKUP_BUCKET_TIMEOUT_MS = 90000,
};
static const struct node_retry_policy backup_retry_policy = {.pause_ms = BACKUP_RETRY_MS};

/* Each part is NULL until it is needed. */
struct node_backups {
    bool stopped;
    uint64_t bootstrap_id;       /* meta_bucket_folder; in a new one, backups count from 1 again */
    struct backup_index *cached; /* catalog.c */
    struct kb_timer *cache_timer;
    struct backup_saves *saves; /* on any leader */
    struct backup_coordinator {
        struct node_task task; /* zeroed on other brokers; the parent of all that it runs */
        struct backup_run *run;
        struct node_task *making, *removing; /* duties.c */
        struct backup_sweep *sweep;
    } coordinator;
};

/* ---- backup.c ---- */

/* Makes the state at the first call. */
struct node_backups *node_backups_of(struct node *n);
/* Stores the bytes, which it releases. */
void backup_put(struct node_task *t, const char *key, struct kb_buf *bytes, kb_bucket_fn *fn,
                void *arg);
/* Append a packed index that has only this part. Packed messages merge when they are joined. */
void backup_pack_group(struct kb_buf *to, const Kvorum__BackupGroup *g);

/* ---- catalog.c ---- */

/* The most that a parsed index may take. */
size_t backup_index_memory_bytes(const struct node *n);
void backup_get_file(struct node_task *t, const struct meta_backup_key *key, kb_bucket_fn *fn,
                     void *arg);
/* 0, -KB_ENOENT or -KB_EIO. */
int backup_get_result(const struct kb_bucket_result *r);
/* Compares two struct meta_backup_key by backup and then by file, without their attempts. */
int backup_key_order(const void *left, const void *right);

/* ---- call.c: the coordinator's requests to brokers, itself included ---- */

/* The response is borrowed. A broker that does not respond gives one with an error. */
typedef void backup_call_fn(void *arg, const Kvorum__BackupPeerResponse *response);
void backup_call_send(struct node_task *t, int32_t broker_id, const Kvorum__BackupPeerRequest *q,
                      backup_call_fn *fn, void *arg);

/* ---- offsets.c ---- */

/* The shard that q asks for and a page of its groups, in the arena. NULL if it is not loaded here.
 */
struct coord_shard *backup_read_groups(struct node *n, const Kvorum__BackupPeerRequest__Groups *q,
                                       struct kb_arena *arena, Kvorum__BackupPeerResponse *ret);
struct group_mirrored;
/* In an arena that does not refuse. It borrows from the group, whose topics must not interleave. */
Kvorum__BackupGroup *backup_group_new(const struct group_mirrored *from, struct kb_arena *arena);

/* ---- commits.c ---- */

/* False if the shard that q asks for is not loaded here. ret borrows from it. */
bool backup_read_commits(struct node *n, const Kvorum__BackupPeerRequest__Commits *q,
                         Kvorum__BackupPeerResponse *ret);

/* ---- saves.c: a leader's partitions ---- */

/* Begins those that are new, and reports on all. The result borrows from them and the arena. */
void backup_saves_serve(struct node *n, const Kvorum__BackupPeerRequest *q, struct kb_arena *arena,
                        Kvorum__BackupPeerResponse *ret);
/* Call on each tick. When a backup begins, this broker records where its logs start, so that later
 * deletions are noticed. */
void backup_saves_match(struct node *n);
void backup_saves_free(struct node *n);

/* ---- run.c: one attempt at the running backup ---- */

/* Whether the topic belongs in a backup. */
bool backup_includes(const struct meta_topic *t);
/* Starts or cancels it, as the image says. */
void backup_run_match(struct backup_coordinator *c);
void backup_run_report(const struct node *n, struct node_backup_report *ret);

/* ---- duties.c: the schedule, and the summaries in the bucket ---- */

void backup_put_summary(struct node_task *t, const struct meta_backup *b, kb_bucket_fn *fn,
                        void *arg);
void backup_duties_start(struct backup_coordinator *c);
void backup_duties_report(const struct node *n, struct node_backup_report *ret);

/* ---- scrub.c: verifying the bucket in the background ---- */

void backup_scrub_start(struct backup_coordinator *c);

/* ---- damage.c: what findings mean for the backups ---- */

/* Whether this cluster's summary in the bucket calls its backup damaged. For any broker. */
void backup_damage_note_summary(struct node *n, const struct meta_backup_key *key, bool marked);
void backup_damage_start(struct backup_coordinator *c);

/* ---- sweep.c: deleting what no backup refers to ---- */

void backup_sweep_start(struct backup_coordinator *c);
void backup_sweep_report(const struct node *n, struct node_backup_report *ret);

#endif
