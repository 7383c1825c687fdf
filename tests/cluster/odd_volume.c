/* Preloaded into a broker, it gives a local volume the quirk that ODD_VOLUME names. */
#undef _FILE_OFFSET_BITS /* each function must keep its own name */
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/syscall.h>
#include <unistd.h>

static bool has_quirk(const char *name)
{
    const char *chosen = getenv("ODD_VOLUME");
    return chosen != NULL && strcmp(chosen, name) == 0;
}

/* As on SMB, flock is a byte-range lock with another owner than F_OFD_SETLK has. */
/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): libc's are reserved */
int flock(int fd, int operation)
{
    struct flock whole = {.l_type = (operation & LOCK_UN) != 0 ? F_UNLCK : F_WRLCK};
    return has_quirk("locks") ? fcntl(fd, F_SETLK, &whole) : (int)syscall(SYS_flock, fd, operation);
}

/* As on some FUSE volumes, FALLOC_FL_KEEP_SIZE has no effect. With the quirk "hollow", the call
 * succeeds without reserving anything, as on OpenZFS. */
/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): libc's are reserved */
int fallocate64(int fd, int mode, off64_t offset, off64_t len)
{
    if (has_quirk("hollow"))
        return 0;
    return (int)syscall(SYS_fallocate, fd, has_quirk("fallocate") ? 0 : mode, offset, len);
}

/* With the quirk "foreign-error", syncfs acts as if another program's file on the volume had failed
 * to sync. */
/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): libc's are reserved */
int syncfs(int fd)
{
    if (!has_quirk("foreign-error"))
        return (int)syscall(SYS_syncfs, fd);
    errno = EIO;
    return -1;
}
