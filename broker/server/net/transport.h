#ifndef SRV_TRANSPORT_H
#define SRV_TRANSPORT_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>
#include <sys/uio.h>

/* How bytes cross a connected socket. Connections do all their I/O through this interface. Its
 * functions never block, and one thread at a time uses a stream. ref, unref, open and release run
 * on the state loop. */

struct kb_buf;

struct srv_stream {
    int fd;               /* non-blocking; the connection owns and closes it */
    void *state;          /* the transport's, or NULL */
    struct kb_buf *spare; /* the calling thread's, for use during one write */
    /* Set by handshake and valid until release. Both may be NULL. */
    const char *principal;
    const char *failure; /* worth logging */
    bool client_only;    /* see kb_conn_is_client_only */
};

/* Returned in place of a byte count. Any call may have to wait for either direction. */
enum srv_io_result {
    SRV_IO_WANT_READ = -1,  /* call again when the socket is readable */
    SRV_IO_WANT_WRITE = -2, /* call again when the socket is writable */
    SRV_IO_CLOSED = -3,     /* the peer ended the stream, reset it or timed out */
    SRV_IO_ERROR = -4,
};

enum srv_handshake_result {
    SRV_HANDSHAKE_DONE,
    SRV_HANDSHAKE_PLAINTEXT, /* nothing was read; continue with the plaintext transport */
};

/* See net/handshake.c. Clients and nodes each get this many slots. */
struct srv_handshake_limits {
    size_t slots;           /* handshakes in progress; further ones wait */
    size_t per_address_max; /* unfinished ones of a client address; further ones are closed */
    uint64_t timeout_ms;
    unsigned threads; /* for clients; 0 = 1 */
};

/* An implementation with settings, such as certificates, embeds this struct in its own. It must
 * outlive the listeners and connections that use it, or count them with ref and unref. */
struct srv_transport {
    const char *name; /* of its listener, for log lines about handshakes */
    /* Optional, both or neither. Outgoing connections and handshakes each hold a reference. */
    void (*ref)(const struct srv_transport *transport);
    void (*unref)(const struct srv_transport *transport);
    /* Optional. host: the name that was dialled, NULL for an accepted socket. 0 or negative. */
    int (*open)(const struct srv_transport *transport, struct srv_stream *s, const char *host);
    /* Optional; needs open. Runs on a worker thread, before all functions below. Returns an
     * srv_handshake_result or an srv_io_result. */
    int (*handshake)(struct srv_stream *s);
    /* Frees s->state. Called only if open set it. */
    void (*release)(struct srv_stream *s);
    /* Bytes read, at least 1. */
    ssize_t (*read)(struct srv_stream *s, const struct iovec *iov, int count);
    /* 1 if read would return bytes, otherwise what read would return. The transport's own messages,
     * such as a TLS close_notify, do not count as bytes. */
    ssize_t (*peek)(struct srv_stream *s);
    /* Optional. Whether read would return bytes or the end of the stream from the transport's own
     * buffer. No socket event announces those. */
    bool (*pending)(const struct srv_stream *s);
    /* Bytes handed to the socket, at least 1. The next call offers the remaining bytes again, at
     * the same addresses and possibly followed by more. */
    ssize_t (*write)(struct srv_stream *s, const struct iovec *iov, int count);
    /* Optional; without it, file ranges go through write. Bytes sent, 0 at the end of the file. */
    ssize_t (*sendfile)(struct srv_stream *s, int file_fd, uint64_t position, size_t size);
    /* Ends the output after the last write, as far as that is possible without waiting. */
    void (*shutdown)(struct srv_stream *s);
};

/* One system call per operation, and no buffer. */
extern const struct srv_transport srv_transport_plaintext;

#endif
