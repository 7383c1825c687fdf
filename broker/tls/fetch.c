#include "broker/tls/fetch.h"

#include <ctype.h>
#include <errno.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "broker/tls/curl.h"
#include "broker/tls/jvm.h"
#include "proto/base/assert.h"
#include "proto/base/base64.h"

enum { READ_BYTES = 4096, REDIRECTS_MAX = 20, CONNECT_TIMEOUT_S = 10, HTTP_OK = 200 };

/* Static functions that return a char * return NULL or a new error message. */

struct transfer {
    const struct tls_fetch *fetch;
    const struct tls_curl *curl;
    CURL *easy;
    char *jvm_options;
    struct kb_buf *body;
    bool encrypted; /* a URL so far was https */
    char *failure;  /* of a callback */
    char curl_error[CURL_ERROR_SIZE];
};

static char *read_file(const char *path, size_t bytes_max, struct kb_buf *to)
{
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return kb_strdup(strerror(errno));
    while (!feof(file) && !ferror(file) && to->size <= bytes_max) {
        kb_buf_reserve(to, READ_BYTES);
        to->size += fread(to->data + to->size, 1, READ_BYTES, file);
    }
    int error = ferror(file) ? errno : 0;
    (void)fclose(file);
    if (to->size > bytes_max)
        return kb_asprintf("it is larger than %zu bytes", bytes_max);
    return error != 0 ? kb_strdup(strerror(error)) : NULL;
}

/* ---- callbacks ---- */

static size_t on_body(char *data, size_t one, size_t size, void *arg)
{
    struct transfer *t = arg;
    if (size > t->fetch->bytes_max - t->body->size) {
        if (t->failure == NULL)
            t->failure = kb_asprintf("the response is larger than %zu bytes", t->fetch->bytes_max);
        return 0;
    }
    kb_buf_append(t->body, data, size);
    return size;
}

static int on_progress(void *arg, curl_off_t to_receive, curl_off_t received, curl_off_t to_send,
                       curl_off_t sent)
{
    const struct transfer *t = arg;
    return t->fetch->cancelled != NULL && atomic_load(t->fetch->cancelled);
}

/* Like Java, this ignores a default store that does not exist. */
static char *jvm_store(const struct transfer *t, const char *property)
{
    char *path = tls_jvm_property(t->jvm_options, property);
    return path != NULL && access(path, F_OK) == 0 ? path : kb_free(path);
}

static CURLcode on_context(CURL *easy, void *context, void *arg)
{
    struct transfer *t = arg;
    struct tls_settings s = t->fetch->tls;
    struct kb_buf warnings = {0};
    char *jvm[] = {jvm_store(t, "javax.net.ssl.trustStore"),
                   tls_jvm_property(t->jvm_options, "javax.net.ssl.trustStorePassword"),
                   jvm_store(t, "javax.net.ssl.keyStore"),
                   tls_jvm_property(t->jvm_options, "javax.net.ssl.keyStorePassword")};
    if (!tls_settings_have_trust(&s)) {
        s.truststore_location = jvm[0];
        s.truststore_password = jvm[1];
    }
    if (!tls_settings_have_key(&s)) {
        s.keystore_location = jvm[2];
        s.keystore_password = jvm[3];
    }
    /* libcurl must not add its own CAs to the store that verifies. */
    SSL_CTX_set_cert_store(context, X509_STORE_new());
    (void)kb_free(t->failure);
    t->failure = tls_context_configure(context, &s, TLS_CLIENT, &warnings);
    (void)SSL_CTX_set1_verify_cert_store(context, SSL_CTX_get_cert_store(context));
    SSL_CTX_set_cert_store(context, X509_STORE_new());
    for (size_t i = 0; i < sizeof(jvm) / sizeof(jvm[0]); i++)
        (void)kb_free(jvm[i]);
    kb_buf_release(&warnings);
    return t->failure == NULL ? CURLE_OK : CURLE_SSL_CERTPROBLEM;
}

/* ---- requests ---- */

static void set_options(struct transfer *t, struct curl_slist *headers)
{
    __typeof__(t->curl->easy_setopt) set = t->curl->easy_setopt;
    (void)set(t->easy, CURLOPT_NOSIGNAL, 1L);
    (void)set(t->easy, CURLOPT_ERRORBUFFER, t->curl_error);
    (void)set(t->easy, CURLOPT_USERAGENT, "kvorum");
    (void)set(t->easy, CURLOPT_HTTPHEADER, headers);
    (void)set(t->easy, CURLOPT_TIMEOUT, (long)t->fetch->timeout_s);
    (void)set(t->easy, CURLOPT_CONNECTTIMEOUT, (long)CONNECT_TIMEOUT_S);
    (void)set(t->easy, CURLOPT_WRITEFUNCTION, on_body);
    (void)set(t->easy, CURLOPT_WRITEDATA, t);
    (void)set(t->easy, CURLOPT_NOPROGRESS, 0L);
    (void)set(t->easy, CURLOPT_XFERINFOFUNCTION, on_progress);
    (void)set(t->easy, CURLOPT_XFERINFODATA, t);
    (void)set(t->easy, CURLOPT_CAINFO, (char *)NULL);
    (void)set(t->easy, CURLOPT_CAPATH, (char *)NULL);
    (void)set(t->easy, CURLOPT_SSL_CTX_FUNCTION, on_context);
    (void)set(t->easy, CURLOPT_SSL_CTX_DATA, t);
    if (t->fetch->form != NULL)
        (void)set(t->easy, CURLOPT_POSTFIELDS, t->fetch->form);
    if (t->fetch->protobuf.size > 0) {
        (void)set(t->easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)t->fetch->protobuf.size);
        (void)set(t->easy, CURLOPT_POSTFIELDS, t->fetch->protobuf.data);
    }
}

/* proxy: "" = none; NULL = that of the variables http_proxy, https_proxy and no_proxy. */
static char *perform(struct transfer *t, const char *proxy, long *ret_status)
{
    t->body->size = 0;
    t->curl_error[0] = '\0';
    (void)t->curl->easy_setopt(t->easy, CURLOPT_PROXY, proxy);
    (void)t->curl->easy_setopt(t->easy, CURLOPT_NOPROXY, proxy != NULL ? "" : NULL);
    CURLcode code = t->curl->easy_perform(t->easy);
    char *why = t->failure;
    t->failure = NULL;
    if (why == NULL && code != CURLE_OK)
        why = kb_strdup(t->curl_error[0] != '\0' ? t->curl_error : t->curl->easy_strerror(code));
    (void)t->curl->easy_getinfo(t->easy, CURLINFO_RESPONSE_CODE, ret_status);
    if (t->fetch->ret_status != NULL)
        *t->fetch->ret_status = *ret_status;
    if (t->fetch->ret_retry_after_s != NULL) {
        curl_off_t seconds = 0;
        (void)t->curl->easy_getinfo(t->easy, CURLINFO_RETRY_AFTER, &seconds);
        *t->fetch->ret_retry_after_s = seconds;
    }
    bool uploads = t->fetch->protobuf.size > 0;
    if (uploads && *ret_status / 100 == 2) /* receivers also send 202 and 204 */
        *ret_status = HTTP_OK;
    bool redirected = *ret_status / 100 == 3 && t->fetch->form == NULL && !uploads &&
                      t->fetch->authorization == NULL; /* another server must not get it */
    if (why == NULL && *ret_status != HTTP_OK && !redirected)
        why = kb_asprintf("the server sent HTTP status %ld", *ret_status);
    return why;
}

static bool has_proxy_variable(bool https)
{
    return getenv(https ? "https_proxy" : "http_proxy") != NULL ||
           (https && getenv("HTTPS_PROXY") != NULL) || getenv("all_proxy") != NULL ||
           getenv("ALL_PROXY") != NULL;
}

/* Kafka ignores the proxy variables, which container runtimes often set for other purposes. So a
 * provider that such a proxy does not reach is also tried directly. */
static char *route(struct transfer *t, const char *scheme, const char *host, long *ret_status)
{
    char *proxy = tls_jvm_proxy(t->jvm_options, scheme, host);
    char *why = perform(t, proxy, ret_status);
    if (why != NULL && proxy == NULL && has_proxy_variable(strcmp(scheme, "https") == 0)) {
        char *first = why;
        char *second = perform(t, "", ret_status);
        why = second != NULL ? kb_asprintf("%s; without a proxy: %s", first, second) : NULL;
        (void)kb_free(first);
        (void)kb_free(second);
    }
    (void)kb_free(proxy);
    return why;
}

static char *request(struct transfer *t, const char *url, bool redirected, long *ret_status)
{
    const struct tls_curl *curl = t->curl;
    CURLU *parsed = curl->url();
    char *scheme = NULL;
    char *host = NULL;
    char *why = NULL;
    KB_ASSERT(parsed != NULL);
    if (curl->url_set(parsed, CURLUPART_URL, url, 0) != CURLUE_OK ||
        curl->url_get(parsed, CURLUPART_SCHEME, &scheme, 0) != CURLUE_OK ||
        curl->url_get(parsed, CURLUPART_HOST, &host, 0) != CURLUE_OK ||
        (strcmp(scheme, "https") != 0 && strcmp(scheme, "http") != 0)) {
        why = kb_strdup(redirected ? "the server redirects to a URL that is not https or http"
                                   : "it is not a valid https, http or file URL");
    } else if (t->encrypted && strcmp(scheme, "https") != 0) {
        why = kb_strdup("the server redirects from https to http");
    } else {
        t->encrypted = strcmp(scheme, "https") == 0;
        (void)curl->easy_setopt(t->easy, CURLOPT_URL, url);
        why = route(t, scheme, host, ret_status);
    }
    curl->free(scheme);
    curl->free(host);
    curl->url_cleanup(parsed);
    return why;
}

/* libcurl could follow redirects itself, but each URL needs its own proxy and scheme check. */
static char *follow(struct transfer *t)
{
    long status = 0;
    char *why = request(t, t->fetch->url, false, &status);
    for (int count = 0; why == NULL && status != HTTP_OK; count++) {
        const char *location = NULL;
        (void)t->curl->easy_getinfo(t->easy, CURLINFO_REDIRECT_URL, &location);
        if (location == NULL)
            return kb_asprintf("the server sent HTTP status %ld", status);
        if (count == REDIRECTS_MAX)
            return kb_asprintf("the server redirects more than %d times", REDIRECTS_MAX);
        char *url = kb_strdup(location); /* the next request frees the original */
        why = request(t, url, true, &status);
        (void)kb_free(url);
    }
    return why;
}

static bool is_file(const char *url)
{
    return strncmp(url, "file:", strlen("file:")) == 0;
}

const char *tls_fetch_unavailable(const char *url)
{
    const char *why = NULL;
    return is_file(url) || tls_curl(&why) != NULL ? NULL : why;
}

char *tls_fetch(const struct tls_fetch *f, struct kb_buf *body)
{
    const char *missing = NULL;
    if (is_file(f->url))
        return read_file(f->url + strlen("file:"), f->bytes_max, body);
    struct transfer t = {.fetch = f, .curl = tls_curl(&missing), .body = body};
    if (t.curl == NULL)
        return kb_strdup(missing);
    struct curl_slist *headers = t.curl->slist_append(
        NULL, f->protobuf.size > 0 ? "Content-Type: application/x-protobuf"
                                   : "Accept: application/json, application/jwk-set+json");
    if (f->authorization != NULL) {
        char *header = kb_asprintf("Authorization: %s", f->authorization);
        headers = t.curl->slist_append(headers, header);
        (void)kb_free(header);
    }
    t.easy = t.curl->easy_init();
    KB_ASSERT(t.easy != NULL && headers != NULL);
    t.jvm_options = tls_jvm_options();
    set_options(&t, headers);
    char *why = follow(&t);
    t.curl->easy_cleanup(t.easy);
    t.curl->slist_free_all(headers);
    (void)kb_free(t.jvm_options);
    ERR_clear_error();
    return why;
}

void tls_fetch_encode(const char *text, struct kb_buf *to)
{
    for (const unsigned char *at = (const unsigned char *)text; *at != '\0'; at++)
        kb_buf_printf(to, isalnum(*at) || strchr("-._~", *at) != NULL ? "%c" : "%%%02X", *at);
}

void tls_fetch_basic(const char *id, const char *secret, bool encode, struct kb_buf *to)
{
    struct kb_buf pair = {0};
    if (encode) {
        tls_fetch_encode(id, &pair);
        kb_buf_append_str(&pair, ":");
        tls_fetch_encode(secret, &pair);
    } else {
        kb_buf_printf(&pair, "%s:%s", id, secret);
    }
    kb_buf_append_str(to, "Basic ");
    kb_base64_encode(KB_BASE64, kb_view_of(pair.data, pair.size), to);
    kb_buf_append(to, "", 1);
    kb_buf_release(&pair);
}
