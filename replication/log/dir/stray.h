#ifndef LOG_STRAY_H
#define LOG_STRAY_H

#include "proto/base/env.h"
#include "proto/base/uuid.h"

enum { LOG_STRAY_RANGES_MAX = 8 };

/* Logs that log_dir_set_aside has renamed. The broker restores or removes them only when an
 * operator asks. Functions that take a kb_fs run inside jobs. */
struct log_stray_facts {
    struct kb_uuid topic_id; /* zero: unknown */
    int32_t partition;
    int32_t last_epoch; /* -1: none */
    int64_t start_offset;
    int64_t end_offset;   /* after its last batch, or its saved recovery point if that is higher */
    size_t corrupt_count; /* of the ranges that were found; only the first ones are listed */
    struct {
        int64_t from, to;
    } corrupt[LOG_STRAY_RANGES_MAX];
};

struct log_stray {
    char *name; /* of its directory; owned */
    uint64_t size_bytes;
    bool remove;  /* an operator has asked for its removal */
    bool inspect; /* likewise for its facts */
    bool has_facts;
    struct log_stray_facts facts;
    int error; /* of the last removal, or 0 */
};

/* Sorted by name. Zero-initialise to start. */
struct log_strays {
    struct log_stray *items;
    size_t count;
    size_t capacity;
};

/* Fill the empty list with the stray logs in the data directory. Release it on failure too. */
int log_strays_list(struct kb_fs *fs, const char *root, struct log_strays *list);
/* Append a copy of name, which must sort after all others. */
struct log_stray *log_strays_add(struct log_strays *list, const char *name);
/* NULL if it is not in the list. */
struct log_stray *log_strays_find(const struct log_strays *list, const char *name);
void log_strays_release(struct log_strays *list);

/* Does Kvorum give such names to stray logs? None of them leads out of the data directory. */
bool log_stray_name_is_valid(const char *name);
/* Reads the small files, the last segment, and others up to a total of 1 GiB. -KB_ENOENT: there is
 * no such log, or no segment. */
int log_stray_inspect(struct kb_fs *fs, const char *root, const char *name,
                      struct log_stray_facts *ret);

/* Remove a log that log_strays_list has found. 0 also if it is gone already. -KB_EEXIST: the log's
 * files are gone, but the directory stays because it holds files that Kvorum did not create. */
int log_stray_remove(struct kb_fs *fs, const char *root, const char *name);

#endif
