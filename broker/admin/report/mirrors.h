#ifndef CLI_MIRRORS_H
#define CLI_MIRRORS_H

/* A cluster's mirrors, merged from what each broker reports. Everything that these functions take
 * and return lives in the arena of the cli_cluster, unless it is JSON. */

#include "broker/admin/report/cluster.h"
#include "proto/cluster/mirror.pb-c.h"

/* The numbers in MirrorTopicStatus.state, MirrorStatus.phase and MirrorPartitionStatus.activity. */
enum { CLI_COPY_COPYING, CLI_COPY_PROMOTING, CLI_COPY_SEALING, CLI_COPY_WRITABLE };
enum { CLI_MIRROR_OPEN, CLI_MIRROR_PROMOTING, CLI_MIRROR_ENDED };
enum { CLI_FETCH_COPYING, CLI_FETCH_CAUGHT_UP, CLI_FETCH_RETRYING, CLI_FETCH_STOPPED };
/* The state of a mirror's reversal. */
enum { CLI_REVERSAL_NONE, CLI_REVERSAL_PREPARING, CLI_REVERSAL_RETIRED };

/* ---- mirrors.c: gathering ---- */

/* The node's metadata has a mirror. */
bool cli_node_has_mirrors(const Kvorum__StatusResponse *s);
/* Ask the brokers that responded to cli_cluster_gather, and set c->mirrors. It stays NULL if none
 * has a mirror, none responds, or their metadata is outdated. Prints nothing. */
void cli_mirrors_gather(const struct cli_args *args, struct cli_cluster *c);
/* NULL if there is none. */
const Kvorum__MirrorStatus *cli_mirror_find(const struct cli_cluster *c, const char *name);
const Kvorum__MirrorTopicStatus *cli_mirror_topic(const Kvorum__MirrorStatus *m, const char *name);
/* A new object from the names of read-only topics to their "name" (the mirror's), "source",
 * "state", "lag_records" and "lag_ms". */
json_t *cli_mirrored_topics_json(const struct cli_cluster *c);

/* ---- mirror_progress.c: how far the copy is ---- */

/* Of some partitions. Zero-initialise to start. */
struct cli_copy_progress {
    size_t partitions;
    size_t halted;
    size_t retrying;
    /* Partitions whose leader has not heard from the source, or has not responded. */
    size_t unreported;
    size_t unknown;      /* of those, the ones for which no leader has recorded a lag either */
    size_t stale;        /* the source may have got anything since their lag was measured */
    size_t slow;         /* of those, the ones with a backlog that only wait for their next fetch */
    int64_t lag_records; /* a lower bound with unknown or stale ones */
    int64_t lag_ms;      /* the largest */
    int64_t offsets;     /* the number of offsets that the copy holds */
    uint64_t size_bytes;
    size_t unmeasured; /* partitions that size_bytes lacks, because no leader has responded */
    int64_t lag_bytes; /* an estimate; meaningless unless unsized is 0 */
    size_t unsized;    /* partitions that lag, and whose size the source has not reported */
    const char *error; /* of the first that is retrying, or NULL */
};
void cli_copy_add(struct cli_copy_progress *sum, const Kvorum__MirrorPartitionStatus *p);
struct cli_copy_progress cli_topic_progress(const Kvorum__MirrorTopicStatus *t);
/* Of the topics that are not writable yet. */
struct cli_copy_progress cli_mirror_progress(const Kvorum__MirrorStatus *m);
/* The number of records that a failover has left behind on the source. The number comes from the
 * last known lag, so it is a lower bound. -1 if no topic has failed over. */
int64_t cli_topic_not_copied(const Kvorum__MirrorTopicStatus *t);
int64_t cli_mirror_not_copied(const Kvorum__MirrorStatus *m);
size_t cli_mirror_read_only_topics(const Kvorum__MirrorStatus *m);
uint32_t cli_mirror_skipped_topics(const Kvorum__MirrorStatus *m);
uint32_t cli_mirror_late_topics(const Kvorum__MirrorStatus *m);
/* The time until the lag is copied at the present rate; -1 if it is unknown. */
int64_t cli_mirror_time_left_ms(const Kvorum__MirrorStatus *m, const struct cli_copy_progress *p);
/* The percentage of the bytes that have been copied, or of the offsets if a partition's size is
 * unknown. 100 only without any lag; -1 if the lag is too old for an estimate. */
int64_t cli_copy_percent(const struct cli_copy_progress *p);
/* "starting", "copying", "caught_up", "retrying", "halted", "paused", "promoting", "sealing",
 * "promoted" or "failed_over"; "writable" for a mirror with topics in both of the last two,
 * and "incomplete" for one that runs but skips a topic. */
const char *cli_mirror_state(const Kvorum__MirrorStatus *m);
const char *cli_copy_state(const Kvorum__MirrorStatus *m, const Kvorum__MirrorTopicStatus *t,
                           const struct cli_copy_progress *p);
/* Why it is retrying, or NULL. */
const char *cli_mirror_error(const Kvorum__MirrorStatus *m);
/* Adds "lag_records", "lag_bytes" and "lag_ms", which are null if unknown, and "min_lag_records"
 * and "size_known" to the object, and returns the object. */
json_t *cli_copy_lag_json(json_t *object, const struct cli_copy_progress *p);
/* A new object with the settings, the state and the totals. */
json_t *cli_mirror_summary_json(const Kvorum__MirrorStatus *m);

/* ---- mirror_words.c: sentences. They are appended to ret ---- */

/* "no lag", "lag 1200 records (35 s)" or "lag unknown". */
void cli_words_lag(const struct cli_copy_progress *p, struct kb_buf *ret);
/* The name, the state, the bar and the lag. */
void cli_words_mirror(const Kvorum__MirrorStatus *m, struct kb_buf *ret);
/* What to do about a halt, with one command per line. Nothing is escaped. */
void cli_words_remedy(const char *mirror, const char *topic, const char *reason,
                      struct kb_buf *ret);
/* Append a sentence to the array for each mirror that needs an operator. */
void cli_mirrors_warn(const struct cli_cluster *c, json_t *list);

#endif
