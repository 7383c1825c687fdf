#include "replication/log/format/front.h"

#include "proto/base/mem.h"
#include "replication/log/format/epochs.h"
#include "replication/log/format/names.h"
#include "replication/log/format/scan.h"

enum { EPOCH_FILE_BYTES_MAX = 64 << 20 };

int64_t log_front_expected(struct kb_fs *fs, const char *dir, int64_t start, int64_t found)
{
    struct kb_buf text = {0};
    struct log_epochs epochs = {0};
    int64_t base = start > 0 ? start : 0;
    if (found <= base)
        return found;
    char *path = kb_asprintf("%s/" LOG_FILE_EPOCHS, dir);
    /* Each roll saves the table, so a log with an empty one has never had another segment. */
    if (kb_fs_read_all(fs, path, EPOCH_FILE_BYTES_MAX, &text) == 0 &&
        log_epochs_parse(text.data, text.size, &epochs) == 0)
        base = epochs.count > 0 ? epochs.entries[0].start_offset : found;
    log_epochs_release(&epochs);
    kb_buf_release(&text);
    (void)kb_free(path);
    return base < found ? base : found;
}

bool log_front_is_empty(struct kb_fs *fs, const char *dir, int64_t base)
{
    struct kb_fs_stat st = {0};
    char *path = log_segment_path(dir, base, ".log");
    int r = kb_fs_stat(fs, path, &st);
    (void)kb_free(path);
    return r == 0 && st.type == KB_FS_FILE && st.size == 0;
}
