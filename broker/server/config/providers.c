#include "broker/server/config/providers.h"

#define PCRE2_CODE_UNIT_WIDTH 8

#include <errno.h>
#include <pcre2.h>
#include <string.h>

#include "broker/server/config/config_steps.h"
#include "proto/base/mem.h"
#include "proto/base/properties.h"

#define PACKAGE "org.apache.kafka.common.config.provider."
#define ALLOWED_PATHS "param.allowed.paths"
#define ALLOWLIST "param.allowlist.pattern"
#define MATCH_STEPS_MAX 100000

typedef char *provider_fn(const struct srv_config *c, const struct srv_reference *r,
                          char **ret_why);

/* The text of config.providers.NAME.KEY, or NULL. */
static const char *option(const struct srv_config *c, const char *name, const char *key)
{
    char *full = kb_asprintf("config.providers.%s.%s", name, key);
    const struct srv_config_value *v = srv_config_use_other(c, full);
    (void)kb_free(full);
    return v != NULL ? v->text : NULL;
}

/* ---- files ---- */

/* An entry of allowed.paths without symbolic links, in a new string. NULL if it allows nothing. */
static char *allowed_root(const struct srv_config *c, const char *item, size_t size)
{
    char *path = kb_strndup(item, size);
    char *real = path[0] == '/' ? srv_host_real_path(c->host, path) : NULL;
    (void)kb_free(path);
    return real;
}

static bool check_allowed(const struct srv_config *c, const struct srv_reference *r, char **ret_why)
{
    const char *list = option(c, r->provider, ALLOWED_PATHS);
    const char *item = NULL;
    size_t size = 0;
    bool allowed = false;
    if (list == NULL || *list == '\0')
        return true;
    char *real = srv_host_real_path(c->host, r->path);
    while (real != NULL && !allowed && srv_next_item(&list, &item, &size)) {
        char *root = allowed_root(c, item, size);
        allowed = root != NULL && srv_path_is_within(real, root);
        (void)kb_free(root);
    }
    if (real == NULL)
        *ret_why = kb_asprintf("%s does not exist or is not accessible", r->path);
    else if (!allowed)
        *ret_why = kb_asprintf("%s is outside config.providers.%s." ALLOWED_PATHS, r->path,
                               r->provider);
    (void)kb_free(real);
    return allowed;
}

/* The file's text without a byte order mark, in a new string. */
static char *read_text(const struct srv_config *c, const char *path, char **ret_why)
{
    struct kb_buf file = {0};
    char *result = NULL;
    int error = srv_host_read(c->host, path, KB_PROPERTIES_BYTES_MAX, &file);
    const char *text = (const char *)file.data;
    if (error == EFBIG)
        *ret_why = kb_asprintf("%s is larger than 1 MiB", path);
    else if (error != 0)
        *ret_why = kb_asprintf("cannot read %s: %s", path, strerror(error));
    else if (strlen(text) != file.size)
        *ret_why = kb_asprintf("%s is UTF-16 or binary. Save it as UTF-8 text", path);
    else
        result = kb_strdup(text + (strncmp(text, "\xef\xbb\xbf", 3) == 0 ? 3 : 0));
    kb_buf_release(&file);
    return result;
}

struct lookup {
    const char *key;
    char *value;
};

static int keep_last_match(void *arg, const char *key, const char *value, unsigned line)
{
    struct lookup *l = arg;
    if (strcmp(key, l->key) == 0) {
        (void)kb_free(l->value);
        l->value = kb_strdup(value);
    }
    return 0;
}

static char *from_file(const struct srv_config *c, const struct srv_reference *r, char **ret_why)
{
    struct lookup l = {r->key, NULL};
    unsigned line = 0;
    if (r->path[0] == '\0') {
        *ret_why = kb_asprintf("it names no file. Write ${%s:FILE:KEY}", r->provider);
        return NULL;
    }
    char *text = check_allowed(c, r, ret_why) ? read_text(c, r->path, ret_why) : NULL;
    if (text == NULL)
        return NULL;
    if (kb_properties_parse(text, strlen(text), keep_last_match, &l, &line) < 0) {
        *ret_why = kb_asprintf("%s:%u has a malformed \\uXXXX escape", r->path, line);
        l.value = kb_free(l.value);
    } else if (l.value == NULL) {
        *ret_why = kb_asprintf("%s has no line %s=VALUE", r->path, r->key);
    }
    (void)kb_free(text);
    return l.value;
}

static char *from_directory(const struct srv_config *c, const struct srv_reference *r,
                            char **ret_why)
{
    if (r->path[0] == '\0' || strchr(r->key, '/') != NULL) {
        *ret_why = kb_asprintf(
            "it must have the form ${%s:DIRECTORY:FILE}, without a slash in FILE", r->provider);
        return NULL;
    }
    if (!check_allowed(c, r, ret_why))
        return NULL;
    char *path = kb_asprintf("%s/%s", r->path, r->key);
    char *text = read_text(c, path, ret_why);
    /* Editors end a file with a line break, which would break a quoted JAAS password. */
    for (size_t size = text != NULL ? strlen(text) : 0;
         size > 0 && strchr("\r\n", text[size - 1]) != NULL;)
        text[--size] = '\0';
    (void)kb_free(path);
    return text;
}

/* ---- variables ---- */

/* 1 if the pattern matches the whole name, 0 if not, -1 if it is invalid. Patterns are Java's, and
 * those that exclude names use lookahead, which RE2 lacks. */
static int match_whole(const char *pattern, const char *name)
{
    int error = 0;
    PCRE2_SIZE position = 0;
    pcre2_code *code = pcre2_compile((PCRE2_SPTR)pattern, PCRE2_ZERO_TERMINATED,
                                     PCRE2_ANCHORED | PCRE2_ENDANCHORED, &error, &position, NULL);
    if (code == NULL)
        return -1;
    pcre2_match_data *match = pcre2_match_data_create_from_pattern(code, NULL);
    pcre2_match_context *limits = pcre2_match_context_create(NULL);
    bool matches = match != NULL && limits != NULL &&
                   pcre2_set_match_limit(limits, MATCH_STEPS_MAX) == 0 &&
                   pcre2_match(code, (PCRE2_SPTR)name, strlen(name), 0, 0, match, limits) >= 0;
    pcre2_match_context_free(limits);
    pcre2_match_data_free(match);
    pcre2_code_free(code);
    return matches ? 1 : 0;
}

static char *from_variable(const struct srv_config *c, const struct srv_reference *r,
                           char **ret_why)
{
    const char *pattern = option(c, r->provider, ALLOWLIST);
    const char *value = c->environment != NULL ? srv_config_variable(c->environment, r->key) : NULL;
    if (r->path[0] != '\0' || strchr(r->key, '=') != NULL)
        *ret_why = kb_asprintf("it must have the form ${%s:VARIABLE}, without a default",
                               r->provider);
    else if (pattern != NULL && match_whole(pattern, r->key) != 1)
        *ret_why = kb_asprintf("%s does not match config.providers.%s." ALLOWLIST, r->key,
                               r->provider);
    else if (value == NULL)
        *ret_why = kb_asprintf("the variable %s is not set", r->key);
    else
        return kb_strdup(value);
    return NULL;
}

/* ---- the list of providers ---- */

static provider_fn *find_class(const struct srv_config *c, const char *name, char **ret_why)
{
    static const struct {
        const char *name;
        provider_fn *get;
    } classes[] = {
        {PACKAGE "FileConfigProvider", from_file},
        {PACKAGE "DirectoryConfigProvider", from_directory},
        {PACKAGE "EnvVarConfigProvider", from_variable},
    };
    const char *class = option(c, name, "class");
    for (size_t i = 0; class != NULL && i < sizeof(classes) / sizeof(classes[0]); i++) {
        if (strcmp(class, classes[i].name) == 0)
            return classes[i].get;
    }
    *ret_why = kb_asprintf("config.providers.%s.class is %s. Set it to " PACKAGE
                           "FileConfigProvider, DirectoryConfigProvider or EnvVarConfigProvider",
                           name, class != NULL ? "not one of Kafka's own providers" : "not set");
    return NULL;
}

bool srv_provider_is_listed(const struct srv_config *c, const char *name)
{
    const char *list = srv_config_text(c, "config.providers");
    const char *item = NULL;
    size_t size = 0;
    while (list != NULL && srv_next_item(&list, &item, &size)) {
        if (size == strlen(name) && memcmp(item, name, size) == 0)
            return true;
    }
    return false;
}

static void check_provider(struct srv_config *c, const char *name)
{
    char *why = NULL;
    const char *item = NULL;
    size_t size = 0;
    provider_fn *get = find_class(c, name, &why);
    if (get == NULL) {
        srv_config_warn(c, "the config provider %s cannot be used: %s", name, why);
        (void)kb_free(why);
        return;
    }
    const char *pattern = get == from_variable ? option(c, name, ALLOWLIST) : NULL;
    const char *paths = get != from_variable ? option(c, name, ALLOWED_PATHS) : NULL;
    if (pattern != NULL && match_whole(pattern, "") < 0)
        srv_config_notice(c,
                          "config.providers.%s." ALLOWLIST " is not a valid regular expression, so "
                          "it allows no variable. Correct it",
                          name);
    while (paths != NULL && srv_next_item(&paths, &item, &size)) {
        char *root = allowed_root(c, item, size);
        if (root == NULL)
            srv_config_notice(c,
                              "config.providers.%s." ALLOWED_PATHS " lists %.*s, which is not an "
                              "absolute path that exists. Correct or remove the entry",
                              name, (int)size, item);
        (void)kb_free(root);
    }
}

void srv_providers_check(struct srv_config *c)
{
    const char *list = srv_config_text(c, "config.providers");
    const char *item = NULL;
    size_t size = 0;
    while (list != NULL && srv_next_item(&list, &item, &size)) {
        char *name = kb_strndup(item, size);
        check_provider(c, name);
        (void)kb_free(name);
    }
}

char *srv_provider_get(const struct srv_config *c, const struct srv_reference *r, char **ret_why)
{
    provider_fn *get = find_class(c, r->provider, ret_why);
    return get != NULL ? get(c, r, ret_why) : NULL;
}
