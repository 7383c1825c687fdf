#ifndef NODE_BACKUP_PRIVATE_H
#define NODE_BACKUP_PRIVATE_H

/* The parts of this folder advance on the node's tick and look at the image each time, so none of
 * them has to be told of a change. */

#include "broker/node/backup/backup.h"
#include "broker/node/backup/catalog.h"
#include "broker/node/base/state.h"
#include "broker/node/tier/folder.h"
#include "proto/base/bucket.h"

enum { BACKUP_RETRY_MS = 500 };

/* Each part is NULL until it is needed. */
struct node_backups {
    bool stopped;
    uint64_t bootstrap_id;       /* meta_bucket_folder; in a new one, backups count from 1 again */
    struct backup_index *cached; /* catalog.c */
    struct kb_timer *cache_timer;
    struct backup_saves *saves; /* on any leader */
    struct backup_run *run;     /* these only on the coordinator */
    struct backup_duties *duties;
    struct backup_sweep *sweep;
    struct backup_scrub *scrub;
    struct backup_damage *damage;
};

/* ---- backup.c ---- */

/* Makes the state at the first call. */
struct node_backups *node_backups_of(struct node *n);
/* Stores the bytes, which it releases. */
struct kb_bucket_call *backup_put(struct node *n, const char *key, struct kb_buf *bytes,
                                  kb_bucket_fn *fn, void *arg);
/* Append a packed index that has only this part. Packed messages merge when they are joined. */
void backup_pack_group(struct kb_buf *to, const Kvorum__BackupGroup *g);

/* ---- catalog.c ---- */

/* The most that a parsed index may take. */
size_t backup_index_memory_bytes(const struct node *n);
struct kb_bucket_call *backup_get_file(struct node *n, const struct meta_backup_key *key,
                                       kb_bucket_fn *fn, void *arg);
/* 0, -KB_ENOENT or -KB_EIO. */
int backup_get_result(const struct kb_bucket_result *r);
/* Compares two struct meta_backup_key by backup and then by file, without their attempts. */
int backup_key_order(const void *left, const void *right);

/* ---- call.c: the coordinator's requests to brokers, itself included ---- */

struct backup_call;
struct backup_call *backup_call_send(struct node *n, int32_t broker_id,
                                     const Kvorum__BackupPeerRequest *q);
/* NULL while it is under way. A broker that does not respond gives a response with an error. */
const Kvorum__BackupPeerResponse *backup_call_response(struct backup_call *c);
/* Also while it is under way. NULL accepted; returns NULL. */
struct backup_call *backup_call_free(struct backup_call *c);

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
void backup_saves_tick(struct node *n, uint64_t now_ms);
void backup_saves_free(struct node *n);

/* ---- run.c: one attempt at the running backup ---- */

void backup_run_tick(struct node *n, uint64_t now_ms);
void backup_run_report(const struct node *n, struct node_backup_report *ret);
void backup_run_free(struct node *n);

/* ---- duties.c: the schedule, and the summaries in the bucket ---- */

struct kb_bucket_call *backup_put_summary(struct node *n, const struct meta_backup *b,
                                          kb_bucket_fn *fn, void *arg);
void backup_duties_tick(struct node *n, uint64_t now_ms);
void backup_duties_report(const struct node *n, struct node_backup_report *ret);
void backup_duties_free(struct node *n);

/* ---- scrub.c: verifying the bucket in the background ---- */

void backup_scrub_tick(struct node *n, uint64_t now_ms);
void backup_scrub_free(struct node *n);

/* ---- damage.c: what findings mean for the backups ---- */

/* Whether this cluster's summary in the bucket calls its backup damaged. For any broker. */
void backup_damage_note_summary(struct node *n, const struct meta_backup_key *key, bool marked);
void backup_damage_tick(struct node *n, uint64_t now_ms);
void backup_damage_free(struct node *n);

/* ---- sweep.c: deleting what no backup refers to ---- */

void backup_sweep_tick(struct node *n, uint64_t now_ms);
void backup_sweep_report(const struct node *n, struct node_backup_report *ret);
void backup_sweep_free(struct node *n);

#endif
