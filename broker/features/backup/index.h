#ifndef FEATURES_BACKUP_INDEX_H
#define FEATURES_BACKUP_INDEX_H

/* The formats of a backup's index and summary; see README.md. No I/O. */

#include "coordinator/metadata/backup/backup.h"
#include "proto/base/arena.h"
#include "proto/cluster/backup_index.pb-c.h"

enum { BACKUP_INDEX_BYTES_MAX = 1 << 30, BACKUP_SUMMARY_BYTES_MAX = 1 << 20 };

/* Make a file of the packed BackupIndex or BackupSummary that fills the buffer. */
void backup_file_finish(struct kb_buf *packed, enum meta_backup_file file);

/* Both return 0 and a message in the arena; -KB_ECORRUPT, also if it is not the key's;
 * -KB_EUNSUPPORTED for a later version; -KB_ENOMEM if the arena refuses.
 *
 * In a parsed index, strings and ids are present, topic names are valid, names and ids are unique,
 * ranges and parallel lists are consistent, and manifests have safe names. The values of configs
 * and the fields of `records` are left to the controller that restores them. */
int backup_index_parse(struct kb_view bytes, const struct meta_backup_key *key,
                       struct kb_arena *arena, Kvorum__BackupIndex **ret);
int backup_summary_parse(struct kb_view bytes, struct meta_backup_id id, struct kb_arena *arena,
                         Kvorum__BackupSummary **ret);
/* The same for the label of a tier manifest. It has a partition_count instead of partitions. */
int backup_label_parse(struct kb_view bytes, struct kb_arena *arena,
                       const Kvorum__BackupTopic **ret);
/* The checks of one partition that backup_index_parse makes. */
bool backup_partition_is_valid(const Kvorum__BackupPartition *p);
bool backup_group_is_valid(const Kvorum__BackupGroup *g);

/* NULL if the index has no such topic. */
const Kvorum__BackupTopic *backup_index_topic(const Kvorum__BackupIndex *index, const char *name);
/* Returns the group's offset for this partition of t, or -1 if the group has none. */
int64_t backup_group_offset(const Kvorum__BackupGroup *g, const Kvorum__BackupTopic *t,
                            int32_t partition);
/* A backup of the image's cluster, copied into the arena. NULL if the arena refuses. */
Kvorum__BackupSummary *backup_summary_new(const struct meta_image *image,
                                          const struct meta_backup *b, struct kb_arena *arena);

#endif
