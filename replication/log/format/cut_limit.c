#include "replication/log/format/cut_limit.h"

#include "proto/base/err.h"
#include "proto/base/mutant.h"
#include "replication/log/format/names.h"
#include "replication/log/format/text.h"

int log_cut_limit_parse(struct kb_view text, struct log_cut_limit *ret)
{
    struct kb_view rest = text;
    int64_t number = 0;
    if (!log_text_take_int(&rest, "", 0, 0, &number) || text.data[text.size - 1] != '\n')
        return -KB_ECORRUPT;
    bool reset = log_text_value(rest, "reset", &rest);
    if (!reset && !log_text_value(rest, "cut", &rest))
        return -KB_ECORRUPT;
    bool has_crc = log_text_value(rest, "\t", &rest);
    if (!log_text_take_int(&rest, has_crc ? "" : " ", 0, INT64_MAX, &number))
        return -KB_ECORRUPT;
    bool intact = has_crc ? log_text_ends_in_crc(text, rest) : rest.size == 0;
    if (!intact && !KB_MUTANT("cut-limit-crc-ignored"))
        return -KB_ECORRUPT;
    *ret = (struct log_cut_limit){reset ? LOG_CUT_RESET : LOG_CUT_TO, number};
    return 0;
}

int log_cut_limit_load(struct kb_fs *fs, const char *dir, struct log_cut_limit *ret)
{
    struct kb_buf text = {0};
    int r = log_text_read(fs, dir, LOG_FILE_CUT_LIMIT, &text);
    if (r == -KB_ENOENT) {
        *ret = (struct log_cut_limit){LOG_CUT_NONE, -1};
        return 0;
    }
    if (r == 0)
        r = log_cut_limit_parse(kb_view_of(text.data, text.size), ret);
    kb_buf_release(&text);
    return r;
}

int log_cut_limit_save(struct kb_fs *fs, const char *dir, enum log_cut_kind kind, int64_t offset)
{
    struct kb_buf text = {0};
    kb_buf_printf(&text, "0\n%s\t%lld\n", kind == LOG_CUT_RESET ? "reset" : "cut",
                  (long long)offset);
    log_text_append_crc(&text, 0);
    return log_text_replace(fs, dir, LOG_FILE_CUT_LIMIT, &text);
}
