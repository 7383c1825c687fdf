/* Reads S3's listings and error responses, and the credentials from STS. */
#include <dlfcn.h>
#include <expat.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/server/bucket/s3_private.h"
#include "broker/server/config/config_text.h"
#include "proto/base/assert.h"

#define LIBRARY "libexpat.so.1"

enum { DEPTH_MAX = 8, TEXT_BYTES_MAX = 8192 };

/* ---- the library ---- */

/* Filled once. */
static struct {
    pthread_once_t once;
    bool loaded;
    __typeof__(XML_ParserCreate) *XML_ParserCreate;
    __typeof__(XML_ParserFree) *XML_ParserFree;
    __typeof__(XML_Parse) *XML_Parse;
    __typeof__(XML_StopParser) *XML_StopParser;
    __typeof__(XML_SetUserData) *XML_SetUserData;
    __typeof__(XML_SetElementHandler) *XML_SetElementHandler;
    __typeof__(XML_SetCharacterDataHandler) *XML_SetCharacterDataHandler;
    __typeof__(XML_SetStartDoctypeDeclHandler) *XML_SetStartDoctypeDeclHandler;
} expat = {.once = PTHREAD_ONCE_INIT};

static void load(void)
{
    void *library = dlopen(LIBRARY, RTLD_NOW | RTLD_LOCAL);
#define FIND(name) ((expat.name = dlsym(library, #name)) != NULL)
    expat.loaded = library != NULL && FIND(XML_ParserCreate) && FIND(XML_ParserFree) &&
                   FIND(XML_Parse) && FIND(XML_StopParser) && FIND(XML_SetUserData) &&
                   FIND(XML_SetElementHandler) && FIND(XML_SetCharacterDataHandler) &&
                   FIND(XML_SetStartDoctypeDeclHandler);
#undef FIND
}

const char *srv_s3_xml_unavailable(void)
{
    (void)pthread_once(&expat.once, load);
    return expat.loaded ? NULL
                        : "an S3 bucket needs " LIBRARY ", which cannot be loaded. Install expat "
                          "(Debian: libexpat1) and start again";
}

/* ---- documents ---- */

/* Called at the end of each element. path is like "/Error/Code". */
typedef void element_fn(void *arg, const char *path, const char *text);

struct document {
    XML_Parser parser;
    element_fn *fn;
    void *arg;
    struct kb_buf path; /* neither has a NUL of its own */
    struct kb_buf text;
    size_t depth;
};

static const char *terminated(struct kb_buf *b)
{
    kb_buf_append(b, "", 1);
    b->size--;
    return (const char *)b->data;
}

static void on_start(void *arg, const char *name, const char **attributes)
{
    struct document *d = arg;
    const char *colon = strchr(name, ':');
    kb_buf_printf(&d->path, "/%s", colon != NULL ? colon + 1 : name);
    d->text.size = 0;
    if (++d->depth > DEPTH_MAX)
        (void)expat.XML_StopParser(d->parser, XML_FALSE);
}

static void on_text(void *arg, const char *text, int size)
{
    struct document *d = arg;
    if (d->text.size + (size_t)size > TEXT_BYTES_MAX)
        (void)expat.XML_StopParser(d->parser, XML_FALSE);
    else
        kb_buf_append(&d->text, text, (size_t)size);
}

static void on_end(void *arg, const char *name)
{
    struct document *d = arg;
    const char *path = terminated(&d->path);
    d->fn(d->arg, path, terminated(&d->text));
    d->path.size = (size_t)(strrchr(path, '/') - path);
    d->text.size = 0;
    d->depth--;
}

/* S3 sends none, and entities could make a small response large. */
static void on_doctype(void *arg, const char *name, const char *system, const char *public,
                       int internal)
{
    const struct document *d = arg;
    (void)expat.XML_StopParser(d->parser, XML_FALSE);
}

static bool parse(struct kb_view body, element_fn *fn, void *arg)
{
    KB_ASSERT(expat.loaded);
    if (body.size == 0)
        return false;
    struct document d = {.parser = expat.XML_ParserCreate(NULL), .fn = fn, .arg = arg};
    KB_ASSERT(d.parser != NULL);
    expat.XML_SetUserData(d.parser, &d);
    expat.XML_SetElementHandler(d.parser, on_start, on_end);
    expat.XML_SetCharacterDataHandler(d.parser, on_text);
    expat.XML_SetStartDoctypeDeclHandler(d.parser, on_doctype);
    bool valid = expat.XML_Parse(d.parser, (const char *)body.data, (int)body.size, 1) ==
                 XML_STATUS_OK;
    expat.XML_ParserFree(d.parser);
    kb_buf_release(&d.path);
    kb_buf_release(&d.text);
    return valid;
}

/* ---- errors ---- */

/* The message is left out, because servers repeat credentials in it. */
static void on_error_element(void *arg, const char *path, const char *text)
{
    struct srv_s3_error *e = arg;
    if (!kb_bucket_key_valid(text))
        return;
    if (strcmp(path, "/Error/Code") == 0 || strcmp(path, "/ErrorResponse/Error/Code") == 0)
        (void)snprintf(e->code, sizeof(e->code), "%s", text);
    else if (strcmp(path, "/Error/Region") == 0)
        (void)snprintf(e->region, sizeof(e->region), "%s", text);
}

struct srv_s3_error srv_s3_parse_error(struct kb_view body)
{
    struct srv_s3_error e = {0};
    (void)parse(body, on_error_element, &e);
    return e;
}

/* ---- listings ---- */

struct listing {
    struct srv_transfer *transfer;
    char *key; /* these three of the current object */
    int64_t size;
    int64_t modified_wall_ms;
    char *token;
    enum { END_UNKNOWN, END_REACHED, END_AHEAD } end;
    bool invalid;
};

int64_t srv_s3_parse_time_ms(const char *text)
{
    struct tm utc = {0};
    const char *rest = strptime(text, "%Y-%m-%dT%H:%M:%S", &utc);
    if (rest == NULL)
        return -1;
    int64_t ms = (int64_t)timegm(&utc) * 1000;
    for (int64_t i = 1, unit = 100; rest[0] == '.' && rest[i] >= '0' && rest[i] <= '9'; i++) {
        ms += (rest[i] - '0') * unit;
        unit /= 10;
    }
    return ms;
}

static void replace(char **field, const char *text)
{
    (void)kb_free(*field);
    *field = kb_strdup(text);
}

static void on_list_element(void *arg, const char *path, const char *text)
{
    struct listing *l = arg;
    if (!srv_starts_with(path, "/ListBucketResult/"))
        return;
    path += strlen("/ListBucketResult/");
    if (strcmp(path, "Contents/Key") == 0) {
        replace(&l->key, text);
    } else if (strcmp(path, "Contents/Size") == 0) {
        l->invalid |= !srv_parse_int(text, &l->size);
    } else if (strcmp(path, "Contents/LastModified") == 0) {
        l->modified_wall_ms = srv_s3_parse_time_ms(text);
    } else if (strcmp(path, "Contents") == 0) {
        /* Without its time, a new object could be taken for old garbage. */
        l->invalid |= l->key == NULL || l->size < 0 || l->modified_wall_ms < 0;
        if (!l->invalid)
            srv_transfer_add_entry(l->transfer, l->key, (uint64_t)l->size, l->modified_wall_ms);
        l->key = kb_free(l->key);
        l->size = l->modified_wall_ms = -1;
    } else if (strcmp(path, "CommonPrefixes/Prefix") == 0) {
        srv_transfer_add_entry(l->transfer, text, 0, 0);
    } else if (strcmp(path, "NextContinuationToken") == 0) {
        replace(&l->token, text);
    } else if (strcmp(path, "IsTruncated") == 0) {
        l->end = strcmp(text, "false") == 0 ? END_REACHED : END_AHEAD;
    }
}

bool srv_s3_parse_list(struct kb_view body, struct srv_transfer *t)
{
    struct listing l = {.transfer = t, .size = -1, .modified_wall_ms = -1};
    bool valid = parse(body, on_list_element, &l) && !l.invalid && l.end != END_UNKNOWN &&
                 t->result.entries_count <= SRV_LIST_ENTRIES_MAX;
    if (valid && l.end == END_AHEAD) {
        valid = l.token != NULL && l.token[0] != '\0' &&
                (t->call.token == NULL || strcmp(l.token, t->call.token) != 0);
        if (valid)
            srv_transfer_set_next(t, l.token);
    }
    (void)kb_free(l.key);
    (void)kb_free(l.token);
    return valid || srv_transfer_fail(t, KB_BUCKET_FAILED,
                                      "the server's response is not an S3 listing. Check "
                                      "rsm.config.storage.s3.endpoint.url");
}

/* ---- STS ---- */

static void on_grant_element(void *arg, const char *path, const char *text)
{
    struct srv_grant *g = arg;
    const char *name = strstr(path, "Result/Credentials/");
    name = name != NULL ? name + strlen("Result/Credentials/") : "";
    if (strcmp(name, "AccessKeyId") == 0)
        replace(&g->keys.id, text);
    else if (strcmp(name, "SecretAccessKey") == 0)
        replace(&g->keys.secret, text);
    else if (strcmp(name, "SessionToken") == 0)
        replace(&g->keys.session_token, text);
    else if (strcmp(name, "Expiration") == 0)
        g->expires_wall_ms = srv_s3_parse_time_ms(text);
}

struct srv_grant srv_s3_parse_grant(struct kb_view body)
{
    struct srv_grant g = {0};
    if (!parse(body, on_grant_element, &g))
        srv_aws_keys_release(&g.keys);
    return g;
}
