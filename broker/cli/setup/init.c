/* kvorum init: writes the folders of a secured cluster, and changes its set of hosts. It contacts
 * no host. */
#include <limits.h>
#include <openssl/rand.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/admin/util/files.h"
#include "broker/cli/cmd/profile_store.h"
#include "broker/cli/setup/bucket.h"
#include "broker/cli/setup/ca.h"
#include "broker/cli/setup/first_users.h"
#include "broker/cli/setup/members.h"
#include "broker/cli/setup/settings.h"
#include "broker/cli/setup/setup.h"
#include "broker/cli/setup/template.h"
#include "proto/base/assert.h"
#include "proto/base/scoped.h"

#define IMAGE_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-/:@"

enum { PASSWORD_BYTES = 24 };

struct init {
    const struct cli_args *args;
    struct setup_cluster cluster;
    struct setup_ca ca;
    struct setup_output output;
    struct setup_members members;
    bool exists;      /* the command changes an existing cluster */
    json_t *changed;  /* the names of other hosts' folders that change */
    json_t *uncopied; /* an object whose keys are the settings that new hosts cannot inherit */
    json_t *missing;  /* an object whose keys are the files that new hosts do not get */
    /* The clients' files, and the profile, whose lists of hosts the command cannot update. */
    json_t *outdated;
    json_t *values;      /* for the templates */
    struct kb_buf keys;  /* of the bucket; empty without any */
    struct kb_buf users; /* the first users' SCRAM verifiers; empty if they are lost */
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
    if (!setup_members_plan(&x->members, s, x->args))
        return false;
    size_t count = setup_hosts_count(s);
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
static bool describe_change(struct init *x)
{
    const struct cli_setup_options *o = &x->args->setup;
    struct setup_cluster *s = &x->cluster;
    if (o->bucket != NULL || o->region != NULL || o->bucket_credentials != NULL ||
        o->image != NULL || o->alt_names != NULL || o->secrets_only) {
        cli_error("--add and --remove take the cluster's options from %s/" SETUP_CLUSTER_FILE,
                  s->dir);
        return false;
    }
    if (!o->add && x->args->operands_count > 0) {
        cli_error("give --add for new hosts, and separate those of --remove by commas");
        return false;
    }
    bool ok = setup_cluster_load(s) && read_hosts(x);
    for (size_t i = setup_hosts_count(s); ok && i > 0; i--) {
        char *keys = setup_host_path(s, i - 1, SETUP_BUCKET_KEYS);
        ok = x->keys.size > 0 || access(keys, F_OK) < 0 || setup_bucket_read_keys(keys, &x->keys);
        (void)kb_free(keys);
    }
    return ok;
}

/* ---- what all files share ---- */

static bool set_cluster_values(struct init *x)
{
    const struct setup_cluster *s = &x->cluster;
    struct kb_buf bucket = {0};
    set_text(x, "VOTERS", kb_strdup(x->members.voters));
    set_text(x, "BOOTSTRAP", kb_strdup(x->members.bootstrap));
    /* A small cluster gets no default.replication.factor, so that new topics get three replicas as
     * soon as it has grown. */
    set_text(x, "REPLICAS",
             kb_strdup(x->members.after < SETUP_REPLICAS ? "" : SETUP_REPLICAS_KEY "=3\n"));
    set_text(x, "NAME", setup_cluster_name(s));
    set_text(x, "LABELS", setup_members_labels(&x->members));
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

static bool add_ca(struct init *x)
{
    const char *dir = x->cluster.dir;
    if (x->exists && !setup_exists(dir, "ca.key")) /* another CA may issue the certificates */
        return setup_ca_load_trust(&x->ca, dir);
    if (x->exists || setup_exists(dir, "ca.key") || setup_exists(dir, "ca.pem"))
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
    setup_first_users_format(NULL, password, &x->users);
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
    /* Both files have the same text, but only the name kafkajs.cjs loads in a project of ES
     * modules. */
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

static void set_host_values(struct init *x, size_t index)
{
    const char *host = setup_host(&x->cluster, index);
    const struct setup_ports ports = x->members.at[index].ports;
    set_text(x, "ID", kb_asprintf("%zu", index + 1));
    set_text(x, "HOST", strchr(host, ':') != NULL ? kb_asprintf("[%s]", host) : kb_strdup(host));
    set_text(x, "CLIENT_PORT", kb_asprintf("%u", ports.client));
    set_text(x, "CONTROLLER_PORT", kb_asprintf("%u", ports.controller));
    set_text(x, "HTTP_PORT", kb_asprintf("%u", ports.http));
    set_text(x, "FIRST_USERS",
             kb_strdup(x->users.size > 0 ? SETUP_USERS_KEY "=/etc/kvorum/first-users\n" : ""));
}

/* A new host inherits the settings of the existing hosts, because a forgotten retention or listener
 * would make its node act differently from the others. */
static void add_settings(struct init *x, size_t index, const char *folder)
{
    const struct setup_members *m = &x->members;
    KB_SCOPED_BUF unedited = {0};
    size_t model = 0;
    while (model + 1 < m->count && m->at[model].text == NULL)
        model++;
    set_host_values(x, model);
    setup_template_render(SETUP_SETTINGS, x->values, &unedited);
    kb_buf_append(&unedited, "", 1);
    set_host_values(x, index);
    char *path = setup_host_path(&x->cluster, model, SETUP_SETTINGS);
    struct stat st = {0};
    bool is_private = stat(path, &st) == 0 && (st.st_mode & S_IROTH) == 0;
    struct kb_buf *file = setup_output_add(&x->output, is_private ? SETUP_SECRET : 0,
                                           "%s" SETUP_SETTINGS, folder);
    setup_template_render(SETUP_SETTINGS, x->values, file);
    setup_members_inherit(m, (const char *)unedited.data, x->users.size > 0, file, x->uncopied);
    file = setup_output_add(&x->output, 0, "%sdocker-compose.yml", folder);
    setup_template_render("docker-compose.yml", x->values, file);
    setup_members_inherit_file(m, "docker-compose.yml", file, x->missing);
    (void)kb_free(path);
}

static void add_host(struct init *x, size_t index)
{
    const struct setup_cluster *s = &x->cluster;
    const struct setup_folder name = setup_folder_of(s, index);
    char *folder = kb_asprintf("hosts/%s/", name.text);
    set_host_values(x, index);
    if (x->ca.signer.key != NULL)
        setup_ca_issue_node(&x->ca, s, index, SETUP_CERTIFICATE_DAYS, 0, &x->output);
    setup_ca_format_trust(&x->ca, setup_output_add(&x->output, 0, "%sca.pem", folder));
    add_copy(x, folder, SETUP_FIRST_USERS, &x->users);
    add_copy(x, folder, SETUP_BUCKET_KEYS, &x->keys);
    setup_template_render("target.yml", x->values,
                          setup_output_add(&x->output, x->exists ? SETUP_REPLACE : 0,
                                           "monitoring/targets/%s.yml", name.text));
    if (!s->secrets_only)
        add_settings(x, index, folder);
    setup_members_list_missing(&x->members, index, &x->output, x->missing);
    (void)kb_free(folder);
}

/* Folders that lack the file first-users get that of the newest host that has one. */
static bool choose_first_users(struct init *x)
{
    const struct setup_cluster *s = &x->cluster;
    size_t index = setup_hosts_count(s);
    char *text = NULL;
    while (text == NULL && index > 0)
        text = setup_host_read(s, --index, SETUP_FIRST_USERS);
    bool has_password = setup_exists(s->dir, SETUP_ADMIN_PASSWORD);
    char *password = has_password ? password_in(x, SETUP_ADMIN_PASSWORD) : NULL;
    bool ok = !has_password || password != NULL;
    if (password != NULL && (text == NULL || setup_first_users_are_stale(s, index)))
        setup_first_users_format(text, password, &x->users);
    else if (text != NULL)
        kb_buf_append_str(&x->users, text);
    (void)kb_free(password);
    (void)kb_free(text);
    return ok;
}

static bool update_files(struct init *x)
{
    return choose_first_users(x) &&
           setup_members_update(&x->members, &x->users, &x->output, x->changed, x->outdated);
}

/* ---- the profile ---- */

static char *absolute_path(const char *dir, const char *name)
{
    char here[PATH_MAX];
    return dir[0] == '/' || getcwd(here, sizeof(here)) == NULL
               ? kb_asprintf("%s/%s", dir, name)
               : kb_asprintf("%s/%s/%s", here, dir, name);
}

static bool is_same_file(const char *a, const char *b)
{
    struct stat x, y;
    return a != NULL && stat(a, &x) == 0 && stat(b, &y) == 0 && x.st_dev == y.st_dev &&
           x.st_ino == y.st_ino;
}

/* Updates the profile's bootstrap list. A profile of this name with another CA belongs to another
 * cluster, and is left alone. */
static void plan_profile_update(struct init *x, const char *name)
{
    struct cli_profile *p = &x->profile;
    char **list = &p->values[CLI_PROFILE_BOOTSTRAP];
    char *ca = absolute_path(x->cluster.dir, "ca.pem");
    if (cli_profile_read(name, p) != CLI_OK || !is_same_file(p->values[CLI_LOGIN_CA], ca))
        cli_profile_release(p);
    char *next = *list != NULL ? setup_members_relist(&x->members, *list) : NULL;
    if (next != NULL) {
        (void)kb_free(*list);
        *list = next;
    }
    if (*list != NULL && setup_members_list_is_outdated(&x->members, *list))
        (void)json_array_append_new(x->outdated, json_sprintf("the profile %s", name));
    (void)kb_free(ca);
}

/* Plans a profile for the admin command, named after the directory. A container gets none, because
 * the profile would be lost when the container exits. */
static bool plan_profile(struct init *x)
{
    const char *dir = x->cluster.dir;
    const char *name = cli_json_text(x->values, "NAME");
    struct cli_profile *p = &x->profile;
    if (x->cluster.secrets_only || getenv("KVORUM_CONTAINER") != NULL ||
        !cli_profile_can_have(name))
        return true;
    json_t *names = cli_profile_names();
    bool taken = false;
    for (size_t i = 0; i < json_array_size(names); i++)
        taken = taken || strcmp(json_string_value(json_array_get(names, i)), name) == 0;
    json_decref(names);
    if (x->exists && taken)
        plan_profile_update(x, name);
    if (x->exists)
        return true;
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

static void print_names(FILE *out, const char *sentence, const json_t *names)
{
    for (size_t i = 0; i < json_array_size(names); i++)
        cli_print(out, "%s%s", i == 0 ? sentence : ", ",
                  json_string_value(json_array_get(names, i)));
    if (json_array_size(names) > 0)
        (void)fputs(".\n", out);
}

static void print_keys(FILE *out, const char *sentence, json_t *object)
{
    json_auto_t *keys = json_array();
    for (void *it = json_object_iter(object); it != NULL; it = json_object_iter_next(object, it))
        (void)json_array_append_new(keys, cli_text_json(json_object_iter_key(it)));
    print_names(out, sentence, keys);
}

static void print_change(const struct init *x, const char *login)
{
    const struct setup_members *m = &x->members;
    FILE *out = x->args->out;
    json_auto_t *restarts = json_array();
    KB_SCOPED_BUF ids = {0};
    for (size_t i = 0; i < m->count; i++) {
        if (m->at[i].leaves)
            kb_buf_printf(&ids, " %zu", i + 1);
        if (m->before < SETUP_REPLICAS && m->after >= SETUP_REPLICAS &&
            strcmp(cli_json_text(m->at[i].settings, SETUP_REPLICAS_KEY), "1") == 0)
            (void)json_array_append(restarts, json_array_get(x->cluster.hosts, i));
    }
    print_keys(out, "Before that, set in each new " SETUP_SETTINGS " what differs between hosts: ",
               x->uncopied);
    print_keys(out,
               "Before that, write or adapt the files that init has not carried over from "
               "the other folders: ",
               x->missing);
    print_names(out, "Update the list of hosts yourself in: ", x->outdated);
    print_names(out, "Copy and install the changed folders again, without a restart: ", x->changed);
    print_names(out, "When all is done, restart these nodes, so that topics get three replicas: ",
                restarts);
    if (m->added + m->removed > 0)
        cli_print(out, "Give Prometheus %s/monitoring/targets, and the clients the addresses %s.\n",
                  x->cluster.dir, m->bootstrap);
    if (m->removed > 0) {
        cli_say(x->args, "Then run here, unless you have done so:");
        cli_say(x->args, "  %s%s %s", "kvorum node remove", (const char *)ids.data, login);
    } else if (m->added > 0) {
        cli_say(x->args, "When the new nodes have started, run here:");
        cli_say(x->args, "  %s %s", "kvorum rebalance", login);
    }
}

static void print_next_steps(const struct init *x)
{
    const struct cli_args *args = x->args;
    const char *dir = x->cluster.dir;
    char *login = kb_strdup(x->profile.name != NULL
                                ? KW_COMMAND("--profile %s", x->profile.name)
                                : KW_COMMAND("--command-config %s/admin.properties", dir));
    if (x->members.added > 0)
        cli_print(args->out,
                  "\nCopy each new folder of %s/hosts to its host, and run one of these in it:\n"
                  "  docker compose up -d\n  sudo kvorum install . --start\n",
                  dir);
    if (x->exists) {
        print_change(x, login);
    } else {
        cli_say(args, "Then run here:");
        cli_say(args, "  %s %s", "kvorum health --wait --timeout 5m", login);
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
    json_auto_t *findings = json_array();
    setup_ca_check_for_clients(&x->ca, x->cluster.dir, findings);
    for (size_t i = 0; i < json_array_size(findings); i++)
        cli_error("warning: %s. %s", cli_json_text(json_array_get(findings, i), "finding"),
                  cli_json_text(json_array_get(findings, i), "remedy"));
}

static void warn(const struct init *x)
{
    const struct setup_cluster *s = &x->cluster;
    bool has_ipv6 = false;
    for (size_t i = 0; i < x->members.count; i++)
        has_ipv6 |= x->members.at[i].is_new && strchr(setup_host(s, i), ':') != NULL;
    if (x->members.added > 0)
        warn_of_ca(x);
    if (x->members.added > 0 && x->ca.signer.key == NULL)
        cli_error("warning: %s has no ca.key, so the new folders have no node.pem. If your own CA "
                  "issues the certificates, put one for each new host there. If the key is only "
                  "missing, as in a Git clone, restore it from your copy and run: %s",
                  s->dir, KW_COMMAND("kvorum cert renew --dir %s", s->dir));
    if (has_ipv6)
        cli_error("warning: kafkajs and older librdkafka cannot use IPv6 addresses with TLS. For "
                  "such clients, give the hosts names instead");
    if (x->members.added > 0 && s->bucket != NULL && !setup_bucket_is_directory(s) &&
        x->keys.size == 0)
        cli_error("warning: without --bucket-credentials, each host must get the bucket's "
                  "credentials in another way, such as an instance's role");
}

static void report(const struct init *x)
{
    const struct setup_members *m = &x->members;
    size_t count = m->added + json_array_size(x->changed);
    char *text = kb_asprintf("the files for %zu host%s in %s%s%s", count, CLI_PLURAL(count),
                             x->cluster.dir, x->profile.name != NULL ? ", and the profile " : "",
                             x->profile.name != NULL ? x->profile.name : "");
    warn(x);
    bool advises = setup_output_report(&x->output, x->args, "write", "wrote", text);
    for (size_t i = 0; !x->args->json && i < m->count; i++) {
        if (m->at[i].leaves)
            cli_say(x->args, "%s %s, and %s its folder in %s/removed",
                    advises ? "removed" : "would remove", setup_host(&x->cluster, i),
                    advises ? "kept" : "keep", x->cluster.dir);
    }
    if (advises && !x->cluster.secrets_only)
        print_next_steps(x);
    (void)kb_free(text);
}

static int write_all(struct init *x)
{
    const struct setup_cluster *s = &x->cluster;
    const bool dry_run = x->args->dry_run;
    if ((x->members.added > 0 && !add_ca(x)) ||
        !(x->exists ? update_files(x) : add_admin(x) && add_shared_files(x)) || !plan_profile(x))
        return CLI_FAILED;
    for (size_t i = 0; i < x->members.count; i++) {
        if (x->members.at[i].is_new)
            add_host(x, i);
    }
    if (!setup_exists(s->dir, ".gitignore"))
        setup_template_render("gitignore", x->values,
                              setup_output_add(&x->output, 0, ".gitignore"));
    else if (!x->exists)
        cli_error("warning: %s/.gitignore stays as it is. Do not commit the keys and passwords: "
                  "ca.key, *password, admin.properties, and the folders in hosts",
                  s->dir);
    /* Last, so that an interrupted command leaves no cluster behind. */
    setup_cluster_format(
        s, setup_output_add(&x->output, x->exists ? SETUP_REPLACE : 0, SETUP_CLUSTER_FILE));
    bool is_new = !setup_exists(s->dir, ".");
    int r = setup_output_write(&x->output, x->args);
    if (r != CLI_OK)
        return r;
    if (!dry_run && !setup_members_retire(&x->members))
        return CLI_FAILED;
    /* The directory is private because the operator will add the applications' passwords to it. */
    if (is_new && !dry_run)
        (void)chmod(s->dir, 0700);
    /* admin.properties does the same job, so a home that cannot be written is no failure. */
    if (x->profile.name != NULL && cli_profile_write(&x->profile, x->exists, dry_run) != CLI_OK)
        cli_profile_release(&x->profile);
    report(x);
    return CLI_OK;
}

int cli_init(const struct cli_args *args)
{
    struct init x = {.args = args,
                     .exists = args->setup.add || args->setup.remove != NULL,
                     .changed = json_array(),
                     .uncopied = json_object(),
                     .missing = json_object(),
                     .outdated = json_array(),
                     .values = json_object()};
    setup_cluster_init(&x.cluster, args);
    x.output.dir = x.cluster.dir;
    bool valid = (x.exists ? describe_change(&x) : describe_new_cluster(&x)) &&
                 set_cluster_values(&x);
    int r = valid ? write_all(&x) : CLI_USAGE;
    cli_profile_release(&x.profile);
    tls_wipe(&x.keys);
    tls_wipe(&x.users);
    json_decref(x.values);
    json_decref(x.changed);
    json_decref(x.uncopied);
    json_decref(x.missing);
    json_decref(x.outdated);
    setup_members_release(&x.members);
    setup_output_release(&x.output);
    setup_ca_release(&x.ca);
    setup_cluster_release(&x.cluster);
    return r;
}
