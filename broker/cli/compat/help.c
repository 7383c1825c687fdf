/* Help pages and the reference, from the tables of flags and properties. */
#include "broker/cli/compat/private.h"
#include "proto/base/scoped.h"

static void print_flag(const struct compat_flag *f, bool markdown, FILE *out)
{
    KB_SCOPED_BUF name = {0};
    for (size_t i = 0; i < COMPAT_NAMES_MAX && f->names[i] != NULL; i++) {
        const char *dashes = f->names[i][1] == '\0' ? "-" : "--";
        kb_buf_printf(&name, "%s%s%s", i > 0 ? ", " : "", f->kind == COMPAT_VERB ? "" : dashes,
                      f->names[i]);
    }
    if (f->value != NULL)
        kb_buf_printf(&name, f->kind == COMPAT_OPTIONAL ? " [%s]" : " %s", f->value);
    kb_buf_append(&name, "", 1);
    cli_help_row(out, markdown, (const char *)name.data, f->doc);
}

static void print_properties(const struct compat_property *p, bool markdown, FILE *out)
{
    for (; p->key != NULL; p++) {
        char *name = kb_asprintf("%s=%s", p->key, p->values);
        cli_help_row(out, markdown, name, p->doc);
        (void)kb_free(name);
    }
}

void compat_print_help(const struct compat_tool *tool, FILE *out)
{
    const struct compat_flag *f = NULL;
    (void)fprintf(out,
                  "usage: %s FLAG…\n%s\nThis is Kvorum's front end. It supports these flags:\n\n",
                  tool->name, tool->doc);
    for (size_t i = 0; (f = compat_flag_at(tool, i)) != NULL; i++)
        print_flag(f, false, out);
    if (tool->format != NULL) {
        (void)fprintf(out, "\nProperties for --%s:\n", tool->format_flag);
        print_properties(tool->format, false, out);
    }
    (void)fputs("\nClient properties:\n", out);
    print_properties(compat_client_properties, false, out);
}

static void print_flag_table(const struct compat_flag *f, FILE *out)
{
    if (f->names[0] != NULL)
        (void)fputs("\n| Flag | Meaning |\n|---|---|\n", out);
    for (; f->names[0] != NULL; f++)
        print_flag(f, true, out);
}

void compat_print_reference(FILE *out)
{
    (void)fputs("### Flags and client properties of every front end\n", out);
    print_flag_table(compat_common_flags, out);
    (void)fputs("\n| Client property | Meaning |\n|---|---|\n", out);
    print_properties(compat_client_properties, true, out);
    for (const struct compat_tool *const *t = compat_tools; *t != NULL; t++) {
        (void)fprintf(out, "\n### %s\n\n%s\n", (*t)->name, (*t)->doc);
        print_flag_table((*t)->flags, out);
        if ((*t)->format == NULL)
            continue;
        (void)fprintf(out, "\n| Property for `--%s` | Meaning |\n|---|---|\n", (*t)->format_flag);
        print_properties((*t)->format, true, out);
    }
}
