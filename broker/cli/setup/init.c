/* kvorum init: writes the folders of a secured cluster. It contacts no host. */
#include <limits.h>
#include <openssl/rand.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/admin/util/files.h"
#include "broker/cli/cmd/profile_store.h"
#include "broker/cli/setup/bucket.h"
#include "broker/cli/setup/ca.h"
#include "broker/cli/setup/setup.h"
#include "broker/cli/setup/template.h"
#include "proto/base/address.h"
#include "proto/base/assert.h"
#include "proto/base/base64.h"
#include "proto/sasl/scram.h"

#define IMAGE_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-/:@"

enum { VOTERS_MAX = 5, REPLICAS = 3, PASSWORD_BYTES = 24 };

struct init {
    const struct cli_args *args;
    struct setup_cluster cluster;
    struct setup_ca ca;
    struct setup_output output;
    size_t first;        /* the index of the first new host */
    json_t *values;      /* for the templates */
    struct kb_buf keys;  /* of the bucket; empty without any */
    struct kb_buf users; /* the first users' SCRAM verifiers; empty for added hosts */
    struct cli_profile profile;
};

static void set_value(struct init *x, const char *key, struct kb_buf *taken)
{
    (void)json_object_set_new(
        x->values, key,
        json_stringn_nocheck(taken->size > 0 ? (char *)taken->data : "", taken->size));
    tls_wipe(taken);
}

static void set_text(struct init *x, const char *key, char *taken)
{
    (void)json_object_set_new(x->values, key, json_string_nocheck(taken));
    (void)kb_free(taken);
}

static void add_template(struct init *x, unsigned flags, const char *folder, const char *name)
{
    setup_template_render(name, x->values,
                          setup_output_add(&x->output, flags, "%s%s", folder, name));
}

/* ---- the command line ---- */

static bool is_loopback(const char *host)
{
    return strcmp(host, "localhost") == 0 || strcmp(host, "::1") == 0 ||
           (strncmp(host, "127.", 4) == 0 && host[strspn(host, "0123456789.")] == '\0');
}

static bool read_hosts(struct init *x)
{
    struct setup_cluster *s = &x->cluster;
    x->first = setup_hosts_count(s);
    for (size_t i = 0; i < x->args->operands_count; i++) {
        if (!setup_names_add(s->hosts, x->args->operands[i], true))
            return false;
    }
    size_t count = setup_hosts_count(s);
    if (count == x->first) {
        cli_error("give the name or address of each host");
        return false;
    }
    for (size_t i = 0; count > 1 && !s->secrets_only && i < count; i++) {
        if (is_loopback(setup_host(s, i))) {
            cli_error("the other hosts cannot reach %s. For a cluster on one machine, use "
                      "deploy/secure-cluster or kvorum demo",
                      setup_host(s, i));
            return false;
        }
    }
    return true;
}

static char *copy_of(const char *text)
{
    return text != NULL ? kb_strdup(text) : NULL;
}

static bool describe_new_cluster(struct init *x)
{
    const struct cli_setup_options *o = &x->args->setup;
    struct setup_cluster *s = &x->cluster;
    s->secrets_only = o->secrets_only;
    s->image = kb_strdup(o->image != NULL ? o->image : "kvorum:latest");
    s->bucket = copy_of(o->bucket);
    s->region = copy_of(o->region);
    if (!read_hosts(x) ||
        (o->alt_names != NULL && !setup_names_add(s->alt_names, o->alt_names, false)))
        return false;
    s->voters = (int64_t)MIN(setup_hosts_count(s), VOTERS_MAX);
    if (setup_exists(s->dir, SETUP_CLUSTER_FILE))
        cli_error("%s already has a cluster. Choose another --dir, or give new hosts with --add",
                  s->dir);
    else if (setup_hosts_count(s) % 2 == 0 && !s->secrets_only)
        cli_error("%zu hosts tolerate no more failures than %zu. Give an odd number, and any "
                  "further host later with --add",
                  setup_hosts_count(s), setup_hosts_count(s) - 1);
    else if (s->secrets_only && (o->bucket != NULL || o->image != NULL))
        cli_error("--secrets-only writes no settings, so it takes no --bucket and no --image");
    else if (o->bucket == NULL && (o->region != NULL || o->bucket_credentials != NULL))
        cli_error("--region and --bucket-credentials need --bucket");
    else if (s->image[strspn(s->image, IMAGE_CHARACTERS)] != '\0')
        cli_error("\"%s\" is not the name of an image", s->image);
    else
        return o->bucket_credentials == NULL ||
               setup_bucket_read_keys(o->bucket_credentials, &x->keys);
    return false;
}

/* A new host gets the access key of the newest host that has one. */
static bool describe_added_hosts(struct init *x)
{
    const struct cli_setup_options *o = &x->args->setup;
    struct setup_cluster *s = &x->cluster;
    if (o->bucket != NULL || o->region != NULL || o->bucket_credentials != NULL ||
        o->image != NULL || o->alt_names != NULL || o->secrets_only) {
        cli_error("--add takes the cluster's options from %s/" SETUP_CLUSTER_FILE, s->dir);
        return false;
    }
    bool ok = setup_cluster_load(s) && read_hosts(x);
    for (size_t i = x->first; ok && x->keys.size == 0 && i > 0; i--) {
        char *path = setup_host_path(s, i - 1, SETUP_BUCKET_KEYS);
        ok = access(path, F_OK) < 0 || setup_bucket_read_keys(path, &x->keys);
        (void)kb_free(path);
    }
    return ok;
}

/* ---- what all files share ---- */

static void append_address(const char *host, uint16_t port, struct kb_buf *to)
{
    char *address = kb_address_format(host, port);
    kb_buf_append_str(to, address);
    (void)kb_free(address);
}

static bool set_cluster_values(struct init *x)
{
    const struct setup_cluster *s = &x->cluster;
    struct kb_buf voters = {0};
    struct kb_buf bootstrap = {0};
    struct kb_buf bucket = {0};
    for (size_t i = 0; i < (size_t)s->voters; i++) {
        kb_buf_printf(&voters, "%s%zu@", i > 0 ? "," : "", i + 1);
        append_address(setup_host(s, i), SETUP_CONTROLLER_PORT, &voters);
        kb_buf_append_str(&bootstrap, i > 0 ? "," : "");
        append_address(setup_host(s, i), SETUP_CLIENT_PORT, &bootstrap);
    }
    set_value(x, "VOTERS", &voters);
    set_value(x, "BOOTSTRAP", &bootstrap);
    set_text(x, "REPLICAS", kb_asprintf("%d", s->voters < REPLICAS ? 1 : REPLICAS));
    set_text(x, "IMAGE", kb_strdup(s->image));
    set_text(x, "BUCKET_MOUNT",
             setup_bucket_is_directory(s) ? kb_asprintf("      - %s:%s\n", s->bucket, s->bucket)
                                          : kb_strdup(""));
    if (s->bucket != NULL)
        setup_template_render("backups.properties", x->values, &bucket);
    bool ok = s->bucket == NULL || setup_bucket_format(s, x->keys.size > 0, &bucket);
    set_value(x, "BUCKET", &bucket);
    return ok;
}

/* ---- secrets ---- */

static void fill_randomly(uint8_t *bytes, int size)
{
    int done = RAND_bytes(bytes, size);
    KB_ASSERT(done == 1);
}

/* The password in this file, which is added if it does not exist. A new string, or NULL. */
static char *password_in(struct init *x, const char *name)
{
    if (setup_exists(x->cluster.dir, name)) {
        char *path = kb_asprintf("%s/%s", x->cluster.dir, name);
        char *password = cli_read_password(path);
        (void)kb_free(path);
        return password;
    }
    uint8_t random[PASSWORD_BYTES];
    struct kb_buf *file = setup_output_add(&x->output, SETUP_SECRET, "%s", name);
    fill_randomly(random, sizeof(random));
    for (size_t i = 0; i < sizeof(random); i++)
        kb_buf_printf(file, "%02x", random[i]);
    kb_buf_printf(file, "\n");
    return kb_strndup((const char *)file->data, file->size - 1);
}

/* In the syntax of `kvorum format --add-scram`. It checks a login, but does not allow one. */
static void append_verifier(enum ks_mechanism mechanism, const char *password, struct kb_buf *to)
{
    struct ks_credential c = {.mechanism = mechanism, .iterations = KS_ITERATIONS_MIN};
    uint8_t random[KS_RANDOM_BYTES];
    uint8_t salted[KS_KEY_BYTES_MAX];
    fill_randomly(random, sizeof(random));
    ks_scram_set_salt(&c, random);
    ks_scram_salt_password(&c, password, salted);
    ks_scram_set_keys(&c, salted);
    kb_buf_printf(to, "%s=[name=admin,iterations=%d,salt=", ks_mechanism_name(mechanism),
                  c.iterations);
    kb_base64_encode(KB_BASE64, kb_view_of(c.salt, c.salt_size), to);
    kb_buf_printf(to, ",storedkey=");
    kb_base64_encode(KB_BASE64, kb_view_of(c.stored_key, ks_scram_size(mechanism)), to);
    kb_buf_printf(to, ",serverkey=");
    kb_base64_encode(KB_BASE64, kb_view_of(c.server_key, ks_scram_size(mechanism)), to);
    kb_buf_printf(to, "]\n");
}

static bool add_ca(struct init *x)
{
    const char *dir = x->cluster.dir;
    if (x->first > 0 || setup_exists(dir, "ca.key") || setup_exists(dir, "ca.pem"))
        return setup_ca_load(&x->ca, dir) && setup_ca_can_issue(&x->ca, dir);
    setup_ca_create(&x->ca);
    setup_ca_format_key(&x->ca, setup_output_add(&x->output, SETUP_SECRET, "ca.key"));
    setup_ca_format_trust(&x->ca, setup_output_add(&x->output, 0, "ca.pem"));
    return true;
}

static bool add_admin(struct init *x)
{
    const struct setup_cluster *s = &x->cluster;
    struct kb_buf trust = {0};
    bool kept = setup_exists(s->dir, "admin.password") && setup_exists(s->dir, "admin.properties");
    char *password = password_in(x, "admin.password");
    if (password != NULL && !kept && strpbrk(password, "\"\\") != NULL) {
        cli_error("the password in %s/admin.password must have no '\"' and no '\\'", s->dir);
        password = kb_free(password);
    }
    if (password == NULL)
        return false;
    setup_template_render("first-users", x->values, &x->users);
    append_verifier(KS_SCRAM_SHA_512, password, &x->users);
    append_verifier(KS_SCRAM_SHA_256, password, &x->users);
    set_text(x, "PASSWORD", password);
    setup_ca_format_property(&x->ca, &trust);
    set_value(x, "TRUST", &trust);
    set_text(x, "SERVERS",
             s->secrets_only
                 ? kb_strdup("")
                 : kb_asprintf("bootstrap.servers=%s\n", cli_json_text(x->values, "BOOTSTRAP")));
    if (!kept)
        add_template(x, SETUP_SECRET, "", "admin.properties");
    return true;
}

/* ---- folders ---- */

static bool add_shared_files(struct init *x)
{
    char *password = password_in(x, "monitoring/password");
    if (password == NULL)
        return false;
    (void)kb_free(password);
    add_template(x, 0, "", "access.yaml");
    add_template(x, 0, "monitoring/", "prometheus.yml");
    add_template(x, 0, "monitoring/", "rules.yml");
    setup_ca_format_trust(&x->ca, setup_output_add(&x->output, 0, "monitoring/ca.pem"));
    if (x->cluster.secrets_only)
        return true;
    add_template(x, 0, "client/", "java.properties");
    add_template(x, 0, "client/", "librdkafka.properties");
    /* The same text: only the first name loads in a project of ES modules. */
    add_template(x, 0, "client/", "kafkajs.cjs");
    setup_template_render("kafkajs.cjs", x->values,
                          setup_output_add(&x->output, 0, "client/kafkajs.js"));
    add_template(x, 0, "client/", "kafkajs.d.cts");
    setup_ca_format_trust(&x->ca, setup_output_add(&x->output, 0, "client/ca.pem"));
    return true;
}

static void add_copy(struct init *x, const char *folder, const char *name,
                     const struct kb_buf *text)
{
    if (text->size > 0)
        kb_buf_append(setup_output_add(&x->output, SETUP_SECRET, "%s%s", folder, name), text->data,
                      text->size);
}

static void add_host(struct init *x, size_t index)
{
    const struct setup_cluster *s = &x->cluster;
    const char *host = setup_host(s, index);
    const struct setup_folder name = setup_folder_of(s, index);
    char *folder = kb_asprintf("hosts/%s/", name.text);
    struct kb_buf users = {0};
    set_text(x, "ID", kb_asprintf("%zu", index + 1));
    set_text(x, "HOST", strchr(host, ':') != NULL ? kb_asprintf("[%s]", host) : kb_strdup(host));
    if (x->users.size > 0)
        kb_buf_printf(&users, "kvorum.initial.users.file=/etc/kvorum/first-users\n");
    set_value(x, "FIRST_USERS", &users);
    setup_ca_issue_node(&x->ca, s, index, SETUP_CERTIFICATE_DAYS, 0, &x->output);
    setup_ca_format_trust(&x->ca, setup_output_add(&x->output, 0, "%sca.pem", folder));
    add_copy(x, folder, "first-users", &x->users);
    add_copy(x, folder, SETUP_BUCKET_KEYS, &x->keys);
    setup_template_render("target.yml", x->values,
                          setup_output_add(&x->output, 0, "monitoring/targets/%s.yml", name.text));
    if (!s->secrets_only) {
        add_template(x, 0, folder, "server.properties");
        add_template(x, 0, folder, "docker-compose.yml");
    }
    (void)kb_free(folder);
}

/* ---- the profile ---- */

static char *absolute_path(const char *dir, const char *name)
{
    char here[PATH_MAX];
    return dir[0] == '/' || getcwd(here, sizeof(here)) == NULL
               ? kb_asprintf("%s/%s", dir, name)
               : kb_asprintf("%s/%s/%s", here, dir, name);
}

/* It has the directory's name. In a container, it would be lost at once. */
static bool plan_profile(struct init *x)
{
    const char *dir = x->cluster.dir;
    const char *name = strrchr(dir, '/') != NULL ? strrchr(dir, '/') + 1 : dir;
    struct cli_profile *p = &x->profile;
    if (x->first > 0 || x->cluster.secrets_only || getenv("KVORUM_CONTAINER") != NULL ||
        !cli_profile_can_have(name))
        return true;
    json_t *names = cli_profile_names();
    bool taken = false;
    for (size_t i = 0; i < json_array_size(names); i++)
        taken = taken || strcmp(json_string_value(json_array_get(names, i)), name) == 0;
    json_decref(names);
    if (taken) {
        cli_error("the profile \"%s\" already exists. Choose another --dir, or remove it: %s", name,
                  KW_COMMAND("kvorum profile rm %s", name));
        return false;
    }
    p->name = kb_strdup(name);
    p->values[CLI_PROFILE_BOOTSTRAP] = kb_strdup(cli_json_text(x->values, "BOOTSTRAP"));
    p->values[CLI_LOGIN_CA] = absolute_path(dir, "ca.pem");
    p->values[CLI_LOGIN_USER] = kb_strdup("admin");
    p->values[CLI_LOGIN_PASSWORD_FILE] = absolute_path(dir, "admin.password");
    return true;
}

/* ---- the command ---- */

static void print_next_steps(const struct init *x)
{
    const struct cli_args *args = x->args;
    const char *dir = x->cluster.dir;
    char *login = kb_strdup(x->profile.name != NULL
                                ? KW_COMMAND("--profile %s", x->profile.name)
                                : KW_COMMAND("--command-config %s/admin.properties", dir));
    cli_print(args->out,
              "\nCopy each new folder of %s/hosts to its host, and run one of these in it:\n"
              "  docker compose up -d\n  sudo kvorum install . --start\nThen run here:\n",
              dir);
    cli_say(args, "  %s %s", "kvorum health --wait --timeout 5m", login);
    if (x->first > 0) {
        cli_say(args, "  %s %s", "kvorum rebalance", login);
    } else {
        cli_say(args, "  %s %s",
                KW_COMMAND("kvorum apply %s%s/access.yaml", dir[0] == '-' ? "./" : "", dir), login);
        cli_say(args, "  %s %s", "kvorum doctor", login);
        cli_print(args->out,
                  "\nKeep %s private, and keep a copy: it has the CA's key and the passwords.\n",
                  dir);
    }
    (void)kb_free(login);
}

static void warn_of_ca(const struct init *x)
{
    json_t *findings = json_array();
    setup_ca_check_for_clients(&x->ca, x->cluster.dir, findings);
    for (size_t i = 0; i < json_array_size(findings); i++)
        cli_error("warning: %s. %s", cli_json_text(json_array_get(findings, i), "finding"),
                  cli_json_text(json_array_get(findings, i), "remedy"));
    json_decref(findings);
}

static int write_all(struct init *x)
{
    const struct setup_cluster *s = &x->cluster;
    if (!add_ca(x) || (x->first == 0 && !(add_admin(x) && add_shared_files(x))) || !plan_profile(x))
        return CLI_FAILED;
    for (size_t i = x->first; i < setup_hosts_count(s); i++)
        add_host(x, i);
    /* Last, so that an interrupted command leaves no cluster behind. */
    setup_cluster_format(
        s, setup_output_add(&x->output, x->first > 0 ? SETUP_REPLACE : 0, SETUP_CLUSTER_FILE));
    bool is_new = !setup_exists(s->dir, ".");
    int r = setup_output_write(&x->output, x->args);
    if (r != CLI_OK)
        return r;
    if (is_new && !x->args->dry_run) /* the operator will add the applications' passwords */
        (void)chmod(s->dir, 0700);
    /* admin.properties does the same job, so a home that cannot be written is no failure. */
    if (x->profile.name != NULL &&
        cli_profile_write(&x->profile, false, x->args->dry_run) != CLI_OK)
        cli_profile_release(&x->profile);
    size_t count = setup_hosts_count(s) - x->first;
    char *text = kb_asprintf("the files for %zu host%s in %s%s%s", count, CLI_PLURAL(count), s->dir,
                             x->profile.name != NULL ? ", and the profile " : "",
                             x->profile.name != NULL ? x->profile.name : "");
    if (setup_output_report(&x->output, x->args, "write", "wrote", text) && !s->secrets_only)
        print_next_steps(x);
    (void)kb_free(text);
    warn_of_ca(x);
    if (s->bucket != NULL && !setup_bucket_is_directory(s) && x->keys.size == 0)
        cli_error("warning: without --bucket-credentials, each host must get the bucket's "
                  "credentials in another way, such as an instance's role");
    return CLI_OK;
}

int cli_init(const struct cli_args *args)
{
    struct init x = {.args = args, .values = json_object()};
    setup_cluster_init(&x.cluster, args);
    x.output.dir = x.cluster.dir;
    bool valid = (args->setup.add ? describe_added_hosts(&x) : describe_new_cluster(&x)) &&
                 set_cluster_values(&x);
    int r = valid ? write_all(&x) : CLI_USAGE;
    cli_profile_release(&x.profile);
    tls_wipe(&x.keys);
    tls_wipe(&x.users);
    json_decref(x.values);
    setup_output_release(&x.output);
    setup_ca_release(&x.ca);
    setup_cluster_release(&x.cluster);
    return r;
}
