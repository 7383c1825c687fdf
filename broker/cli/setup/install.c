/* kvorum install: puts a host's folder where its node reads it, for the package and for Compose. */
#include <dirent.h>
#include <errno.h>
#include <openssl/ssl.h>
#include <pwd.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/admin/util/files.h"
#include "broker/admin/util/local.h"
#include "broker/cli/setup/output.h"
#include "broker/cli/setup/settings.h"
#include "broker/cli/setup/setup.h"
#include "broker/cli/setup/stores.h"
#include "broker/tls/certificate.h"
#include "broker/tls/store.h"
#include "broker/tls/trial.h"

#define SETTINGS SETUP_SETTINGS
/* The folder's file at the last installation. It shows which side has been edited since. */
#define BASELINE ".%s.installed"
#define PACKAGE_DIR "/etc/kvorum"
#define PACKAGE_DATA "/var/lib/kvorum"

struct identity {
    int64_t node_id; /* -1 = not set */
    char *host;      /* of the first advertised listener; may be NULL */
};

struct installation {
    const struct cli_args *args;
    const char *folder;
    struct setup_output output;
    struct identity id; /* in the folder's settings */
    bool resets_stores; /* even edited ones are replaced, as when they do not work */
    json_t *notes;      /* lines to print after the installation */
};

static int on_setting(void *arg, const char *key, const char *value, unsigned line)
{
    struct identity *id = arg;
    const char *address = strstr(value, "://");
    uint16_t port = 0;
    if (strcmp(key, "node.id") == 0) {
        (void)cli_parse_number(value, 0, INT32_MAX, &id->node_id);
    } else if (strcmp(key, "advertised.listeners") == 0 && address != NULL) {
        id->host = kb_free(id->host);
        (void)cli_address_parse(address + 3, strcspn(address + 3, ", "), &id->host, &port);
    }
    return 0;
}

static bool read_identity(const char *dir, const char *name, struct identity *id)
{
    char *path = kb_asprintf("%s/%s", dir, name);
    bool ok = cli_read_properties(path, on_setting, id);
    (void)kb_free(path);
    return ok;
}

static bool stores_work(SSL_CTX *context)
{
    char *fault = setup_stores_check(context, NULL, -1);
    bool work = fault == NULL;
    (void)kb_free(fault);
    return work;
}

/* For certificates that cannot test their successors, as when they have expired. */
static char *compare_with_last_folder(const struct installation *x)
{
    const char *dir = x->output.dir;
    char *baseline = kb_asprintf(BASELINE, SETTINGS);
    struct identity last = {.node_id = -1};
    char *fault = NULL;
    if (setup_exists(dir, "node.pem") && setup_exists(dir, baseline) &&
        read_identity(dir, baseline, &last) && last.node_id >= 0 && last.host != NULL &&
        (last.node_id != x->id.node_id || x->id.host == NULL || strcmp(last.host, x->id.host) != 0))
        fault = kb_asprintf("this host has another node, which is node %" PRId64 " for the host %s",
                            last.node_id, last.host);
    (void)kb_free(last.host);
    (void)kb_free(baseline);
    return fault;
}

/* NULL, or why the installed node would refuse the next stores. It would take them at a restart. */
static char *check_against_installed(struct installation *x, SSL_CTX *next)
{
    const struct identity *id = &x->id;
    char *fault = NULL;
    char *why = NULL;
    SSL_CTX *current = setup_stores_load_folder(x->output.dir, &fault);
    if (current != NULL)
        fault = setup_stores_check(current, id->host, (int32_t)id->node_id);
    x->resets_stores = fault != NULL;
    fault = kb_free(fault);
    if (current == NULL || !stores_work(current))
        fault = compare_with_last_folder(x);
    else if (id->node_id >= 0 && tls_certificate_binding(SSL_CTX_get0_certificate(current),
                                                         (int32_t)id->node_id) == TLS_OTHER_NODE)
        fault = kb_asprintf("it is the folder of node %" PRId64 ", but this host has another node",
                            id->node_id);
    else
        fault = tls_trial_replacement(current, next);
    if (fault != NULL)
        why =
            kb_asprintf("%s. If this host is to start over, first stop its node, and move away its "
                        "data and %s/*.pem. With Compose, remove its volumes",
                        fault, x->output.dir);
    (void)kb_free(fault);
    SSL_CTX_free(current);
    return why;
}

/* A running node would not notice, and then stay down at its next start. */
static char *check_values(const struct installation *x)
{
    char *path = kb_asprintf("%s/" SETTINGS, x->folder);
    char *why = cli_local_settings_error(path);
    (void)kb_free(path);
    return why;
}

static bool check_folder(struct installation *x)
{
    char *why = NULL;
    bool ok = read_identity(x->folder, SETTINGS, &x->id);
    if (ok && x->id.node_id < 0 && !x->args->force) {
        cli_error("%s/" SETTINGS " sets no node.id. If a variable does, add --force", x->folder);
        ok = false;
    }
    SSL_CTX *next = ok ? setup_stores_load_folder(x->folder, &why) : NULL;
    if (next != NULL && !x->args->force)
        why = setup_stores_check(next, x->id.host, (int32_t)x->id.node_id);
    if (next != NULL && !x->args->force && why == NULL)
        why = check_against_installed(x, next);
    if (next != NULL && !x->args->force && why == NULL)
        why = check_values(x);
    if (why != NULL)
        cli_error("%s was not installed: %s.%s", x->folder, why,
                  next != NULL ? " To install it all the same, add --force" : "");
    ok = ok && why == NULL;
    SSL_CTX_free(next);
    (void)kb_free(why);
    return ok;
}

struct version {
    bool exists;
    struct kb_buf content;
};

static bool read_version(const char *dir, const char *name, struct version *v)
{
    char *path = kb_asprintf("%s/%s", dir, name);
    v->exists = setup_exists(dir, name);
    const char *why = v->exists ? tls_read_file(path, &v->content) : NULL;
    if (why != NULL)
        cli_error("cannot read %s: %s", path, why);
    (void)kb_free(path);
    return why == NULL;
}

static bool same(const struct version *a, const struct version *b)
{
    return a->exists && b->exists && a->content.size == b->content.size &&
           (a->content.size == 0 || memcmp(a->content.data, b->content.data, a->content.size) == 0);
}

static void add_version(struct installation *x, const char *name, const char *suffix,
                        const struct version *v)
{
    bool public = strcmp(name, "ca.pem") == 0;
    kb_buf_append(setup_output_add(&x->output, SETUP_REPLACE | (public ? 0 : SETUP_SECRET), "%s%s",
                                   name, suffix),
                  v->content.data, v->content.size);
}

static bool may_replace_edited(const struct installation *x, const char *name, bool has_baseline)
{
    const char *dir = x->output.dir;
    if (x->args->force)
        return true;
    if (has_baseline)
        cli_error("%s/%s and the folder's have both been edited. Make them equal, or add --force "
                  "to take the folder's",
                  dir, name);
    else if (strcmp(name, SETTINGS) == 0 && strcmp(dir, PACKAGE_DIR) == 0 &&
             setup_exists(PACKAGE_DATA, "meta.properties"))
        cli_error("a node has already run on this host, and its data in " PACKAGE_DATA
                  " belongs to its old cluster. Stop it and move that data away, or add "
                  "--force to keep the data");
    else
        return true;
    return false;
}

static void add_note(struct installation *x, char *line)
{
    (void)json_array_append_new(x->notes, json_string_nocheck(line));
    (void)kb_free(line);
}

/* An earlier copy may be the only one of its content. */
static void add_copy(struct installation *x, const char *name, const struct version *v)
{
    char *copy = kb_asprintf("%s.old", name);
    for (unsigned i = 2; setup_exists(x->output.dir, copy); i++) {
        (void)kb_free(copy);
        copy = kb_asprintf("%s.old.%u", name, i);
    }
    add_version(x, name, copy + strlen(name), v);
    add_note(x, kb_asprintf("The previous %s is now %s.", name, copy));
    (void)kb_free(copy);
}

static bool is_link(const char *dir, const char *name)
{
    struct stat st = {0};
    char *path = kb_asprintf("%s/%s", dir, name);
    bool link = lstat(path, &st) == 0 && S_ISLNK(st.st_mode);
    (void)kb_free(path);
    return link;
}

static char *text_of(const struct version *v)
{
    return kb_strndup(v->content.size > 0 ? (const char *)v->content.data : "", v->content.size);
}

/* Merges the new settings into those that were edited on this host, because a change of hosts must
 * reach the host without discarding its edits. */
static bool add_merged(struct installation *x, const struct version *baseline,
                       const struct version *current, const struct version *next)
{
    char *texts[] = {text_of(baseline), text_of(current), text_of(next)};
    char *merged = setup_settings_merge(texts[0], texts[1], texts[2]);
    const bool merges = merged != NULL;
    if (merges) {
        kb_buf_append_str(setup_output_add(&x->output, SETUP_REPLACE | SETUP_SECRET, SETTINGS),
                          merged);
        add_note(x, kb_asprintf("%s/" SETTINGS " has the folder's list of hosts, and keeps the "
                                "edits of this host.",
                                x->output.dir));
    }
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
        (void)kb_free(texts[i]);
    (void)kb_free(merged);
    return merges;
}

/* Edits on the host survive a renewal, and are never replaced without a copy. */
static bool add_file(struct installation *x, const char *name)
{
    const char *dir = x->output.dir;
    char *baseline_name = kb_asprintf(BASELINE, name);
    struct version next = {0};
    struct version current = {0};
    struct version baseline = {0};
    bool ok = read_version(x->folder, name, &next) && read_version(dir, name, &current) &&
              read_version(dir, baseline_name, &baseline);
    bool resets = x->resets_stores &&
                  (strcmp(name, "node.pem") == 0 || strcmp(name, "ca.pem") == 0);
    bool edited = current.exists && !same(&current, &baseline) && !same(&current, &next);
    bool keeps = edited && !resets && same(&baseline, &next);
    if (keeps)
        add_note(x, kb_asprintf("%s/%s stays, because it was edited on this host.", dir, name));
    else if (edited && baseline.exists && !x->args->force && strcmp(name, SETTINGS) == 0)
        keeps = add_merged(x, &baseline, &current, &next);
    ok = ok && (!edited || keeps || resets || may_replace_edited(x, name, baseline.exists));
    if (edited && !keeps)
        add_copy(x, name, &current);
    /* An equal file is written too, because its owner or mode may be wrong. */
    if (!keeps && !(same(&current, &next) && is_link(dir, name)))
        add_version(x, name, "", &next);
    if (!keeps && !same(&current, &next) && strcmp(name, SETTINGS) == 0 && baseline.exists)
        add_note(x, kb_strdup("The settings have changed, and apply at the node's next start."));
    add_version(x, baseline_name, "", &next);
    tls_wipe(&next.content);
    tls_wipe(&current.content);
    tls_wipe(&baseline.content);
    (void)kb_free(baseline_name);
    return ok;
}

static int is_for_node(const struct dirent *entry)
{
    const char *name = entry->d_name;
    return name[0] != '.' && strcmp(name, SETTINGS) != 0 &&
           strncmp(name, "docker-compose.", strlen("docker-compose.")) != 0;
}

static bool add_entry(struct installation *x, const char *name)
{
    struct stat st = {0};
    char *path = kb_asprintf("%s/%s", x->folder, name);
    bool is_directory = stat(path, &st) == 0 && S_ISDIR(st.st_mode);
    bool ok = is_directory ? !setup_exists(path, SETTINGS) : add_file(x, name);
    if (!ok && is_directory)
        cli_error("cannot install %s: it is a host's folder inside another. Copy its files one "
                  "level up, and remove it",
                  path);
    if (ok && strcmp(name, "node.pem") == 0 && (st.st_mode & S_IROTH) != 0)
        cli_error("warning: the mode of %s lets all users read the key. Make the folder private, "
                  "as with chmod -R go= FOLDER",
                  path);
    (void)kb_free(path);
    return ok;
}

/* In the order of their names, so that a node never has a certificate before its CA. */
static bool add_other_files(struct installation *x)
{
    struct dirent **entries = NULL;
    int count = scandir(x->folder, &entries, is_for_node, alphasort);
    bool ok = count >= 0;
    if (!ok)
        cli_error("cannot read %s: %s", x->folder, strerror(errno));
    for (int i = 0; i < count; i++) {
        ok = ok && add_entry(x, entries[i]->d_name);
        free(entries[i]);
    }
    free((void *)entries);
    return ok;
}

static bool choose_owner(struct installation *x)
{
    const struct passwd *user = geteuid() == 0 ? getpwnam("kvorum") : NULL;
    if (user != NULL) {
        x->output.changes_owner = true;
        x->output.owner = user->pw_uid;
        x->output.group = user->pw_gid;
    } else if (x->args->setup.to == NULL) {
        cli_error(geteuid() == 0 ? "there is no user kvorum. Install the package first"
                                 : "only root can install into " PACKAGE_DIR ". Use sudo");
        return false;
    }
    return true;
}

static int start_service(void)
{
    (void)fflush(stdout);
    (void)execlp("systemctl", "systemctl", "enable", "--now", "kvorum", (char *)NULL);
    cli_error("cannot run systemctl: %s. Start the node with your service manager",
              strerror(errno));
    return CLI_FAILED;
}

/* Prints what was installed. The line names the node, because nothing else shows that a first
 * folder was installed on the wrong host. */
static void report(const struct installation *x)
{
    char *node = x->id.node_id >= 0 && x->id.host != NULL
                     ? kb_asprintf(", as node %" PRId64 " for the host %s", x->id.node_id,
                                   x->id.host)
                     : kb_strdup("");
    char *text = kb_asprintf("%s in %s%s", x->folder, x->output.dir, node);
    bool advises = setup_output_report(&x->output, x->args, "install", "installed", text);
    for (size_t i = 0; advises && i < json_array_size(x->notes); i++)
        cli_say(x->args, "%s", json_string_value(json_array_get(x->notes, i)));
    (void)kb_free(text);
    (void)kb_free(node);
}

int cli_install(const struct cli_args *args)
{
    struct installation x = {
        args, args->operands[0], {.dir = PACKAGE_DIR}, {.node_id = -1}, args->force};
    if (args->setup.to != NULL)
        x.output.dir = args->setup.to;
    if (setup_exists(x.folder, "ca.key")) {
        cli_error("%s holds the CA's key, which no host needs. Give one of the folders in hosts/",
                  x.folder);
        return CLI_USAGE;
    }
    x.notes = json_array();
    bool ok = choose_owner(&x) && check_folder(&x) && add_other_files(&x) && add_file(&x, SETTINGS);
    int r = ok ? setup_output_write(&x.output, args) : CLI_FAILED;
    if (r == CLI_OK)
        report(&x);
    json_decref(x.notes);
    (void)kb_free(x.id.host);
    setup_output_release(&x.output);
    return r == CLI_OK && args->setup.start && !args->dry_run ? start_service() : r;
}
