#ifndef FEATURES_TIER_CHECK_H
#define FEATURES_TIER_CHECK_H

/* Checks a manifest, its pages and its objects in offset order, and records the findings. Unlike a
 * scan, it continues after an object that it cannot read. Every check of the bucket uses it. */

#include "broker/features/tier/findings.h"
#include "broker/features/tier/load.h"

enum node_check_depth {
    NODE_CHECK_NOTHING,
    NODE_CHECK_LISTED, /* the object exists with its size; takes one request for 1,000 objects */
    NODE_CHECK_BYTES,
};

/* A budget of requests that several checks can share. */
struct node_check_pace {
    uint64_t request_us; /* the pause after each request */
    uint64_t next_us;
};
/* Counts requests that were made. Accepts a NULL pace. */
void node_check_pace_charge(struct node *n, struct node_check_pace *pace, unsigned requests);

struct node_check_step {
    /* 0, or an error of load.h. After -KB_EIO, the next step tries the same again. */
    int result;
    /* The object, page or manifest; of the last, only its name and range. NULL at the end. */
    const struct tier_entry *entry;
    bool object_ended;   /* the entry is an object, and has passed all requested checks */
    int64_t offset;      /* everything below is checked */
    uint64_t data_bytes; /* of the batches that this step has verified */
};

struct node_check_options {
    struct node_referrer by;
    /* One of these two; it is copied. The manifest must cover its entry's range. */
    const struct tier_entry *manifest;
    const struct tier_manifest *entries;
    int64_t from, to;             /* the offsets to check */
    bool resumes;                 /* an earlier check has reached `from` */
    struct node_check_pace *pace; /* borrowed; NULL: no limit */
    /* Asked once for each object. NULL: NODE_CHECK_BYTES. */
    enum node_check_depth (*depth)(void *arg, const struct tier_entry *object);
    /* The step is borrowed. The callback may continue or free the check. */
    void (*fn)(void *arg, const struct node_check_step *step);
    void *arg;
};
/* A child task that lasts until it is freed. Also begins the first step. */
struct node_check *node_check_start(struct node_task *parent,
                                    const struct node_check_options *options);
/* One step at a time. fn runs in a later event. */
void node_check_next(struct node_check *c);

#endif
