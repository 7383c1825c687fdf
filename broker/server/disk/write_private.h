#ifndef SRV_WRITE_PRIVATE_H
#define SRV_WRITE_PRIVATE_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/uio.h>

/* Writes all of iov at position, and modifies iov. With sync_follows, the disk already writes the
 * first bytes while the later ones are copied; the caller must still sync the file. Returns 0, or a
 * negative error after *ret_done bytes were written. */
int srv_write_all(int fd, struct iovec *iov, size_t count, uint64_t position, bool sync_follows,
                  uint64_t *ret_done);

#endif
