#ifndef SIM_TRASH_LOAD_H
#define SIM_TRASH_LOAD_H

#include "coordinator/metadata/image.h"
#include "tests/sim/sim_workloads.h"

/* The clients of the topic that sim_trash.c deletes and restores: one writes records, in
 * transactions in some seeds, and deletes old ones; another commits and fetches a group's offset.
 * They find leaders in the newest image. P28 is judged by what they were told. */
struct sim_trash_load;

/* Kept up to date by the operator, from the committed metadata. */
struct sim_trash_topic {
    struct kb_uuid id;
    uint64_t created_index; /* an image from this index on has it, live or in the trash */
    uint32_t deletions;
    bool in_trash;
    bool compacted;
    bool transactional; /* then it keeps its name, and no other topic takes that */
};

/* Borrows its arguments. */
struct sim_trash_load *sim_trash_load_new(struct kb_env *env,
                                          const struct sim_workloads_options *options,
                                          const struct sim_trash_topic *topic);
/* Accepts NULL. Returns NULL. */
struct sim_trash_load *sim_trash_load_free(struct sim_trash_load *l);
/* False until the internal topics exist. image may be NULL. */
bool sim_trash_load_prepare(struct sim_trash_load *l, const struct meta_image *image);
void sim_trash_load_tick(struct sim_trash_load *l, const struct meta_image *image);
/* One record and one offset for another topic of the same name. */
void sim_trash_load_write_decoy(struct sim_trash_load *l, const struct meta_topic *decoy);
/* A fault may have taken every complete copy, or every copy that knew the log start. */
void sim_trash_load_forget_records(struct sim_trash_load *l);
void sim_trash_load_forget_start(struct sim_trash_load *l);
/* The cluster is whole: ends the load, reads the topic and judges. Drives the world. */
void sim_trash_load_judge(struct sim_trash_load *l);

#endif
