/* Text for people: the order of names, error messages and rows of help pages. */
#include <stdarg.h>
#include <stdlib.h>

#include "broker/admin/util/util.h"
#include "proto/base/scoped.h"

enum { NAME_WIDTH = 34 };

int cli_partition_compare(struct kw_str topic_a, int32_t index_a, struct kw_str topic_b,
                          int32_t index_b)
{
    int r = kw_str_compare(topic_a, topic_b);
    return r != 0 ? r : (index_a > index_b) - (index_a < index_b);
}

__attribute__((format(printf, 3, 0))) static void print_line(FILE *out, const char *prefix,
                                                             const char *format, va_list list)
{
    KB_SCOPED_BUF line = {0};
    char *text = NULL;
    if (vasprintf(&text, format, list) < 0)
        abort();
    kb_buf_append_str(&line, prefix);
    kw_escape_controls(kw_str_of(text), &line);
    kb_buf_append_str(&line, "\n");
    (void)fwrite(line.data, 1, line.size, out);
    free(text);
}

void cli_error(const char *format, ...)
{
    va_list list;
    va_start(list, format);
    print_line(stderr, "kvorum: ", format, list);
    va_end(list);
}

void cli_say(const struct cli_args *args, const char *format, ...)
{
    va_list list;
    va_start(list, format);
    print_line(args->out, "", format, list);
    va_end(list);
}

int cli_would(const struct cli_args *args, json_t *report, const char *format, ...)
{
    char *text = NULL;
    va_list list;
    va_start(list, format);
    if (vasprintf(&text, format, list) < 0)
        abort();
    va_end(list);
    if (args->json) {
        json_t *o = json_pack("{s:s, s:o}", "status", "planned", "action", cli_text_json(text));
        (void)json_object_update(o, report);
        cli_json_print(args, o);
    } else {
        cli_say(args, "would %s", text);
    }
    json_decref(report);
    free(text);
    return CLI_OK;
}

/* Puts a backslash before each of the special characters. */
static void print_quoted(FILE *out, const char *text, const char *special)
{
    for (; *text != '\0'; text++)
        (void)fprintf(out, "%s%c", strchr(special, *text) != NULL ? "\\" : "", *text);
}

void cli_help_row(FILE *out, bool markdown, const char *name, const char *doc)
{
    int width = 0;
    if (markdown) {
        (void)fputs("| `", out);
        print_quoted(out, name + strspn(name, " "), "|");
        (void)fputs("` | ", out);
        print_quoted(out, doc, "|\\<*");
        (void)fputs(" |\n", out);
        return;
    }
    for (const char *at = name; *at != '\0'; at++)
        width += (*at & 0xc0) != 0x80;
    if (width > NAME_WIDTH)
        (void)fprintf(out, "  %s\n  %*s %s\n", name, NAME_WIDTH, "", doc);
    else
        (void)fprintf(out, "  %s%*s %s\n", name, NAME_WIDTH - width, "", doc);
}

void cli_print(FILE *out, const char *format, ...)
{
    KB_SCOPED_BUF text = {0};
    va_list list;
    va_start(list, format);
    kw_escape_arguments(&text, format, list);
    va_end(list);
    if (text.size > 0)
        (void)fwrite(text.data, 1, text.size, out);
}
