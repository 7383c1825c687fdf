#include "broker/server/base/memory.h"

#include <fcntl.h>
#include <malloc.h>
#include <stdint.h>
#include <stdio.h>
#include <unistd.h>

/* What a burst has left on the heap stays resident until it is asked for. */
constexpr size_t TRIM_ABOVE_BYTES = (size_t)32 * 1024 * 1024; /* resident beyond what is in use */
constexpr size_t TRIM_KEEP_BYTES = (size_t)4 * 1024 * 1024;

/* Bytes of this process that are in memory; 0 when that cannot be found out. */
static uint64_t resident_bytes(void)
{
    char text[64];
    unsigned long long size = 0;
    unsigned long long resident = 0;
    int fd = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return 0;
    ssize_t n = read(fd, text, sizeof(text) - 1);
    (void)close(fd);
    text[n > 0 ? n : 0] = '\0';
    if (sscanf(text, "%llu %llu", &size, &resident) != 2)
        return 0;
    return resident * (uint64_t)sysconf(_SC_PAGESIZE);
}

static uint64_t allocated_bytes(void)
{
#if __GLIBC_PREREQ(2, 33)
    struct mallinfo2 m = mallinfo2();
    return m.uordblks + m.hblkhd;
#else
    /* These counts wrap at 4 GiB, so a larger heap is trimmed at every call. */
    struct mallinfo m = mallinfo();
    return (uint64_t)(unsigned)m.uordblks + (unsigned)m.hblkhd;
#endif
}

void srv_memory_trim(void)
{
    if (resident_bytes() > allocated_bytes() + TRIM_ABOVE_BYTES)
        (void)malloc_trim(TRIM_KEEP_BYTES);
}
