#ifndef LOG_CUT_LIMIT_H
#define LOG_CUT_LIMIT_H

/* The file cut-limit: a version, `cut` or `reset` with an offset, and a CRC. Earlier releases wrote
 * a space before the offset, and no CRC. A tab there announces the CRC, and they read it alike. */

#include "proto/base/env.h"

enum log_cut_kind { LOG_CUT_NONE, LOG_CUT_TO, LOG_CUT_RESET };

struct log_cut_limit {
    enum log_cut_kind kind;
    int64_t offset; /* -1 with LOG_CUT_NONE */
};

/* 0 or -KB_ECORRUPT. */
int log_cut_limit_parse(struct kb_view text, struct log_cut_limit *ret);
/* Without a file, the kind is LOG_CUT_NONE. */
int log_cut_limit_load(struct kb_fs *fs, const char *dir, struct log_cut_limit *ret);
int log_cut_limit_save(struct kb_fs *fs, const char *dir, enum log_cut_kind kind, int64_t offset);

#endif
