#include "broker/server/disk/direct_private.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "proto/base/assert.h"
#include "proto/base/err.h"

enum { BLOCK_BYTES = 4096, BUFFER_BYTES = 1 << 20 };

void srv_direct_release(struct srv_direct *d)
{
    free(d->buffer);
    *d = (struct srv_direct){0};
}

void srv_direct_enable(int fd)
{
    (void)fcntl(fd, F_SETFL, O_DIRECT);
}

static int write_blocks(const struct srv_direct *d, int fd, size_t size)
{
    bool buffered = false;
    for (size_t done = 0; done < size;) {
        ssize_t n = pwrite(fd, d->buffer + done, size - done, (off_t)(d->position + done));
        if (n > 0) {
            done += (size_t)n;
        } else if (n == 0) {
            return -KB_EIO;
        } else if (errno == EINVAL && !buffered) { /* the device needs a larger alignment */
            buffered = true;
            (void)fcntl(fd, F_SETFL, 0);
        } else if (errno != EINTR) {
            return kb_err_from_errno(errno);
        }
    }
    return 0;
}

int srv_direct_flush(struct srv_direct *d, int fd)
{
    size_t partial = d->size % BLOCK_BYTES;
    size_t whole = d->size - partial;
    size_t padded = partial == 0 ? whole : whole + BLOCK_BYTES;
    memset(d->buffer + d->size, 0, padded - d->size);
    int r = write_blocks(d, fd, padded);
    memmove(d->buffer, d->buffer + whole, partial);
    d->position += whole;
    d->size = partial;
    return r;
}

int srv_direct_add(struct srv_direct *d, int fd, uint64_t position, const struct kb_chain *chain)
{
    if (d->buffer == NULL)
        d->buffer = aligned_alloc(BLOCK_BYTES, BUFFER_BYTES);
    if (d->buffer == NULL)
        return -KB_ENOMEM;
    if (position == 0)
        d->position = d->size = 0;
    KB_ASSERT(position == d->position + d->size);
    int r = 0;
    for (size_t i = 0; i < chain->count; i++) {
        const struct kb_slice *s = &chain->slices[i];
        for (size_t done = 0; done < s->size && r == 0;) {
            size_t room = BUFFER_BYTES - d->size;
            size_t step = s->size - done < room ? s->size - done : room;
            memcpy(d->buffer + d->size, s->block->data + s->position + done, step);
            d->size += step;
            done += step;
            if (d->size == BUFFER_BYTES)
                r = srv_direct_flush(d, fd);
        }
    }
    return r;
}
