/* Carries a change of hosts into the files that exist, and the operator's edits into new ones. */
#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/admin/util/files.h"
#include "broker/cli/setup/first_users.h"
#include "broker/cli/setup/members.h"
#include "broker/cli/setup/settings.h"
#include "proto/base/address.h"
#include "proto/base/scoped.h"

#define USERS_PATH "/etc/kvorum/" SETUP_FIRST_USERS
#define BEFORE_ADDRESS "=,\"' \t"

/* Returns a file's text as a new string. Returns NULL if the file does not exist, or after printing
 * why it cannot be read. */
static char *read_if_present(const char *dir, const char *name)
{
    char *path = kb_asprintf("%s/%s", dir, name);
    char *text = setup_exists(dir, name) ? cli_read_text(path) : NULL;
    (void)kb_free(path);
    return text;
}

/* A private file stays private when it is replaced, because the operator may have put a password
 * into it. */
static void replace_file(struct setup_output *o, const char *name, const char *text)
{
    struct stat st = {0};
    char *path = kb_asprintf("%s/%s", o->dir, name);
    bool is_public = stat(path, &st) == 0 && (st.st_mode & S_IROTH) != 0;
    kb_buf_append_str(
        setup_output_add(o, SETUP_REPLACE | (is_public ? 0 : SETUP_SECRET), "%s", name), text);
    (void)kb_free(path);
}

/* ---- the settings of nodes ---- */

static void update_keys(const struct setup_members *m, char **text)
{
    json_auto_t *old = setup_settings_parse(*text);
    const char *replicas = cli_json_text(old, SETUP_REPLICAS_KEY);
    if (json_object_get(old, SETUP_VOTERS_KEY) != NULL &&
        strcmp(cli_json_text(old, SETUP_VOTERS_KEY), m->voters) != 0)
        setup_settings_set(text, SETUP_VOTERS_KEY, m->voters);
    if (m->before < SETUP_REPLICAS && m->after >= SETUP_REPLICAS &&
        (*replicas == '\0' || strcmp(replicas, "1") == 0))
        setup_settings_set(text, SETUP_REPLICAS_KEY, "3");
}

/* Updates the files of a host that stays. Each listed voter needs first-users, because any of them
 * may form the cluster for a restore. */
static bool update_host(const struct setup_members *m, size_t index, const struct kb_buf *users,
                        struct setup_output *o, json_t *folders)
{
    const struct setup_member *h = &m->at[index];
    const struct setup_folder folder = setup_folder_of(m->cluster, index);
    const size_t files_before = o->count;
    char *name = kb_asprintf("hosts/%s/" SETUP_SETTINGS, folder.text);
    char *users_name = kb_asprintf("hosts/%s/" SETUP_FIRST_USERS, folder.text);
    char *text = h->text != NULL ? kb_strdup(h->text) : NULL;
    const char *users_path = json_string_value(json_object_get(h->settings, SETUP_USERS_KEY));
    if (text != NULL)
        update_keys(m, &text);
    if (text != NULL && users->size > 0 && users_path == NULL &&
        setup_voters_name(m->voters, (int32_t)index + 1))
        setup_settings_set(&text, SETUP_USERS_KEY, users_path = USERS_PATH);
    if (users->size > 0 && users_path != NULL && strcmp(users_path, USERS_PATH) == 0 &&
        !setup_exists(o->dir, users_name))
        kb_buf_append(setup_output_add(o, SETUP_SECRET | SETUP_REPLACE, "%s", users_name),
                      users->data, users->size);
    bool ok = !setup_first_users_are_stale(m->cluster, index) ||
              setup_first_users_renew(m->cluster, index, o);
    if (text != NULL && strcmp(text, h->text) != 0)
        replace_file(o, name, text);
    if (o->count > files_before)
        (void)json_array_append_new(folders, json_string(folder.text));
    (void)kb_free(text);
    (void)kb_free(users_name);
    (void)kb_free(name);
    return ok;
}

static bool names_the_host(const char *key)
{
    return strcmp(key, "node.id") == 0 || strcmp(key, "listeners") == 0 ||
           strcmp(key, "advertised.listeners") == 0;
}

static bool is_shared(const struct setup_members *m, const char *key, const json_t *value)
{
    if (names_the_host(key) || strcmp(key, "broker.rack") == 0)
        return false;
    for (size_t i = 0; i < m->count; i++) {
        if (m->at[i].text != NULL && !json_equal(json_object_get(m->at[i].settings, key), value))
            return false;
    }
    return true;
}

/* Replaces the text by that of `model`, but keeps the text's own first line if that line names the
 * node, as it does in a generated file. */
static void take_rest(struct kb_buf *text, const char *model)
{
    const uint8_t *end = memchr(text->data, '\n', text->size);
    const bool names_node = strncmp(model, "# Node ", strlen("# Node ")) == 0;
    text->size = names_node ? (size_t)(end - text->data) : 0;
    kb_buf_append_str(text, names_node ? model + strcspn(model, "\r\n") : model);
}

void setup_members_inherit(const struct setup_members *m, const char *unedited, bool has_users,
                           struct kb_buf *settings, json_t *uncopied)
{
    const struct setup_member *model = m->at;
    while (model < m->at + m->count && model->text == NULL)
        model++;
    if (model == m->at + m->count)
        return;
    char *text = kb_strndup((const char *)settings->data, settings->size);
    json_auto_t *own = setup_settings_parse(text);
    json_auto_t *generated = setup_settings_parse(unedited);
    json_auto_t *keys = json_object();
    (void)kb_free(text);
    text = kb_strdup(model->text);
    update_keys(m, &text);
    for (size_t i = 0; i < m->count; i++)
        (void)json_object_update(keys, m->at[i].settings);
    (void)json_object_del(keys, SETUP_VOTERS_KEY);
    (void)json_object_del(keys, SETUP_USERS_KEY);
    for (void *it = json_object_iter(keys); it != NULL; it = json_object_iter_next(keys, it)) {
        const char *key = json_object_iter_key(it);
        const json_t *value = json_object_get(model->settings, key);
        if (is_shared(m, key, value))
            continue;
        setup_settings_set(&text, key, json_string_value(json_object_get(own, key)));
        if (!names_the_host(key) || !json_equal(value, json_object_get(generated, key)))
            (void)json_object_set_new_nocheck(uncopied, key, json_true());
    }
    setup_settings_set(&text, SETUP_USERS_KEY, has_users ? USERS_PATH : NULL);
    take_rest(settings, text);
    (void)kb_free(text);
}

void setup_members_inherit_file(const struct setup_members *m, const char *name,
                                struct kb_buf *text, json_t *uncopied)
{
    char *model = NULL;
    bool is_same = true;
    for (size_t i = 0; i < m->count; i++) {
        char *other = m->at[i].stays ? setup_host_read(m->cluster, i, name) : NULL;
        if (other != NULL && model != NULL)
            is_same &= strcmp(model + strcspn(model, "\n"), other + strcspn(other, "\n")) == 0;
        if (model == NULL)
            model = other;
        else
            (void)kb_free(other);
    }
    if (is_same && model != NULL)
        take_rest(text, model);
    if (!is_same)
        (void)json_object_set_new_nocheck(uncopied, name, json_true());
    (void)kb_free(model);
}

static int is_kept_by_operator(const struct dirent *entry)
{
    const char *name = entry->d_name;
    return strcmp(name, ".") != 0 && strcmp(name, "..") != 0 && name[strlen(name) - 1] != '~';
}

static bool is_written(const struct setup_output *o, const char *path)
{
    for (size_t i = 0; i < o->count; i++) {
        if (strcmp(o->files[i].path, path) == 0)
            return true;
    }
    return false;
}

void setup_members_list_missing(const struct setup_members *m, size_t index,
                                const struct setup_output *o, json_t *uncopied)
{
    for (size_t i = 0; i < m->count; i++) {
        struct dirent **entries = NULL;
        char *folder = setup_host_path(m->cluster, i, "");
        int count = m->at[i].stays || m->at[i].leaves
                        ? scandir(folder, &entries, is_kept_by_operator, alphasort)
                        : 0;
        for (int k = 0; k < count; k++) {
            char *path = setup_host_path(m->cluster, index, entries[k]->d_name);
            if (!is_written(o, path))
                (void)json_object_set_new_nocheck(uncopied, entries[k]->d_name, json_true());
            (void)kb_free(path);
            free(entries[k]);
        }
        free((void *)entries);
        (void)kb_free(folder);
    }
}

/* ---- the settings of clients ---- */

/* Returns the length of the address of a present or former host at the start of the text, or 0. */
static size_t address_size(const struct setup_members *m, const char *text)
{
    size_t found = 0;
    for (size_t i = 0; found == 0 && i < m->count; i++) {
        char *address = kb_address_format(setup_host(m->cluster, i), m->at[i].ports.client);
        size_t size = strlen(address);
        found = strncmp(text, address, size) == 0 && !isdigit((unsigned char)text[size]) ? size : 0;
        (void)kb_free(address);
    }
    return found;
}

char *setup_members_relist(const struct setup_members *m, const char *line)
{
    const char *start = NULL;
    const char *end = NULL;
    for (const char *at = line; *at != '\0'; at++) {
        size_t size = at == line || strchr(BEFORE_ADDRESS, at[-1]) != NULL ? address_size(m, at)
                                                                           : 0;
        if (size == 0)
            continue;
        if (end != NULL && end + strspn(end, ", ") != at)
            return NULL;
        start = start != NULL ? start : at;
        end = at + size;
        at = end - 1;
    }
    return start != NULL ? kb_asprintf("%.*s%s%s", (int)(start - line), line, m->bootstrap, end)
                         : NULL;
}

bool setup_members_list_is_outdated(const struct setup_members *m, const char *text)
{
    bool names_host = false;
    for (size_t i = 0; i < m->count && !names_host; i++) {
        char *start = kb_address_format(setup_host(m->cluster, i), 0);
        start[strlen(start) - 1] = '\0'; /* drops the port 0, which leaves "HOST:" */
        for (const char *at = text; !names_host && (at = strstr(at, start)) != NULL; at++)
            names_host = (at == text || strchr(BEFORE_ADDRESS, at[-1]) != NULL) &&
                         isdigit((unsigned char)at[strlen(start)]);
        (void)kb_free(start);
    }
    return names_host && strstr(text, m->bootstrap) == NULL;
}

/* Updates the list of hosts in a client's file. Only lines that take a comma-separated list are
 * changed; an array of addresses is left to the operator. */
static bool update_client_file(const struct setup_members *m, const char *name,
                               struct setup_output *o, json_t *outdated)
{
    KB_SCOPED_BUF to = {0};
    char *text = read_if_present(o->dir, name);
    if (text == NULL)
        return !setup_exists(o->dir, name);
    for (const char *at = text; *at != '\0';) {
        size_t size = strcspn(at, "\n");
        char *line = kb_strndup(at, size + (at[size] != '\0'));
        bool has_list = strstr(line, "bootstrap.servers") != NULL ||
                        strstr(line, ".split(") != NULL;
        char *next = has_list ? setup_members_relist(m, line) : NULL;
        kb_buf_printf(&to, "%s", next != NULL ? next : line);
        at += strlen(line);
        (void)kb_free(next);
        (void)kb_free(line);
    }
    if (to.size > 0 && strcmp((const char *)to.data, text) != 0)
        replace_file(o, name, (const char *)to.data);
    if (to.size > 0 && setup_members_list_is_outdated(m, (const char *)to.data))
        (void)json_array_append_new(outdated, cli_text_json(name));
    (void)kb_free(text);
    return true;
}

static int is_client_settings(const struct dirent *entry)
{
    const char *ending = strrchr(entry->d_name, '.');
    return ending != NULL && entry->d_name[0] != '.' &&
           (strcmp(ending, ".properties") == 0 || strcmp(ending, ".js") == 0 ||
            strcmp(ending, ".cjs") == 0);
}

bool setup_members_update(const struct setup_members *m, const struct kb_buf *users,
                          struct setup_output *o, json_t *folders, json_t *outdated)
{
    for (size_t i = 0; i < m->count; i++) {
        if (m->at[i].stays && !update_host(m, i, users, o, folders))
            return false;
    }
    if (m->cluster->secrets_only)
        return true;
    struct dirent **entries = NULL;
    char *path = kb_asprintf("%s/client", o->dir);
    int count = scandir(path, &entries, is_client_settings, alphasort);
    bool ok = update_client_file(m, "admin.properties", o, outdated);
    for (int i = 0; i < count; i++) {
        char *name = kb_asprintf("client/%s", entries[i]->d_name);
        ok = ok && update_client_file(m, name, o, outdated);
        (void)kb_free(name);
        free(entries[i]);
    }
    free((void *)entries);
    (void)kb_free(path);
    return ok;
}

/* ---- Prometheus, and hosts that leave ---- */

char *setup_members_labels(const struct setup_members *m)
{
    static const char key[] = "labels: ";
    char *labels = NULL;
    for (size_t i = 0; labels == NULL && i < m->count; i++) {
        char *name = kb_asprintf("monitoring/targets/%s.yml", setup_folder_of(m->cluster, i).text);
        char *text = m->at[i].stays ? read_if_present(m->cluster->dir, name) : NULL;
        const char *at = text != NULL ? strstr(text, "labels: {") : NULL;
        const char *end = at != NULL ? strchr(at, '}') : NULL;
        if (end != NULL)
            labels = kb_strndup(at + strlen(key), (size_t)(end + 1 - at) - strlen(key));
        (void)kb_free(text);
        (void)kb_free(name);
    }
    if (labels != NULL)
        return labels;
    char *name = setup_cluster_name(m->cluster);
    labels = kb_asprintf("{env: \"%s\"}", name);
    (void)kb_free(name);
    return labels;
}

/* Moves a host's folder to removed/ instead of deleting it, because its node may still run, and the
 * folder may hold the operator's edits. */
static bool retire(const struct setup_cluster *s, size_t index)
{
    const struct setup_folder folder = setup_folder_of(s, index);
    char *target = kb_asprintf("%s/monitoring/targets/%s.yml", s->dir, folder.text);
    char *from = kb_asprintf("%s/hosts/%s", s->dir, folder.text);
    char *to = kb_asprintf("%s/removed", s->dir);
    (void)mkdir(to, 0700);
    for (unsigned i = 1; i == 1 || access(to, F_OK) == 0; i++) {
        (void)kb_free(to);
        to = i == 1 ? kb_asprintf("%s/removed/%s", s->dir, folder.text)
                    : kb_asprintf("%s/removed/%s_%u", s->dir, folder.text, i);
    }
    bool ok = (unlink(target) == 0 || errno == ENOENT) &&
              (!setup_has_folder(s, index) || rename(from, to) == 0);
    if (!ok)
        cli_error("cannot remove %s or %s: %s", from, target, strerror(errno));
    (void)kb_free(to);
    (void)kb_free(from);
    (void)kb_free(target);
    return ok;
}

bool setup_members_retire(const struct setup_members *m)
{
    bool ok = true;
    for (size_t i = 0; ok && i < m->count; i++)
        ok = !m->at[i].leaves || retire(m->cluster, i);
    return ok;
}
