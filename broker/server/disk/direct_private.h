#ifndef SRV_DIRECT_PRIVATE_H
#define SRV_DIRECT_PRIVATE_H

#include "proto/base/bytes.h"

/* Turns the writes marked kb_write.direct into aligned O_DIRECT writes, which cost about half the
 * CPU of a write to the page cache and its writeback. One thread owns it; start it zeroed. */
struct srv_direct {
    uint8_t *buffer;   /* starts with the last partial block, which is written again */
    uint64_t position; /* of the buffer in the file */
    size_t size;
};
void srv_direct_release(struct srv_direct *d);
/* Buffers the chain, writing whenever the buffer is full. position is 0 or where the previous chain
 * ended. 0 or negative. */
int srv_direct_add(struct srv_direct *d, int fd, uint64_t position, const struct kb_chain *chain);
/* Writes what is buffered, padded with zeros. The file still needs a sync. 0 or negative. */
int srv_direct_flush(struct srv_direct *d, int fd);
/* Bypasses the page cache on this descriptor, if the file system can. */
void srv_direct_enable(int fd);

#endif
