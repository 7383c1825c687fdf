#include <errno.h>
#include <getopt.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "broker/server/config/config_sample.h"
#include "broker/server/config/config_steps.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/properties.h"

/* Where values come from: files and flags. The environment is in config_env.c. */

/* ---- file ---- */

struct file_arg {
    struct srv_config *config;
    const char *name;
    unsigned v2_lines; /* version 1 did not read this many leading lines */
    struct srv_sample sample;
    size_t count;
    bool after_secret; /* the last key was that of a secret, whose value may go on */
};

/* Data goes to the sample's directory only if that is a volume. */
static bool is_sample_default(const struct file_arg *f, const char *key, const char *value,
                              unsigned line)
{
    const struct srv_host *host = f->config->host;
    return line <= f->sample.unedited_lines ||
           (f->sample.found && f->config->container && strcmp(key, "log.dirs") == 0 &&
            strcmp(value, SRV_SAMPLE_DIRECTORY) == 0 && !srv_host_is_mount_point(host, value) &&
            !srv_host_is_mount_point(host, "/tmp"));
}

static int on_property(void *arg, const char *key, const char *value, unsigned line)
{
    struct file_arg *f = arg;
    f->count++;
    if (is_sample_default(f, key, value, line))
        return 0;
    char *where = kb_asprintf("%s:%u", f->name, line);
    bool known = srv_key_is_known(key);
    if (!known)
        srv_config_note_unknown(f->config, key, value, where,
                                f->after_secret || !srv_looks_like_key(key));
    else if (line <= f->v2_lines)
        srv_config_set_v2(f->config, key, value, SRV_FROM_FILE, where);
    else
        srv_config_set(f->config, key, value, SRV_FROM_FILE, where);
    f->after_secret = srv_key_is_secret(key) || (f->after_secret && !known);
    (void)kb_free(where);
    return 0;
}

static void load_text(struct srv_config *c, const char *name, const char *text, size_t size,
                      bool mounted)
{
    size_t mark = size >= 3 && memcmp(text, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;
    struct file_arg arg = {c, name, mounted ? UINT_MAX : mark > 0, srv_sample_inspect(text, size)};
    unsigned line = 0;
    if (size > 0 && memchr(text, '\0', size < 4 ? size : 4) != NULL)
        srv_config_error(c, "%s is UTF-16 or binary. Save it as UTF-8 text", name);
    else if (kb_properties_parse(text + mark, size - mark, on_property, &arg, &line) < 0)
        srv_config_error(c, "%s:%u: malformed \\uXXXX escape, or a NUL byte", name, line);
    else if (arg.count == 0)
        srv_config_warn(c, "%s contains no settings", name);
}

void srv_config_load_text(struct srv_config *c, const char *name, const char *text, size_t size)
{
    load_text(c, name, text, size, false);
}

void srv_config_note_file(struct srv_config *c, const char *path)
{
    char *earlier = c->files_read;
    c->files_read = earlier != NULL ? kb_asprintf("%s and %s", earlier, path) : kb_strdup(path);
    (void)kb_free(earlier);
}

static void load_file(struct srv_config *c, const char *path, bool mounted)
{
    struct kb_buf text = {0};
    int error = srv_host_read(c->host, path, KB_PROPERTIES_BYTES_MAX, &text);
    if (error == EFBIG)
        srv_config_error(c, "the configuration %s is larger than 1 MiB", path);
    else if (error != 0)
        srv_config_error(c, "cannot read the configuration %s: %s", path, strerror(error));
    else
        load_text(c, path, (const char *)text.data, text.size, mounted);
    if (error == 0)
        srv_config_note_file(c, path);
    kb_buf_release(&text);
}

void srv_config_load_file(struct srv_config *c, const char *path)
{
    load_file(c, path, false);
}

static bool is_untouched_sample(const struct srv_config *c, const char *path)
{
    struct kb_buf text = {0};
    struct stat st;
    /* A pipe can be read only once. */
    bool untouched = srv_host_stat(c->host, path, &st) == 0 && S_ISREG(st.st_mode) &&
                     srv_host_read(c->host, path, KB_PROPERTIES_BYTES_MAX, &text) == 0 &&
                     srv_sample_inspect((const char *)text.data, text.size).untouched;
    kb_buf_release(&text);
    return untouched;
}

/* A file that may exist but cannot be seen counts: it could secure a listener. */
static bool is_provided(const struct srv_config *c, const char *path)
{
    struct stat st = {0};
    int error = srv_host_stat(c->host, path, &st);
    return error == EACCES || (error == 0 && st.st_size > 0 && !is_untouched_sample(c, path));
}

/* Any file at a path that Kafka's images read is the user's, except our own samples. */
static void load_mounted_file(struct srv_config *c, const char *bitnami_directory)
{
    char *bitnami = kb_asprintf("%s/server.properties", bitnami_directory != NULL
                                                            ? bitnami_directory
                                                            : "/bitnami/kafka/config");
    const char *const paths[] = {
        "/mnt/shared/config/server.properties",
        bitnami,
        "/opt/bitnami/kafka/config/server.properties",
        "/opt/kafka/config/server.properties",
        "/opt/kafka/config/kraft/server.properties",
        "/etc/kafka/server.properties",
        "/etc/kafka/kafka.properties",
        "/etc/kafka/kraft/server.properties",
        "/etc/kafka/docker/server.properties",
    };
    const char *used = c->file;
    for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++) {
        if (!is_provided(c, paths[i]) ||
            (used != NULL && srv_host_same_file(c->host, used, paths[i])))
            continue;
        if (used == NULL)
            used = paths[i];
        else if (c->file != NULL)
            srv_config_warn(c, "%s is not read, because the command names %s", paths[i], used);
        else
            srv_config_error(c,
                             "two configuration files are mounted: %s and %s. Remove one, or "
                             "choose one with --config",
                             used, paths[i]);
    }
    /* `kvorum install` writes this file. It is only a fallback, and does not conflict with the
     * paths above, because earlier releases read only those. */
    if (used == NULL && is_provided(c, "/etc/kvorum/server.properties"))
        used = "/etc/kvorum/server.properties";
    if (c->file == NULL && used != NULL)
        load_file(c, used, true);
    (void)kb_free(bitnami);
}

/* ---- flags ---- */

enum { FLAG_SET = 256, FLAG_CHECK, FLAG_FOUND, FLAG_KEY };

/* Flags that are one key each. */
static const struct {
    const char *flag;
    const char *key;
    const char *argument;
    const char *doc;
} key_flags[] = {
    {"node-id", "node.id", "N", "id of this node"},
    {"listeners", "listeners", "LIST", "addresses to bind, NAME://host:port"},
    {"advertised-listeners", "advertised.listeners", "LIST", "addresses given to clients"},
    {"voters", "controller.quorum.voters", "LIST", "id@host:port of each voter"},
    {"data", "log.dirs", "DIR", "data directory"},
    {"cluster-id", "cluster.id", "ID", "id of the cluster"},
    {"log-level", "kvorum.log.level", "LEVEL", "debug, info, warn or error"},
    {"log-format", "kvorum.log.format", "FORM", "text or json"},
};
#define KEY_FLAGS (sizeof(key_flags) / sizeof(key_flags[0]))

static void set_pair(struct srv_config *c, const char *pair)
{
    const char *equals = strchr(pair, '=');
    if (equals == NULL || equals == pair) {
        srv_config_error(c, "--set %.*s: write it as key=value", (int)strcspn(pair, ": "), pair);
        return;
    }
    char *key = kb_strndup(pair, (size_t)(equals - pair));
    srv_config_set(c, key, equals + 1, SRV_FROM_FLAG, "--set");
    (void)kb_free(key);
}

static void set_file(struct srv_config *c, const char *path)
{
    if (c->file != NULL)
        srv_config_error(c, "two configuration files are named: %s and %s", c->file, path);
    (void)kb_free(c->file);
    c->file = kb_strdup(path);
}

static void on_flag(struct srv_config *c, int flag, char *const *argv)
{
    switch (flag) {
    case 'c':
        set_file(c, optarg);
        break;
    case 's':
    case FLAG_SET:
        set_pair(c, optarg);
        break;
    case FLAG_CHECK:
        c->check_only = true;
        break;
    case FLAG_FOUND:
        srv_config_set(c, "kvorum.found.without.absent.voters", "true", SRV_FROM_FLAG,
                       "--found-without-absent-voters");
        break;
    case 'h':
        c->help = true;
        break;
    case ':':
        srv_config_error(c, "%s needs a value", argv[optind - 1]);
        break;
    case '?':
        srv_config_error(c, "unknown flag %.*s. See: kvorum server --help",
                         (int)strcspn(argv[optind - 1], "="), argv[optind - 1]);
        break;
    default: {
        size_t i = (size_t)flag - FLAG_KEY;
        char *where = kb_asprintf("--%s", key_flags[i].flag);
        srv_config_set(c, key_flags[i].key, optarg, SRV_FROM_FLAG, where);
        (void)kb_free(where);
        break;
    }
    }
}

void srv_config_load_args(struct srv_config *c, int argc, char *const *argv)
{
    struct option options[KEY_FLAGS + 8] = {
        {"config", required_argument, NULL, 'c'},
        {"set", required_argument, NULL, FLAG_SET},
        {"override", required_argument, NULL, FLAG_SET}, /* as Kafka's start script */
        {"check-config", no_argument, NULL, FLAG_CHECK},
        {"found-without-absent-voters", no_argument, NULL, FLAG_FOUND},
        {"help", no_argument, NULL, 'h'},
    };
    for (size_t i = 0; i < KEY_FLAGS; i++)
        options[6 + i] = (struct option){key_flags[i].flag, required_argument, NULL,
                                         FLAG_KEY + (int)i};
    optind = 0; /* start anew: getopt keeps its place in a global */
    for (;;) {
        int flag = getopt_long(argc, argv, ":c:s:h", options, NULL);
        if (flag < 0)
            break;
        on_flag(c, flag, argv);
    }
    for (int i = optind; i < argc; i++)
        set_file(c, argv[i]);
}

void srv_config_load(struct srv_config *c, const struct srv_host *host, int argc, char *const *argv,
                     char *const *environment)
{
    c->host = host;
    srv_config_load_args(c, argc, argv);
    if (c->help)
        return;
    srv_config_load_env(c, environment);
    if (c->container && c->file != NULL && is_untouched_sample(c, c->file))
        c->file = kb_free(c->file);
    if (c->file != NULL)
        srv_config_load_file(c, c->file);
    if (c->container)
        load_mounted_file(c, srv_config_variable(environment, "KAFKA_MOUNTED_CONF_DIR"));
}

void srv_config_usage(struct kb_buf *to)
{
    kb_buf_append_str(
        to, "usage: kvorum server [flags] [server.properties]\n\n"
            "  -c, --config FILE                  read Kafka's server.properties\n"
            "  -s, --set KEY=VALUE                set any key; wins over environment and file\n"
            "      --check-config                 check everything, start nothing\n"
            "      --found-without-absent-voters  found the cluster with a majority of its voters\n"
            "  -h, --help                         this page\n");
    for (size_t i = 0; i < KEY_FLAGS; i++)
        kb_buf_printf(to, "      --%s %s%*s %s (%s)\n", key_flags[i].flag, key_flags[i].argument,
                      (int)(27 - strlen(key_flags[i].flag) - strlen(key_flags[i].argument)), "",
                      key_flags[i].doc, key_flags[i].key);
    kb_buf_append_str(
        to, "\nKAFKA_NODE_ID and the like set keys too (KAFKA_ or KAFKA_CFG_ + the key in capitals "
            "with _ for . and __ for _).\nflag > environment > file > default. "
            "Keys: kvorum config explain KEY\n\nExample:\n  kvorum server --config "
            "server.properties\n");
}
