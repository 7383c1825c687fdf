#include "broker/cli/setup/cluster.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdlib.h>

#include "broker/admin/util/files.h"
#include "broker/cli/setup/output.h"

#define LABEL "abcdefghijklmnopqrstuvwxyz0123456789-"

enum { NAME_BYTES_MAX = 253, LABEL_BYTES_MAX = 63, NAMES_MAX = 1000 };

/* ---- names ---- */

static bool is_host_name(const char *name, bool underscores)
{
    const char *label = name;
    for (;;) {
        size_t size = strspn(label, underscores ? LABEL "_" : LABEL);
        if (size == 0 || size > LABEL_BYTES_MAX || label[0] == '-' || label[size - 1] == '-')
            return false;
        if (label[size] != '.') /* a last label of digits is a mistyped address */
            return label[size] == '\0' && strspn(label, "0123456789") < size &&
                   strlen(name) <= NAME_BYTES_MAX;
        label += size + 1;
    }
}

/* A new string, or NULL. */
static char *normal_form(const char *text, size_t size, bool underscores)
{
    struct in6_addr address;
    char printed[INET6_ADDRSTRLEN];
    bool bracketed = size > 2 && text[0] == '[' && text[size - 1] == ']';
    char *name = bracketed ? kb_strndup(text + 1, size - 2)
                           : kb_strndup(text, size - (text[size - 1] == '.'));
    for (char *at = name; *at != '\0'; at++)
        *at = (char)tolower((unsigned char)*at);
    if (inet_pton(AF_INET6, name, &address) == 1) {
        (void)kb_free(name);
        return IN6_IS_ADDR_UNSPECIFIED(&address)
                   ? NULL
                   : kb_strdup(inet_ntop(AF_INET6, &address, printed, sizeof(printed)));
    }
    bool valid = inet_pton(AF_INET, name, &address) == 1 ? strcmp(name, "0.0.0.0") != 0
                                                         : is_host_name(name, underscores);
    return valid && !bracketed ? name : kb_free(name);
}

static bool contains(const json_t *names, const char *name)
{
    for (size_t i = 0; i < json_array_size(names); i++) {
        if (strcmp(json_string_value(json_array_get(names, i)), name) == 0)
            return true;
    }
    return false;
}

bool setup_names_add(json_t *names, const char *list, bool unique)
{
    bool ok = true;
    while (ok && *(list += strspn(list, ", \t")) != '\0') {
        size_t size = strcspn(list, ", \t");
        /* Hosts name folders. The other names only go into certificates, which can hold a '_'. */
        char *name = normal_form(list, size, !unique);
        ok = false;
        if (name == NULL)
            cli_error("\"%.*s\" is not a host name or an IP address. Give it without a user, a "
                      "scheme or a port. Names have letters, digits, '-' and '.'",
                      (int)size, list);
        else if (unique && contains(names, name))
            cli_error("the host %s would be in the cluster twice", name);
        else if (json_array_size(names) == NAMES_MAX)
            cli_error("there are more than %d hosts or names", NAMES_MAX);
        else
            ok = contains(names, name) || json_array_append_new(names, json_string(name)) == 0;
        (void)kb_free(name);
        list += size;
    }
    return ok;
}

struct setup_folder setup_folder_of(const struct setup_cluster *s, size_t index)
{
    struct setup_folder folder;
    (void)snprintf(folder.text, sizeof(folder.text), "%s", setup_host(s, index));
    /* scp and Docker split paths at the colons of an IPv6 address. No host name has a '_'. */
    for (char *colon = folder.text; (colon = strchr(colon, ':')) != NULL;)
        *colon = '_';
    return folder;
}

char *setup_host_path(const struct setup_cluster *s, size_t index, const char *name)
{
    return kb_asprintf("%s/hosts/%s/%s", s->dir, setup_folder_of(s, index).text, name);
}

static bool host_has(const struct setup_cluster *s, size_t index, const char *name)
{
    char *path = kb_asprintf("hosts/%s/%s", setup_folder_of(s, index).text, name);
    bool exists = setup_exists(s->dir, path);
    (void)kb_free(path);
    return exists;
}

char *setup_host_read(const struct setup_cluster *s, size_t index, const char *name)
{
    char *path = setup_host_path(s, index, name);
    char *text = host_has(s, index, name) ? cli_read_text(path) : NULL;
    (void)kb_free(path);
    return text;
}

json_t *setup_host_settings(const struct setup_cluster *s, size_t index)
{
    char *text = setup_host_read(s, index, SETUP_SETTINGS);
    json_t *settings = setup_settings_parse(text != NULL ? text : "");
    (void)kb_free(text);
    return settings;
}

struct setup_ports setup_host_ports(const struct setup_cluster *s, size_t index)
{
    for (size_t i = 0; i < setup_hosts_count(s) && !host_has(s, index, SETUP_SETTINGS); i++)
        index = i;
    json_auto_t *settings = setup_host_settings(s, index);
    return setup_settings_ports(settings);
}

bool setup_has_folder(const struct setup_cluster *s, size_t index)
{
    return host_has(s, index, SETUP_SETTINGS) || host_has(s, index, "ca.pem");
}

bool setup_has_any_folder(const struct setup_cluster *s)
{
    for (size_t i = 0; i < setup_hosts_count(s); i++) {
        if (setup_has_folder(s, i))
            return true;
    }
    return false;
}

/* ---- the file ---- */

void setup_cluster_init(struct setup_cluster *s, const struct cli_args *args)
{
    const char *dir = args->setup.dir != NULL ? args->setup.dir : "kvorum-cluster";
    size_t size = strlen(dir);
    while (size > 1 && dir[size - 1] == '/')
        size--;
    *s = (struct setup_cluster){
        .dir = kb_strndup(dir, size), .hosts = json_array(), .alt_names = json_array()};
}

char *setup_cluster_name(const struct setup_cluster *s)
{
    const char *last = strrchr(s->dir, '/') != NULL ? strrchr(s->dir, '/') + 1 : s->dir;
    char *real = last[strspn(last, ".")] == '\0' ? realpath(s->dir, NULL) : NULL;
    char *name = kb_strdup(real != NULL ? strrchr(real, '/') + 1 : last);
    for (char *at = name; *at != '\0'; at++) {
        if ((unsigned char)*at < ' ' || strchr("\"\\{}", *at) != NULL)
            *at = '_';
    }
    free(real);
    return name;
}

static void set_text(char **text, const char *value)
{
    (void)kb_free(*text);
    *text = *value != '\0' ? kb_strdup(value) : NULL;
}

static int on_property(void *arg, const char *key, const char *value, unsigned line)
{
    struct setup_cluster *s = arg;
    bool ok = true;
    if (strcmp(key, "image") == 0) {
        set_text(&s->image, value);
    } else if (strcmp(key, "bucket") == 0) {
        set_text(&s->bucket, value);
    } else if (strcmp(key, "region") == 0) {
        set_text(&s->region, value);
    } else if (strcmp(key, "hosts") == 0) {
        ok = setup_names_add(s->hosts, value, true);
    } else if (strcmp(key, "alt.names") == 0) {
        ok = setup_names_add(s->alt_names, value, false);
    } else if (strcmp(key, "voters") == 0) {
        ok = cli_parse_number(value, 1, NAMES_MAX, &s->voters);
    } else {
        s->secrets_only = strcasecmp(value, "true") == 0;
        ok = strcmp(key, "secrets.only") == 0 &&
             (s->secrets_only || strcasecmp(value, "false") == 0);
    }
    if (!ok)
        cli_error("%s/" SETUP_CLUSTER_FILE ":%u: \"%s\" is unknown or has an invalid value", s->dir,
                  line, key);
    return !ok;
}

bool setup_cluster_load(struct setup_cluster *s)
{
    if (!setup_exists(s->dir, SETUP_CLUSTER_FILE)) {
        cli_error("%s has no " SETUP_CLUSTER_FILE ". Give the directory of kvorum init with --dir",
                  s->dir);
        return false;
    }
    char *path = kb_asprintf("%s/" SETUP_CLUSTER_FILE, s->dir);
    bool ok = cli_read_properties(path, on_property, s);
    if (ok && (s->voters == 0 || (size_t)s->voters > setup_hosts_count(s) || s->image == NULL)) {
        cli_error("%s must set image, voters, and at least that many hosts", path);
        ok = false;
    }
    (void)kb_free(path);
    return ok;
}

static void format_list(const char *key, const json_t *names, struct kb_buf *to)
{
    kb_buf_printf(to, "%s=", key);
    for (size_t i = 0; i < json_array_size(names); i++)
        kb_buf_printf(to, "%s%s", i > 0 ? "," : "", json_string_value(json_array_get(names, i)));
    kb_buf_printf(to, "\n");
}

void setup_cluster_format(const struct setup_cluster *s, struct kb_buf *to)
{
    kb_buf_printf(to, "# What kvorum init was told, for its option --add and for kvorum cert.\n"
                      "# A host's position is its node id, so keep the order, also of hosts that "
                      "are gone.\n");
    format_list("hosts", s->hosts, to);
    format_list("alt.names", s->alt_names, to);
    kb_buf_printf(to, "voters=%" PRId64 "\nimage=%s\nbucket=%s\nregion=%s\nsecrets.only=%s\n",
                  s->voters, s->image, s->bucket != NULL ? s->bucket : "",
                  s->region != NULL ? s->region : "", s->secrets_only ? "true" : "false");
}

void setup_cluster_release(struct setup_cluster *s)
{
    (void)kb_free(s->dir);
    json_decref(s->hosts);
    json_decref(s->alt_names);
    (void)kb_free(s->image);
    (void)kb_free(s->bucket);
    (void)kb_free(s->region);
    *s = (struct setup_cluster){0};
}
