/* The bucket's settings. Nothing here contacts the bucket, because a broker must start while it is
 * down. */
#include <stdio.h>

#include "broker/server/config/bucket_private.h"
#include "proto/base/bucket.h"

#define DIRECTORY "kvorum.bucket.dir"
#define AIVEN_DIRECTORY "rsm.config.storage.root"
#define BACKEND "rsm.config.storage.backend.class"
#define PREFIX "rsm.config.key.prefix"
#define S3_NAME "rsm.config.storage.s3.bucket.name"
#define STORAGE_CLASS "rsm.config.storage.s3.storage.class"
#define SSE "kvorum.bucket.sse"
#define KMS_KEY "kvorum.bucket.sse.kms.key.id"

enum { PREFIX_BYTES_MAX = 256 };
/* How long an idle bucket thread stays. A new thread for S3 needs about 35 ms to read the CA
 * certificates, so it stays for as long as libcurl would reuse its connection. */
enum { DIRECTORY_IDLE_MS = 10000, S3_IDLE_MS = 120000 };

struct srv_bucket_setting *srv_bucket_setting_free(struct srv_bucket_setting *s)
{
    if (s != NULL)
        kb_arena_release(&s->arena);
    return kb_free(s);
}

/* ---- S3 ---- */

static void choose_upload_headers(struct srv_choice *x)
{
    struct srv_bucket_setting *s = x->s;
    const char *class = s->storage_class = srv_choice_setting(x, STORAGE_CLASS).text;
    const char *key = s->kms_key_id = srv_choice_setting(x, KMS_KEY).text;
    s->sse = srv_choice_setting(x, SSE).text;
    if (class != NULL &&
        (!srv_choice_is_name(class) || srv_is_choice("GLACIER|DEEP_ARCHIVE", class, strlen(class))))
        SRV_REFUSE(x, STORAGE_CLASS " must be a class that can be read at once, such as "
                                    "STANDARD_IA or GLACIER_IR");
    if (key != NULL && (s->sse == NULL || !srv_starts_with(s->sse, "aws:kms")))
        SRV_REFUSE(x, KMS_KEY " needs " SSE "=aws:kms");
    if (key != NULL && key[strspn(key, SRV_NAME_CHARACTERS ":/")] != '\0')
        SRV_REFUSE(x, KMS_KEY " must be a key's id, alias or ARN");
}

/* Ignoring these would send requests to another server, or with another identity. */
static void refuse_unknown_keys(struct srv_choice *x)
{
    for (size_t i = 0; i < x->c->others_count; i++) {
        const struct srv_other_setting *o = &x->c->others[i];
        if (o->used || o->value.text[0] == '\0' || !srv_starts_with(o->key, "rsm.config."))
            continue;
        const char *nearest = srv_key_nearest(o->key);
        if (srv_starts_with(o->key, "rsm.config.storage.aws.") &&
            strstr(o->key, ".check.enabled") == NULL)
            SRV_REFUSE(x,
                       "%s: %.200s is not supported, and may be meant to choose the S3 "
                       "credentials. Correct or remove it",
                       o->value.where, o->key);
        else if (nearest != NULL && strcmp(nearest, SRV_S3_ENDPOINT) == 0 &&
                 !srv_config_has(x->c, nearest))
            SRV_REFUSE(x, "%s: unknown key %s looks like %s. Correct or remove it", o->value.where,
                       o->key, nearest);
    }
}

static void choose_s3(struct srv_choice *x)
{
    struct srv_bucket_setting *s = x->s;
    if (!srv_choice_is_name(s->s3_name))
        SRV_REFUSE(x, S3_NAME " must be only the bucket's name. Set a folder in " PREFIX
                              " and the server in " SRV_S3_ENDPOINT);
    s->name = kb_arena_printf(&s->arena, "s3://%s%s%s", s->s3_name, s->prefix[0] != '\0' ? "/" : "",
                              s->prefix);
    srv_choice_read_files(x);
    srv_choose_identity(x);
    srv_choose_endpoints(x);
    choose_upload_headers(x);
    refuse_unknown_keys(x);
}

/* ---- both kinds ---- */

static void choose_directory(struct srv_choice *x)
{
    const struct srv_config *c = x->c;
    struct srv_bucket_setting *s = x->s;
    bool slash = s->prefix[0] != '\0' && s->directory[strlen(s->directory) - 1] != '/';
    s->name = kb_arena_printf(&s->arena, "%s%s%s", s->directory, slash ? "/" : "", s->prefix);
    s->check_only = c->check_only;
    if (strstr(s->directory, "://") != NULL)
        SRV_REFUSE(x, DIRECTORY " must be a path. For an S3 bucket, set " S3_NAME);
    if (srv_config_has(c, SSE))
        SRV_REFUSE(x, SSE " needs an S3 bucket. Remove it, and encrypt the directory's disk");
    if (c->log_dir == NULL)
        return;
    s->record_path = kb_arena_printf(&s->arena, "%s/kvorum.bucket", c->log_dir);
    bool inside = srv_path_is_within(s->directory, c->log_dir);
    for (size_t i = 0; i < c->log_dirs_count; i++)
        inside |= srv_path_is_within(s->directory, c->log_dirs[i]);
    if (inside)
        SRV_REFUSE(x, DIRECTORY " is inside the data directory, so it would be lost with it. "
                                "Name a directory that all brokers share");
}

static void choose(struct srv_choice *x)
{
    struct srv_bucket_setting *s = x->s;
    const char *prefix = srv_choice_setting(x, PREFIX).text;
    s->prefix = prefix != NULL ? prefix : "";
    s->timeout_ms = (uint32_t)srv_config_int(x->c, "kvorum.bucket.timeout.ms");
    s->directory =
        srv_either(srv_choice_setting(x, DIRECTORY), srv_choice_setting(x, AIVEN_DIRECTORY)).text;
    s->s3_name = srv_choice_setting(x, S3_NAME).text;
    s->idle_ms = s->directory != NULL ? DIRECTORY_IDLE_MS : S3_IDLE_MS;
    if (s->directory != NULL && s->s3_name != NULL)
        SRV_REFUSE(x, "both " DIRECTORY " and " S3_NAME " are set, but a cluster has one "
                      "bucket. Remove one of them");
    if (!kb_bucket_key_valid(kb_arena_printf(&s->arena, "%skey", s->prefix)) ||
        strlen(s->prefix) > PREFIX_BYTES_MAX)
        SRV_REFUSE(x,
                   PREFIX " must be a relative path of up to %d letters, digits and "
                          "\"-_.=+\", such as production/",
                   PREFIX_BYTES_MAX);
    if (s->directory != NULL)
        choose_directory(x);
    else if (s->s3_name != NULL)
        choose_s3(x);
    else
        SRV_REFUSE(x, "the bucket's name is blank. Set " DIRECTORY " or " S3_NAME);
}

static bool has_bucket(const struct srv_config *c)
{
    return srv_config_has(c, DIRECTORY) || srv_config_has(c, AIVEN_DIRECTORY) ||
           srv_config_has(c, S3_NAME);
}

struct srv_bucket_setting *srv_bucket_setting_new(const struct srv_config *c, char **ret_why)
{
    *ret_why = NULL;
    if (c->controller_only || !has_bucket(c))
        return NULL;
    struct srv_choice x = {.c = c, .s = kb_new(struct srv_bucket_setting)};
    kb_arena_init(&x.s->arena, SIZE_MAX / 2);
    choose(&x);
    for (size_t i = 0; i < SRV_AWS_FILES; i++)
        (void)kb_free(x.texts[i]);
    *ret_why = x.why;
    return x.why == NULL ? x.s : srv_bucket_setting_free(x.s);
}

/* ---- the step ---- */

static void check_backend(struct srv_config *c)
{
    const struct srv_config_value *v = srv_config_use_other(c, BACKEND);
    if (v != NULL && v->text[0] != '\0' &&
        !srv_is_choice("io.aiven.kafka.tieredstorage.storage.s3.S3Storage|"
                       "io.aiven.kafka.tieredstorage.storage.filesystem.FileSystemStorage",
                       v->text, strlen(v->text)))
        srv_config_error(c, "%s: " BACKEND " is %s. %s", v->where, v->text,
                         srv_refused_key_find(BACKEND)->remedy);
}

/* The plug-in's other keys are ignored, so a typo does not count as an unknown key. */
static void note_typos(struct srv_config *c)
{
    for (size_t i = 0; i < c->others_count; i++) {
        struct srv_other_setting *o = &c->others[i];
        const char *nearest = srv_starts_with(o->key, "rsm.config.") ? srv_key_nearest(o->key)
                                                                     : NULL;
        if (o->used || nearest == NULL || meta_setting_index(nearest) < 0 ||
            srv_config_has(c, nearest))
            continue;
        srv_config_warn(c, "%s: unknown key %s is ignored. Did you mean %s?", o->value.where,
                        o->key, nearest);
        o->used = true;
    }
}

void srv_config_check_bucket(struct srv_config *c)
{
    char *why = NULL;
    const char *user = srv_config_bool(c, "remote.log.storage.system.enable")
                           ? "remote.log.storage.system.enable"
                       : srv_config_int(c, "kvorum.backup.interval.ms") > 0
                           ? "kvorum.backup.interval.ms"
                           : NULL;
    check_backend(c);
    if (user != NULL && !c->controller_only && !has_bucket(c))
        srv_config_error(c, "%s: %s needs a bucket. Set " DIRECTORY " or " S3_NAME,
                         srv_config_value(c, user)->where, user);
    (void)srv_bucket_setting_free(srv_bucket_setting_new(c, &why));
    if (why != NULL)
        srv_config_error(c, "%s", why);
    else
        note_typos(c);
    (void)kb_free(why);
}

/* ---- for commands ---- */

static void load_place(struct srv_config *c, const char *place)
{
    struct stat st;
    if (srv_starts_with(place, "s3://")) {
        char *name = kb_asprintf("%s%s", place + strlen("s3://"),
                                 place[strlen(place) - 1] == '/' ? "" : "/");
        char *prefix = name;
        srv_config_set(c, S3_NAME, strsep(&prefix, "/"), SRV_FROM_FLAG, "the URL");
        srv_config_set(c, PREFIX, prefix != NULL ? prefix : "", SRV_FROM_FLAG, "the URL");
        (void)kb_free(name);
    } else if (srv_host_stat(c->host, place, &st) != 0) {
        srv_config_error(
            c, "%s is not an existing directory, a properties file or s3://NAME/PREFIX", place);
    } else if (S_ISDIR(st.st_mode)) {
        srv_config_set(c, DIRECTORY, place, SRV_FROM_FLAG, "the path");
    } else {
        srv_config_load_file(c, place);
    }
}

struct srv_bucket_setting *srv_bucket_setting_of(const char *place, char *const *environment,
                                                 char **ret_why)
{
    const struct srv_host machine = {.root = ""};
    struct srv_bucket_setting *s = NULL;
    struct srv_config c;
    char name[] = "server";
    srv_config_init(&c);
    c.host = &machine;
    if (place == NULL) {
        srv_config_load(&c, &machine, 1, (char *[]){name, NULL}, environment);
        if (srv_config_load_packaged(&c) && c.files_read != NULL)
            (void)fprintf(stderr, "kvorum: read %s\n", c.files_read);
    } else { /* the KAFKA_ variables describe the broker's bucket, and not this one */
        c.environment = srv_config_copy_environment(environment);
        load_place(&c, place);
    }
    srv_config_expand(&c);
    srv_config_finish_threads(&c);
    srv_config_check_values(&c);
    check_backend(&c);
    if (!has_bucket(&c) && place == NULL)
        srv_config_error(
            &c, "the environment names no bucket. Give the broker's properties file or its bucket");
    else if (!has_bucket(&c))
        srv_config_error(&c, "%s sets neither " DIRECTORY " nor " S3_NAME, place);
    if (c.errors_count > 0)
        *ret_why = kb_strdup(c.errors[0]);
    else
        s = srv_bucket_setting_new(&c, ret_why);
    note_typos(&c);
    for (size_t i = 0; i < c.warnings_count; i++)
        (void)fprintf(stderr, "kvorum: warning: %s\n", c.warnings[i]);
    srv_config_release(&c);
    return s;
}
