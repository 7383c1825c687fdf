/* Backups in the image: their states, snapshots and names. */
#include "coordinator/metadata/backup/backup_admin.h"
#include "coordinator/metadata/backup/backup_private.h"
#include "coordinator/metadata/backup/scrub_private.h"
#include "proto/base/err.h"
#include "proto/cluster/unpack.h"
#include "tests/unit/unit.h"

static void pack(void *arg, const Kc__Record *record)
{
    (void)kc_pack(arg, &record->base);
}

static int apply(struct meta_image *image, uint64_t sequence, enum meta_backup_state state)
{
    struct kb_buf record = {0};
    meta_backup_emit(&(struct meta_backup){.sequence = sequence,
                                           .state = state,
                                           .totals.index_bytes = sequence,
                                           .error = kc_str("why")},
                     pack, &record);
    int r = meta_image_apply(image, meta_image_last_index(image) + 1, 1,
                             kb_view_of(record.data, record.size), NULL);
    kb_buf_release(&record);
    return r;
}

static void advance(struct meta_image *image, uint64_t sequence, enum meta_backup_state last)
{
    for (int state = META_BACKUP_RUNNING; state <= (int)last; state++)
        ck_assert_int_eq(apply(image, sequence, (enum meta_backup_state)state), 0);
}

START_TEST(replay__accepts_only_legal_moves_and_keeps_the_last_failure)
{
    struct meta_image *image = meta_image_new();
    const struct meta_backup *all = NULL;
    ck_assert_int_eq(apply(image, 1, META_BACKUP_DONE), -KB_ECORRUPT);
    for (uint64_t sequence = 1; sequence <= 2; sequence++) {
        advance(image, sequence, META_BACKUP_RUNNING);
        ck_assert_int_eq(apply(image, 9, META_BACKUP_RUNNING), -KB_ECORRUPT);
        ck_assert_int_eq(apply(image, sequence, META_BACKUP_DONE), -KB_ECORRUPT);
        ck_assert_int_eq(apply(image, sequence, META_BACKUP_FAILED), 0);
    }
    ck_assert_uint_eq(meta_image_backups(image, &all), 1);
    ck_assert_uint_eq(meta_backup_last_failure(image)->sequence, 2);
    ck_assert_int_eq(apply(image, 1, META_BACKUP_RUNNING), -KB_ECORRUPT);
    advance(image, 3, META_BACKUP_DONE);
    ck_assert_int_eq(apply(image, 3, META_BACKUP_FAILED), -KB_ECORRUPT);
    ck_assert_ptr_null(meta_backup_last_failure(image));
    (void)meta_image_free(image);
}
END_TEST

START_TEST(snapshot__keeps_the_sequence_number_of_a_removed_backup)
{
    struct meta_image *image = meta_image_new();
    struct meta_image *read = NULL;
    struct kb_buf bytes = {0};
    advance(image, 1, META_BACKUP_DONE);
    advance(image, 2, META_BACKUP_RUNNING);
    ck_assert_int_eq(apply(image, 2, META_BACKUP_FAILED), 0);
    advance(image, 3, META_BACKUP_REMOVED);
    struct meta_image *clone = meta_image_clone(image);
    meta_snapshot_write(clone, &bytes);
    ck_assert_int_eq(meta_snapshot_read(kb_view_of(bytes.data, bytes.size), &read), 0);
    ck_assert_uint_eq(meta_image_content_hash(read), meta_image_content_hash(image));
    ck_assert_uint_eq(meta_backup_last_sequence(read), 3);
    ck_assert_ptr_null(meta_backup_find(read, 3));
    ck_assert_str_eq(meta_backup_find(read, 2)->error, "why");
    ck_assert_uint_eq(meta_backup_last_done(read, true)->totals.index_bytes, 1);
    kb_buf_release(&bytes);
    (void)meta_image_free(image);
    (void)meta_image_free(clone);
    (void)meta_image_free(read);
}
END_TEST

static int change(struct meta_image *image, enum meta_scrub_operation operation,
                  struct meta_scrub_entry entry)
{
    struct kb_buf body = {0};
    meta_scrub_change_pack(&(struct meta_scrub_change){.operation = operation, .entry = entry},
                           &body);
    int r = meta_scrub_apply(image, kb_view_of(body.data, body.size));
    kb_buf_release(&body);
    return r;
}

START_TEST(findings__mark_their_backups_also_in_a_snapshot)
{
    struct meta_image *image = meta_image_new();
    struct meta_image *read = NULL;
    struct kb_buf bytes = {0};
    struct meta_scrub_entry f = {.name = "a.object", .first_backup = 3, .last_backup = 3};
    for (uint64_t sequence = 1; sequence <= 3; sequence++)
        advance(image, sequence, META_BACKUP_DONE);
    ck_assert_int_eq(change(image, META_SCRUB_ADD, (struct meta_scrub_entry){.start_offset = 1}),
                     -KB_ECORRUPT);
    ck_assert_int_eq(change(image, META_SCRUB_UPDATE, f), 0);
    ck_assert_uint_eq(meta_backup_damage(image, 3), 0);
    ck_assert_int_eq(change(image, META_SCRUB_ADD, f), 0);
    ck_assert(!meta_findings_are_compared(image));
    f.first_backup = f.last_backup = 2;
    f.compared_backup = 3;
    ck_assert_int_eq(change(image, META_SCRUB_UPDATE, f), 0);
    struct meta_image *clone = meta_image_clone(image);
    ck_assert_int_eq(change(image, META_SCRUB_REMOVE, f), 0);
    ck_assert_uint_eq(meta_backup_last_done(image, true)->sequence, 3);
    meta_snapshot_write(clone, &bytes);
    ck_assert_int_eq(meta_snapshot_read(kb_view_of(bytes.data, bytes.size), &read), 0);
    ck_assert(meta_findings_are_compared(read));
    ck_assert_uint_eq(meta_backup_last_done(read, true)->sequence, 1);
    meta_backups_recover(read);
    ck_assert_uint_eq(meta_backup_damage(read, 2), 0);
    kb_buf_release(&bytes);
    (void)meta_image_free(image);
    (void)meta_image_free(clone);
    (void)meta_image_free(read);
}
END_TEST

START_TEST(names__are_parsed_exactly)
{
    static const char *const bad_ids[] = {"", "-1", "1 ", "ab-1", "00000000000000ab-", "1/../2"};
    struct meta_backup_id id;
    struct meta_backup_key key;
    ck_assert_int_eq(meta_backup_id_parse("00000000000000ab-12", 5, &id), 0);
    ck_assert(id.bootstrap_id == 0xab && id.sequence == 12);
    ck_assert_int_eq(meta_backup_id_parse("12", 5, &id), 0);
    ck_assert(id.bootstrap_id == 5 && id.sequence == 12);
    for (size_t i = 0; i < sizeof(bad_ids) / sizeof(bad_ids[0]); i++)
        ck_assert_int_eq(meta_backup_id_parse(bad_ids[i], 5, &id), -KB_EINVAL);
    ck_assert_int_eq(
        meta_backup_key_parse("00000000000000ab/catalog/00000000000000000012-0000000000000007.pins",
                              &key),
        0);
    ck_assert(key.id.sequence == 12 && key.attempt == 7 && key.file == META_BACKUP_PINS);
    ck_assert_int_eq(meta_backup_key_parse("00000000000000ab/catalog/12.summary", &key),
                     -KB_EINVAL);
}
END_TEST

UNIT_MAIN("backup", replay__accepts_only_legal_moves_and_keeps_the_last_failure,
          snapshot__keeps_the_sequence_number_of_a_removed_backup,
          findings__mark_their_backups_also_in_a_snapshot, names__are_parsed_exactly)
