#include "tests/unit/log/dir_life.h"

#include "proto/base/mem.h"

static void on_failed(void *arg, int result, const char *what)
{
    (void)result;
    (void)what;
    ((struct life *)arg)->failures++;
}

static void on_open(void *arg, struct log_dir *dir, int result, const char *reason,
                    const struct log_dir_found *found)
{
    struct life *l = arg;
    (void)dir;
    l->opened = true;
    l->result = result;
    l->reason = kb_free(l->reason);
    if (result < 0) {
        l->reason = kb_strdup(reason);
        return;
    }
    l->found = *found;
    l->log_count = found->log_count;
    l->cluster_id[0] = '\0';
    if (found->cluster_id != NULL)
        (void)snprintf(l->cluster_id, sizeof(l->cluster_id), "%s", found->cluster_id);
    if (found->log_count != 0) {
        (void)snprintf(l->first_log, sizeof(l->first_log), "%s-%d", found->logs[0].topic,
                       found->logs[0].partition);
        l->first_topic = found->logs[0].topic_id;
    }
}

void life_init(struct life *l, uint64_t seed)
{
    *l = (struct life){.world = sim_world_new(seed)};
    l->env = sim_world_add_env(l->world, "n1");
    l->host = sim_env_host(l->env);
    l->options = (struct log_dir_options){
        .path = ROOT,
        .node_id = 1,
        .boot_id = "boot-a",
        .reserve_bytes = 10000,
        .checkpoint_interval_ms = 1000,
        .on_failed = on_failed,
        .arg = l,
    };
}

void life_release(struct life *l)
{
    l->dir = log_dir_free(l->dir);
    l->env = sim_env_free(l->env);
    l->world = sim_world_free(l->world);
    l->reason = kb_free(l->reason);
}

bool life_open(struct life *l)
{
    l->opened = false;
    l->dir = log_dir_open(sim_env_kb(l->env), &l->options, on_open, l);
    return sim_world_run_until_flag(l->world, &l->opened, 10000);
}

void life_end(struct life *l, bool power)
{
    if (!sim_env_is_down(l->env)) {
        if (power)
            sim_env_power_cut(l->env);
        else
            sim_env_kill(l->env);
    }
    l->dir = log_dir_free(l->dir);
    l->env = sim_env_free(l->env);
    l->env = sim_host_start(l->host);
}

void on_done(void *arg, int result)
{
    *(struct answer *)arg = (struct answer){true, result};
}

bool wait_for(struct life *l, struct answer *a)
{
    return sim_world_run_until_flag(l->world, &a->came, 10000);
}

void put_log(struct life *l, const char *name)
{
    char *path = kb_asprintf(ROOT "/%s/partition.metadata", name);
    static const char text[] = "version: 0\ntopic_id: AAAAAAAAQACAAAAAAAAAAQ\n";
    sim_disk_put(sim_host_disk(l->host), path, text, sizeof(text) - 1);
    (void)kb_free(path);
}

bool exists(struct life *l, const char *name)
{
    struct kb_fs_stat st;
    char *path = kb_asprintf(ROOT "/%s", name);
    ck_assert_int_eq(kb_fs_stat(sim_env_fs(l->env), path, &st), 0);
    (void)kb_free(path);
    return st.type != KB_FS_NONE;
}
