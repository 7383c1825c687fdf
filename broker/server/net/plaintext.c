#include <errno.h>
#include <sys/sendfile.h>
#include <sys/socket.h>

#include "broker/server/net/transport.h"

static ssize_t result_of(ssize_t n, enum srv_io_result would_block)
{
    if (n >= 0)
        return n;
    if (errno == EAGAIN || errno == EINTR)
        return would_block;
    return errno == EPIPE || errno == ECONNRESET || errno == ETIMEDOUT ? SRV_IO_CLOSED
                                                                       : SRV_IO_ERROR;
}

static ssize_t plain_read(struct srv_stream *s, const struct iovec *iov, int count)
{
    ssize_t n = readv(s->fd, iov, count);
    return n == 0 ? SRV_IO_CLOSED : result_of(n, SRV_IO_WANT_READ);
}

static ssize_t plain_peek(struct srv_stream *s)
{
    uint8_t byte;
    ssize_t n = recv(s->fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT);
    return n == 0 ? SRV_IO_CLOSED : result_of(n, SRV_IO_WANT_READ);
}

static ssize_t plain_write(struct srv_stream *s, const struct iovec *iov, int count)
{
    struct msghdr msg = {.msg_iov = (struct iovec *)iov, .msg_iovlen = (size_t)count};
    return result_of(sendmsg(s->fd, &msg, MSG_NOSIGNAL | MSG_DONTWAIT), SRV_IO_WANT_WRITE);
}

static ssize_t plain_sendfile(struct srv_stream *s, int file_fd, uint64_t position, size_t size)
{
    off_t offset = (off_t)position;
    return result_of(sendfile(s->fd, file_fd, &offset, size), SRV_IO_WANT_WRITE);
}

static void plain_shutdown(struct srv_stream *s)
{
    (void)shutdown(s->fd, SHUT_WR);
}

const struct srv_transport srv_transport_plaintext = {
    .read = plain_read,
    .peek = plain_peek,
    .write = plain_write,
    .sendfile = plain_sendfile,
    .shutdown = plain_shutdown,
};
