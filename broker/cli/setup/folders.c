#include "broker/cli/setup/folders.h"

#include "broker/cli/scale/scale.h"
#include "broker/cli/setup/first_users.h"
#include "broker/cli/setup/members.h"
#include "broker/cli/setup/settings.h"
#include "broker/cli/setup/setup.h"

/* Finds the directory of kvorum init through the login: a profile names the ca.pem in that
 * directory, and --command-config names the admin.properties. */
static bool load_directory(const struct cli_args *args, struct setup_cluster *ret)
{
    const char *file = args->login[CLI_LOGIN_CA] != NULL ? args->login[CLI_LOGIN_CA]
                                                         : args->login[CLI_LOGIN_CONFIG];
    const char *slash = file != NULL ? strrchr(file, '/') : NULL;
    struct cli_args in_directory = *args;
    char *dir = slash != NULL ? kb_strndup(file, (size_t)(slash - file) + 1) : kb_strdup(".");
    in_directory.setup.dir = dir;
    setup_cluster_init(ret, &in_directory);
    (void)kb_free(dir);
    return file != NULL && setup_exists(ret->dir, SETUP_CLUSTER_FILE) && setup_cluster_load(ret) &&
           !ret->secrets_only && setup_has_any_folder(ret);
}

/* Whether the directory's hosts are those of the running cluster. The login does not prove that,
 * because it may also work for another cluster, such as one that rehearses a restore. */
static bool describes(const struct setup_cluster *s, const Kvorum__StatusResponse *view)
{
    for (size_t i = 0; i < view->n_brokers; i++) {
        const Kvorum__StatusBroker *b = view->brokers[i];
        const char *host = b->node_id > 0 ? setup_host(s, (size_t)b->node_id - 1) : NULL;
        for (size_t k = 0; host != NULL && k < b->n_endpoints; k++) {
            if (kw_str_is(kw_str_of(b->endpoints[k]->host), host))
                return true;
        }
    }
    return false;
}

static bool is_member(const struct cli_cluster *c, size_t index)
{
    const struct cli_node *n = cli_cluster_node(c, (int32_t)index + 1);
    return n != NULL && (n->registered || n->voter);
}

/* The first host without a folder that this host's list of voters names, or NULL. */
static const char *listed_in_vain(const struct setup_cluster *s, size_t index)
{
    json_auto_t *settings = setup_host_settings(s, index);
    const char *host = NULL;
    for (size_t i = 0; host == NULL && i < setup_hosts_count(s); i++) {
        if (setup_voters_name(cli_json_text(settings, SETUP_VOTERS_KEY), (int32_t)i + 1) &&
            !setup_has_folder(s, i))
            host = setup_host(s, i);
    }
    return host;
}

static void add_difference(json_t *list, json_t *what, json_t *remedy)
{
    (void)json_array_append_new(list, json_pack("[o, o]", what, remedy));
}

static void compare(const struct setup_cluster *s, const struct cli_cluster *c, json_t *list)
{
    const char *gone = NULL;
    for (size_t i = 0; i < setup_hosts_count(s); i++) {
        const char *host = setup_host(s, i);
        const bool has_folder = setup_has_folder(s, i);
        if (has_folder && !is_member(c, i))
            add_difference(
                list,
                json_sprintf("%s has a folder, but node %zu is not in the cluster", host, i + 1),
                json_sprintf("If it is new, install its folder. If it has left, run: %s",
                             KW_COMMAND("kvorum init --remove %s --dir %s", host, s->dir)));
        else if (!has_folder && is_member(c, i))
            add_difference(
                list, json_sprintf("node %zu is in the cluster, but %s has no folder", i + 1, host),
                json_sprintf("Restore the folder, or run: kvorum node remove %zu", i + 1));
        if (has_folder && gone == NULL)
            gone = listed_in_vain(s, i);
    }
    for (size_t i = 0; i < c->nodes_count; i++) {
        const int32_t id = c->nodes[i].id;
        if (id > 0 && (size_t)id > setup_hosts_count(s) && is_member(c, (size_t)id - 1))
            add_difference(list,
                           json_sprintf("node %d is in the cluster, but not in %s/%s", id, s->dir,
                                        SETUP_CLUSTER_FILE),
                           json_string("If this directory is an old copy, use the current one. "
                                       "Otherwise a new host may get that node id"));
    }
    if (gone != NULL)
        add_difference(
            list,
            json_sprintf("the folders list %s as a voter, so they cannot form a cluster "
                         "for a restore",
                         gone),
            json_sprintf("Run: %s", KW_COMMAND("kvorum init --remove %s --dir %s", gone, s->dir)));
}

/* Returns, as a new string, the first file in /etc/kvorum that the host's settings name and its
 * folder lacks, or NULL. */
static char *first_missing_file(const struct setup_cluster *s, size_t index)
{
    static const char prefix[] = "/etc/kvorum/";
    json_auto_t *settings = setup_host_settings(s, index);
    char *folder = setup_host_path(s, index, "");
    char *name = NULL;
    for (void *it = json_object_iter(settings); it != NULL && name == NULL;
         it = json_object_iter_next(settings, it)) {
        const char *at = strstr(json_string_value(json_object_iter_value(it)), prefix);
        if (at == NULL)
            continue;
        at += strlen(prefix);
        name = kb_strndup(at, strcspn(at, ":,;\"' }"));
        if (setup_exists(folder, name))
            name = kb_free(name);
    }
    (void)kb_free(folder);
    return name;
}

static void check_for_restore(const struct setup_cluster *s, json_t *list)
{
    bool stale = false;
    for (size_t i = 0; i < setup_hosts_count(s); i++) {
        char *missing = first_missing_file(s, i);
        if (missing != NULL)
            add_difference(list,
                           json_sprintf("the folder of %s lacks %s, so it cannot replace that host",
                                        setup_host(s, i), missing),
                           json_string("Copy the file from the host, or from your copy."));
        stale = stale || (setup_has_folder(s, i) && setup_first_users_are_stale(s, i));
        (void)kb_free(missing);
    }
    if (stale)
        add_difference(
            list,
            json_string("the folders have another password for admin than " SETUP_ADMIN_PASSWORD
                        ", and a restore would accept only theirs"),
            json_sprintf("Run: %s", KW_COMMAND("kvorum init --add --dir %s", s->dir)));
}

json_t *setup_folders_compare(const struct cli_args *args, const struct cli_cluster *c)
{
    struct setup_cluster s;
    json_t *list = load_directory(args, &s) && describes(&s, c->best) ? json_array() : NULL;
    if (list != NULL) {
        compare(&s, c, list);
        check_for_restore(&s, list);
    }
    setup_cluster_release(&s);
    return list;
}

/* ---- commands that change the set of nodes ---- */

static int advise(const struct cli_args *args, int code)
{
    struct setup_cluster s;
    struct cli_cluster c = {.nodes_only = true};
    if (code != CLI_OK || args->quiet || args->dry_run || args->cancel)
        return code;
    const bool has_directory = load_directory(args, &s);
    json_auto_t *list = json_array();
    if (has_directory && cli_cluster_probe(args, &c) == CLI_OK && c.controller_id >= 0 &&
        describes(&s, c.best))
        compare(&s, &c, list);
    (void)fflush(args->out);
    for (size_t i = 0; i < json_array_size(list); i++)
        cli_print(stderr, "Note: %s. %s\n",
                  json_string_value(json_array_get(json_array_get(list, i), 0)),
                  json_string_value(json_array_get(json_array_get(list, i), 1)));
    cli_cluster_release(&c);
    setup_cluster_release(&s);
    return code;
}

int cli_rebalance_hosts(const struct cli_args *args)
{
    return advise(args, cli_rebalance(args));
}

int cli_node_remove_hosts(const struct cli_args *args)
{
    return advise(args, cli_node_remove(args));
}
