/* Fetches credentials: from files, from the service of a container or an instance, and from STS.
 * Functions that return false or NULL have set the transfer's result. */
#include <errno.h>
#include <jansson.h>
#include <openssl/err.h>

#include "broker/server/bucket/s3_private.h"
#include "broker/server/config/config_text.h"
#include "broker/tls/curl.h"
#include "broker/tls/fetch.h"
#include "proto/base/assert.h"
#include "proto/base/properties.h"

#define ROLES_PATH "/latest/meta-data/iam/security-credentials/"

enum { AGENT_TIMEOUT_S = 2, STS_TIMEOUT_S = 10, RESPONSE_BYTES_MAX = 64 << 10 };
enum { HTTP_OK = 200, HTTP_TOO_MANY = 429, HTTP_SERVER_ERROR = 500 };

struct fetch {
    const struct srv_bucket_setting *setting;
    const struct srv_aws_identity *who;
    struct srv_transfer *transfer;
    struct kb_arena arena;
    struct srv_grant grant;
};

static char *copy(const char *text)
{
    return text != NULL && text[0] != '\0' ? srv_trimmed(text, strlen(text)) : NULL;
}

struct srv_aws_keys srv_aws_keys_copy(const struct srv_aws_keys *k)
{
    return (struct srv_aws_keys){copy(k->id), copy(k->secret), copy(k->session_token)};
}

void srv_aws_keys_release(struct srv_aws_keys *k)
{
    k->id = kb_free(k->id);
    k->secret = kb_free(k->secret);
    k->session_token = kb_free(k->session_token);
}

/* Moves the text into the arena. */
static char *keep(struct fetch *f, char *text)
{
    char *kept = kb_arena_printf(&f->arena, "%s", text);
    (void)kb_free(text);
    return kept;
}

static bool fits_header(struct fetch *f, const char *text)
{
    for (; text != NULL && *text != '\0'; text++) {
        if ((unsigned char)*text < ' ' || (unsigned char)*text > '~')
            return srv_transfer_fail(f->transfer, KB_BUCKET_DENIED,
                                     "the access key or a token has control characters. Check %s",
                                     f->who->name);
    }
    return true;
}

static bool has_keys(struct fetch *f, const char *source)
{
    const struct srv_aws_keys *k = &f->grant.keys;
    if (k->id == NULL || k->secret == NULL || k->id[0] == '\0' || k->secret[0] == '\0')
        return srv_transfer_fail(
            f->transfer, KB_BUCKET_DENIED,
            "%s supplied no credentials: the access key or its secret is missing", source);
    return fits_header(f, k->id) && fits_header(f, k->session_token);
}

/* ---- files ---- */

static char *read_file(struct fetch *f, const char *path, bool may_be_absent)
{
    const struct srv_host machine = {.root = ""};
    char cause[128];
    int error = 0;
    char *text = keep(f, srv_aws_file_read(&machine, path, &error));
    if (error == 0 || (error == ENOENT && may_be_absent))
        return keep(f, srv_trimmed(text, strlen(text)));
    (void)srv_transfer_fail(f->transfer, KB_BUCKET_DENIED,
                            "there are no S3 credentials, because %s cannot be read: %s", path,
                            strerror_r(error, cause, sizeof(cause)));
    return NULL;
}

static bool from_profile(struct fetch *f)
{
    const char *profile = f->who->profile;
    struct srv_aws_keys *k = &f->grant.keys;
    for (enum srv_aws_file i = 0; i < SRV_AWS_FILES; i++) {
        const char *text = read_file(f, f->who->files[i], true);
        if (text == NULL)
            return false;
        k->id = srv_aws_profile_value(text, i, profile, "aws_access_key_id");
        if (k->id == NULL)
            continue;
        k->secret = srv_aws_profile_value(text, i, profile, "aws_secret_access_key");
        k->session_token = srv_aws_profile_value(text, i, profile, "aws_security_token");
        if (k->session_token == NULL)
            k->session_token = srv_aws_profile_value(text, i, profile, "aws_session_token");
        return has_keys(f, f->who->files[i]);
    }
    return srv_transfer_fail(
        f->transfer, KB_BUCKET_DENIED,
        "there are no S3 credentials. Set AWS_ACCESS_KEY_ID and "
        "AWS_SECRET_ACCESS_KEY, or put keys in the profile %s of the AWS "
        "credentials file. For an instance's role, set kvorum.bucket.metadata.url",
        profile);
}

static int on_property(void *arg, const char *key, const char *value, unsigned line)
{
    static const char prefix[] = "rsm.config.storage.";
    struct srv_aws_keys *k = arg;
    key += srv_starts_with(key, prefix) ? strlen(prefix) : 0;
    char **field = strcmp(key, "aws.access.key.id") == 0       ? &k->id
                   : strcmp(key, "aws.secret.access.key") == 0 ? &k->secret
                   : strcmp(key, "aws.session.token") == 0     ? &k->session_token
                                                               : NULL;
    if (field != NULL) {
        (void)kb_free(*field);
        *field = copy(value);
    }
    return 0;
}

static bool from_key_file(struct fetch *f)
{
    const char *text = read_file(f, f->who->path, false);
    unsigned line = 0;
    if (text != NULL &&
        kb_properties_parse(text, strlen(text), on_property, &f->grant.keys, &line) < 0)
        srv_aws_keys_release(&f->grant.keys);
    return text != NULL && has_keys(f, f->who->path);
}

/* ---- requests ---- */

struct request {
    const char *server; /* for messages */
    const char *method, *url;
    const char *form; /* only for STS */
    char *headers[SRV_S3_HEADERS_MAX + 1];
};

static size_t on_body(char *data, size_t one, size_t size, void *arg)
{
    struct kb_buf *body = arg;
    if (size > RESPONSE_BYTES_MAX - body->size)
        return 0;
    kb_buf_append(body, data, size);
    return size;
}

/* Only STS may be behind a proxy, and no redirect is followed. */
static CURLcode perform(const struct fetch *f, const struct tls_curl *curl,
                        const struct request *rq, struct kb_buf *body, long *ret_status)
{
    __typeof__(curl->easy_setopt) set = curl->easy_setopt;
    CURL *easy = curl->easy_init();
    struct curl_slist *headers = NULL;
    KB_ASSERT(easy != NULL);
    for (size_t i = 0; rq->headers[i] != NULL; i++)
        headers = curl->slist_append(headers, rq->headers[i]);
    (void)set(easy, CURLOPT_NOSIGNAL, 1L);
    (void)set(easy, CURLOPT_USERAGENT, "kvorum");
    (void)set(easy, CURLOPT_URL, rq->url);
    (void)set(easy, CURLOPT_PROXY,
              rq->form == NULL || srv_is_loopback(f->who->sts.host) ? "" : NULL);
    (void)set(easy, CURLOPT_CUSTOMREQUEST, rq->method);
    (void)set(easy, CURLOPT_HTTPHEADER, headers);
    (void)set(easy, CURLOPT_TIMEOUT, (long)(rq->form != NULL ? STS_TIMEOUT_S : AGENT_TIMEOUT_S));
    (void)set(easy, CURLOPT_WRITEFUNCTION, on_body);
    (void)set(easy, CURLOPT_WRITEDATA, body);
    if (rq->form != NULL)
        (void)set(easy, CURLOPT_POSTFIELDS, rq->form);
    if (f->setting->ca_file != NULL) {
        (void)set(easy, CURLOPT_CAINFO, f->setting->ca_file);
        (void)set(easy, CURLOPT_CAPATH, (char *)NULL);
    }
    CURLcode code = curl->easy_perform(easy);
    (void)curl->easy_getinfo(easy, CURLINFO_RESPONSE_CODE, ret_status);
    curl->easy_cleanup(easy);
    curl->slist_free_all(headers);
    ERR_clear_error();
    return code;
}

/* The body, in the arena. */
static char *ask(struct fetch *f, const struct request *rq)
{
    const char *missing = NULL;
    const struct tls_curl *curl = tls_curl(&missing);
    struct kb_buf body = {0};
    long status = 0;
    CURLcode code = perform(f, curl, rq, &body, &status);
    kb_buf_append(&body, "", 1);
    char *text = keep(f, (char *)body.data);
    if (code == CURLE_OK && status == HTTP_OK)
        return text;
    struct srv_s3_error e = srv_s3_parse_error(kb_view_str(text));
    bool passing = status >= HTTP_SERVER_ERROR || status == HTTP_TOO_MANY ||
                   srv_is_choice("Throttling|IDPCommunicationError", e.code, strlen(e.code));
    if (code != CURLE_OK)
        (void)srv_transfer_fail(f->transfer, KB_BUCKET_UNREACHABLE,
                                "%s supplied no credentials: %s", rq->server,
                                curl->easy_strerror(code));
    else
        (void)srv_transfer_fail(f->transfer, passing ? KB_BUCKET_UNREACHABLE : KB_BUCKET_DENIED,
                                "%s supplied no credentials (HTTP %ld%s%s). Check %s", rq->server,
                                status, e.code[0] != '\0' ? " " : "", e.code, f->who->name);
    return NULL;
}

/* ---- services of the machine ---- */

static bool ask_for_json(struct fetch *f, const struct request *rq)
{
    const char *text = ask(f, rq);
    json_t *json = text != NULL ? json_loads(text, 0, NULL) : NULL;
    const char *expiry = json_string_value(json_object_get(json, "Expiration"));
    f->grant.keys =
        (struct srv_aws_keys){copy(json_string_value(json_object_get(json, "AccessKeyId"))),
                              copy(json_string_value(json_object_get(json, "SecretAccessKey"))),
                              copy(json_string_value(json_object_get(json, "Token")))};
    /* An instance's role can be replaced at any time, and its keys outlast an outage of the
     * service. */
    if (expiry != NULL && f->who->source == SRV_AWS_CONTAINER)
        f->grant.expires_wall_ms = srv_s3_parse_time_ms(expiry);
    json_decref(json);
    return text != NULL && has_keys(f, rq->server);
}

static bool from_container(struct fetch *f)
{
    struct request rq = {"the container's credential service", "GET", f->who->url};
    const char *token = f->who->path != NULL ? read_file(f, f->who->path, false) : f->who->token;
    if (token != NULL)
        rq.headers[0] = kb_arena_printf(&f->arena, "Authorization: %s", token);
    return (token != NULL || f->who->path == NULL) && fits_header(f, token) && ask_for_json(f, &rq);
}

static const char *ask_for_line(struct fetch *f, const struct request *rq)
{
    char *text = ask(f, rq);
    if (text != NULL)
        text[strcspn(text, "\r\n")] = '\0';
    return fits_header(f, text) ? text : NULL;
}

/* IMDSv2. */
static bool from_instance(struct fetch *f)
{
    struct kb_arena *arena = &f->arena;
    char lifetime[] = "X-aws-ec2-metadata-token-ttl-seconds: 60";
    struct request rq = {
        .server = kb_arena_printf(arena, "the instance metadata service at %s", f->who->url),
        .method = "PUT",
        .url = kb_arena_printf(arena, "%s/latest/api/token", f->who->url),
        .headers = {lifetime}};
    const char *token = ask_for_line(f, &rq);
    if (token == NULL)
        return false;
    rq.method = "GET";
    rq.url = kb_arena_printf(arena, "%s" ROLES_PATH, f->who->url);
    rq.headers[0] = kb_arena_printf(arena, "X-aws-ec2-metadata-token: %s", token);
    const char *role = ask_for_line(f, &rq);
    if (role == NULL)
        return false;
    rq.url = kb_arena_printf(arena, "%s%s", rq.url, role);
    return ask_for_json(f, &rq);
}

/* ---- STS ---- */

static char *form_of(const struct srv_aws_role *role, const char *web_token)
{
    const char *const fields[][2] = {
        {"Action", web_token != NULL ? "AssumeRoleWithWebIdentity" : "AssumeRole"},
        {"RoleArn", role->arn},
        {"RoleSessionName", role->session_name != NULL ? role->session_name : "kvorum"},
        {"ExternalId", role->external_id},
        {"DurationSeconds", role->duration_s},
        {"WebIdentityToken", web_token},
    };
    struct kb_buf form = {0};
    kb_buf_append_str(&form, "Version=2011-06-15");
    for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
        if (fields[i][1] == NULL)
            continue;
        kb_buf_printf(&form, "&%s=", fields[i][0]);
        tls_fetch_encode(fields[i][1], &form);
    }
    kb_buf_append(&form, "", 1);
    return (char *)form.data;
}

/* Without a token, the present grant signs the request. The role's grant replaces it. */
static bool assume(struct fetch *f, const struct srv_aws_role *role, const char *web_token)
{
    char hash[SRV_S3_HASH_BYTES];
    const char *host = keep(f, srv_s3_host(&f->who->sts));
    struct request rq = {.server = kb_arena_printf(&f->arena, "STS at %s", host),
                         .method = "POST",
                         .url = keep(f, srv_url_format(&f->who->sts)),
                         .form = keep(f, form_of(role, web_token))};
    srv_s3_hash(kb_view_str(rq.form), hash);
    const struct srv_s3_request head = {.method = rq.method,
                                        .host = host,
                                        .path = "/",
                                        .query = "",
                                        .payload_hash = hash,
                                        .region = f->setting->region,
                                        .service = "sts",
                                        .now = time(NULL)};
    size_t count = web_token == NULL ? srv_s3_sign(&head, &f->grant.keys, rq.headers) : 0;
    for (size_t i = 0; i < count; i++)
        rq.headers[i] = keep(f, rq.headers[i]);
    const char *text = ask(f, &rq);
    if (text == NULL)
        return false;
    srv_aws_keys_release(&f->grant.keys);
    f->grant = srv_s3_parse_grant(kb_view_str(text));
    return has_keys(f, rq.server);
}

static bool from_source(struct fetch *f)
{
    switch (f->who->source) {
    case SRV_AWS_KEY_FILE:
        return from_key_file(f);
    case SRV_AWS_PROFILE:
        return from_profile(f);
    case SRV_AWS_WEB_IDENTITY: {
        const char *token = read_file(f, f->who->path, false); /* the kubelet replaces it */
        return token != NULL && assume(f, &f->who->roles[f->who->roles_count - 1], token);
    }
    case SRV_AWS_CONTAINER:
        return from_container(f);
    case SRV_AWS_INSTANCE:
        return from_instance(f);
    case SRV_AWS_FIXED:
        break;
    }
    f->grant.keys = srv_aws_keys_copy(&f->who->keys);
    return has_keys(f, f->who->name);
}

bool srv_credentials_fetch(const struct srv_bucket_setting *s, struct srv_transfer *t,
                           struct srv_grant *ret)
{
    struct fetch f = {.setting = s, .who = &s->identity, .transfer = t};
    size_t roles = f.who->roles_count - (f.who->source == SRV_AWS_WEB_IDENTITY);
    kb_arena_init(&f.arena, SIZE_MAX / 2);
    bool going = from_source(&f);
    while (going && roles > 0)
        going = assume(&f, &f.who->roles[--roles], NULL);
    kb_arena_release(&f.arena);
    if (going)
        *ret = f.grant;
    else
        srv_aws_keys_release(&f.grant.keys);
    return going;
}
