/* Reading a mirror's properties file and its stores, off the loop. */
#include "broker/features/mirror/settings.h"
#include "proto/base/properties.h"
#include "proto/base/siphash.h"
#include "proto/sasl/text.h"

enum { TOKEN_BYTES_MAX = 64 << 10 };

struct mirror_load {
    struct kb_job job;
    struct kb_env *env;
    char *path;
    char *bootstrap;
    uint64_t fingerprint;
    struct mirror_settings *settings;
    /* Only the loop uses these. */
    mirror_loaded_fn *fn; /* NULL: cancelled */
    void *arg;
    LIST_ENTRY(mirror_load) entries;
};

/* A job cannot be recalled, so it may outlive its source. */
struct mirror_loads {
    LIST_HEAD(, mirror_load) running;
};

char *mirror_settings_path(const struct node *n, const char *mirror_name)
{
    const char *dir = n->config.mirror_config_dir;
    KB_ASSERT(strchr(mirror_name, '/') == NULL);
    return dir != NULL ? kb_asprintf("%s/%s.properties", dir, mirror_name) : NULL;
}

static uint64_t mix(uint64_t sum, struct kb_view bytes)
{
    const uint64_t seed[2] = {sum, 0};
    uint64_t hash[2];
    if (bytes.size == 0)
        return sum;
    kb_siphash(seed, bytes, hash);
    return hash[0];
}

static void read_token(struct kb_fs *fs, struct mirror_settings *s)
{
    struct kb_buf file = {0};
    int r = kb_fs_read_all(fs, s->token_path, TOKEN_BYTES_MAX, &file);
    char *why = r < 0 ? kb_strdup(kb_err_text(r))
                      : kcl_settings_set_token(&s->client, ks_view(&file));
    if (why != NULL)
        s->error = kb_asprintf("cannot read the token in %s: %s", s->token_path, why);
    (void)kb_free(why);
    kb_buf_release(&file);
}

static void finish(struct kb_env *env, struct mirror_settings *s, const struct kb_tls_settings *tls)
{
    if (s->error == NULL && kcl_settings_have_tls(&s->client))
        s->tls = kb_tls_new(env, tls, &s->error);
    s->error = kcl_settings_add_ignored(&s->client, kcl_settings_respell(&s->client, s->error));
}

static int load_run(struct kb_job *job, struct kb_fs *fs)
{
    struct mirror_load *l = (struct mirror_load *)job;
    struct kb_buf file = {0};
    int r = kb_fs_read_all(fs, l->path, KB_PROPERTIES_BYTES_MAX, &file);
    struct kb_view text = r == 0 ? ks_view(&file) : (struct kb_view){0};
    struct mirror_settings *s = mirror_settings_parse(text, l->bootstrap);
    const struct kb_tls_settings tls = {kcl_settings_lookup, &s->client};
    uint64_t fingerprint = mix(0, text);
    kb_buf_release(&file);
    if (r < 0 && r != -KB_ENOENT)
        s->error = kb_asprintf("the broker cannot read it: %s", kb_err_text(r));
    if (s->error == NULL && s->token_path != NULL)
        read_token(fs, s);
    if (kcl_settings_secret(&s->client) != NULL)
        fingerprint = mix(fingerprint, kb_view_str(kcl_settings_secret(&s->client)));
    if (s->error != NULL)
        fingerprint = mix(fingerprint, kb_view_str(s->error));
    else if (kcl_settings_have_tls(&s->client))
        fingerprint += kb_tls_fingerprint(l->env, &tls);
    fingerprint |= 1;
    if (fingerprint == l->fingerprint)
        s = mirror_settings_unref(s);
    else
        finish(l->env, s, &tls);
    l->settings = s;
    l->fingerprint = fingerprint;
    return 0;
}

static void load_free(struct mirror_load *l)
{
    LIST_REMOVE(l, entries);
    (void)mirror_settings_unref(l->settings);
    (void)kb_free(l->path);
    (void)kb_free(l->bootstrap);
    (void)kb_free(l);
}

static void load_done(struct kb_job *job, int result)
{
    struct mirror_load *l = (struct mirror_load *)job;
    if (l->fn != NULL) {
        l->fn(l->arg, l->settings, l->fingerprint);
        l->settings = NULL;
    }
    load_free(l);
}

struct mirror_load *mirror_load_start(struct node *n, const char *path, const char *bootstrap,
                                      uint64_t fingerprint, mirror_loaded_fn *fn, void *arg)
{
    struct mirror_load *l = kb_new(struct mirror_load);
    *l = (struct mirror_load){.job = {.run = load_run, .done = load_done},
                              .env = n->env,
                              .path = kb_strdup(path),
                              .bootstrap = kb_strdup(bootstrap),
                              .fingerprint = fingerprint,
                              .fn = fn,
                              .arg = arg};
    if (n->mirror_loads == NULL)
        n->mirror_loads = kb_new(struct mirror_loads);
    LIST_INSERT_HEAD(&n->mirror_loads->running, l, entries);
    kb_env_job(n->env, &l->job);
    return l;
}

struct mirror_load *mirror_load_cancel(struct mirror_load *l)
{
    if (l != NULL)
        l->fn = NULL;
    return NULL;
}

void mirror_loads_free(struct node *n)
{
    struct mirror_load *l = NULL;
    struct mirror_load *next = NULL;
    if (n->mirror_loads == NULL)
        return;
    LIST_FOREACH_SAFE(l, &n->mirror_loads->running, entries, next)
    {
        load_free(l);
    }
    n->mirror_loads = kb_free(n->mirror_loads);
}
