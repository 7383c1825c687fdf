#include "broker/cli/apply/apply.h"
#include "broker/cli/cmd/access/client.h"
#include "broker/cli/cmd/cmd.h"
#include "broker/cli/cmd/profile.h"
#include "broker/cli/table/table.h"
#include "proto/sasl/scram.h"

static CLI_OPTION(opt_save_password, 0, "save-password", NULL, CLI_SWITCH, access.save_password,
                  "store the password, read from the terminal or stdin");
static CLI_OPTION(opt_none, 0, "none", NULL, CLI_SWITCH, access.none, "have no current profile");
static CLI_OPTION(opt_role, 0, "role", "NAME", CLI_TOPICS, topics,
                  "a role in the client's token; may be repeated");
static CLI_OPTION(opt_client_host, 0, "host", "ADDRESS", CLI_TEXT, access.client_host,
                  "the client's IP address; in an ACL also a subnet such as 10.0.0.0/8");
static CLI_OPTION(opt_keep_open, 0, "keep-open", NULL, CLI_SWITCH, access.keep_open,
                  "skip resources that are open to everyone because they have no ACLs");
static CLI_OPTION(opt_exact, 0, "exact", NULL, CLI_SWITCH, access.exact,
                  "a * that ends a longer name is part of it, and does not make it a prefix");
static CLI_OPTION(opt_iterations, 0, "iterations", "4096..16384", CLI_NUMBER, access.iterations,
                  "rounds of password hashing (default 4096)", KS_ITERATIONS_MIN,
                  KS_ITERATIONS_MAX);
static CLI_OPTION(opt_check, 0, "check", NULL, CLI_SWITCH, check,
                  "only compare; exit with 10 if the cluster differs");
static CLI_OPTION(opt_prune, 0, "prune", NULL, CLI_SWITCH, access.prune,
                  "also remove the unlisted ACLs on the files' topics and resources");
static CLI_OPTION(opt_disconnect, 0, "disconnect", NULL, CLI_SWITCH, access.disconnect,
                  "also close the user's open connections");
static CLI_OPTION(opt_by, 0, "by", "LIST", CLI_TEXT, access.by,
                  "what gets a row: user, client, ip, software or topic (default user,client)");
static CLI_OPTION(opt_rows, 'n', "count", "N", CLI_NUMBER, count, "show only the N busiest", 1,
                  INT32_MAX);

static const struct cli_command commands[] = {
    {.noun = "profile",
     .verb = "create",
     .run = cli_profile_create,
     .offline = true,
     .options = {&cli_opt_bootstrap, &opt_save_password, &cli_opt_force, &cli_opt_dry_run},
     .operands = {"NAME", 1, 1},
     .summary = "save connection options under a name",
     .description =
         "Commands use the profile with --profile, with KVORUM_PROFILE, or after kvorum profile "
         "use. It holds the paths of files, not their contents. The cluster is not contacted.",
     .examples = {"kvorum profile create dev -b localhost:9092",
                  "kvorum profile create prod -b broker-1:9092 --tls-ca ca.pem --user alice "
                  "--save-password"},
     .option_docs = {{&cli_opt_bootstrap, "brokers to connect to (required)"},
                     {&cli_opt_force, "replace a profile of this name"}}},
    {.noun = "profile",
     .verb = "ls",
     .alias = "list",
     .run = cli_profile_ls,
     .offline = true,
     .summary = "list connection profiles",
     .description = "It shows each profile's options and which is current, but never a password.",
     .examples = {"kvorum profile ls"}},
    {.noun = "profile",
     .verb = "use",
     .run = cli_profile_use,
     .offline = true,
     .options = {&opt_none, &cli_opt_dry_run},
     .operands = {"[NAME]", 0, 1},
     .summary = "choose the current profile",
     .description =
         "It takes the place of localhost:9092 in all your shells and scripts. A command with -b, "
         "--command-config, --local or a connection variable does not use it.",
     .examples = {"kvorum profile use prod", "kvorum profile use --none"}},
    {.noun = "profile",
     .verb = "rm",
     .alias = "delete",
     .run = cli_profile_rm,
     .offline = true,
     .options = {&cli_opt_dry_run},
     .operands = {"NAME", 1, 1},
     .summary = "remove a connection profile",
     .description = "The files that it names stay.",
     .examples = {"kvorum profile rm dev"}},
    {.noun = "user",
     .verb = "ls",
     .alias = "list",
     .run = cli_user_ls,
     .operands = {"[USER…]", 0, CLI_OPERANDS_MAX},
     .summary = "list SCRAM users",
     .description = "It shows each user's mechanisms and iterations.",
     .examples = {"kvorum user ls"}},
    {.noun = "user",
     .verb = "set",
     .alias = "add",
     .run = cli_user_set,
     .options = {&opt_iterations, &cli_opt_dry_run},
     .operands = {"USER", 1, 1},
     .summary = "create a SCRAM user or change its password, read from stdin",
     .description =
         "On a terminal, it asks for the password. It sets both SCRAM-SHA-256 and SCRAM-SHA-512.",
     .examples = {"kvorum user set alice", "kvorum user set app < app-password"}},
    {.noun = "user",
     .verb = "rm",
     .alias = "delete",
     .run = cli_user_rm,
     .options = {&cli_opt_yes, &opt_disconnect, &cli_opt_dry_run},
     .operands = {"USER", 1, 1},
     .summary = "delete a SCRAM user",
     .description =
         "The user can no longer log in. Without --disconnect, open connections last until "
         "connections.max.reauth.ms, and the user's ACLs and quotas stay.",
     .examples = {"kvorum user rm alice --disconnect"}},
    {.noun = "acl",
     .verb = "ls",
     .alias = "list",
     .with_client = cli_acl_ls,
     .options = {&opt_client_host},
     .operands = {"[PRINCIPAL] [OPERATIONS] [RESOURCE]", 0, 4},
     .summary = "list ACLs, or those that cover a resource",
     .description = "The operands narrow the list and may come in any order.",
     .examples = {"kvorum acl ls", "kvorum acl ls topic:orders"}},
    {.noun = "acl",
     .verb = "allow",
     .with_client = cli_acl_allow,
     .options = {&opt_exact, &opt_client_host, &opt_keep_open, &cli_opt_yes, &cli_opt_dry_run},
     .operands = {"PRINCIPAL OPERATIONS RESOURCE…", 3, CLI_OPERANDS_MAX},
     .summary = "add ACLs that allow operations",
     .description =
         "The operations are read, write, create, delete, alter, describe, describe-configs, "
         "alter-configs and all, separated by commas. A resource is topic:NAME, group:NAME, "
         "transactional-id:NAME or cluster. A name that ends with * is a prefix. A principal is "
         "User:NAME, or Role:NAME for a role in OAUTHBEARER tokens.",
     .examples = {"kvorum acl allow User:billing read topic:orders 'group:billing-*'",
                  "kvorum acl allow User:shop write topic:orders --host 10.1.0.0/16"}},
    {.noun = "acl",
     .verb = "deny",
     .with_client = cli_acl_deny,
     .options = {&opt_exact, &opt_client_host, &cli_opt_yes, &cli_opt_dry_run, &cli_opt_force},
     .operands = {"PRINCIPAL OPERATIONS RESOURCE…", 3, CLI_OPERANDS_MAX},
     .summary = "add ACLs that deny operations",
     .description = "A denial overrides every ACL that allows the operation. The operands are "
                    "those of kvorum acl allow.",
     .examples = {"kvorum acl deny 'User:*' all topic:orders --host 10.9.0.0/16"},
     .option_docs = {{&cli_opt_force, "deny a role before the upgrade to 0.6.0 is finalized"}}},
    {.noun = "acl",
     .verb = "rm",
     .alias = "delete",
     .with_client = cli_acl_rm,
     .options = {&opt_exact, &cli_opt_yes, &opt_client_host, &cli_opt_dry_run},
     .operands = {"[allow|deny] [PRINCIPAL] [OPERATIONS] [RESOURCE]", 1, 4},
     .summary = "remove the ACLs that match",
     .description = "It shows the matches and asks.",
     .examples = {"kvorum acl rm User:shop", "kvorum acl rm allow User:billing read topic:orders"}},
    {.noun = "acl",
     .verb = "check",
     .with_client = cli_acl_check,
     .options = {&opt_client_host, &opt_role},
     .operands = {"PRINCIPAL OPERATION RESOURCE", 3, 3},
     .summary = "show which rule allows or denies an operation; exit with 1 if denied",
     .description =
         "A broker evaluates the operation as it would for that client. Nothing is changed.",
     .examples = {"kvorum acl check User:billing read group:billing-eu --host 10.1.2.3"}},
    {.noun = "client",
     .verb = "ls",
     .alias = "list",
     .run = cli_client_ls,
     .options = {&opt_by, &opt_rows},
     .operands = {"[user:NAME] [client:ID] [ip:ADDRESS] [software:NAME] [topic:NAME]", 0, 5},
     .summary = "list clients with their connections and rates, the busiest first",
     .description = "The rates are averages over the last 5 to 10 seconds. The operands narrow the "
                    "list. It exits with 1 if the clients of a node are missing.",
     .examples = {"kvorum client ls", "kvorum client ls topic:orders",
                  "kvorum client ls user:etl --by ip"}},
    {.noun = "client",
     .verb = "disconnect",
     .run = cli_client_disconnect,
     .options = {&cli_opt_yes, &cli_opt_dry_run},
     .operands = {"[user:NAME] [client:ID] [ip:ADDRESS]", 1, 3},
     .summary = "close the connections of a user, a client id or an address",
     .description = "It closes those that match all operands, on every broker. A client connects "
                    "again unless it can no longer log in.",
     .examples = {"kvorum client disconnect user:alice",
                  "kvorum client disconnect client:backfill ip:10.0.0.7"}},
    {.noun = "quota",
     .verb = "ls",
     .alias = "list",
     .with_client = cli_quota_ls,
     .operands = {"[user:NAME] [client:ID] [ip:ADDRESS]", 0, 2},
     .summary = "list client quotas",
     .description = "The name * stands for the default of all users, client ids or addresses.",
     .examples = {"kvorum quota ls", "kvorum quota ls user:etl"}},
    {.noun = "quota",
     .verb = "set",
     .with_client = cli_quota_set,
     .options = {&cli_opt_dry_run},
     .operands = {"[user:NAME] [client:ID] [ip:ADDRESS] QUOTA=LIMIT…", 2, 6},
     .summary = "set quotas for a user, a client id or an address",
     .description = "Each broker applies them separately. The quotas are produce and fetch (bytes "
                    "per second), request (percent of a thread), mutations (partitions per second) "
                    "and, for an address, connections (per second). The name * sets the default.",
     .examples = {"kvorum quota set 'user:*' produce=10M fetch=20M",
                  "kvorum quota set ip:10.0.0.7 connections=200"}},
    {.noun = "quota",
     .verb = "rm",
     .alias = "delete",
     .with_client = cli_quota_rm,
     .options = {&cli_opt_dry_run},
     .operands = {"[user:NAME] [client:ID] [ip:ADDRESS] [QUOTA…]", 1, 6},
     .summary = "remove quotas of a user, a client id or an address",
     .description = "Without the name of a quota, it removes all of them.",
     .examples = {"kvorum quota rm user:etl client:backfill", "kvorum quota rm 'user:*' fetch"}},
    {.noun = "export",
     .with_client = cli_export,
     .operands = {"[topics] [users] [quotas] [acls]", 0, 4},
     .summary = "print topics, users, quotas and ACLs as a file for kvorum apply",
     .description = "Without operands, it prints all four sections. It leaves out passwords, "
                    "internal topics and the configs that a topic inherits from its broker.",
     .examples = {"kvorum export > shop.yaml", "kvorum export topics -b kafka-1:9092"}},
    {.noun = "apply",
     .with_client = cli_apply,
     .options = {&cli_opt_dry_run, &opt_check, &opt_prune, &cli_opt_yes, &cli_opt_accept_loss,
                 &cli_opt_force},
     .operands = {"FILE...", 1, SIZE_MAX},
     .summary = "make topics, users, quotas and ACLs match a file",
     .description = "It changes only what the files name. It validates the changes, shows them and "
                    "asks. The files are YAML or JSON of up to 32 MiB in all. A folder stands for "
                    "the files in it, and - is stdin. Each request may take --timeout.",
     .examples = {"kvorum apply shop.yaml", "kvorum apply shop.yaml --prune --check"},
     .option_docs = {{&cli_opt_accept_loss,
                      "delete topics and users, and allow configs that keep fewer records"},
                     {&cli_opt_force,
                      "with Apache Kafka, confirm that the changes do not lock you out; deny a "
                      "role before the upgrade to 0.6.0 is finalized"}}},
};

const struct cli_section cli_section_access = {"Access", commands,
                                               sizeof(commands) / sizeof(commands[0])};
