#include "broker/cli/setup/findings.h"

#include <stdlib.h>

static const struct {
    const char *name, *shown;
    enum cli_color color;
} results[SETUP_RESULTS] = {[SETUP_OK] = {"ok", "ok", CLI_GREEN},
                            [SETUP_WARNING] = {"warning", "warning", CLI_YELLOW},
                            [SETUP_FAILED] = {"failed", "FAILED", CLI_RED},
                            [SETUP_UNKNOWN] = {"unknown", "unknown", CLI_PLAIN}};

void setup_finding_add(json_t *findings, const char *check, enum setup_result result,
                       const char *remedy, const char *format, ...)
{
    char *text = NULL;
    va_list list;
    va_start(list, format);
    if (vasprintf(&text, format, list) < 0)
        abort();
    va_end(list);
    (void)cli_row_add(findings, "{s:o, s:s, s:o, s:o}", "check", cli_text_json(check), "result",
                      results[result].name, "finding", cli_text_json(text), "remedy",
                      cli_text_json(result != SETUP_OK ? remedy : NULL));
    free(text);
}

static bool has_result(const json_t *finding, enum setup_result result)
{
    return strcmp(cli_json_text(finding, "result"), results[result].name) == 0;
}

size_t setup_findings_count(const json_t *findings, enum setup_result result)
{
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(findings); i++)
        count += has_result(json_array_get(findings, i), result);
    return count;
}

static void print_all(const struct cli_args *args, const json_t *findings, enum setup_result result,
                      int width)
{
    enum { RESULT_WIDTH = 9 };
    for (size_t i = 0; i < json_array_size(findings); i++) {
        const json_t *f = json_array_get(findings, i);
        if (!has_result(f, result))
            continue;
        cli_print_colored(args, results[result].color, results[result].shown);
        cli_say(args, "%*s%-*s  %s", RESULT_WIDTH - (int)strlen(results[result].shown), "", width,
                cli_json_text(f, "check"), cli_json_text(f, "finding"));
        if (*cli_json_text(f, "remedy") != '\0')
            cli_say(args, "%*s  %s", RESULT_WIDTH + width, "", cli_json_text(f, "remedy"));
    }
}

/* The failures come last, so that they stay on the screen. */
void setup_findings_print(const struct cli_args *args, json_t *findings)
{
    static const enum setup_result order[] = {SETUP_OK, SETUP_UNKNOWN, SETUP_WARNING, SETUP_FAILED};
    json_auto_t *counts = json_object();
    int width = 0;
    for (size_t i = 0; i < json_array_size(findings); i++) {
        int size = (int)strlen(cli_json_text(json_array_get(findings, i), "check"));
        width = size > width ? size : width;
    }
    for (size_t i = 0; i < SETUP_RESULTS; i++) {
        (void)json_object_set_new(
            counts, results[order[i]].name,
            json_integer((json_int_t)setup_findings_count(findings, order[i])));
        if (!args->json)
            print_all(args, findings, order[i], width);
    }
    if (args->json)
        cli_json_print(args, json_pack("{s:O, s:O}", "counts", counts, "checks", findings));
    else
        cli_print(args->out, "\n%lld failed, %lld warning%s, %lld unknown, %lld ok\n",
                  cli_json_number(counts, "failed"), cli_json_number(counts, "warning"),
                  CLI_PLURAL(cli_json_number(counts, "warning")),
                  cli_json_number(counts, "unknown"), cli_json_number(counts, "ok"));
}
