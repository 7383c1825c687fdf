/* The core alone, with one extension of the test's own. */
#include <signal.h>

#include "coordinator/metadata/extension.h"
#include "tests/unit/metadata/toy.h"
#include "tests/unit/unit.h"

static struct meta_extension extension;
const struct meta_extension *const meta_extensions[] = {&extension, NULL};

static int apply_bucket_id(int (*hook)(const struct meta_replay *r))
{
    struct meta_image *image = meta_image_new();
    Kc__Record record = KC__RECORD__INIT;
    record.kind_case = KC__RECORD__KIND_BUCKET_ID;
    record.bucket_id = 7;
    extension.apply = hook;
    int result = meta_image_apply_unpacked(image, 1, &record, false, NULL);
    (void)meta_image_free(image);
    return result;
}

static int accept_record(const struct meta_replay *r)
{
    ck_assert_uint_eq(r->record->bucket_id, 7);
    return 0;
}

static int add_partition(const struct meta_replay *r)
{
    r->image->partitions_count++;
    return 0;
}

START_TEST(a_record_needs_its_feature)
{
    ck_assert_int_eq(apply_bucket_id(NULL), -KB_EUNSUPPORTED);
    ck_assert_int_eq(apply_bucket_id(accept_record), 0);
}
END_TEST

START_TEST(a_hook_must_not_change_the_core)
{
    (void)apply_bucket_id(add_partition);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("extension");
    tcase_add_test(unit_case(suite, a_record_needs_its_feature, 60), a_record_needs_its_feature);
    tcase_add_test_raise_signal(unit_case(suite, a_hook_must_not_change_the_core, 60),
                                a_hook_must_not_change_the_core, SIGABRT);
    return unit_run(suite);
}
