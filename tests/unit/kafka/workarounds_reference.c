/* Generates the table of deploy/docs/client-workarounds.md, and checks that each row's test exists.
 *
 *   workarounds_reference FILE [--rewrite]     from the root of the source tree */
#include "proto/base/assert.h"
#include "proto/base/mem.h"
#include "proto/kafka/workarounds.h"
#include "tests/unit/generated_page.h"

static const char marker[] = "<!-- The rest is generated from proto/kafka/workarounds.c by: "
                             "build/tests/unit/kafka/workarounds_reference "
                             "deploy/docs/client-workarounds.md --rewrite -->\n";

static void put_test(struct kb_buf *page, const char *test)
{
    const char *colon = strchr(test, ':');
    KB_ASSERT(colon != NULL);
    char *path = kb_strndup(test, (size_t)(colon - test));
    struct kb_buf source = {0};
    generated_page_read(path, &source);
    bool exists = strstr((const char *)source.data, colon + 1) != NULL;
    if (!exists)
        (void)fprintf(stderr, "There is no test %s\n", test);
    KB_ASSERT(exists);
    kb_buf_printf(page, "[`%s`](../../%s)", strrchr(path, '/') + 1, path);
    kb_buf_release(&source);
    (void)kb_free(path);
}

static void generate(struct kb_buf *page)
{
    kb_buf_append_str(page, "\n| Client | Symptom | What Kvorum does | Class | Test |\n"
                            "|---|---|---|---|---|\n");
    for (int i = 0; i < KW_WORKAROUND_COUNT; i++) {
        const struct kw_workaround_row *row = kw_workaround_row((enum kw_workaround)i);
        kb_buf_printf(page, "| %s | %s | %s | %s", row->affected, row->symptom, row->remedy,
                      row->client == KW_CLIENT_UNKNOWN ? "any" : kw_client_class_name(row->client));
        if (row->version_below != 0)
            kb_buf_printf(page, ", in versions below %d", row->version_below);
        kb_buf_append_str(page, " | ");
        put_test(page, row->test);
        kb_buf_append_str(page, " |\n");
    }
}

int main(int argc, char **argv)
{
    return generated_page_main(argc, argv, marker, generate);
}
