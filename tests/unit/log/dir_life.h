#ifndef TESTS_UNIT_LOG_DIR_LIFE_H
#define TESTS_UNIT_LOG_DIR_LIFE_H

/* A data directory on a simulated disk, through the restarts of its broker. */

#include "replication/log/dir/dir.h"
#include "tests/sim/sim_disk.h"
#include "tests/sim/sim_env.h"
#include "tests/unit/unit.h"

#define ROOT "/data/kvorum"

/* One broker and what its directory told it. */
struct life {
    struct sim_world *world;
    struct sim_host *host;
    struct sim_env *env;
    struct log_dir *dir;
    struct log_dir_options options;
    bool opened;
    int result;
    char *reason;
    struct log_dir_found found;
    char cluster_id[64];
    size_t log_count;
    char first_log[64];
    struct kb_uuid first_topic;
    int failures;
};

struct answer {
    bool came;
    int result;
};

void life_init(struct life *l, uint64_t seed);
void life_release(struct life *l);
/* Ask for the start and wait; false when the process died on the way. */
bool life_open(struct life *l);
void life_end(struct life *l, bool power);
void on_done(void *arg, int result);
bool wait_for(struct life *l, struct answer *a);
void put_log(struct life *l, const char *name);
bool exists(struct life *l, const char *name);

#endif
