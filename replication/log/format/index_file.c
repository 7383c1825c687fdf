#include "replication/log/format/index_file.h"

#include <string.h>

enum { VALUE_BYTES = 4, PAGE_ENTRIES = 256 };

/* Both kinds of entry are a key and four bytes. Returns whether any key is at most this one, and
 * then the last such entry. */
static bool find(struct kb_fs *fs, const char *path, size_t entry_bytes, uint64_t key, uint8_t *ret)
{
    uint8_t page[PAGE_ENTRIES * LOG_INDEX_TIME_SIZE];
    struct kb_fd *fd = NULL;
    bool found = false;
    if (kb_fs_open(fs, path, KB_FS_READ, &fd) < 0)
        return false;
    const int64_t size = kb_fs_size(fs, fd);
    /* The entries below low are at most the key, and those from high on are above it. */
    for (uint64_t low = 0, high = size > 0 ? (uint64_t)size / entry_bytes : 0; low < high;) {
        const bool is_last = high - low <= PAGE_ENTRIES;
        const uint64_t first = is_last ? low : low + (high - low) / 2;
        const size_t bytes = (is_last ? high - low : 1) * entry_bytes;
        if (kb_fs_pread(fs, fd, page, bytes, first * entry_bytes) != (int64_t)bytes)
            break;
        size_t at = 0;
        while (at < bytes && (entry_bytes == LOG_INDEX_TIME_SIZE ? kb_get_be64(page + at)
                                                                 : kb_get_be32(page + at)) <= key)
            at += entry_bytes;
        if (at > 0) {
            memcpy(ret, page + at - entry_bytes, entry_bytes);
            found = true;
        }
        if (is_last)
            break;
        *(at > 0 ? &low : &high) = first + (at > 0);
    }
    (void)kb_fs_close(fs, fd);
    return found;
}

uint32_t log_index_file_lookup(struct kb_fs *fs, const char *path, uint32_t relative_offset)
{
    uint8_t e[LOG_INDEX_ENTRY_SIZE];
    return find(fs, path, sizeof(e), relative_offset, e) ? kb_get_be32(e + sizeof(e) - VALUE_BYTES)
                                                         : 0;
}

struct log_index_time log_index_file_lookup_time(struct kb_fs *fs, const char *path,
                                                 int64_t timestamp)
{
    uint8_t e[LOG_INDEX_TIME_SIZE];
    if (timestamp < 0 || !find(fs, path, sizeof(e), (uint64_t)timestamp, e))
        return (struct log_index_time){-1, 0};
    return (struct log_index_time){(int64_t)kb_get_be64(e),
                                   kb_get_be32(e + sizeof(e) - VALUE_BYTES)};
}
