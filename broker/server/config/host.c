#include "broker/server/config/host.h"

#include <errno.h>
#include <ifaddrs.h>
#include <limits.h>
#include <netdb.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "proto/base/mem.h"

constexpr size_t PROC_BYTES_MAX = (size_t)16 << 20;

static char *full_path(const struct srv_host *h, const char *path)
{
    if (path[0] != '/' && h->cwd_pid != 0)
        return kb_asprintf("%s/proc/%d/cwd/%s", h->root, h->cwd_pid, path);
    return kb_asprintf("%s%s%s", h->root, h->root[0] != '\0' ? "/" : "", path);
}

int srv_host_read(const struct srv_host *h, const char *path, size_t size_max, struct kb_buf *to)
{
    if (h == NULL)
        return ENOENT;
    char *full = full_path(h, path);
    FILE *f = fopen(full, "re");
    int error = f == NULL ? errno : 0;
    (void)kb_free(full);
    while (f != NULL && error == 0 && feof(f) == 0) {
        char chunk[4096];
        size_t size = fread(chunk, 1, sizeof(chunk), f);
        error = ferror(f) != 0 ? errno : to->size + size > size_max ? EFBIG : 0;
        kb_buf_append(to, chunk, size);
    }
    if (f != NULL)
        (void)fclose(f);
    kb_buf_append(to, "", 1);
    to->size--;
    return error;
}

int srv_host_stat(const struct srv_host *h, const char *path, struct stat *ret)
{
    if (h == NULL)
        return ENOENT;
    char *full = full_path(h, path);
    int error = stat(full, ret) == 0 ? 0 : errno;
    (void)kb_free(full);
    return error;
}

char *srv_host_real_path(const struct srv_host *h, const char *path)
{
    char real[PATH_MAX];
    if (h == NULL)
        return NULL;
    char *full = full_path(h, path);
    bool found = realpath(full, real) != NULL;
    (void)kb_free(full);
    return found ? kb_strdup(real) : NULL;
}

bool srv_host_has_file(const struct srv_host *h, const char *directory, const char *name)
{
    struct stat st;
    char *path = kb_asprintf("%s/%s", directory, name);
    bool found = srv_host_stat(h, path, &st) == 0;
    (void)kb_free(path);
    return found;
}

bool srv_host_same_file(const struct srv_host *h, const char *a, const char *b)
{
    struct stat x = {0};
    struct stat y = {0};
    return strcmp(a, b) == 0 || (srv_host_stat(h, a, &x) == 0 && srv_host_stat(h, b, &y) == 0 &&
                                 x.st_dev == y.st_dev && x.st_ino == y.st_ino);
}

/* Comparing devices would miss a bind mount from the same file system. */
bool srv_host_is_mount_point(const struct srv_host *h, const char *path)
{
    struct kb_buf text = {0};
    bool found = false;
    int error = srv_host_read(h, "/proc/self/mountinfo", PROC_BYTES_MAX, &text);
    for (char *rest = error == 0 ? (char *)text.data : NULL; rest != NULL && !found;) {
        char point[256];
        found = sscanf(strsep(&rest, "\n"), "%*s %*s %*s %*s %255s", point) == 1 &&
                strcmp(point, path) == 0;
    }
    kb_buf_release(&text);
    return found;
}

/* Lower *limit to the first number in the file. A cgroup without a limit has "max" there. */
static void lower_limit(const struct srv_host *h, const char *path, int64_t unit, int64_t *limit)
{
    struct kb_buf text = {0};
    if (srv_host_read(h, path, PROC_BYTES_MAX, &text) == 0) {
        const char *at = (const char *)text.data;
        int64_t value = strtoll(at + strcspn(at, "0123456789"), NULL, 10);
        if (value > 0 && value < *limit / unit)
            *limit = value * unit;
    }
    kb_buf_release(&text);
}

typedef void lower_fn(const struct srv_host *h, const char *directory, int64_t *limit);

/* The limits of all ancestors apply. In a container often only the root is visible. */
static void lower_to_cgroup(const struct srv_host *h, const char *mount, const char *group,
                            lower_fn *lower, int64_t *limit)
{
    for (const char *end = group + strlen(group); end != NULL;
         end = memrchr(group, '/', (size_t)(end - group))) {
        char *directory = kb_asprintf("/sys/fs/cgroup/%s%.*s", mount, (int)(end - group), group);
        lower(h, directory, limit);
        (void)kb_free(directory);
    }
}

/* Visits this process's cgroup of version 2, and that of version 1 for the controller. */
static void lower_to_cgroups(const struct srv_host *h, const char *controller, lower_fn *lower,
                             int64_t *limit)
{
    struct kb_buf text = {0};
    int error = srv_host_read(h, "/proc/self/cgroup", PROC_BYTES_MAX, &text);
    for (char *rest = error == 0 ? (char *)text.data : NULL; rest != NULL;) {
        char *group = strsep(&rest, "\n"); /* id:controllers:path */
        (void)strsep(&group, ":");
        char *controllers = strsep(&group, ":");
        while (group != NULL && controllers != NULL) {
            const char *name = strsep(&controllers, ",");
            if (name[0] == '\0' || strcmp(name, controller) == 0)
                lower_to_cgroup(h, name, group, lower, limit);
        }
    }
    kb_buf_release(&text);
}

static void lower_memory(const struct srv_host *h, const char *directory, int64_t *limit)
{
    /* Above memory.high the kernel slows the process down until it is of no use. */
    static const char *const files[] = {"memory.max", "memory.high", "memory.limit_in_bytes"};
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        char *path = kb_asprintf("%s/%s", directory, files[i]);
        lower_limit(h, path, 1, limit);
        (void)kb_free(path);
    }
}

int64_t srv_host_memory_limit(const struct srv_host *h)
{
    int64_t limit = INT64_MAX;
    lower_limit(h, "/proc/meminfo", 1024, &limit);
    lower_to_cgroups(h, "memory", lower_memory, &limit);
    return limit;
}

/* The files of either version add up to "QUOTA PERIOD". No limit is "max" or -1. */
static void lower_cores(const struct srv_host *h, const char *directory, int64_t *limit)
{
    static const char *const files[] = {"cpu.max", "cpu.cfs_quota_us", "cpu.cfs_period_us"};
    struct kb_buf text = {0};
    char *end = NULL;
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        char *path = kb_asprintf("%s/%s", directory, files[i]);
        (void)srv_host_read(h, path, PROC_BYTES_MAX, &text);
        (void)kb_free(path);
    }
    kb_buf_append(&text, "", 1);
    int64_t quota = strtoll((const char *)text.data, &end, 10);
    int64_t period = strtoll(end, NULL, 10);
    if (quota > 0 && period > 0 && (quota - 1) / period < *limit)
        *limit = (quota - 1) / period + 1;
    kb_buf_release(&text);
}

int64_t srv_host_cores(const struct srv_host *h)
{
    cpu_set_t sets[8]; /* for 8,192 CPUs, the most that Linux supports */
    if (h == NULL || sched_getaffinity(0, sizeof(sets), sets) < 0)
        return 1;
    int64_t cores = h->cores > 0 ? h->cores : CPU_COUNT_S(sizeof(sets), sets);
    lower_to_cgroups(h, "cpu", lower_cores, &cores);
    return cores;
}

char *srv_host_name(const struct srv_host *h)
{
    const struct addrinfo hints = {.ai_flags = AI_CANONNAME, .ai_socktype = SOCK_STREAM};
    struct addrinfo *found = NULL;
    char name[256] = "";
    if (h != NULL && h->name != NULL)
        return kb_strdup(h->name);
    if (gethostname(name, sizeof(name) - 1) < 0 || name[0] == '\0')
        return kb_strdup("localhost");
    if (h == NULL || getaddrinfo(name, NULL, &hints, &found) != 0)
        return kb_strdup(name);
    /* Some /etc/hosts files list the host name as an alias of localhost. */
    const char *canonical = found->ai_canonname;
    bool qualifies = canonical != NULL && strncasecmp(canonical, name, strlen(name)) == 0 &&
                     canonical[strlen(name)] == '.';
    char *result = kb_strdup(qualifies ? canonical : name);
    freeaddrinfo(found);
    return result;
}

bool srv_host_has_address(const struct srv_host *h, const char *text)
{
    struct ifaddrs *list = NULL;
    bool found = false;
    if (h == NULL || getifaddrs(&list) < 0)
        return false;
    for (const struct ifaddrs *i = list; i != NULL && !found; i = i->ifa_next) {
        char address[NI_MAXHOST];
        if (i->ifa_addr == NULL)
            continue;
        socklen_t size = i->ifa_addr->sa_family == AF_INET6 ? sizeof(struct sockaddr_in6)
                                                            : sizeof(struct sockaddr_in);
        found = getnameinfo(i->ifa_addr, size, address, sizeof(address), NULL, 0, NI_NUMERICHOST) ==
                    0 &&
                strcasecmp(address, text) == 0;
    }
    freeifaddrs(list);
    return found;
}
