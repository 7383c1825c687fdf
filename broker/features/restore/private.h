#ifndef FEATURES_RESTORE_PRIVATE_H
#define FEATURES_RESTORE_PRIVATE_H

/* Shared by the files of a restore. Arenas here never refuse. */

#include "broker/features/backup/catalog.h"
#include "broker/node/base/image.h"
#include "broker/features/import/import.h"
#include "broker/features/restore/request.h"
#include "broker/node/partition/partition.h"
#include "proto/cluster/restore_state.pb-c.h"

enum {
    RESTORE_TEXT_BYTES = META_RESTORE_TEXT_MAX + 1,
    RESTORE_STEP_BYTES = 400 << 10,  /* of a step's items; one more may follow */
    RESTORE_TOPIC_BYTES = 600 << 10, /* of one topic in a step */
    RESTORE_FAILURES_SHOWN = 3,      /* in a row, before the operator is told */
};

struct restore_attempts {
    struct node_retry retry;
    unsigned lasting_failures; /* the last so many were a missing or corrupt object */
    unsigned changed_texts;    /* the last so many each had another text than the one before */
};

/* Lives as long as one restore runs. */
struct node_restores {
    struct node_task task;
    uint64_t id;
    bool image_changed; /* or a leadership; the downloads may be out of date */

    struct backup_index *index; /* NULL until it is needed and loaded */
    const Kvorum__BackupTopic **topics_by_id;
    struct node_task loader;
    struct restore_attempts load_attempts;

    struct restore_driver *driver; /* only on the broker that drives it */

    /* download.c */
    struct restore_download *downloads; /* a table */
    size_t active;
    uint64_t matched_ms; /* when the table was last compared with the partitions */
    struct node_task reporter;
    uint64_t progress_ms; /* when progress was last reported */
};

/* ---- restore.c ---- */

/* NULL if this one no longer runs. */
const struct meta_restore *restore_of(const struct node_restores *all);
/* Begins to load it if needed. NULL: not yet; see load_attempts. */
const Kvorum__BackupIndex *restore_index(struct node_restores *all);
/* The index is loaded. NULL if it has no such topic. */
const Kvorum__BackupTopic *restore_source_topic(const struct node_restores *all,
                                                const struct kb_uuid *source_id);

void restore_failed(struct node *n, struct restore_attempts *t, bool lasting, const char *format,
                    ...) __attribute__((format(printf, 4, 5)));
/* What the operator is to see. The text is borrowed. */
struct meta_restore_problem restore_problem_of(const struct restore_attempts *t);
/* Whether the metadata needs the present problem. A bucket's error may differ in each attempt,
 * so a text that keeps changing counts only if the problem is lasting. */
bool restore_problem_is_news(const struct restore_attempts *t,
                             struct meta_restore_problem recorded);

/* ---- download.c ---- */

/* Makes, advances and reports the downloads of the partitions that this broker leads. */
void restore_downloads_run(struct node_restores *all);
void restore_downloads_free(struct node_restores *all);

/* ---- drive.c and groups.c ---- */

struct restore_driver {
    struct node_task task; /* first */
    struct node_restores *all;
    Kvorum__RestoreStep step; /* in the making; it borrows from the scratch arena and the index */
    struct restore_attempts attempts;
    struct restore_inherited *inherited; /* a task that runs beside it; NULL before that */
};
struct restore_driver *restore_driver_new(struct node_restores *all);
/* NULL accepted; returns NULL. */
struct restore_driver *restore_driver_free(struct restore_driver *d);
void restore_omit(struct restore_driver *d, char *text);
/* Writes the offsets of the step's groups, and sets its number of items. The task waits for the
 * writes, and has an error if they are to be repeated. */
void restore_write_groups(struct restore_driver *d, const Kvorum__BackupIndex *index);

/* ---- amend.c: each copy comes from backup_index_copy ---- */

Kvorum__BackupIndex *restore_contents(struct backup_index *copy);
char *restore_strdup(struct backup_index *copy, const char *text);
/* Adds a warning to the plan, unless the plan has the same text already. With `omission`, the
 * restore also counts as incomplete. `kind` must be static. */
void restore_note(struct backup_index *copy, bool omission, const char *kind, const char *format,
                  ...) __attribute__((format(printf, 4, 5)));
/* Reserve room before adding topics. t is in the copy's memory, and its name and id are new. */
void restore_reserve_topics(struct backup_index *copy, size_t count);
void restore_add_topic(struct backup_index *copy, Kvorum__BackupTopic *t);
/* Adds empty ones until t has so many. */
void restore_add_partitions(struct backup_index *copy, Kvorum__BackupTopic *t, size_t count);
/* The index's topic with t's id, or NULL. t's name may be NULL. */
const Kvorum__BackupTopic *restore_same_topic(const Kvorum__BackupIndex *index,
                                              const Kvorum__BackupTopic *t);

/* ---- ends.c ---- */

/* One run of restore_move_ends. */
struct restore_ends {
    struct node_task task;
    struct meta_restore_options options; /* of its strings, only the topic is valid */
    node_backup_load_fn *fn;
    void *arg;
    struct backup_index *index;    /* a copy */
    struct backup_index *baseline; /* may be NULL, or the same */
    size_t next_topic, next_partition, searches;
    bool counting;       /* a first pass finds the partitions that were added after the backup */
    enum kw_error error; /* with task.error */
};
/* The topic is selected, and does not exist here unless it awaits its records. */
bool restore_includes(const struct restore_ends *all, const Kvorum__BackupTopic *t);

/* Takes the reference, and gives fn the index with the end offsets that the options ask for: at
 * once if they move none, and otherwise from a child task. */
void restore_move_ends(struct node_task *parent, struct backup_index *index,
                       const struct meta_restore_options *o, node_backup_load_fn *fn, void *arg);
/* The manifest that has the partition's records from this offset on. NULL if it is empty. */
const char *restore_manifest_at(const Kvorum__BackupPartition *p, int64_t offset);

struct kb_bucket_result;
struct tier_name;
/* Raises *last to the latest manifest in a page of a listing. */
void restore_find_last_manifest(const struct kb_bucket_result *r, struct tier_name *last);

/* ---- newer.c ---- */

/* Adds topics to all->index or sets all->error, from a child task. */
void restore_find_newer(struct restore_ends *all);

/* ---- baseline.c and rewind.c ---- */

struct tier_manifest;

/* Sets all->baseline or all->error, at once or from a child task. */
void restore_find_baseline(struct restore_ends *all);
/* Offsets below it were written before --until. */
int64_t restore_baseline_end(const struct restore_ends *all, const Kvorum__BackupTopic *t,
                             size_t partition);
/* Adds a warning if compaction may have removed records below the new end offset in favour of later
 * ones. m is the partition's manifest, whose end has not been moved yet. `transactional` says that
 * a transaction may be open at the new end. */
void restore_check_compaction(struct restore_ends *all, const Kvorum__BackupTopic *t,
                              size_t partition, const struct tier_manifest *m, int64_t end_offset,
                              bool transactional);
/* Both follow the searches for the ends, unless the backup is its own baseline. */
void restore_supply_deleted(struct restore_ends *all);
void restore_rewind_groups(struct restore_ends *all);

/* ---- inherited.c ---- */

/* Continues the check of the objects that the created topics inherit. True once it has ended. */
bool restore_check_inherited(struct restore_driver *d);
/* Adds what it has found to the step. */
void restore_omit_inherited(struct restore_driver *d);

/* ---- topic.c ---- */

/* This cluster, or one whose metadata it has recovered, made the backup. */
bool restore_is_own(const struct meta_image *image, const Kvorum__BackupSummary *backup);
bool restore_selects(const struct meta_restore_options *o, const Kvorum__BackupTopic *t);
struct restore_target {
    const struct meta_image *image;
    struct meta_static_configs defaults; /* as they are when the topics are created */
    const struct meta_restore_options *options;
    const Kvorum__BackupIndex *index;
};
/* What the controller is to create for t. Borrows from the arguments. *ret_changes describes the
 * configs that had to be changed, or is NULL. */
Kvorum__RestoreNewTopic *restore_new_topic(const struct restore_target *target,
                                           const Kvorum__BackupTopic *t, struct kb_arena *arena,
                                           const char **ret_changes);
/* NULL if it is not set. */
const char *restore_config(Kc__ConfigEntry *const *configs, size_t count, const char *name);
bool restore_is_tiered(Kc__ConfigEntry *const *configs, size_t count);
size_t restore_missing_partitions(const Kvorum__BackupTopic *t);
/* What the backup lacks, as far as this restore needs it. */
struct restore_gaps {
    bool records, groups, commits;
};
struct restore_gaps restore_gaps_of(const struct meta_restore_options *o,
                                    const Kvorum__BackupIndex *index);
#define RESTORE_LACKS_GROUPS "The backup is incomplete, so some groups may get no offsets."
#define RESTORE_LACKS_COMMITS                                                                      \
    "The backup is incomplete, so a committed transaction may be restored as aborted."

/* ---- latest.c ---- */

struct restore_candidate {
    struct meta_backup_id id;
    const char *name;
    uint64_t origin_id;
    bool incomplete, damaged; /* in some part */
};
/* Of the listed backups, those in which to look, in this order. The latest is the first one that
 * has all that is to be restored. */
struct restore_candidates {
    struct restore_candidate *items;
    size_t count;
    /* Why there are no more: KW_INVALID_REQUEST if several clusters have backups. */
    enum kw_error error;
    const char *why;
};
struct restore_candidates restore_candidates(const struct meta_image *image,
                                             const struct node_backup_listing *listing,
                                             const struct meta_restore_options *o,
                                             struct kb_arena *arena);

/* ---- plan.c ---- */

struct restore_planner {
    const struct import_space *space;
    struct node *node;
    const struct meta_restore_options *options;
    const struct meta_acl_client *admin;
    const Kvorum__BackupIndex *index;
    struct kb_arena *arena;
    Kvorum__RestorePlan plan; /* the caller sets free_bytes */
};
void restore_plan(struct restore_planner *p);
void restore_find(struct restore_planner *p, bool error, const char *kind, const char *text);

#endif
