#ifndef SRV_HOST_H
#define SRV_HOST_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/stat.h>

#include "proto/base/bytes.h"

/* The machine or container as the configuration sees it. All calls only read, and may block: use
 * them before the state loop starts. A NULL host has no files, no mounts and no memory limit. */
struct srv_host {
    const char *root; /* prefix of every path: "" for this machine, a directory in tests */
    const char *name; /* the host name to advertise; NULL = ask the resolver */
    int cwd_pid;      /* relative paths start in this process's directory; 0 = in our own */
    int cores;        /* 0 = those of the CPU affinity */
};

/* Append the file, and a NUL that to->size does not count. Returns 0 or an errno value (EFBIG above
 * size_max bytes). The caller releases `to` in both cases. */
int srv_host_read(const struct srv_host *h, const char *path, size_t size_max, struct kb_buf *to);
/* Returns 0 or an errno value. */
int srv_host_stat(const struct srv_host *h, const char *path, struct stat *ret);
/* The path without symbolic links and "..", in a new string that includes h->root. NULL if it does
 * not exist. */
char *srv_host_real_path(const struct srv_host *h, const char *path);
bool srv_host_has_file(const struct srv_host *h, const char *directory, const char *name);
bool srv_host_same_file(const struct srv_host *h, const char *a, const char *b);
/* path must be absolute and contain no white space. */
bool srv_host_is_mount_point(const struct srv_host *h, const char *path);
/* The lowest of physical memory and the limits of this process's cgroups (v1 or v2), in bytes.
 * INT64_MAX if none is known. */
int64_t srv_host_memory_limit(const struct srv_host *h);
/* The lowest of the CPU affinity and the cgroups' CPU quotas, rounded up. 1 for a NULL host. */
int64_t srv_host_cores(const struct srv_host *h);
/* The fully qualified host name if there is one, else the short name. The caller frees it. */
char *srv_host_name(const struct srv_host *h);
/* Whether text is the numeric address of a local network interface. */
bool srv_host_has_address(const struct srv_host *h, const char *text);

#endif
