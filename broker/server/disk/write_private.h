#ifndef SRV_WRITE_PRIVATE_H
#define SRV_WRITE_PRIVATE_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/uio.h>

/* Writes all of iov at position, and changes iov meanwhile. With sync_follows, the disk already
 * writes the first bytes while the later ones are copied; the caller must still sync the file.
 * 0, or negative after *ret_done bytes. */
int srv_write_all(int fd, struct iovec *iov, size_t count, uint64_t position, bool sync_follows,
                  uint64_t *ret_done);

#endif
