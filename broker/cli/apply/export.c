/* kvorum export. */
#include "broker/cli/apply/apply.h"
#include "broker/cli/apply/file.h"
#include "broker/cli/apply/private.h"
#include "broker/cli/cmd/access/acl_requests.h"
#include "proto/base/scoped.h"

/* 0 after an error. */
static unsigned kinds_of(const struct cli_args *args)
{
    unsigned kinds = 0;
    for (size_t i = 0; i < args->operands_count; i++) {
        size_t kind = 0;
        while (kind < APPLY_PRINCIPALS && strcmp(apply_sections[kind], args->operands[i]) != 0)
            kind++;
        if (kind == APPLY_PRINCIPALS) {
            cli_error(
                "\"%s\" is not topics, users, quotas or acls. The file goes to standard output",
                args->operands[i]);
            return 0;
        }
        kinds |= 1U << kind;
    }
    return kinds != 0 ? kinds : (1U << APPLY_PRINCIPALS) - 1;
}

static int print(const struct cli_args *args, json_t *root)
{
    KB_SCOPED_BUF text = {0};
    bool ok = apply_document_print(root, &text);
    if (!ok)
        cli_error("cannot export: a name or value is not UTF-8");
    else if (args->json)
        cli_json_print(args, json_incref(root));
    else
        (void)fwrite(text.data, 1, text.size, args->out);
    if (fflush(args->out) != 0 || ferror(args->out)) {
        cli_error("cannot write the whole file. Do not apply it");
        ok = false;
    }
    json_decref(root);
    return ok ? CLI_OK : CLI_FAILED;
}

int cli_export(struct cli_client *c, struct kb_arena *arena)
{
    struct apply_state s;
    unsigned kinds = kinds_of(c->args);
    if (kinds == 0)
        return CLI_USAGE;
    apply_state_init(&s);
    int r = apply_load(c, kinds, NULL, &s);
    if (r == CLI_OK && (kinds & 1U << APPLY_TOPICS) != 0 &&
        !cli_acls_hide_nothing(c, arena, KW_ACL_TOPIC))
        cli_error("warning: the file lacks any topics that you may not describe");
    if (r == CLI_OK)
        r = print(c->args, apply_file_json(&s, kinds));
    apply_state_release(&s);
    return r;
}
