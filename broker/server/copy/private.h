#ifndef SRV_COPY_PRIVATE_H
#define SRV_COPY_PRIVATE_H

#include "broker/features/backup/index.h"
#include "broker/server/bucket/bucket.h"
#include "broker/server/copy/copy.h"
#include "broker/server/env.h"
#include "proto/base/err.h"
#include "replication/tier/object.h"
#include "replication/tier/pins.h"

/* One run of a copy. Its functions run the loop until their work is done. After the first error,
 * they start nothing and return empty results. */

struct copy_place {
    struct kb_bucket repeating; /* retries failed calls; must be the first member */
    struct copy *copy;
    struct srv_bucket *bucket;
    struct kb_env env; /* has only the bucket `repeating` */
    bool has_served;
};

struct copy {
    struct srv_env *env;
    struct copy_place from, to;
    struct kb_arena arena;
    bool full;
    const char *status;
    char *error;
    json_t *warnings;
    void (*progress)(void *arg, const json_t *report);
    void *arg;
    uint64_t progress_us;
    uint64_t served_us;                 /* when a call last succeeded */
    char obstacle[KB_BUCKET_WHY_BYTES]; /* why the last call is being repeated, or "" */

    Kvorum__BackupSummary *summary;
    struct tier_pins verified; /* by earlier copies */
    struct tier_pins needed;
    /* Of those, it reads the objects whose hash has this remainder. turns is at least 1. */
    uint64_t turn, turns;
    bool found_decay; /* one of them was bad */
    /* What unfinished copies have verified at the destination. */
    struct {
        const char *name;       /* the name under which this run stores the checkpoint, or NULL */
        struct tier_pins pins;  /* sorted */
        struct tier_pins added; /* objects verified since the checkpoint was stored */
        uint64_t added_bytes;   /* the size of the objects in `added` */
        bool storing;
    } checkpoint;
    struct {
        struct copy_name *table;
        struct kb_arena arena;
        unsigned pass; /* counts the calls of copy_objects */
    } names;
    const char *lost; /* an object that is intact in neither place */
    uint64_t copied_objects, copied_bytes, reused_objects, unread_objects, done_bytes;
};

/* ---- copy.c ---- */

/* Takes why. */
void copy_fail(struct copy *c, const char *status, char *why);
#define COPY_FAIL(c, ...) copy_fail((c), "failed", kb_asprintf(__VA_ARGS__))
/* Whether the bucket has served the call. A missing object is no failure. */
bool copy_check_call(struct copy *c, const struct copy_place *p, const struct kb_bucket_result *r);
void copy_round(struct copy *c);

/* ---- retry.c ---- */

/* Opens the bucket of one side of a copy, and takes ownership of the setting. Calls through p->env
 * must end before the copy does. */
void copy_place_open(struct copy *c, struct copy_place *p, struct srv_bucket_setting *setting);

/* ---- catalog.c ---- */

typedef void copy_entry_fn(void *arg, const struct kb_bucket_entry *e);
void copy_list(struct copy *c, struct copy_place *p, const char *prefix, bool folders,
               copy_entry_fn *fn, void *arg);
/* Sets c->summary. id and folder may be NULL. */
void copy_choose(struct copy *c, const char *id, const char *folder);
/* Copies the chosen backup. */
void copy_backup(struct copy *c);

/* ---- objects.c ---- */

/* Makes every manifest, page and object of the index intact at the destination, and adds their
 * names to c->needed. It does not read an object that an earlier call has found intact. */
void copy_objects(struct copy *c, const Kvorum__BackupIndex *index);
void copy_names_release(struct copy *c);
/* For a result of a parser, or -KB_ENOENT. */
const char *copy_damage_text(int result);

#endif
