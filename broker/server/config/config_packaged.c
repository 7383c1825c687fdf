/* The configuration of the packaged service, for commands that are given none. */
#include <errno.h>
#include <string.h>

#include "broker/server/config/config_steps.h"
#include "coordinator/metadata/config/settings.h"
#include "proto/base/mem.h"
#include "proto/base/properties.h"

/* As in deploy/debian/kvorum.service. */
#define PACKAGED_FILE "/etc/kvorum/server.properties"
#define PACKAGED_VARIABLES "/etc/default/kvorum"

struct variables {
    char **list;
    size_t count;
    size_t capacity;
};

/* Takes the text. */
static void append(struct variables *v, char *text)
{
    /* NOLINTNEXTLINE(bugprone-sizeof-expression,bugprone-multi-level-implicit-pointer-conversion)
     */
    kb_array_reserve(v->list, v->count, v->capacity);
    v->list[v->count++] = text;
}

/* systemd's format is that of a properties file, except that a value may be in quotes. */
static int on_variable(void *arg, const char *name, const char *value, unsigned line)
{
    struct variables *v = arg;
    size_t size = strlen(value);
    (void)line;
    while (size > 0 && (value[size - 1] == ' ' || value[size - 1] == '\t'))
        size--;
    const bool quoted = size >= 2 && strchr("\"'", value[0]) != NULL && value[size - 1] == value[0];
    char *text = kb_asprintf("%s=%.*s", name, (int)(quoted ? size - 2 : size), value + quoted);
    for (size_t i = 0; i < v->count; i++) {
        if (strncmp(v->list[i], text, strlen(name) + 1) == 0) { /* the last one counts */
            (void)kb_free(v->list[i]);
            v->list[i] = text;
            return 0;
        }
    }
    append(v, text);
    return 0;
}

static void load_variables(struct srv_config *c)
{
    struct variables v = {0};
    struct kb_buf text = {0};
    unsigned line = 0;
    const int error = srv_host_read(c->host, PACKAGED_VARIABLES, KB_PROPERTIES_BYTES_MAX, &text);
    if (error != 0 && error != ENOENT)
        srv_config_warn(c, "cannot read " PACKAGED_VARIABLES ", so its variables are left out: %s",
                        strerror(error));
    if (error == 0 &&
        kb_properties_parse((const char *)text.data, text.size, on_variable, &v, &line) < 0)
        srv_config_warn(c, PACKAGED_VARIABLES ":%u: the rest of the file is left out", line);
    if (v.count > 0)
        srv_config_note_file(c, PACKAGED_VARIABLES);
    /* Config providers may need this process's other variables. */
    for (char **own = c->environment; *own != NULL; own++) {
        if (strncmp(*own, "KAFKA_", strlen("KAFKA_")) != 0)
            append(&v, kb_strdup(*own));
        (void)kb_free(*own);
    }
    append(&v, NULL);
    c->environment = kb_free((void *)c->environment);
    srv_config_load_env(c, v.list);
    for (size_t i = 0; i < v.count; i++)
        (void)kb_free(v.list[i]);
    (void)kb_free((void *)v.list);
    kb_buf_release(&text);
}

bool srv_config_load_packaged(struct srv_config *c)
{
    struct stat st;
    /* With the default data directory, a broker without any settings has run here. */
    if (c->file != NULL || c->container || c->anything_set || c->help || c->errors_count > 0 ||
        srv_host_stat(c->host, meta_setting("log.dirs").info.default_value, &st) == 0)
        return false;
    const int error = srv_host_stat(c->host, PACKAGED_FILE, &st);
    if (error == EACCES)
        srv_config_error(
            c, "cannot read " PACKAGED_FILE ": %s. Put `sudo -u kvorum` before the command",
            strerror(error));
    if (error != 0)
        return false;
    c->file = kb_strdup(PACKAGED_FILE);
    srv_config_load_file(c, c->file);
    load_variables(c);
    return true;
}
