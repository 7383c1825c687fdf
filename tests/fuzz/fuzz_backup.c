/* A backup's own files in the bucket. The first byte selects an index, a summary, pins or a name.
 * Trailers are added here, so that changes reach the parsers. */
#include "broker/features/backup/index.h"
#include "broker/features/tier/folder_listing.h"
#include "proto/base/assert.h"
#include "replication/tier/pins.h"
#include "replication/tier/private.h"
#include "tests/fuzz/input.h"

enum { ARENA_BYTES = 16 << 20 };

static void use_index(const Kvorum__BackupIndex *index)
{
    for (size_t i = 0; i < index->n_topics; i++) {
        const Kvorum__BackupTopic *t = index->topics[i];
        KB_ASSERT(backup_index_topic(index, t->name) == t);
        KB_ASSERT(t->topic_id.len == sizeof(struct kb_uuid));
        for (size_t k = 0; k < t->n_partitions; k++) {
            const Kvorum__BackupPartition *p = t->partitions[k];
            KB_ASSERT((p->manifest != NULL) == (p->start_offset < p->end_offset));
            KB_ASSERT(p->manifest == NULL || strstr(p->manifest, "/.") == NULL);
        }
    }
}

static void check_file(struct kb_view in, enum meta_backup_file file)
{
    const struct meta_backup_key key = {.id = {1, 1}, .file = file};
    Kvorum__BackupIndex *index = NULL;
    Kvorum__BackupSummary *summary = NULL;
    struct kb_buf bytes = {0};
    struct kb_arena arena;
    kb_arena_init(&arena, ARENA_BYTES);
    kb_buf_append(&bytes, in.data, in.size);
    backup_file_finish(&bytes, file);
    struct kb_view stored = kb_view_of(bytes.data, bytes.size);
    if (backup_index_parse(stored, &key, &arena, &index) == 0) {
        KB_ASSERT(file == META_BACKUP_INDEX);
        use_index(index);
    }
    if (backup_summary_parse(stored, key.id, &arena, &summary) == 0) {
        KB_ASSERT(file == META_BACKUP_SUMMARY);
        KB_ASSERT(strcmp(summary->id, "0000000000000001-1") == 0);
    }
    kb_arena_release(&arena);
    kb_buf_release(&bytes);
}

static void check_pins(struct kb_view in)
{
    struct tier_pins pins = {0};
    struct kb_buf bytes = {0};
    struct kb_buf again = {0};
    kb_buf_append(&bytes, in.data, in.size);
    (void)tier_put_trailer(&bytes, 0, "KVTPIN");
    struct kb_view stored = kb_view_of(bytes.data, bytes.size);
    if (tier_pins_merge(&pins, stored, "p") == 0) {
        tier_pins_format(&pins, "p", &again);
        KB_ASSERT(kb_view_equal(stored, kb_view_of(again.data, again.size)));
        tier_pins_add(&pins, "object");
        tier_pins_sort(&pins);
        size_t size = pins.hashes.size;
        int r = tier_pins_merge(&pins, stored, "p");
        KB_ASSERT(r == 0);
        KB_ASSERT(pins.hashes.size == size);
        KB_ASSERT(tier_pins_hold(&pins, "object"));
    }
    tier_pins_release(&pins);
    kb_buf_release(&bytes);
    kb_buf_release(&again);
}

static void check_name(struct kb_view in)
{
    char *text = kb_strndup((const char *)in.data, in.size);
    struct meta_backup_key key;
    if (meta_backup_key_parse(text, &key) == 0 ||
        tier_marker_parse(text, &(struct meta_folder_marker){0}) == 0)
        KB_ASSERT(tier_name_is_safe(text));
    if (meta_backup_id_parse(text, 1, &key.id) == 0)
        KB_ASSERT(in.size > 0);
    (void)kb_free(text);
}

static void check_label(struct kb_view in)
{
    const Kvorum__BackupTopic *t = NULL;
    struct kb_arena arena;
    kb_arena_init(&arena, 1 << 20);
    if (backup_label_parse(in, &arena, &t) == 0)
        KB_ASSERT(strlen(t->name) > 0 && t->partition_count > 0);
    kb_arena_release(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0)
        return 0;
    struct kb_view rest = kb_view_of(data + 1, size - 1);
    check_label(rest);
    if (data[0] % 4 < 2)
        check_file(rest, data[0] % 4 == 0 ? META_BACKUP_INDEX : META_BACKUP_SUMMARY);
    else if (data[0] % 4 == 2)
        check_pins(rest);
    else
        check_name(rest);
    return 0;
}
