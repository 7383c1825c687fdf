#include "broker/server/disk/write_private.h"

#include <errno.h>
#include <limits.h>
#include <sys/param.h>

#include "broker/server/disk/sync.h"
#include "proto/base/err.h"

/* A large write is made in steps. Each step ends at a page boundary, so that the next one does not
 * dirty the same page again. */
enum { STEP_BYTES = 512 << 10, PAGE_BYTES_MAX = 64 << 10 };

/* Calls pwritev for at most bytes_max bytes of iov. */
static ssize_t write_some(int fd, struct iovec *iov, size_t count, uint64_t position,
                          size_t bytes_max)
{
    size_t last = 0;
    for (; last + 1 < MIN(count, IOV_MAX) && iov[last].iov_len < bytes_max; last++)
        bytes_max -= iov[last].iov_len;
    size_t size = iov[last].iov_len;
    iov[last].iov_len = MIN(size, bytes_max);
    ssize_t n = pwritev(fd, iov, (int)last + 1, (off_t)position);
    iov[last].iov_len = size;
    return n;
}

int srv_write_all(int fd, struct iovec *iov, size_t count, uint64_t position, bool sync_follows,
                  uint64_t *ret_done)
{
    *ret_done = 0;
    while (count > 0) {
        uint64_t at = position + *ret_done;
        if (sync_follows && *ret_done > 0)
            srv_sync_start(fd);
        ssize_t n = write_some(fd, iov, count, at,
                               sync_follows ? STEP_BYTES - at % PAGE_BYTES_MAX : SIZE_MAX);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return kb_err_from_errno(errno);
        if (n == 0)
            return -KB_EIO;
        *ret_done += (uint64_t)n;
        size_t left = (size_t)n;
        while (count > 0 && left >= iov->iov_len) {
            left -= iov->iov_len;
            iov++;
            count--;
        }
        if (left > 0) {
            iov->iov_base = (uint8_t *)iov->iov_base + left;
            iov->iov_len -= left;
        }
    }
    return 0;
}
