#include "broker/admin/report/directories.h"
#include "broker/admin/report/space.h"
#include "proto/cluster/space.h"

static const Kvorum__StatusBroker *broker_in(const Kvorum__StatusResponse *view, int32_t node_id)
{
    for (size_t i = 0; i < view->n_brokers; i++) {
        if (view->brokers[i]->node_id == node_id)
            return view->brokers[i];
    }
    return NULL;
}

static struct cli_directory from_metadata(const Kvorum__StatusDirectory *m)
{
    const char *state = m->slow ? "slow" : "online";
    return (struct cli_directory){.path = m->path,
                                  .id = m->id,
                                  .state = m->offline   ? "offline"
                                           : m->stalled ? "stalled"
                                                        : state,
                                  .cordoned = m->cordoned,
                                  .replicas = m->replicas,
                                  .leaders = m->leaders};
}

static bool is_volume_of(const struct cli_directory *d, const Kvorum__StatusVolume *v)
{
    const char *ours = v->id != NULL ? d->id : d->path;
    return d->volume == NULL && ours != NULL && strcmp(ours, v->id != NULL ? v->id : v->path) == 0;
}

struct cli_directory *cli_directories(const Kvorum__StatusResponse *view, int32_t node_id,
                                      const Kvorum__StatusResponse *own, size_t *ret_count)
{
    const Kvorum__StatusBroker *b = broker_in(view, node_id);
    size_t count = b != NULL ? b->n_directories : 0;
    size_t volumes = own != NULL ? own->n_volumes : 0;
    struct cli_directory *all = kb_new_array(struct cli_directory, count + volumes);
    for (size_t i = 0; i < count; i++)
        all[i] = from_metadata(b->directories[i]);
    for (size_t i = 0; i < volumes; i++) {
        const Kvorum__StatusVolume *v = own->volumes[i];
        size_t at = 0;
        if (v->path == NULL || v->state == NULL)
            continue;
        while (at < count && !is_volume_of(&all[at], v))
            at++;
        if (at == count)
            all[count++].id = v->id;
        all[at].path = v->path;
        all[at].state = v->state;
        all[at].volume = v;
    }
    *ret_count = count;
    return all;
}

bool cli_directory_is(const struct cli_directory *d, const char *state)
{
    return strcmp(d->state, state) == 0;
}

bool cli_directory_has_path(struct kw_str directory, const char *path)
{
    size_t size = strlen(path);
    while (size > 1 && path[size - 1] == '/')
        size--;
    return size > 0 && size == (size_t)directory.size && memcmp(directory.data, path, size) == 0;
}

static const char *condition_of(const struct cli_directory *d)
{
    const Kvorum__StatusVolume *v = d->volume;
    if (!cli_directory_is(d, "online"))
        return d->state;
    if (v == NULL || !v->has_free_bytes)
        return "no report";
    return kc_volume_is_almost_full(v->free_bytes, v->total_bytes) ? "almost full" : d->state;
}

static json_t *directory_json(const struct cli_directory *d)
{
    static const Kvorum__StatusVolume none = KVORUM__STATUS_VOLUME__INIT;
    const Kvorum__StatusVolume *v = d->volume != NULL ? d->volume : &none;
    return json_pack("{s:o, s:o, s:o, s:o, s:b, s:b, s:I, s:I, s:o, s:o, s:o, s:o}", "path",
                     cli_text_json(d->path), "id", cli_text_json(d->id), "state",
                     cli_text_json(d->state), "reason", cli_text_json(v->reason), "cordoned",
                     d->cordoned, "metadata", v->metadata, "replicas", (json_int_t)d->replicas,
                     "leaders", (json_int_t)d->leaders, "log_bytes",
                     cli_number_json(v->has_log_bytes, v->log_bytes), "total_bytes",
                     cli_number_json(v->has_total_bytes, v->total_bytes), "free_bytes",
                     cli_number_json(v->has_free_bytes, v->free_bytes), "condition",
                     cli_text_json(condition_of(d)));
}

json_t *cli_directories_json(const struct cli_cluster *c, const struct cli_node *n)
{
    size_t count = 0;
    struct cli_directory *all = cli_directories(c->best, n->id, n->status, &count);
    json_t *list = json_array();
    for (size_t i = 0; i < count; i++)
        (void)json_array_append_new(list, directory_json(&all[i]));
    (void)kb_free(all);
    return list;
}

/* ---- sentences ---- */

static void tell_offline(const struct cli_node *n, const struct cli_directory *d, const char *name,
                         struct kb_buf *text)
{
    bool unlisted = d->volume == NULL && n->status != NULL && n->status->n_volumes > 0;
    kb_buf_printf(text, "log directory %s of node %d is offline", name, n->id);
    if (d->volume != NULL && d->volume->reason != NULL) {
        const char *reason = d->volume->reason;
        const char *remedy = strstr(reason, ". Mount "); /* ours follows */
        kb_buf_printf(text, " (%.*s)",
                      (int)(remedy != NULL ? (size_t)(remedy - reason) : strlen(reason)), reason);
    }
    if (d->replicas == 0) {
        kb_buf_append_str(text, ". It has no replicas. Replace the disk (kvorum dir replace) or "
                                "remove the path from log.dirs, and restart the node.");
        return;
    }
    kb_buf_printf(text, ", with %u replica%s. ", d->replicas, d->replicas == 1 ? "" : "s");
    if (unlisted)
        kb_buf_append_str(text, "Add it to log.dirs again, with any logs that you have moved out "
                                "of it, and restart the node. ");
    else
        kb_buf_append_str(text, "Mount or repair the disk and restart the node. ");
    kb_buf_printf(text,
                  "If the disk is lost, give up its logs and any records that have no other copy: "
                  "mount a new one (kvorum dir replace), or use the other directories: %s",
                  KW_COMMAND("kvorum dir remove %d %s", n->id, name));
}

static void tell_full(const struct cli_node *n, const struct cli_directory *d, const char *name,
                      struct kb_buf *text)
{
    kb_buf_printf(text, "log directory %s of node %d is full. ", name, n->id);
    cli_full_remedy(n->status, d->volume, text);
    kb_buf_append_str(text, " It continues without a restart.");
}

static void tell_problem(const struct cli_node *n, const struct cli_directory *d, const char *name,
                         struct kb_buf *text)
{
    if (cli_directory_is(d, "offline") && d->replicas > 0)
        tell_offline(n, d, name, text);
    else if (cli_directory_is(d, "full"))
        tell_full(n, d, name, text);
    else if (cli_directory_is(d, "stalled") && d->volume != NULL)
        kb_buf_printf(text,
                      "log directory %s of node %d does not finish its writes, and goes offline if "
                      "that lasts. Check the disk and the kernel's log.",
                      name, n->id);
}

static void tell_warning(const struct cli_node *n, const struct cli_directory *d, const char *name,
                         struct kb_buf *text)
{
    const Kvorum__StatusVolume *v = d->volume;
    if (cli_directory_is(d, "offline")) {
        if (d->replicas == 0)
            tell_offline(n, d, name, text);
    } else if (v != NULL && !cli_directory_is(d, "full") &&
               kc_volume_is_almost_full(v->free_bytes, v->total_bytes)) {
        kb_buf_printf(text, "log directory %s of node %d is %.0f %% full, with %s free. ", name,
                      n->id, 100 - (double)v->free_bytes * 100 / (double)v->total_bytes,
                      CLI_BYTES_TEXT(v->free_bytes));
        cli_space_remedy(n->status, text);
    }
}

/* The cordon gets a warning of its own, because an operator often cordons a directory that is
 * almost full, and both must be reported. */
static void warn_of_cordon(const struct cli_node *n, const struct cli_directory *d,
                           const char *name, json_t *list)
{
    struct kb_buf text = {0};
    if (d->cordoned && !n->cordoned && !cli_directory_is(d, "offline"))
        kb_buf_printf(
            &text,
            "log directory %s of node %d is cordoned and gets no new replicas. To uncordon it: %s",
            name, n->id, KW_COMMAND("kvorum dir uncordon %d %s", n->id, name));
    cli_sentence_add(list, &text);
}

void cli_directories_report(const struct cli_cluster *c, const struct cli_node *n, bool problems,
                            json_t *list)
{
    size_t count = 0;
    struct cli_directory *all = cli_directories(c->best, n->id, n->status, &count);
    bool has_one = n->status != NULL && n->status->n_volumes < 2;
    for (size_t i = 0; i < count; i++) {
        const char *name = all[i].path != NULL ? all[i].path : all[i].id;
        struct kb_buf text = {0};
        if (name == NULL || (has_one && !cli_directory_is(&all[i], "offline")))
            continue;
        (problems ? tell_problem : tell_warning)(n, &all[i], name, &text);
        cli_sentence_add(list, &text);
        if (!problems)
            warn_of_cordon(n, &all[i], name, list);
    }
    (void)kb_free(all);
}

bool cli_directories_have_problem(const struct cli_cluster *c, const struct cli_node *n)
{
    json_auto_t *list = json_array();
    cli_directories_report(c, n, true, list);
    return json_array_size(list) > 0;
}

bool cli_directories_hide_replicas(const struct cli_cluster *c, const struct cli_node *n)
{
    const Kvorum__StatusBroker *b = broker_in(c->best, n->id);
    for (size_t i = 0; b != NULL && i < b->n_directories; i++) {
        if (b->directories[i]->offline && b->directories[i]->replicas > 0)
            return true;
    }
    return false;
}
