/* A file is refused with a line number, or a cluster that matches it exports an equivalent one. */
#include "broker/cli/apply/file.h"
#include "broker/cli/apply/plan.h"
#include "proto/base/assert.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_export(struct apply_state *wanted)
{
    struct apply_plan plan;
    struct apply_error error;
    struct kb_buf text = {0};
    json_t *root = apply_file_json(wanted, ~0U);
    apply_plan_init(&plan, wanted);
    bool ok = apply_document_print(root, &text) &&
              apply_file_parse(kb_view_of(text.data, text.size), &plan.present, &error) &&
              apply_files_finish(&plan.present, &error);
    plan.prunes = true;
    KB_ASSERT(ok);
    apply_plan_compare(&plan);
    KB_ASSERT(plan.drift ==
              plan.steps[APPLY_DELETE_TOPIC].count + plan.steps[APPLY_DELETE_USER].count);
    apply_plan_release(&plan);
    kb_buf_release(&text);
    json_decref(root);
}

static void check_empty_cluster(const struct apply_state *wanted)
{
    struct apply_plan plan;
    size_t needed = 0;
    for (size_t i = 0; i < wanted->lists[APPLY_ACLS].count; i++)
        needed += !wanted->lists[APPLY_ACLS].items[i].optional;
    apply_plan_init(&plan, wanted);
    apply_plan_compare(&plan);
    KB_ASSERT(plan.steps[APPLY_ADD_ALLOW].count + plan.steps[APPLY_ADD_DENY].count == needed);
    (void)apply_plan_lockout(&plan, &(struct apply_caller){.host = "10.0.0.1", .open = true});
    apply_plan_release(&plan);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct apply_state wanted;
    struct apply_error error = {0};
    apply_state_init(&wanted);
    if (apply_file_parse(kb_view_of(data, size), &wanted, &error) &&
        apply_files_finish(&wanted, &error)) {
        check_export(&wanted);
        check_empty_cluster(&wanted);
    } else {
        KB_ASSERT(error.line > 0);
    }
    apply_state_release(&wanted);
    return 0;
}
