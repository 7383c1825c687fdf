#ifndef LOG_DIR_TEXT_H
#define LOG_DIR_TEXT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/bytes.h"
#include "proto/base/uuid.h"
#include "replication/log/dir/dir.h"

/* The small text files of a data directory: bytes to values and back. Pure. Readers take any bytes
 * and answer 0 or -KB_ECORRUPT; outputs are set only on success. */

#define DIR_TEXT_BYTES_MAX (64u << 20)

/* Ends meta.properties from version 2. Kafka's add-controller tool reads that file and accepts only
 * version 1. Java takes the last value of a key, while every Kvorum release skips this line. */
#define DIR_META_KAFKA_VERSION "version: 1\n"

/* meta.properties. */
struct dir_meta {
    struct kb_uuid directory_id;
    int32_t node_id;
    char cluster_id[64]; /* "": blank */
    enum log_dir_version version;
};
/* Also -KB_EUNSUPPORTED: another version. */
int dir_meta_parse(struct kb_view text, struct dir_meta *ret);
void dir_meta_format(const struct dir_meta *m, struct kb_buf *ret);

/* kvorum.state. Under its checksum it has meta.properties a second time. */
struct dir_state {
    int64_t broker_epoch;     /* -1: none */
    uint64_t creations_index; /* 0: none */
    char boot_id[64];         /* "": unknown */
    struct dir_meta meta;     /* node_id -1: not there (written by an earlier version) */
};
int dir_state_parse(struct kb_view text, struct dir_state *ret);
void dir_state_format(const struct dir_state *s, struct kb_buf *ret);

/* The clean marker, Kafka's JSON. */
int dir_marker_parse(struct kb_view text, int64_t *ret_broker_epoch);
void dir_marker_format(int64_t broker_epoch, struct kb_buf *ret);

/* partition.metadata. */
int dir_partition_metadata_parse(struct kb_view text, struct kb_uuid *ret_topic_id);

/* set-aside: what the checkpoints said of a log when it went to the trash or became stray. */
struct dir_aside {
    int32_t partition;
    int64_t marks[LOG_DIR_MARK_COUNT_]; /* -1: unset */
};
int dir_aside_parse(struct kb_view text, struct dir_aside *ret);
void dir_aside_format(const struct dir_aside *a, struct kb_buf *ret);

/* Offset checkpoints: "0", count, lines "topic partition offset". fn is called for each line once
 * the whole file has proved sound. */
typedef void dir_checkpoint_fn(void *arg, const char *topic, size_t topic_size, int32_t partition,
                               int64_t offset);
int dir_checkpoint_parse(struct kb_view text, dir_checkpoint_fn *fn, void *arg);
void dir_checkpoint_begin(struct kb_buf *b, size_t count);
void dir_checkpoint_line(struct kb_buf *b, const char *topic, int32_t partition, int64_t offset);
/* The last entry is "#FILE:DIRECTORY:SEQUENCE 0 CRC". The count includes it, so it cannot be cut
 * off. Kafka and earlier releases take it for a log that is not there. */
struct dir_checkpoint_label {
    struct kb_view file; /* borrowed */
    struct kb_uuid directory_id;
    int64_t sequence; /* counts the writes of this file; 0: it has no label and no checksum */
};
/* The buffer holds only this checkpoint. */
void dir_checkpoint_end(struct kb_buf *b, const struct dir_checkpoint_label *label);
int dir_checkpoint_verify(struct kb_view text, struct dir_checkpoint_label *ret);

/* "topic-partition", the name of a log's directory. False when it is none (also -stray, -delete,
 * -future). *ret_topic_size bytes of name are the topic. */
bool dir_log_name_parse(const char *name, size_t *ret_topic_size, int32_t *ret_partition);
/* NAME.<hex><suffix> within the 255 bytes of a file name. New string. */
char *dir_log_name_aside(const char *name, uint64_t random, const char *suffix);
/* Is this a name that dir_log_name_aside makes with this suffix? */
bool dir_log_name_is_aside(const char *name, const char *suffix);
/* TOPIC-N.<topic id in hex>-trash, with a long topic name shortened. New string. */
char *dir_trash_name(const char *topic, int32_t partition, const struct kb_uuid *topic_id);
bool dir_trash_name_parse(const char *name, struct kb_uuid *ret_topic_id, int32_t *ret_partition);

#endif
