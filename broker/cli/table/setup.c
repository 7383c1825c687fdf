#include "broker/cli/setup/setup.h"
#include "broker/cli/table/table.h"

static CLI_OPTION(opt_dir, 0, "dir", "DIR", CLI_TEXT, setup.dir,
                  "the cluster's directory (default kvorum-cluster)");
static CLI_OPTION(opt_add, 0, "add", NULL, CLI_SWITCH, setup.add,
                  "add these hosts to the cluster in --dir");
static CLI_OPTION(opt_remove, 0, "remove", "LIST", CLI_TEXT, setup.remove,
                  "take these hosts out of the files in --dir");
static CLI_OPTION(opt_bucket, 0, "bucket", "URL", CLI_TEXT, setup.bucket,
                  "back up daily to s3://NAME, https://SERVER/NAME or a shared directory");
static CLI_OPTION(opt_region, 0, "region", "NAME", CLI_TEXT, setup.region, "the bucket's region");
static CLI_OPTION(opt_bucket_credentials, 0, "bucket-credentials", "FILE", CLI_TEXT,
                  setup.bucket_credentials,
                  "a file with the bucket's aws_access_key_id and aws_secret_access_key");
static CLI_OPTION(opt_image, 0, "image", "NAME", CLI_TEXT, setup.image,
                  "the image for Docker Compose (default kvorum:latest)");
static CLI_OPTION(opt_alt_names, 0, "alt-names", "LIST", CLI_ANY_TEXT, setup.alt_names,
                  "further names and addresses for every node's certificate");
static CLI_OPTION(opt_secrets_only, 0, "secrets-only", NULL, CLI_SWITCH, setup.secrets_only,
                  "leave out the settings of nodes and clients, because you have your own");
static CLI_OPTION(opt_to, 0, "to", "DIR", CLI_TEXT, setup.to,
                  "where the node reads its files (default /etc/kvorum)");
static CLI_OPTION(opt_start, 0, "start", NULL, CLI_SWITCH, setup.start,
                  "then enable and start the package's service");
static CLI_OPTION(opt_days, 0, "days", "N", CLI_NUMBER, setup.days,
                  "how long a new certificate is valid (default 365)", 1, 3650);
static CLI_OPTION(opt_new_ca, 0, "new-ca", NULL, CLI_SWITCH, setup.new_ca,
                  "change to a new CA, and keep trusting the old one");
static CLI_OPTION(opt_drop_old_ca, 0, "drop-old-ca", NULL, CLI_SWITCH, setup.drop_old_ca,
                  "finish that change, if every host serves its new certificate");
static CLI_OPTION(opt_files_only, 0, "files-only", NULL, CLI_SWITCH, setup.files_only,
                  "do not connect to the hosts");

static const struct cli_command commands[] = {
    {.noun = "init",
     .run = cli_init,
     .offline = true,
     .options = {&opt_dir, &opt_bucket, &opt_region, &opt_bucket_credentials, &opt_image,
                 &opt_alt_names, &opt_secrets_only, &opt_add, &opt_remove, &cli_opt_dry_run},
     .operands = {"[HOST…]", 0, CLI_OPERANDS_MAX},
     .summary = "write the files for a cluster with TLS, logins, ACLs and monitoring",
     .description =
         "Give an odd number of names or addresses. The first five become voters. Each host gets a "
         "folder for Docker Compose or kvorum install, and you get a profile with the directory's "
         "name. No host is contacted. If the directory has ca.key and "
         "ca.pem, or admin.password, they are used. --add and --remove update the lists of hosts "
         "in all files and in the profile, and keep your edits. They also give the folders the "
         "password in admin.password, which is all that --add does without a host.",
     .examples = {"kvorum init kafka1 kafka2 kafka3 --dir prod --bucket /mnt/shared/kvorum",
                  "kvorum init --add kafka4 --remove kafka2 --dir prod"}},
    {.noun = "install",
     .run = cli_install,
     .offline = true,
     .options = {&opt_start, &opt_to, &cli_opt_force, &cli_opt_dry_run},
     .operands = {"FOLDER", 1, 1},
     .summary = "check a host's folder of kvorum init, and copy it to /etc/kvorum",
     .description = "Run it as root, at first and after each renewal. Only the user kvorum can "
                    "read the copies. Files that you have edited on the host stay.",
     .examples = {"kvorum install kafka1 --start"},
     .option_docs = {{&cli_opt_force,
                      "skip the checks, and replace files that were edited on both sides"}}},
    {.noun = "cert",
     .verb = "check",
     .run = cli_cert_check,
     .offline = true,
     .options = {&opt_dir, &opt_files_only},
     .operands = {"[KEYSTORE TRUSTSTORE [HOST]]", 0, 3},
     .summary = "check certificates; exit with 10 if one is wrong or not in service",
     .description = "It checks each host's folder, and that the host serves that certificate. With "
                    "operands, it checks the PEM files of any CA as a node would.",
     .examples = {"kvorum cert check --dir prod", "kvorum cert check node.pem ca.pem kafka1"}},
    {.noun = "cert",
     .verb = "renew",
     .run = cli_cert_renew,
     .offline = true,
     .options = {&opt_dir, &opt_days, &opt_alt_names, &opt_new_ca, &opt_drop_old_ca, &cli_opt_force,
                 &cli_opt_dry_run},
     .summary = "write new keys and certificates into the hosts' folders",
     .description = "Then copy and install the folders. Nodes reload them without a restart.",
     .examples = {"kvorum cert renew --dir prod", "kvorum cert renew --new-ca --dir prod"},
     .option_docs = {{&cli_opt_force,
                      "replace certificates of another CA; drop the old CA without asking the "
                      "hosts"}}},
    {.noun = "cert",
     .verb = "issue",
     .run = cli_cert_issue,
     .offline = true,
     .options = {&opt_dir, &opt_days, &cli_opt_force, &cli_opt_dry_run},
     .operands = {"NAME", 1, 1},
     .summary = "write a client's key and certificate to users/NAME.pem",
     .description = "It is for listeners that identify clients by certificate. No node can use it.",
     .examples = {"kvorum cert issue billing --dir prod"},
     .option_docs = {{&cli_opt_force, "replace the file if it exists"}}},
    {.noun = "doctor",
     .with_client = cli_doctor,
     .summary = "check a running cluster against the production checklist",
     .description = "It gives a remedy for each item that fails, and then exits with 10. What it "
                    "cannot check is unknown. It needs Describe and DescribeConfigs on the cluster "
                    "and on all topics.",
     .examples = {"kvorum doctor --profile prod"}},
};

const struct cli_section cli_section_setup = {"Setup", commands,
                                              sizeof(commands) / sizeof(commands[0])};
