#ifndef TESTS_UNIT_SERVER_BUCKET_CALLS_H
#define TESTS_UNIT_SERVER_BUCKET_CALLS_H

/* A real environment with a bucket, and calls that wait for their result. */
#include "broker/server/config/bucket_setting.h"
#include "broker/server/config/config.h"
#include "proto/base/bucket.h"
#include "tests/unit/server/world.h"
#include "tests/unit/unit.h"

struct outcome {
    bool done;
    enum kb_bucket_status status;
    char why[KB_BUCKET_WHY_BYTES];
    int local_error;
    uint64_t size, object_size;
    char text[256]; /* the start of what was got, or "key:size " for the first entries */
    size_t entries;
    int64_t modified_wall_ms; /* of the last entry */
    char next[2048];
};

static inline void on_outcome(void *arg, const struct kb_bucket_result *r)
{
    struct outcome *o = arg;
    ck_assert(!o->done);
    *o = (struct outcome){.done = true,
                          .status = r->status,
                          .local_error = r->local_error,
                          .size = r->size,
                          .object_size = r->object_size,
                          .entries = r->entries_count};
    (void)snprintf(o->why, sizeof(o->why), "%s", r->why);
    (void)snprintf(o->next, sizeof(o->next), "%s", r->next != NULL ? r->next : "");
    if (r->block != NULL) {
        ck_assert_uint_eq(r->block->size, r->size);
        memcpy(o->text, r->block->data, r->size < sizeof(o->text) ? r->size : sizeof(o->text) - 1);
    }
    for (size_t i = 0; i < r->entries_count; i++) {
        size_t used = strlen(o->text);
        (void)snprintf(o->text + used, sizeof(o->text) - used, "%s:%llu ", r->entries[i].key,
                       (unsigned long long)r->entries[i].size);
        o->modified_wall_ms = r->entries[i].modified_wall_ms;
    }
}

/* Gives an open world a new environment with these settings and variables. Returns the setting,
 * which a test may change before its first call. */
static inline struct srv_bucket_setting *bucket_open(struct world *w, const char *properties,
                                                     char *const *environment)
{
    static const struct srv_host machine = {.root = "", .name = "localhost"};
    struct srv_config c;
    char *why = NULL;
    char *text = kb_asprintf("log.dirs=%s/data\n%s", w->dir, properties);
    srv_config_init(&c);
    c.host = &machine;
    srv_config_load_env(&c, environment != NULL ? environment : (char *[]){NULL});
    srv_config_load_text(&c, "test", text, strlen(text));
    srv_config_finish(&c);
    ck_assert_msg(c.errors_count == 0, "%s", c.errors_count > 0 ? c.errors[0] : "");
    const struct srv_env_options options = {.bucket = srv_bucket_setting_new(&c, &why)};
    ck_assert_ptr_nonnull(options.bucket);
    ck_assert(options.bucket->directory != NULL ||
              strstr("127.0.0.1 localhost", options.bucket->endpoint.host) != NULL);
    srv_config_release(&c);
    (void)kb_free(text);
    w->srv = srv_env_free(w->srv);
    ck_assert_int_eq(srv_env_new(&options, &w->srv), 0);
    w->env = srv_env_base(w->srv);
    return options.bucket;
}

static inline void bucket_wait(struct world *w, const struct outcome *o)
{
    while (!o->done)
        srv_env_round(w->srv, 50);
}

static inline struct kb_bucket_call *bucket_start_put(struct world *w, const char *key,
                                                      const char *text, struct outcome *o)
{
    struct kb_chain chain = {0};
    if (text[0] != '\0')
        kb_chain_add_copy(&chain, text, strlen(text));
    return kb_bucket_put(w->env, key, &chain, on_outcome, o);
}

static inline struct outcome bucket_put(struct world *w, const char *key, const char *text)
{
    struct outcome o = {0};
    (void)bucket_start_put(w, key, text, &o);
    bucket_wait(w, &o);
    return o;
}

static inline struct outcome bucket_get(struct world *w, const char *key, uint64_t position,
                                        uint32_t size)
{
    struct outcome o = {0};
    (void)kb_bucket_get(w->env, key, position, size, on_outcome, &o);
    bucket_wait(w, &o);
    return o;
}

static inline struct outcome bucket_list(struct world *w, const char *prefix, bool folders,
                                         const char *token)
{
    struct outcome o = {0};
    (void)kb_bucket_list(w->env, prefix, folders, token, on_outcome, &o);
    bucket_wait(w, &o);
    return o;
}

static inline struct outcome bucket_delete(struct world *w, const char *key)
{
    struct outcome o = {0};
    (void)kb_bucket_delete(w->env, key, on_outcome, &o);
    bucket_wait(w, &o);
    return o;
}

static inline void expect_text(struct outcome o, const char *text)
{
    ck_assert_msg(o.status == KB_BUCKET_OK, "%s: %s", kb_bucket_status_name(o.status), o.why);
    ck_assert_str_eq(o.text, text);
}

static inline void expect_ok(struct outcome o)
{
    expect_text(o, "");
}

static inline void expect_failure(struct outcome o, enum kb_bucket_status status, const char *part)
{
    ck_assert_msg(o.status == status && strstr(o.why, part) != NULL, "expected %s (%s), got %s: %s",
                  kb_bucket_status_name(status), part, kb_bucket_status_name(o.status), o.why);
}

#endif
