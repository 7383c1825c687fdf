#ifndef TESTS_COMPACT_RUN_H
#define TESTS_COMPACT_RUN_H

#include "replication/log/compact/compact.h"

/* Runs all steps of a pass, without its swaps. After an error, *ret needs no release. */
static inline int compact_run_all(struct kb_fs *fs, const struct log_compact_input *in,
                                  struct log_compact_result *ret)
{
    struct log_compact_pass *pass = log_compact_pass_new(in, ret);
    int r = LOG_COMPACT_MORE;
    while (r >= 0 && r != LOG_COMPACT_DONE)
        r = log_compact_step(fs, pass, KC_SPACE_CLEANUP);
    (void)log_compact_pass_free(pass);
    if (r >= 0)
        return 0;
    const struct log_compact_result why = {.damaged_from = ret->damaged_from,
                                           .disk_failed = ret->disk_failed};
    log_compact_result_release(ret);
    *ret = why;
    return r;
}

#endif
