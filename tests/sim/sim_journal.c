/* Checkers judge a log by the durable image of its segments. Appends that only the journal has
 * made durable belong to that image too, so each sync of a journal file adds its new entries to a
 * third image of their segments. That image is never shown to the broker. It ends when the segment
 * is synced, as in recovery, so a wrong checkpoint or replay shows as lost records. */
#include <stdio.h>

#include "replication/log/journal/entry.h"
#include "tests/sim/sim_disk_private.h"

/* A replay creates a segment whose name a power loss took, so that name counts as durable.
 * tests/crash has the disks that lack it. */
static struct sim_inode *find_segment(struct sim_disk *d, const char *path)
{
    const struct sim_inode *visible = sim_disk_find_in(d, path, false);
    for (size_t i = 0; i < d->op_count; i++) {
        if (d->ops[i].kind == SIM_DIR_LINK && d->ops[i].inode == visible)
            sim_disk_op_apply(d, &d->ops[i]);
    }
    return sim_disk_find_in(d, path, true);
}

void sim_journal_synced(struct sim_disk *d, const char *path, const struct sim_inode *file,
                        uint64_t position, uint64_t size)
{
    const char *name = strstr(path, "/" LOG_JOURNAL_FILE ".");
    if (name == NULL)
        return;
    KB_ASSERT(position + size <= file->durable.size);
    const uint8_t *bytes = file->durable.data + position;
    struct log_journal_reader reader = {kb_view_of(bytes, size), {kb_get_be64(bytes), 0}, 0};
    struct log_journal_entry e;
    while (log_journal_read(&reader, &e)) {
        char *target = kb_asprintf("%.*s/%.*s/%020lld.log", (int)(name - path), path,
                                   (int)e.name.size, (const char *)e.name.data,
                                   (long long)e.base_offset);
        struct sim_inode *segment = find_segment(d, target);
        if (segment != NULL && e.intact)
            sim_inode_journal(segment, e.data, e.position);
        (void)kb_free(target);
    }
}
