#include "broker/cli/cmd/registry/schema.h"
#include "broker/cli/table/table.h"

static CLI_OPTION(opt_deleted, 0, "deleted", NULL, CLI_SWITCH, schema.deleted,
                  "include soft-deleted versions");
static CLI_OPTION(opt_version, 0, "version", "N", CLI_NUMBER, schema.version,
                  "this version instead of the latest", 1, INT32_MAX);
static CLI_OPTION(opt_id, 0, "id", "N", CLI_NUMBER, schema.id,
                  "the schema with this id, instead of a subject", 1, INT32_MAX);
static CLI_OPTION(opt_type, 0, "type", "TYPE", CLI_TEXT, schema.type,
                  "avro, protobuf or json; by default from the file");
static CLI_OPTION(opt_reference, 0, "reference", "NAME=SUBJECT[:N]", CLI_CONFIGS, configs,
                  "the version behind a type, import or $ref; may be repeated");
static CLI_OPTION(opt_normalize, 0, "normalize", NULL, CLI_SWITCH, schema.normalize,
                  "store it sorted, where order has no meaning");
static CLI_OPTION(opt_permanent, 0, "permanent", NULL, CLI_SWITCH, schema.permanent,
                  "erase soft-deleted versions");
static CLI_OPTION(opt_compatibility, 0, "compatibility", "LEVEL", CLI_TEXT, schema.compatibility,
                  "set the level, or remove it with \"default\"");
static CLI_OPTION(opt_mode, 0, "mode", "MODE", CLI_TEXT, schema.mode,
                  "readwrite, readonly, import or default");

static const struct cli_command commands[] = {
    {.noun = "schema",
     .verb = "ls",
     .alias = "list",
     .with_client = cli_schema_ls,
     .options = {&opt_deleted},
     .operands = {"[SUBJECT]", 0, 1},
     .summary = "list the schema registry's subjects, or the versions of one",
     .description = "Without a subject, it shows the latest version of each.",
     .examples = {"kvorum schema ls", "kvorum schema ls orders-value --deleted"}},
    {.noun = "schema",
     .verb = "get",
     .with_client = cli_schema_get,
     .options = {&opt_version, &opt_id, &opt_deleted},
     .operands = {"[SUBJECT]", 0, 1},
     .summary = "print a schema",
     .description = "With -o json, it also shows the id and the references.",
     .examples = {"kvorum schema get orders-value", "kvorum schema get --id 7"}},
    {.noun = "schema",
     .verb = "add",
     .with_client = cli_schema_add,
     .options = {&opt_type, &opt_reference, &opt_normalize, &cli_opt_dry_run},
     .operands = {"SUBJECT FILE", 2, 2},
     .summary = "register a schema as a subject's next version",
     .description = "It refuses an incompatible schema, and changes nothing if the subject has "
                    "this one. The file - is standard input.",
     .examples = {"kvorum schema add orders-value order.avsc",
                  "kvorum schema add carts-value cart.proto --reference money.proto=money:1"}},
    {.noun = "schema",
     .verb = "check",
     .with_client = cli_schema_check,
     .options = {&opt_type, &opt_reference, &opt_version},
     .operands = {"SUBJECT FILE", 2, 2},
     .summary = "test a schema against a subject's compatibility level",
     .description = "It exits with 10 if the schema is incompatible, and with 2 if it is invalid.",
     .examples = {"kvorum schema check orders-value order.avsc"},
     .option_docs = {{&opt_version, "compare it only with this version"}}},
    {.noun = "schema",
     .verb = "verify",
     .with_client = cli_schema_verify,
     .summary = "list the stored schemas and settings that may not work",
     .description = "Run it before you take over from another registry. It changes nothing, and "
                    "exits with 10 if it finds a problem.",
     .examples = {"kvorum schema verify"}},
    {.noun = "schema",
     .verb = "rm",
     .alias = "delete",
     .with_client = cli_schema_rm,
     .options = {&opt_version, &opt_permanent, &cli_opt_dry_run, &cli_opt_yes},
     .operands = {"SUBJECT", 1, 1},
     .summary = "delete a subject or one version",
     .description = "The deletion is soft: consumers still find the schema by its id, until you "
                    "repeat the command with --permanent.",
     .examples = {"kvorum schema rm orders-value --version 1"},
     .option_docs = {{&opt_version, "only this version"}}},
    {.noun = "schema",
     .verb = "config",
     .with_client = cli_schema_config,
     .options = {&opt_compatibility, &opt_mode, &cli_opt_force, &cli_opt_dry_run},
     .operands = {"[SUBJECT]", 0, 1},
     .summary = "show or set the compatibility level and the mode",
     .description = "Without a subject, these are the global settings. The levels are none, "
                    "backward, forward and full, and the last three with _transitive.",
     .examples = {"kvorum schema config orders-value --compatibility full_transitive"},
     .option_docs = {{&cli_opt_force, "allow the mode import although there are schemas"}}},
};

const struct cli_section cli_section_schemas = {"Schemas", commands,
                                                sizeof(commands) / sizeof(commands[0])};
