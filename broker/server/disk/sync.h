#ifndef SRV_SYNC_H
#define SRV_SYNC_H

#include <stddef.h>

/* Makes written files durable (replication rule 9.5). It never uses syncfs, which would also wait
 * for what other programs have written to the file system. */
struct srv_sync_file {
    int fd;
    int result; /* out: 0 or negative */
};
/* fdatasync of one file that is open for writing, from any thread; 0, or negative: its bytes may be
 * lost. Not for directories, which fsync serves. */
int srv_sync_fd(int fd);
/* Starts to write the file's dirty pages. It leaves write errors for the sync to report. */
void srv_sync_start(int fd);
/* Waits for the file's pages that are being written back. An error counts as a failed sync. */
int srv_sync_wait(int fd);
/* Sync count files; each gets its result. */
void srv_sync_files(struct srv_sync_file *files, size_t count);

#endif
