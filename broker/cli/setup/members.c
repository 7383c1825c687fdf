#include "broker/cli/setup/members.h"

#include <stdlib.h>
#include <sys/param.h>

#include "broker/admin/util/files.h"
#include "broker/cli/setup/settings.h"
#include "proto/base/address.h"
#include "proto/base/scoped.h"

#define SEPARATORS ", \t"

/* ---- who comes and goes ---- */

/* Returns the index of the host with this name, or the number of hosts if there is none. */
static size_t index_of(const struct setup_cluster *s, const json_t *name)
{
    size_t i = 0;
    while (i < setup_hosts_count(s) && !json_equal(json_array_get(s->hosts, i), name))
        i++;
    return i;
}

static bool mark_leaving(struct setup_members *m, const char *list)
{
    const struct setup_cluster *s = m->cluster;
    json_auto_t *names = json_array();
    bool ok = setup_names_add(names, list, false);
    if (ok && json_array_size(names) == 0) {
        cli_error("give --remove the name or address of a host");
        ok = false;
    }
    for (size_t i = 0; ok && i < json_array_size(names); i++) {
        size_t at = index_of(s, json_array_get(names, i));
        ok = at < setup_hosts_count(s);
        if (ok)
            m->at[at].leaves = true;
        else
            cli_error("%s is not a host in %s/" SETUP_CLUSTER_FILE,
                      json_string_value(json_array_get(names, i)), s->dir);
    }
    m->removed = json_array_size(names);
    return ok;
}

/* Marks the named hosts as new. A name that has been in the cluster before gets its old node id
 * again. */
static bool mark_new(struct setup_members *m, struct setup_cluster *s, const json_t *names)
{
    for (size_t i = 0; i < json_array_size(names); i++) {
        size_t at = index_of(s, json_array_get(names, i));
        if (at == setup_hosts_count(s)) {
            if (!setup_names_add(s->hosts, json_string_value(json_array_get(names, i)), true))
                return false;
        } else if (m->at[at].leaves || setup_has_folder(s, at)) {
            cli_error("the host %s would be in the cluster twice. To replace it under the same "
                      "name, install its present folder",
                      setup_host(s, at));
            return false;
        }
        m->at[at].is_new = true;
        m->added++;
    }
    m->count = setup_hosts_count(s);
    return true;
}

static bool read_folder(struct setup_members *m, size_t index)
{
    struct setup_member *h = &m->at[index];
    const bool has_folder = !h->is_new && setup_has_folder(m->cluster, index);
    char *name = kb_asprintf("hosts/%s/" SETUP_SETTINGS, setup_folder_of(m->cluster, index).text);
    char *path = setup_host_path(m->cluster, index, SETUP_SETTINGS);
    h->stays = has_folder && !h->leaves;
    m->before += has_folder;
    m->after += h->stays || h->is_new;
    const bool reads = h->stays && !m->cluster->secrets_only && setup_exists(m->cluster->dir, name);
    h->text = reads ? cli_read_text(path) : NULL;
    h->settings = setup_settings_parse(h->text != NULL ? h->text : "");
    h->ports = setup_host_ports(m->cluster, index);
    (void)kb_free(path);
    (void)kb_free(name);
    return !reads || h->text != NULL;
}

/* ---- the lists ---- */

static bool has_role(const struct setup_member *h, const char *role)
{
    const char *roles = json_string_value(json_object_get(h->settings, "process.roles"));
    return (h->stays || h->is_new) && (roles == NULL || strstr(roles, role) != NULL);
}

bool setup_voters_name(const char *voters, int32_t node_id)
{
    for (const char *at = voters; *(at += strspn(at, SEPARATORS)) != '\0';
         at += strcspn(at, SEPARATORS)) {
        if (strtol(at, NULL, 10) == node_id)
            return true;
    }
    return false;
}

/* Collects in `ret` the entries of controller.quorum.voters for the hosts that stay. The entries
 * are kept as they are, because the operator may have changed them. If the hosts' lists differ, the
 * longest counts. Returns the length of that list. */
static size_t keep_voters(const struct setup_members *m, json_t *ret)
{
    size_t longest = 0;
    for (size_t i = 0; i < m->count; i++) {
        const char *at = cli_json_text(m->at[i].settings, SETUP_VOTERS_KEY);
        json_auto_t *kept = json_array();
        size_t count = 0;
        for (; *(at += strspn(at, SEPARATORS)) != '\0'; at += strcspn(at, SEPARATORS), count++) {
            long id = strtol(at, NULL, 10);
            if (id < 1 || (size_t)id > m->count || m->at[id - 1].stays)
                (void)json_array_append_new(kept,
                                            json_stringn_nocheck(at, strcspn(at, SEPARATORS)));
        }
        if (count > longest && json_array_clear(ret) == 0 && json_array_extend(ret, kept) == 0)
            longest = count;
    }
    return longest;
}

static char *join(const json_t *entries, size_t count)
{
    KB_SCOPED_BUF text = {0};
    for (size_t i = 0; i < count; i++)
        kb_buf_printf(&text, "%s%s", i > 0 ? "," : "",
                      json_string_value(json_array_get(entries, i)));
    return kb_strndup(count > 0 ? (const char *)text.data : "", text.size);
}

static void add_entry(json_t *entries, const char *prefix, const char *host, uint16_t port)
{
    char *address = kb_address_format(host, port);
    (void)json_array_append_new(entries, json_sprintf("%s%s", prefix, address));
    (void)kb_free(address);
}

/* Returns the new value of controller.quorum.voters, which has an odd length because a node refuses
 * an even one. Hosts that stay come before new ones, because empty nodes form a cluster of their
 * own if their list names no existing node. */
static char *list_voters(const struct setup_members *m)
{
    json_auto_t *entries = json_array();
    const size_t longest = keep_voters(m, entries);
    const size_t wanted = longest > 0 ? MAX(longest, SETUP_REPLICAS)
                                      : MAX((size_t)m->cluster->voters, SETUP_REPLICAS);
    char *kept = join(entries, json_array_size(entries));
    for (int is_new = 0; is_new < 2; is_new++) {
        for (size_t i = 0; i < m->count && json_array_size(entries) < wanted; i++) {
            char prefix[24];
            (void)snprintf(prefix, sizeof(prefix), "%zu@", i + 1);
            if (m->at[i].is_new == is_new && has_role(&m->at[i], "controller") &&
                !setup_voters_name(kept, (int32_t)i + 1))
                add_entry(entries, prefix, setup_host(m->cluster, i), m->at[i].ports.controller);
        }
    }
    size_t count = json_array_size(entries);
    char *list = join(entries, count > 0 && count % 2 == 0 ? count - 1 : count);
    (void)kb_free(kept);
    return list;
}

static char *list_bootstrap(const struct setup_members *m)
{
    json_auto_t *entries = json_array();
    for (size_t i = 0; i < m->count; i++) {
        if (has_role(&m->at[i], "broker"))
            add_entry(entries, "", setup_host(m->cluster, i), m->at[i].ports.client);
    }
    return join(entries, MIN(json_array_size(entries), SETUP_VOTERS_MAX));
}

bool setup_members_plan(struct setup_members *m, struct setup_cluster *s,
                        const struct cli_args *args)
{
    const bool exists = setup_hosts_count(s) > 0;
    json_t *names = json_array();
    bool ok = true;
    for (size_t i = 0; ok && i < args->operands_count; i++)
        ok = setup_names_add(names, args->operands[i], true);
    m->cluster = s;
    m->at = kb_new_array(struct setup_member, setup_hosts_count(s) + json_array_size(names) + 1);
    ok = ok && (args->setup.remove == NULL || mark_leaving(m, args->setup.remove)) &&
         mark_new(m, s, names);
    json_decref(names);
    for (size_t i = 0; ok && i < m->count; i++)
        ok = read_folder(m, i);
    if (!ok)
        return false;
    if (m->added == 0 && (!exists || args->operands_count > 0)) {
        cli_error("give the name or address of each host");
        return false;
    }
    if (exists && m->after == m->added) {
        cli_error(m->before > 0 ? "no present host would stay, so new ones could not join. First "
                                  "add and install them, and then remove the others"
                                : "no host has a folder. Restore them from your copy");
        return false;
    }
    /* A node whose list names only itself forms a new cluster when it starts with an empty disk. */
    if (m->before >= SETUP_REPLICAS && m->after < SETUP_REPLICAS) {
        cli_error("fewer than three hosts would remain, and those survive no failure. To replace a "
                  "host, name the new one in the same command: --add NEW --remove OLD");
        return false;
    }
    if (!exists)
        s->voters = (int64_t)MIN(m->added, SETUP_VOTERS_MAX);
    m->voters = list_voters(m);
    m->bootstrap = list_bootstrap(m);
    return true;
}

void setup_members_release(struct setup_members *m)
{
    for (size_t i = 0; i < m->count; i++) {
        (void)kb_free(m->at[i].text);
        json_decref(m->at[i].settings);
    }
    (void)kb_free(m->at);
    (void)kb_free(m->voters);
    (void)kb_free(m->bootstrap);
    *m = (struct setup_members){0};
}
