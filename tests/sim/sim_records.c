#include "tests/sim/sim_records.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/crc32c.h"
#include "proto/base/mem.h"
#include "replication/log/dir/dir_text.h"
#include "tests/sim/sim_logs.h"
#include "tests/sim/sim_recovery_check.h"

enum { RECORD_BYTES_MAX = 1 << 20 };

static uint32_t checksum(struct kw_bytes bytes)
{
    return bytes.size > 0 ? kb_crc32c(0, bytes.data, (size_t)bytes.size) : 0;
}

static void end_transaction(struct sim_record_log *log, int64_t producer_id,
                            const struct kw_record *marker)
{
    struct kw_control control;
    if (kw_control_parse(marker, &control) < 0)
        return;
    for (size_t i = 0; i < log->count; i++) {
        struct sim_record *r = &log->records[i];
        if (r->kind != SIM_RECORD_OPEN || r->producer_id != producer_id)
            continue;
        r->kind = control.type == KW_CONTROL_COMMIT ? SIM_RECORD_VISIBLE : SIM_RECORD_ABORTED;
        r->marker = log->count;
    }
}

static void add_batch(struct sim_record_log *log, struct kb_view bytes)
{
    struct kw_batch b;
    struct kw_records *it = NULL;
    struct kw_record r;
    if (kw_batch_parse(bytes.data, bytes.size, &b) != KW_BATCH_WHOLE ||
        kw_records_open(&b, RECORD_BYTES_MAX, &it) < 0)
        return;
    enum sim_record_kind kind = kw_batch_is(&b, KW_BATCH_CONTROL)         ? SIM_RECORD_MARKER
                                : kw_batch_is(&b, KW_BATCH_TRANSACTIONAL) ? SIM_RECORD_OPEN
                                                                          : SIM_RECORD_VISIBLE;
    while (kw_records_next(it, &r) == 1) {
        if (kind == SIM_RECORD_MARKER)
            end_transaction(log, b.producer_id, &r);
        kb_array_reserve(log->records, log->count, log->capacity);
        log->records[log->count++] = (struct sim_record){.offset = r.offset,
                                                         .epoch = b.leader_epoch,
                                                         .key = checksum(r.key),
                                                         .value = checksum(r.value),
                                                         .tombstone = r.value.data == NULL,
                                                         .kind = kind,
                                                         .producer_id = b.producer_id};
    }
    (void)kw_records_close(it);
}

/* TOPIC-N or TOPIC-N.ID-stray, with a topic id. */
static bool identify(struct sim_record_log *log, struct sim_disk *disk, const char *path,
                     bool durable)
{
    char plain[sizeof(log->name)];
    size_t topic_size = 0;
    struct sim_dir dir;
    struct kb_view text;
    log->stray = dir_log_name_is_aside(log->name, "-stray");
    memcpy(plain, log->name, sizeof(plain));
    if (log->stray)
        *strrchr(plain, '.') = '\0';
    return strcmp(plain, "__cluster_metadata-0") != 0 &&
           dir_log_name_parse(plain, &topic_size, &log->index) &&
           sim_disk_dir(disk, path, durable, &dir) &&
           sim_dir_view(&dir, "partition.metadata", &text) &&
           dir_partition_metadata_parse(text, &log->topic_id) == 0;
}

static void read_log(struct sim_record_log *log, struct sim_disk *disk, const char *path,
                     bool stopped)
{
    struct sim_log batches = {0};
    sim_log_refresh(&batches, disk, path, stopped);
    int64_t end = stopped ? sim_recovery_owed(disk, path, sim_log_end(&batches)) : INT64_MAX;
    for (size_t i = 0; i < batches.count && batches.batches[i].last < end; i++)
        add_batch(log, sim_log_bytes(&batches.batches[i], disk, path, stopped));
    sim_log_release(&batches);
}

void sim_record_logs_read(struct sim_record_logs *all, struct sim_disk *disk, uint32_t node,
                          bool stopped)
{
    struct sim_dir data;
    if (!sim_disk_dir(disk, "/data", stopped, &data))
        return;
    for (size_t i = 0; i < sim_dir_count(&data); i++) {
        struct sim_dir_entry e = sim_dir_at(&data, i);
        struct sim_record_log log = {.node = node, .start = -1};
        char path[sizeof(log.name) + 8];
        (void)snprintf(log.name, sizeof(log.name), "%s", e.name);
        (void)snprintf(path, sizeof(path), "/data/%s", log.name);
        if (!e.dir || !identify(&log, disk, path, stopped))
            continue;
        read_log(&log, disk, path, stopped);
        kb_array_reserve(all->logs, all->count, all->capacity);
        all->logs[all->count++] = log;
    }
}

void sim_record_logs_release(struct sim_record_logs *all)
{
    for (size_t i = 0; i < all->count; i++)
        free(all->logs[i].records);
    free(all->logs);
    *all = (struct sim_record_logs){0};
}

bool sim_record_logs_same_partition(const struct sim_record_log *a, const struct sim_record_log *b)
{
    return a->index == b->index && kb_uuid_equal(&a->topic_id, &b->topic_id);
}

static int by_offset(const void *a, const void *b)
{
    const struct sim_record *x = a, *y = b;
    return (x->offset > y->offset) - (x->offset < y->offset);
}

bool sim_record_log_has(const struct sim_record_log *log, const struct sim_record *r)
{
    const struct sim_record *found =
        log->count > 0 ? bsearch(r, log->records, log->count, sizeof(*r), by_offset) : NULL;
    return found != NULL && found->epoch == r->epoch && found->key == r->key &&
           found->value == r->value;
}

const struct sim_record *sim_record_log_latest(const struct sim_record_log *log, uint32_t key)
{
    for (size_t i = log->count; i-- > 0;) {
        if (log->records[i].key == key && log->records[i].kind == SIM_RECORD_VISIBLE)
            return &log->records[i];
    }
    return NULL;
}
