#include "broker/cli/cmd/profile_store.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/admin/util/files.h"
#include "proto/base/scoped.h"

#define PROFILES "profiles"
#define SUFFIX ".properties"
#define CURRENT "current-profile"
#define BLANKS " \t\r\n"

enum { NAME_BYTES_MAX = 64 };

void cli_profile_release(struct cli_profile *p)
{
    p->name = kb_free(p->name);
    for (size_t i = 0; i < CLI_PROFILE_VALUES; i++)
        p->values[i] = kb_free(p->values[i]);
}

const char *cli_profile_key(size_t value)
{
    if (value < CLI_LOGIN_OPTIONS)
        return cli_login_options[value].name;
    return value == CLI_PROFILE_BOOTSTRAP ? "bootstrap-server" : "password";
}

bool cli_profile_is_path(size_t value)
{
    return value < CLI_LOGIN_OPTIONS && cli_login_options[value].value != NULL &&
           strcmp(cli_login_options[value].value, "FILE") == 0;
}

/* A prefix such as SSL:// is compared with the protocol when the profile is used. */
static bool is_address_list(const char *list)
{
    bool any = false;
    while (*(list += strspn(list, ", ")) != '\0') {
        char *host = NULL;
        uint16_t port = 0;
        size_t size = strcspn(list, ", ");
        int r = cli_address_parse(list, size, &host, &port);
        (void)kb_free(host);
        if (r < 0 && r != -EPROTONOSUPPORT)
            return false;
        any = true;
        list += size;
    }
    return any;
}

int cli_profile_check(const struct cli_profile *p, const char *where)
{
    char *const *v = p->values;
    const char *problem = NULL;
    int passwords = (v[CLI_PROFILE_PASSWORD] != NULL) + (v[CLI_LOGIN_PASSWORD_FILE] != NULL);
    if (v[CLI_PROFILE_BOOTSTRAP] == NULL)
        problem = "bootstrap-server is missing";
    else if (!is_address_list(v[CLI_PROFILE_BOOTSTRAP]))
        problem = "bootstrap-server is not a list of HOST:PORT";
    else if (v[CLI_LOGIN_USER] != NULL && v[CLI_LOGIN_TOKEN_FILE] != NULL)
        problem = "give either user or token-file, not both";
    else if (passwords > 0 && v[CLI_LOGIN_USER] == NULL)
        problem = "a password needs a user";
    else if (passwords > 1)
        problem = "give either a saved password or password-file, not both";
    if (problem != NULL) {
        cli_error("%s: %s", where, problem);
        return CLI_USAGE;
    }
    for (size_t i = 0; i < CLI_PROFILE_VALUES; i++) {
        if (v[i] != NULL && cli_profile_is_path(i) && v[i][0] != '/') {
            cli_error("%s: %s must be an absolute path", where, cli_profile_key(i));
            return CLI_USAGE;
        }
    }
    return CLI_OK;
}

/* ---- paths ---- */

/* A new string, or NULL without a home directory. */
static char *config_path(const char *file)
{
    const char *base = getenv("XDG_CONFIG_HOME");
    const char *home = getenv("HOME");
    if (base != NULL && base[0] == '/')
        return kb_asprintf("%s/kvorum/%s", base, file);
    return home != NULL && home[0] == '/' ? kb_asprintf("%s/.config/kvorum/%s", home, file) : NULL;
}

static bool is_name(const char *name)
{
    size_t size = 0;
    while (isalnum((unsigned char)name[size]) ||
           (size > 0 && name[size] != '\0' && strchr("._-", name[size]) != NULL))
        size++;
    return size > 0 && size <= NAME_BYTES_MAX && name[size] == '\0';
}

bool cli_profile_can_have(const char *name)
{
    char *path = config_path(PROFILES);
    bool can = path != NULL && is_name(name);
    (void)kb_free(path);
    return can;
}

/* A new string, or NULL after a message. */
static char *profile_path(const char *name)
{
    if (!is_name(name)) {
        cli_error("\"%s\" is not a profile name. Use up to %d letters, digits, '.', '_' and '-', "
                  "and start with a letter or digit",
                  name, NAME_BYTES_MAX);
        return NULL;
    }
    char *file = kb_asprintf(PROFILES "/%s" SUFFIX, name);
    char *path = config_path(file);
    if (path == NULL)
        cli_error("there is no directory for profiles. Set HOME or XDG_CONFIG_HOME");
    (void)kb_free(file);
    return path;
}

json_t *cli_profile_names(void)
{
    json_t *names = json_array();
    struct dirent **entries = NULL;
    char *path = config_path(PROFILES);
    int count = path != NULL ? scandir(path, &entries, NULL, alphasort) : 0;
    for (int i = 0; i < count; i++) {
        char *suffix = strrchr(entries[i]->d_name, '.');
        if (suffix != NULL && strcmp(suffix, SUFFIX) == 0) {
            *suffix = '\0';
            if (is_name(entries[i]->d_name))
                (void)json_array_append_new(names, json_string(entries[i]->d_name));
        }
        free(entries[i]);
    }
    free(entries);
    (void)kb_free(path);
    return names;
}

static int report_missing(const char *name)
{
    struct cli_nearest near = {.word = name};
    json_auto_t *names = cli_profile_names();
    for (size_t i = 0; i < json_array_size(names); i++)
        cli_nearest_offer(&near, json_string_value(json_array_get(names, i)));
    cli_error("profile \"%s\" does not exist.%s List: kvorum profile ls", name,
              cli_nearest_text(&near));
    return CLI_NOT_FOUND;
}

/* ---- reading ---- */

struct reading {
    const char *path;
    struct cli_profile *profile;
};

/* An unknown key is not printed, because it may be a password on a line of its own. */
static int on_property(void *arg, const char *key, const char *value, unsigned line)
{
    struct reading *reading = arg;
    struct cli_nearest near = {.word = key};
    for (size_t i = 0; i < CLI_PROFILE_VALUES; i++) {
        if (strcmp(key, cli_profile_key(i)) == 0) {
            (void)kb_free(reading->profile->values[i]);
            reading->profile->values[i] = *value != '\0' ? kb_strdup(value) : NULL;
            return 0;
        }
        cli_nearest_offer(&near, cli_profile_key(i));
    }
    cli_error("%s:%u: the key is not a connection option.%s See: kvorum help profile create",
              reading->path, line, cli_nearest_text(&near));
    return 1;
}

static int read_file(const char *path, const char *name, struct cli_profile *ret)
{
    struct stat status = {0};
    if (stat(path, &status) < 0 && errno == ENOENT)
        return report_missing(name);
    if (!cli_read_properties(path, on_property, &(struct reading){path, ret}))
        return CLI_USAGE;
    if (ret->values[CLI_PROFILE_PASSWORD] != NULL && (status.st_mode & (S_IRWXG | S_IRWXO)) != 0) {
        cli_error("%s contains a password, but other users have access to it. Run: chmod 600 %s",
                  path, path);
        return CLI_USAGE;
    }
    ret->name = kb_strdup(name);
    return cli_profile_check(ret, path);
}

int cli_profile_read(const char *name, struct cli_profile *ret)
{
    char *path = profile_path(name);
    int r = path != NULL ? read_file(path, name, ret) : CLI_USAGE;
    (void)kb_free(path);
    return r;
}

int cli_profile_current(char **ret_name)
{
    char *path = config_path(CURRENT);
    int r = CLI_OK;
    *ret_name = NULL;
    /* After su or sudo, HOME may be a directory that this user cannot enter. */
    if (path != NULL && access(path, F_OK) == 0) {
        char *text = cli_read_text(path);
        const char *name = text != NULL ? text + strspn(text, BLANKS) : "";
        if (*name != '\0')
            *ret_name = kb_strndup(name, strcspn(name, BLANKS));
        r = text != NULL ? CLI_OK : CLI_USAGE;
        (void)kb_free(text);
    }
    (void)kb_free(path);
    return r;
}

/* ---- writing ---- */

/* The errors show when the file is created. */
static void make_parents(char *path)
{
    for (char *slash = path; (slash = strchr(slash + 1, '/')) != NULL;) {
        *slash = '\0';
        (void)mkdir(path, 0700);
        *slash = '/';
    }
}

static int write_file(const char *path, const struct kb_buf *text)
{
    char *temporary = kb_asprintf("%s.XXXXXX", path);
    make_parents(temporary);
    int fd = mkstemp(temporary);
    errno = fd >= 0 ? ENOSPC : errno; /* a short write sets none */
    bool done = fd >= 0 && write(fd, text->data, text->size) == (ssize_t)text->size &&
                fsync(fd) == 0 && rename(temporary, path) == 0;
    if (!done)
        cli_error("cannot write %s: %s", path, strerror(errno));
    if (!done && fd >= 0)
        (void)unlink(temporary);
    if (fd >= 0)
        (void)close(fd);
    (void)kb_free(temporary);
    return done ? CLI_OK : CLI_FAILED;
}

/* False if the format cannot hold the value. */
static bool append_property(struct kb_buf *text, const char *key, const char *value)
{
    kb_buf_printf(text, "%s=", key);
    for (const char *at = value; *at != '\0'; at++) {
        if ((unsigned char)*at < ' ')
            kb_buf_printf(text, "\\u%04x", *at);
        else
            kb_buf_printf(text, "%s%c", *at == '\\' || *at == ' ' ? "\\" : "", *at);
    }
    kb_buf_append_str(text, "\n");
    return *value != '\0' && (unsigned char)value[0] > ' ' &&
           (unsigned char)value[strlen(value) - 1] > ' ';
}

int cli_profile_write(const struct cli_profile *p, bool replace, bool dry_run)
{
    KB_SCOPED_BUF text = {0};
    char *path = profile_path(p->name);
    int r = path != NULL ? CLI_OK : CLI_USAGE;
    for (size_t i = 0; r == CLI_OK && i < CLI_PROFILE_VALUES; i++) {
        if (p->values[i] == NULL || append_property(&text, cli_profile_key(i), p->values[i]))
            continue;
        cli_error("cannot save the %s: it is empty, or starts or ends with white space",
                  cli_profile_key(i));
        r = CLI_USAGE;
    }
    if (r == CLI_OK && !replace && access(path, F_OK) == 0) {
        cli_error("profile \"%s\" already exists. To replace it, add --force", p->name);
        r = CLI_FAILED;
    }
    if (r == CLI_OK && !dry_run)
        r = write_file(path, &text);
    (void)kb_free(path);
    return r;
}

/* CLI_NOT_FOUND without a message. */
static int remove_file(const char *path)
{
    if (unlink(path) == 0)
        return CLI_OK;
    if (errno == ENOENT)
        return CLI_NOT_FOUND;
    cli_error("cannot remove %s: %s", path, strerror(errno));
    return CLI_FAILED;
}

int cli_profile_remove(const char *name, bool dry_run)
{
    char *path = profile_path(name);
    if (path == NULL)
        return CLI_USAGE;
    int r = !dry_run ? remove_file(path) : access(path, F_OK) == 0 ? CLI_OK : CLI_NOT_FOUND;
    (void)kb_free(path);
    return r == CLI_NOT_FOUND ? report_missing(name) : r;
}

int cli_profile_set_current(const char *name)
{
    KB_SCOPED_BUF text = {0};
    char *path = config_path(CURRENT);
    if (path == NULL) /* then there are no profiles either */
        return name != NULL ? report_missing(name) : CLI_OK;
    if (name != NULL)
        kb_buf_printf(&text, "%s\n", name);
    int r = name != NULL ? write_file(path, &text) : remove_file(path);
    (void)kb_free(path);
    return r == CLI_NOT_FOUND ? CLI_OK : r;
}
