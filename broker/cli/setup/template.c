#include "broker/cli/setup/template.h"

#include <string.h>

#include "proto/base/assert.h"
#include "proto/base/mem.h"

void setup_template_render(const char *name, const json_t *values, struct kb_buf *to)
{
    const struct setup_template *t = setup_templates;
    while (t->name != NULL && strcmp(t->name, name) != 0)
        t++;
    KB_ASSERT(t->name != NULL);
    for (const char *at = (const char *)t->text; *at != '\0';) {
        size_t size = *at == '@' ? strspn(at + 1, "ABCDEFGHIJKLMNOPQRSTUVWXYZ_") : 0;
        if (size == 0 || at[size + 1] != '@') {
            kb_buf_append(to, at++, 1);
            continue;
        }
        char *key = kb_strndup(at + 1, size);
        const char *value = json_string_value(json_object_get(values, key));
        KB_ASSERT(value != NULL);
        kb_buf_append_str(to, value);
        (void)kb_free(key);
        at += size + 2;
    }
}
