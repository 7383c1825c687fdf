/* S3 as a bucket. Each thread keeps one libcurl handle, and with it a connection. */
#include <openssl/err.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "broker/server/base/timer.h"
#include "broker/server/bucket/s3_private.h"
#include "broker/server/config/config_text.h"
#include "broker/tls/curl.h"
#include "broker/tls/fetch.h"
#include "proto/base/assert.h"
#include "proto/base/base64.h"

#define EMPTY_SHA256 "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"

enum {
    ATTEMPTS = 4,
    BACKOFF_MS = 50, /* four times as long after each attempt */
    PAUSE_STEP_MS = 10,
    BODY_BYTES_MAX = 4 << 20,
    DIGEST_STEP_BYTES = 64 << 10,
    MD5_TEXT_BYTES = 32,
};
enum {
    HTTP_OK = 200,
    HTTP_NO_CONTENT = 204,
    HTTP_PARTIAL = 206,
    HTTP_UNAUTHORIZED = 401,
    HTTP_FORBIDDEN = 403,
    HTTP_BAD_RANGE = 416,
    HTTP_TOO_MANY = 429,
    HTTP_SERVER_ERROR = 500,
};

struct session {
    const struct srv_bucket_setting *setting;
    const struct tls_curl *curl;
    const char *unavailable; /* why a library is missing */
    CURL *easy;
    char *host;
    struct srv_credentials *credentials;
};

/* One request and its response. */
struct exchange {
    struct session *session;
    struct srv_transfer *transfer;
    struct srv_aws_keys keys;
    const char *md5; /* of a put */
    uint64_t sent;
    curl_off_t moved;
    long status;
    bool has_etag;
    int64_t range_first, object_size; /* by Content-Range; -1 = none */
    bool receiving;                   /* an object's bytes, and not into body */
    uint64_t expected;
    struct kb_buf body;
    struct srv_s3_error error;
    char curl_error[CURL_ERROR_SIZE];
};

enum verdict { FINAL, RETRY };

/* ---- callbacks ---- */

/* The number after prefix, or -1. */
static int64_t number_after(const char *text, const char *prefix)
{
    const char *at = strstr(text, prefix);
    char *end = NULL;
    int64_t number = at != NULL ? strtoll(at + strlen(prefix), &end, 10) : -1;
    return at != NULL && end != at + strlen(prefix) ? number : -1;
}

static size_t on_header(char *data, size_t one, size_t size, void *arg)
{
    struct exchange *x = arg;
    char *line = srv_trimmed(data, size);
    char *value = line;
    const char *name = strsep(&value, ":");
    value = value != NULL ? value + strspn(value, " \t") : NULL;
    if (value != NULL && strcasecmp(name, "content-range") == 0) {
        x->range_first = number_after(value, "bytes ");
        x->object_size = number_after(value, "/");
    } else if (value != NULL && strcasecmp(name, "x-amz-bucket-region") == 0 &&
               kb_bucket_key_valid(value)) {
        (void)snprintf(x->error.region, sizeof(x->error.region), "%s", value);
    }
    x->has_etag |= strcasecmp(name, "etag") == 0;
    (void)kb_free(line);
    return size;
}

/* A server may ignore the range, which is harmless only at the start of the object. */
static bool begin_object(struct exchange *x)
{
    struct srv_transfer *t = x->transfer;
    if (x->status == HTTP_OK) {
        curl_off_t length = -1;
        (void)x->session->curl->easy_getinfo(x->session->easy, CURLINFO_CONTENT_LENGTH_DOWNLOAD_T,
                                             &length);
        x->range_first = length == 0 ? (int64_t)t->call.position : 0;
        x->object_size = length;
    }
    if (x->object_size < 0 || x->range_first < 0 || (uint64_t)x->range_first != t->call.position)
        return srv_transfer_fail(t, KB_BUCKET_FAILED, "the server sent another range of an object");
    x->receiving = true;
    x->expected = srv_transfer_expect(t, (uint64_t)x->object_size);
    return true;
}

static bool carries_object(struct exchange *x)
{
    (void)x->session->curl->easy_getinfo(x->session->easy, CURLINFO_RESPONSE_CODE, &x->status);
    return x->transfer->call.op == KB_BUCKET_GET &&
           (x->status == HTTP_OK || x->status == HTTP_PARTIAL);
}

static size_t on_body(char *data, size_t one, size_t size, void *arg)
{
    struct exchange *x = arg;
    struct srv_transfer *t = x->transfer;
    if (!x->receiving && carries_object(x) && !begin_object(x))
        return 0;
    if (x->receiving) {
        size_t wanted = x->expected - t->result.size < size ? x->expected - t->result.size : size;
        return srv_transfer_write(t, data, wanted) ? wanted : 0; /* less than size ends it */
    }
    if (size > BODY_BYTES_MAX - x->body.size)
        return srv_transfer_fail(t, KB_BUCKET_FAILED, "the server's response is too large");
    kb_buf_append(&x->body, data, size);
    return size;
}

static size_t on_read(char *to, size_t one, size_t size, void *arg)
{
    struct exchange *x = arg;
    uint64_t rest = x->transfer->call.size - x->sent;
    size = rest < size ? (size_t)rest : size;
    if (!srv_transfer_read(x->transfer, x->sent, to, size))
        return CURL_READFUNC_ABORT;
    x->sent += size;
    return size;
}

/* libcurl sends the body again if a reused connection turns out to be closed. */
static int on_seek(void *arg, curl_off_t position, int origin)
{
    struct exchange *x = arg;
    if (origin != SEEK_SET || position != 0)
        return CURL_SEEKFUNC_CANTSEEK;
    x->sent = 0;
    return CURL_SEEKFUNC_OK;
}

static int on_progress(void *arg, curl_off_t to_receive, curl_off_t received, curl_off_t to_send,
                       curl_off_t sent)
{
    struct exchange *x = arg;
    /* srv_transfer_write counts an object's bytes. A put's may wait long in libcurl's buffer. */
    curl_off_t more = x->receiving ? 0 : received + sent - x->moved;
    x->moved = received + sent;
    return !srv_transfer_moved(x->transfer, more > 0 ? (uint64_t)more : 0);
}

/* ---- requests ---- */

static char *finish_text(struct kb_buf *b)
{
    kb_buf_append(b, "", 1);
    return (char *)b->data;
}

static char *path_of(const struct srv_bucket_setting *s, const struct srv_transfer *t)
{
    struct kb_buf path = {0};
    char *key = kb_strdup(t->call.op == KB_BUCKET_LIST ? "" : t->path);
    if (s->path_style)
        kb_buf_printf(&path, "/%s", s->s3_name);
    for (char *rest = key; rest != NULL && (key[0] != '\0' || path.size == 0);) {
        kb_buf_append_str(&path, "/");
        tls_fetch_encode(strsep(&rest, "/"), &path);
    }
    (void)kb_free(key);
    return finish_text(&path);
}

static char *query_of(const struct srv_transfer *t)
{
    struct kb_buf query = {0};
    if (t->call.op != KB_BUCKET_LIST)
        return finish_text(&query);
    if (t->call.token != NULL) {
        kb_buf_append_str(&query, "continuation-token=");
        tls_fetch_encode(t->call.token, &query);
        kb_buf_append_str(&query, "&");
    }
    kb_buf_printf(&query,
                  "%slist-type=2&max-keys=%d&prefix=", t->call.folders ? "delimiter=%2F&" : "",
                  SRV_LIST_ENTRIES_MAX);
    tls_fetch_encode(t->path, &query);
    return finish_text(&query);
}

static void set_options(struct exchange *x)
{
    const struct srv_bucket_setting *s = x->session->setting;
    __typeof__(x->session->curl->easy_setopt) set = x->session->curl->easy_setopt;
    CURL *easy = x->session->easy;
    bool put = x->transfer->call.op == KB_BUCKET_PUT;
    (void)set(easy, CURLOPT_NOSIGNAL, 1L);
    (void)set(easy, CURLOPT_USERAGENT, "kvorum");
    (void)set(easy, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    (void)set(easy, CURLOPT_BUFFERSIZE, (long)SRV_TRANSFER_BUFFER_BYTES);
    (void)set(easy, CURLOPT_UPLOAD_BUFFERSIZE, (long)SRV_TRANSFER_BUFFER_BYTES);
    (void)set(easy, CURLOPT_PROXY, srv_is_loopback(s->endpoint.host) ? "" : NULL);
    if (s->ca_file != NULL) {
        (void)set(easy, CURLOPT_CAINFO, s->ca_file);
        (void)set(easy, CURLOPT_CAPATH, (char *)NULL);
    }
    (void)set(easy, CURLOPT_ERRORBUFFER, x->curl_error);
    (void)set(easy, CURLOPT_HEADERFUNCTION, on_header);
    (void)set(easy, CURLOPT_HEADERDATA, x);
    (void)set(easy, CURLOPT_WRITEFUNCTION, on_body);
    (void)set(easy, CURLOPT_WRITEDATA, x);
    (void)set(easy, CURLOPT_READFUNCTION, on_read);
    (void)set(easy, CURLOPT_READDATA, x);
    (void)set(easy, CURLOPT_SEEKFUNCTION, on_seek);
    (void)set(easy, CURLOPT_SEEKDATA, x);
    (void)set(easy, CURLOPT_NOPROGRESS, 0L);
    (void)set(easy, CURLOPT_XFERINFOFUNCTION, on_progress);
    (void)set(easy, CURLOPT_XFERINFODATA, x);
    (void)set(easy, CURLOPT_UPLOAD, (long)put);
    (void)set(easy, CURLOPT_INFILESIZE_LARGE, (curl_off_t)(put ? x->transfer->call.size : 0));
}

static CURLcode perform(struct exchange *x)
{
    static const char *const methods[KB_BUCKET_OP_MAX_] = {[KB_BUCKET_PUT] = "PUT",
                                                           [KB_BUCKET_GET] = "GET",
                                                           [KB_BUCKET_LIST] = "GET",
                                                           [KB_BUCKET_DELETE] = "DELETE"};
    const struct session *s = x->session;
    const struct kb_bucket_call *call = &x->transfer->call;
    char *path = path_of(s->setting, x->transfer);
    char *query = query_of(x->transfer);
    char *url = kb_asprintf("%s://%s%s%s%s", s->setting->endpoint.tls ? "https" : "http", s->host,
                            path, query[0] != '\0' ? "?" : "", query);
    uint64_t first = call->position < INT64_MAX ? call->position : INT64_MAX;
    uint64_t last = call->size <= INT64_MAX - first ? first + call->size - 1 : INT64_MAX;
    char *range = kb_asprintf("bytes=%llu-%llu", (unsigned long long)first,
                              (unsigned long long)last);
    bool put = call->op == KB_BUCKET_PUT;
    /* The other objects are small and short-lived, which the cheaper classes charge for. */
    bool has_records = put && strstr(call->key, ".object") != NULL;
    /* The signature covers Content-MD5, so a second pass over the body for SHA-256 is saved. */
    const struct srv_s3_request rq = {
        .method = methods[call->op],
        .host = s->host,
        .path = path,
        .query = query,
        .content_md5 = x->md5,
        .range = call->op == KB_BUCKET_GET ? range : NULL,
        .payload_hash = x->md5 != NULL ? "UNSIGNED-PAYLOAD" : EMPTY_SHA256,
        .region = s->setting->region,
        .service = "s3",
        .sse = put ? s->setting->sse : NULL,
        .kms_key_id = put ? s->setting->kms_key_id : NULL,
        .storage_class = has_records ? s->setting->storage_class : NULL,
        .now = time(NULL),
    };
    char *lines[SRV_S3_HEADERS_MAX];
    struct curl_slist *headers = NULL;
    for (size_t i = 0, count = srv_s3_sign(&rq, &x->keys, lines); i < count; i++) {
        headers = s->curl->slist_append(headers, lines[i]);
        KB_ASSERT(headers != NULL);
        (void)kb_free(lines[i]);
    }
    set_options(x);
    (void)s->curl->easy_setopt(s->easy, CURLOPT_URL, url);
    (void)s->curl->easy_setopt(s->easy, CURLOPT_CUSTOMREQUEST, rq.method);
    (void)s->curl->easy_setopt(s->easy, CURLOPT_HTTPHEADER, headers);
    CURLcode code = s->curl->easy_perform(s->easy);
    s->curl->slist_free_all(headers);
    char *texts[] = {path, query, url, range};
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
        (void)kb_free(texts[i]);
    ERR_clear_error();
    return code;
}

/* ---- responses ---- */

static bool has_code(const struct exchange *x, const char *codes)
{
    return x->error.code[0] != '\0' && srv_is_choice(codes, x->error.code, strlen(x->error.code));
}

static enum verdict explain_denial(struct exchange *x, const char *response)
{
    struct srv_transfer *t = x->transfer;
    const struct srv_aws_identity *who = &x->session->setting->identity;
    bool expired = has_code(x, "ExpiredToken|TokenRefreshRequired");
    if (has_code(x, "RequestTimeTooSkewed")) {
        (void)srv_transfer_fail(t, KB_BUCKET_DENIED,
                                "this machine's clock differs too much from the server's (%s). "
                                "Correct it",
                                response);
    } else if (expired || x->status == HTTP_UNAUTHORIZED ||
               has_code(x, "InvalidAccessKeyId|SignatureDoesNotMatch|InvalidToken|InvalidTokenId|"
                           "InvalidSecurity")) {
        (void)srv_transfer_fail(t, KB_BUCKET_DENIED,
                                "the server rejects the credentials (%s). Check %s", response,
                                who->name);
        srv_credentials_reject(x->session->credentials, &x->keys);
    } else {
        (void)srv_transfer_fail(
            t, KB_BUCKET_DENIED,
            "the credentials may not %s objects (%s). Check %s, and the "
            "bucket's policy%s",
            kb_bucket_op_name(t->call.op), response, who->name,
            t->call.op == KB_BUCKET_PUT ? ". If it demands encryption, see kvorum.bucket.sse" : "");
    }
    return expired && (who->source != SRV_AWS_FIXED || who->roles_count > 0) ? RETRY : FINAL;
}

/* Only S3's own code says that an object is absent; any web server can send 404. */
static enum verdict explain_status(struct exchange *x)
{
    struct srv_transfer *t = x->transfer;
    const struct srv_bucket_setting *s = x->session->setting;
    struct srv_s3_error e = srv_s3_parse_error(kb_view_of(x->body.data, x->body.size));
    char response[96];
    if (e.region[0] == '\0')
        memcpy(e.region, x->error.region, sizeof(e.region));
    x->error = e;
    (void)snprintf(response, sizeof(response), "HTTP %ld%s%s", x->status,
                   e.code[0] != '\0' ? " " : "", e.code);
    if (has_code(x, "NoSuchKey") && t->call.op == KB_BUCKET_DELETE)
        return FINAL;
    if (has_code(x, "NoSuchKey") && t->call.op == KB_BUCKET_GET)
        (void)srv_transfer_fail(t, KB_BUCKET_NOT_FOUND, "the object does not exist");
    else if (has_code(x, "NoSuchBucket|InvalidBucketName"))
        (void)srv_transfer_fail(t, KB_BUCKET_MISSING,
                                "the bucket %s does not exist at %s. Create it, or correct "
                                "rsm.config.storage.s3.bucket.name",
                                s->s3_name, s->endpoint.host);
    else if (x->status / 100 == 3 || has_code(x, "AuthorizationHeaderMalformed|InvalidRegion"))
        (void)srv_transfer_fail(t, KB_BUCKET_MISSING,
                                "the bucket is not at %s in region %s (%s). Check the endpoint, "
                                "and set rsm.config.storage.s3.region to %s",
                                s->endpoint.host, s->region, response,
                                e.region[0] != '\0' ? e.region : "the bucket's region");
    else if (has_code(x, "InvalidObjectState"))
        (void)srv_transfer_fail(t, KB_BUCKET_FAILED,
                                "the object %s is archived (%s). Restore it, and remove the "
                                "lifecycle rule that archives objects",
                                t->path, response);
    else if (has_code(x, "RetentionPolicyNotMet|ObjectLocked|ObjectUnderActiveHold"))
        (void)srv_transfer_fail(t, KB_BUCKET_FAILED,
                                "the bucket's retention policy or a hold protects %s (%s). Use "
                                "such a bucket only for copies of backups",
                                t->path, response);
    else if (has_code(x, "InvalidStorageClass") || srv_starts_with(e.code, "KMS.") ||
             (s->sse != NULL && t->call.op == KB_BUCKET_PUT &&
              has_code(x, "NotImplemented|InvalidArgument")))
        (void)srv_transfer_fail(
            t, KB_BUCKET_FAILED,
            "the server refuses the encryption or the storage class (%s). Check kvorum.bucket.sse, "
            "its key and rsm.config.storage.s3.storage.class",
            response);
    else if (x->status == HTTP_UNAUTHORIZED || x->status == HTTP_FORBIDDEN ||
             has_code(x, "ExpiredToken|InvalidToken|TokenRefreshRequired"))
        return explain_denial(x, response);
    else
        (void)srv_transfer_fail(t, KB_BUCKET_FAILED, "%s responded to a %s with %s",
                                x->session->host, kb_bucket_op_name(t->call.op), response);
    return x->status >= HTTP_SERVER_ERROR || x->status == HTTP_TOO_MANY ||
                   has_code(x, "RequestTimeout|BadDigest|OperationAborted")
               ? RETRY
               : FINAL;
}

static enum verdict explain_transport(struct exchange *x, CURLcode code)
{
    bool untrusted = code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE;
    (void)srv_transfer_fail(
        x->transfer, KB_BUCKET_UNREACHABLE, "the connection to %s failed: %s. %s", x->session->host,
        x->curl_error[0] != '\0' ? x->curl_error : x->session->curl->easy_strerror(code),
        untrusted ? "Name the file of the server's CA in AWS_CA_BUNDLE"
                  : "Check the server and rsm.config.storage.s3.endpoint.url");
    return untrusted ? FINAL : RETRY;
}

static enum verdict conclude(struct exchange *x, CURLcode code)
{
    struct srv_transfer *t = x->transfer;
    bool object = carries_object(x);
    if (t->result.status != KB_BUCKET_OK) /* a callback failed */
        return FINAL;
    if (code == CURLE_OK && object && !x->receiving && !begin_object(x))
        return FINAL;
    if (x->receiving && t->result.size == x->expected)
        return FINAL;
    if (code != CURLE_OK && x->status / 100 < 3)
        return explain_transport(x, code);
    if (object) {
        (void)srv_transfer_fail(t, KB_BUCKET_FAILED, "the server sent only part of a range");
        return RETRY;
    }
    if (t->call.op == KB_BUCKET_GET && x->status == HTTP_BAD_RANGE) {
        (void)srv_transfer_expect(t, 0);
    } else if (t->call.op == KB_BUCKET_PUT && x->status == HTTP_OK && x->has_etag &&
               x->sent == t->call.size) {
        t->result.size = t->call.size;
    } else if (t->call.op == KB_BUCKET_LIST && x->status == HTTP_OK) {
        (void)srv_s3_parse_list(kb_view_of(x->body.data, x->body.size), t);
    } else if (t->call.op != KB_BUCKET_DELETE ||
               (x->status != HTTP_NO_CONTENT && x->status != HTTP_OK)) {
        return explain_status(x);
    }
    return FINAL;
}

/* ---- the back end ---- */

/* Some servers ignore SHA-256 and CRC32C headers, but all check Content-MD5. */
static bool digest(struct srv_transfer *t, char ret[MD5_TEXT_BYTES])
{
    uint8_t md5[EVP_MAX_MD_SIZE];
    unsigned size = 0;
    uint8_t *buffer = kb_alloc(DIGEST_STEP_BYTES);
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    bool going = (context != NULL && EVP_DigestInit_ex(context, EVP_md5(), NULL) == 1) ||
                 srv_transfer_fail(t, KB_BUCKET_FAILED, "OpenSSL offers no MD5, which S3 needs");
    for (uint64_t at = 0; going && at < t->call.size; at += DIGEST_STEP_BYTES) {
        size_t step = t->call.size - at < DIGEST_STEP_BYTES ? t->call.size - at : DIGEST_STEP_BYTES;
        going = srv_transfer_read(t, at, buffer, step);
        (void)EVP_DigestUpdate(context, buffer, step);
    }
    if (going) {
        (void)EVP_DigestFinal_ex(context, md5, &size);
        (void)kb_base64_format(KB_BASE64, kb_view_of(md5, size), ret);
    }
    EVP_MD_CTX_free(context);
    (void)kb_free(buffer);
    return going;
}

/* Between half of the time and all of it, so that brokers do not retry in step. */
static bool back_off(struct srv_transfer *t, uint64_t ms)
{
    uint64_t wait_ms = ms / 2 + srv_now_us() % (ms / 2);
    for (uint64_t waited = 0; waited < wait_ms; waited += PAUSE_STEP_MS) {
        if (!srv_transfer_progress(t))
            return false;
        (void)usleep(PAUSE_STEP_MS * 1000);
    }
    return true;
}

static void session_run(void *session, struct srv_transfer *t)
{
    struct session *s = session;
    char md5[MD5_TEXT_BYTES];
    bool put = t->call.op == KB_BUCKET_PUT;
    if (s->unavailable != NULL) {
        (void)srv_transfer_fail(t, KB_BUCKET_FAILED, "%s", s->unavailable);
        return;
    }
    if (put && !digest(t, md5))
        return;
    for (unsigned attempt = 1;; attempt++) {
        struct exchange x = {.session = s,
                             .transfer = t,
                             .md5 = put ? md5 : NULL,
                             .range_first = -1,
                             .object_size = -1};
        enum verdict verdict = FINAL;
        if (srv_credentials_get(s->credentials, t, &x.keys))
            verdict = conclude(&x, perform(&x));
        else if (t->result.status == KB_BUCKET_UNREACHABLE)
            verdict = RETRY;
        srv_aws_keys_release(&x.keys);
        kb_buf_release(&x.body);
        s->curl->easy_reset(s->easy); /* forgets the pointers to x, and keeps the connection */
        if (verdict == FINAL || attempt == ATTEMPTS ||
            !back_off(t, (uint64_t)BACKOFF_MS << 2 * (attempt - 1)))
            return;
        srv_transfer_reset(t);
    }
}

static void *session_open(const struct srv_bucket_setting *setting,
                          struct srv_credentials *credentials)
{
    struct session *s = kb_new(struct session);
    char *address = srv_s3_host(&setting->endpoint);
    s->credentials = credentials;
    s->setting = setting;
    s->host = setting->path_style ? kb_strdup(address)
                                  : kb_asprintf("%s.%s", setting->s3_name, address);
    (void)kb_free(address);
    s->curl = tls_curl(&s->unavailable);
    if (s->curl != NULL) {
        s->unavailable = srv_s3_xml_unavailable();
        s->easy = s->curl->easy_init();
        KB_ASSERT(s->easy != NULL);
    }
    return s;
}

static void session_close(void *session)
{
    struct session *s = session;
    if (s->curl != NULL)
        s->curl->easy_cleanup(s->easy);
    (void)kb_free(s->host);
    (void)kb_free(s);
}

const struct srv_backend srv_backend_s3 = {session_open, session_run, session_close};
