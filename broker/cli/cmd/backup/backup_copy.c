/* kvorum backup copy. This process does the work, so the brokers never have the destination's
 * credentials. */
#include "broker/cli/cmd/backup/backup.h"
#include "broker/admin/util/local.h"
#include "proto/base/scoped.h"

static const char *text_of(const json_t *report, const char *key)
{
    return cli_backup_str(json_string_value(json_object_get(report, key)));
}

static uint64_t number_of(const json_t *report, const char *key)
{
    return (uint64_t)json_integer_value(json_object_get(report, key));
}

/* arg is NULL with --quiet. */
static void on_progress(void *arg, const json_t *report)
{
    KB_SCOPED_BUF line = {0};
    if (arg == NULL)
        return;
    if (json_is_string(json_object_get(report, "backup")))
        kb_buf_printf(&line, "copying backup %s: %s of %s", text_of(report, "backup"),
                      CLI_BYTES_TEXT(number_of(report, "done_bytes")),
                      CLI_BYTES_TEXT(number_of(report, "data_bytes")));
    else
        kb_buf_append_str(&line, "listing the backups");
    if (json_object_get(report, "obstacle") != NULL) {
        kb_buf_append_str(&line, "; retrying: ");
        kw_escape_controls(kw_str_of(text_of(report, "obstacle")), &line);
    }
    cli_progress_draw(arg, &line);
}

static int conclude(const struct cli_args *args, json_t *report)
{
    const char *status = text_of(report, "status");
    const json_t *warnings = json_object_get(report, "warnings");
    for (size_t i = 0; i < json_array_size(warnings); i++)
        cli_error("warning: %s", json_string_value(json_array_get(warnings, i)));
    if (strcmp(status, "planned") == 0)
        return cli_would(args, json_incref(report), "copy what %s lacks of backup %s (%s)",
                         text_of(report, "to"), text_of(report, "backup"),
                         CLI_BYTES_TEXT(number_of(report, "data_bytes")));
    if (args->json)
        cli_json_print(args, json_incref(report));
    if (strcmp(status, "incomplete") == 0) {
        cli_error("the backup is incomplete, and so is its copy. See: %s",
                  KW_COMMAND("kvorum backup ls %s", text_of(report, "backup")));
        return CLI_FAILED;
    }
    if (strcmp(status, "copied") != 0) {
        cli_error("cannot copy the backup: %s", text_of(report, "error"));
        return strcmp(status, "invalid") == 0     ? CLI_USAGE
               : strcmp(status, "not_found") == 0 ? CLI_NOT_FOUND
                                                  : CLI_FAILED;
    }
    if (!args->json)
        cli_say(
            args,
            "Backup %s is complete in %s. Objects: %" PRIu64 " copied and verified (%s), %" PRIu64
            " already there.",
            text_of(report, "backup"), text_of(report, "to"), number_of(report, "copied_objects"),
            CLI_BYTES_TEXT(number_of(report, "copied_bytes")), number_of(report, "reused_objects"));
    if (!args->json && number_of(report, "unread_objects") > 0)
        cli_say(args, "Of those, %" PRIu64 " were checked only by their size. --full reads them.",
                number_of(report, "unread_objects"));
    return CLI_OK;
}

int cli_backup_copy(const struct cli_args *args)
{
    const struct cli_backup_options *o = &args->backup;
    struct cli_progress line = {.drawn_ms = cli_now_ms()};
    if (o->latest == (args->operands_count > 0) || o->to == NULL) {
        cli_error("give --to, and either a backup's id or --latest");
        return CLI_USAGE;
    }
    json_t *request = json_pack("{s:s?, s:s, s:s?, s:s?, s:b, s:b}", "from", o->from, "to", o->to,
                                "backup", o->latest ? NULL : args->operands[0], "folder", o->folder,
                                "full", o->full, "dry_run", args->dry_run);
    if (request == NULL) {
        cli_error("an argument is not valid UTF-8");
        return CLI_USAGE;
    }
    json_auto_t *report = cli_local_copy(request, on_progress, args->quiet ? NULL : &line);
    cli_progress_end(&line);
    int r = conclude(args, report);
    json_decref(request);
    return r;
}
