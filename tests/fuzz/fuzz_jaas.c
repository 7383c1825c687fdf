/* Any bytes as a JAAS file, as sasl.jaas.config and as KAFKA_OPTS. What parses is unchanged by
 * writing it out and parsing it again. */
#include "proto/base/assert.h"
#include "proto/sasl/jaas.h"
#include "proto/sasl/text.h"
#include "tests/fuzz/input.h"

static void write_quoted(const char *text, const char *after, struct kb_buf *to)
{
    kb_buf_append_str(to, "\"");
    for (; *text != '\0'; text++) {
        if (strchr("\"\\\r\n", *text) != NULL)
            kb_buf_printf(to, "\\%03o", (unsigned)*text);
        else
            kb_buf_append(to, text, 1);
    }
    kb_buf_append_str(to, "\"");
    kb_buf_append_str(to, after);
}

static struct kb_buf rewritten(enum ks_jaas_form form, struct kb_view text)
{
    struct ks_jaas jaas;
    struct kb_buf out = {0};
    if (!ks_jaas_parse(form, text, &jaas))
        KB_ASSERT(jaas.error != NULL && jaas.entries == NULL && jaas.line >= 1);
    for (const struct ks_jaas_entry *e = jaas.entries; e != NULL; e = e->next) {
        write_quoted(e->module, " required ", &out);
        for (const struct ks_jaas_option *o = e->options; o != NULL; o = o->next) {
            write_quoted(o->name, "=", &out);
            write_quoted(o->value, " ", &out);
        }
        kb_buf_append_str(&out, ";");
    }
    ks_jaas_release(&jaas);
    return out;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size > KS_JAAS_BYTES_MAX / 8)
        return 0;
    for (enum ks_jaas_form form = KS_JAAS_INLINE; form <= KS_JAAS_FILE; form++) {
        struct kb_buf once = rewritten(form, kb_view_of(data, size));
        struct kb_buf twice = rewritten(KS_JAAS_INLINE, ks_view(&once));
        KB_ASSERT(kb_view_equal(ks_view(&once), ks_view(&twice)));
        kb_buf_release(&once);
        kb_buf_release(&twice);
    }
    char *options = kb_strndup((const char *)data, size);
    (void)kb_free(ks_jaas_path(options));
    (void)kb_free(options);
    return 0;
}
