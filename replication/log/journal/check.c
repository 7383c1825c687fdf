#include "replication/log/journal/check.h"

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "replication/log/journal/files.h"

enum { HEAD_BYTES = 512 }; /* enough for any entry's header */

/* *ret_id is the journal id of the entry with which the file begins; 0 = there is none. */
static int read_id(struct kb_fs *fs, const char *path, uint64_t *ret_id)
{
    uint8_t head[HEAD_BYTES] = {0};
    struct kb_fd *fd = NULL;
    struct log_journal_entry entry;
    int r = kb_fs_open(fs, path, KB_FS_READ, &fd);
    int64_t size = r < 0 ? r : kb_fs_pread(fs, fd, head, sizeof(head), 0);
    (void)kb_fs_close(fs, fd);
    if (size < 0)
        return (int)size;
    struct log_journal_reader reader = {.file = kb_view_of(head, (size_t)size),
                                        .next = {.id = kb_get_be64(head)}};
    *ret_id = reader.next.id != 0 && log_journal_read(&reader, &entry) ? reader.next.id : 0;
    return 0;
}

char *log_journal_check(struct kb_fs *fs, const char *root, size_t file_bytes)
{
    struct log_journal_point start = {0};
    char *finding = NULL;
    int point = log_journal_point_load(fs, root, LOG_JOURNAL_FILE, &start);
    /* A removal takes the start point and the first file in one step, and the others later. */
    size_t count = point == 0 ? LOG_JOURNAL_FILES_MAX : 1;
    for (size_t i = 0; i < count && finding == NULL; i++) {
        uint64_t id = 0;
        struct kb_fs_stat st;
        char *path = log_journal_file_path(root, i);
        int r = read_id(fs, path, &id);
        if (point == 0 && r == -KB_ENOENT && i == 0)
            finding = kb_asprintf("%s is missing", path);
        else if (point == 0 && (i == 0 || id != 0) && kb_fs_stat(fs, path, &st) == 0 &&
                 st.size < file_bytes)
            finding = kb_asprintf("%s is truncated", path);
        else if (point == 0 && id != 0 && id != start.id)
            finding = kb_asprintf("%s and %s/" LOG_JOURNAL_FILE " are of different journals", path,
                                  root);
        else if (id != 0 && (point == -KB_ENOENT || point == -KB_ECORRUPT))
            finding = kb_asprintf("%s/" LOG_JOURNAL_FILE " is missing or corrupt", root);
        (void)kb_free(path);
    }
    return finding;
}
