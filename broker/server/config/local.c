#include "broker/server/config/local.h"

#include <dirent.h>
#include <string.h>

#include "broker/server/config/config_steps.h"
#include "proto/base/mem.h"

#define WORDS_BYTES_MAX ((size_t)8 << 20)

enum { DEFAULT_PORT = 9092 };

/* The NUL-separated strings of /proc/PID/cmdline or /proc/PID/environ. */
struct words {
    struct kb_buf bytes;
    char **list; /* ends with NULL */
    int count;
};

static bool words_read(const struct srv_host *h, int64_t pid, const char *name, struct words *w)
{
    char *path = kb_asprintf("/proc/%lld/%s", (long long)pid, name);
    int error = srv_host_read(h, path, WORDS_BYTES_MAX, &w->bytes);
    (void)kb_free(path);
    w->list = kb_new_array(char *, w->bytes.size + 1);
    char *text = (char *)w->bytes.data;
    for (size_t at = 0; at < w->bytes.size; at += strlen(text + at) + 1)
        w->list[w->count++] = text + at;
    return error == 0;
}

static void words_release(struct words *w)
{
    kb_buf_release(&w->bytes);
    (void)kb_free(w->list);
}

/* False if the process is not the container's broker. Those of `kvorum demo` lack the variable. */
static bool load_process(struct srv_config *c, struct srv_host *h, int64_t pid, char *const *own)
{
    struct words argv = {0};
    struct words environment = {0};
    bool found = words_read(h, pid, "cmdline", &argv) && argv.count >= 2 &&
                 strcmp(basename(argv.list[0]), "kvorum") == 0 &&
                 strcmp(argv.list[1], "server") == 0;
    /* Only the command line of another user's process is readable. */
    bool same_user = found && words_read(h, pid, "environ", &environment);
    found = found && (!same_user || srv_config_in_container(environment.list));
    if (found) {
        h->cwd_pid = same_user ? (int)pid : 0;
        srv_config_load(c, h, argv.count - 1, argv.list + 1, same_user ? environment.list : own);
    }
    words_release(&argv);
    words_release(&environment);
    return found;
}

/* The broker's flags, and the variables that a start script exported, are only visible there. */
static bool load_running_server(struct srv_config *c, struct srv_host *h, char *const *own)
{
    char *path = kb_asprintf("%s/proc", h->root);
    DIR *proc = opendir(path);
    bool found = false;
    (void)kb_free(path);
    if (proc == NULL)
        return false;
    for (struct dirent *e = readdir(proc); e != NULL && !found; e = readdir(proc)) {
        int64_t pid = 0;
        found = srv_parse_int(e->d_name, &pid) && load_process(c, h, pid, own);
    }
    (void)closedir(proc);
    return found;
}

static char *client_address(const struct srv_config *c)
{
    if (!srv_config_has(c, "listeners") && !srv_config_has(c, "advertised.listeners") &&
        !srv_config_has(c, "port") && !srv_config_has(c, "host.name"))
        return NULL;
    for (size_t i = 0; i < c->listeners_count; i++) {
        const struct srv_listener_setting *l = &c->listeners[i];
        /* A controller-only node may have no other listener. Its health socket is named after it.
         */
        if ((!l->controller || c->listeners_count == 1) && l->port != 0)
            return kb_address_format(srv_is_wildcard(l->host) ? "127.0.0.1" : l->host, l->port);
    }
    return NULL;
}

static char *address_unless_default(const struct srv_config *c)
{
    for (size_t i = 0; i < c->listeners_count; i++) {
        const struct srv_listener_setting *l = &c->listeners[i];
        if (!l->controller && l->port == DEFAULT_PORT &&
            (srv_is_wildcard(l->host) || srv_is_loopback(l->host)))
            return NULL;
    }
    return client_address(c);
}

static char *find_address(const char *root, char *const *environment,
                          char *(*choose)(const struct srv_config *), char **ret_note)
{
    /* A fixed name, so that a health check does not wait for DNS. */
    struct srv_host host = {.root = root, .name = "localhost"};
    char name[] = "server";
    char *const argv[] = {name, NULL};
    struct srv_config c;
    srv_config_init(&c);
    if (!srv_config_in_container(environment) || !load_running_server(&c, &host, environment))
        srv_config_load(&c, &host, 1, argv, environment);
    const size_t errors = c.errors_count;
    *ret_note = NULL;
    if (srv_config_load_packaged(&c) && c.files_read != NULL)
        *ret_note = kb_asprintf("read %s", c.files_read);
    else if (c.errors_count > errors)
        *ret_note = kb_strdup(c.errors[errors]);
    srv_config_apply_escapes(&c); /* no listener has a backslash of its own */
    srv_config_expand(&c);
    /* Only this step, and despite errors: flags that are not visible here may correct them. */
    srv_config_finish_listeners(&c);
    char *address = choose(&c);
    srv_config_release(&c);
    return address;
}

char *srv_local_address(const char *root, char *const *environment, char **ret_note)
{
    return find_address(root, environment, client_address, ret_note);
}

char *srv_local_other_default(const char *root, char *const *environment)
{
    char *note = NULL;
    /* Outside a container, KAFKA_PORT and the like belong to an application, and may name another
     * cluster. */
    if (!srv_config_in_container(environment))
        return NULL;
    char *address = find_address(root, environment, address_unless_default, &note);
    (void)kb_free(note);
    return address;
}

char *srv_local_settings_error(const char *path)
{
    const struct srv_host host = {.root = "", .name = "localhost"};
    struct srv_config c;
    srv_config_init(&c);
    c.host = &host;
    srv_config_load_file(&c, path);
    srv_config_apply_escapes(&c);
    for (size_t i = 0; i < meta_settings_count(); i++) {
        /* Only the node can ask its config providers. */
        if (c.values[i].text != NULL && strstr(c.values[i].text, "${") != NULL)
            c.values[i].text = kb_free(c.values[i].text);
    }
    srv_config_finish_threads(&c);
    srv_config_check_values(&c);
    char *error = c.errors_count > 0 ? kb_strdup(c.errors[0]) : NULL;
    srv_config_release(&c);
    return error;
}
