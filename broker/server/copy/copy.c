/* The request and the report of a copy, and its loop. */
#include <unistd.h>

#include "broker/server/base/timer.h"
#include "broker/server/copy/private.h"

enum { PROGRESS_MS = 200 };

void copy_fail(struct copy *c, const char *status, char *why)
{
    if (c->error != NULL) {
        (void)kb_free(why);
        return;
    }
    c->status = status;
    c->error = why;
}

bool copy_check_call(struct copy *c, const struct copy_place *p, const struct kb_bucket_result *r)
{
    bool served = r->status == KB_BUCKET_OK || r->status == KB_BUCKET_NOT_FOUND;
    if (!served)
        COPY_FAIL(c, "cannot use the %s %s: %s", p == &c->to ? "destination" : "source",
                  kb_bucket_name(&p->env), r->why);
    return served;
}

/* A path need not be UTF-8, and then becomes null. */
static json_t *report_of(const struct copy *c)
{
    const Kvorum__BackupSummary *s = c->summary;
    return json_pack("{s:s, s:o?, s:O, s:s?, s:o?, s:o?, s:I, s:I, s:I, s:I, s:I, s:I}", "status",
                     c->status, "error", json_string(c->error), "warnings", c->warnings, "backup",
                     s != NULL ? s->id : NULL, "from", json_string(kb_bucket_name(&c->from.env)),
                     "to", json_string(kb_bucket_name(&c->to.env)), "data_bytes",
                     (json_int_t)(s != NULL ? s->data_bytes : 0), "done_bytes",
                     (json_int_t)c->done_bytes, "copied_objects", (json_int_t)c->copied_objects,
                     "copied_bytes", (json_int_t)c->copied_bytes, "reused_objects",
                     (json_int_t)c->reused_objects, "unread_objects",
                     (json_int_t)c->unread_objects);
}

void copy_round(struct copy *c)
{
    srv_env_round(c->env, PROGRESS_MS);
    if ((c->summary == NULL && c->obstacle[0] == '\0') ||
        srv_now_us() < c->progress_us + PROGRESS_MS * UINT64_C(1000))
        return;
    json_t *report = report_of(c);
    if (c->obstacle[0] != '\0')
        (void)json_object_set_new(report, "obstacle", json_string(c->obstacle));
    c->progress(c->arg, report);
    c->progress_us = srv_now_us();
    json_decref(report);
}

static const char *text_of(const json_t *request, const char *key)
{
    return json_string_value(json_object_get(request, key));
}

/* Returns a name that is equal for two spellings of one place. */
static const char *open_place(struct copy *c, const json_t *request, const char *key,
                              struct copy_place *p)
{
    const struct srv_host machine = {.root = ""};
    char *why = NULL;
    struct srv_bucket_setting *s = srv_bucket_setting_of(text_of(request, key), environ, &why);
    if (s == NULL) {
        copy_fail(c, "invalid", kb_asprintf("--%s: %s", key, why));
        (void)kb_free(why);
        return key;
    }
    char *root = s->directory != NULL
                     ? srv_host_real_path(&machine, s->name)
                     : kb_asprintf("%s:%u %s", s->endpoint.host, s->endpoint.port, s->name);
    const char *name = kb_arena_printf(&c->arena, "%s", root != NULL ? root : s->name);
    (void)kb_free(root);
    copy_place_open(c, p, s);
    return name;
}

static void run(struct copy *c, const json_t *request)
{
    const char *from = open_place(c, request, "from", &c->from);
    if (strcmp(from, open_place(c, request, "to", &c->to)) == 0)
        copy_fail(c, "invalid", kb_strdup("--from and --to name the same place"));
    if (c->error == NULL)
        copy_choose(c, text_of(request, "backup"), text_of(request, "folder"));
    bool dry_run = json_is_true(json_object_get(request, "dry_run"));
    if (c->error == NULL && !dry_run)
        copy_backup(c);
    if (c->error == NULL)
        c->status = dry_run ? "planned" : c->summary->missing > 0 ? "incomplete" : "copied";
    srv_bucket_halt(c->from.bucket);
    srv_bucket_halt(c->to.bucket);
    srv_env_halt(c->env);
}

json_t *srv_backup_copy(json_t *request, void (*progress)(void *arg, const json_t *report),
                        void *arg)
{
    struct copy c = {.full = json_is_true(json_object_get(request, "full")),
                     .status = "running",
                     .warnings = json_array(),
                     .progress = progress,
                     .arg = arg};
    kb_arena_init(&c.arena, SIZE_MAX / 2);
    kb_arena_init(&c.names.arena, SIZE_MAX / 2);
    int r = srv_env_new(NULL, &c.env);
    if (r < 0)
        COPY_FAIL(&c, "%s", kb_err_text(r));
    else
        run(&c, request);
    json_t *report = report_of(&c);
    (void)srv_bucket_free(c.from.bucket);
    (void)srv_bucket_free(c.to.bucket);
    (void)srv_env_free(c.env);
    tier_pins_release(&c.verified);
    tier_pins_release(&c.needed);
    tier_pins_release(&c.checkpoint.pins);
    tier_pins_release(&c.checkpoint.added);
    copy_names_release(&c);
    json_decref(c.warnings);
    (void)kb_free(c.error);
    kb_arena_release(&c.arena);
    return report;
}
