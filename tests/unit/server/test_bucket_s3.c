/* The S3 back end against a scripted server on loopback, which also stands for the instance
 * metadata service. */
#include <netinet/in.h>
#include <sys/socket.h>

#include "broker/server/bucket/s3_private.h"
#include "tests/unit/server/bucket_calls.h"

#define KEYS "rsm.config.storage.aws.access.key.id=ID\nrsm.config.storage.aws.secret.access.key=S\n"
#define STORED "200 OK\r\nETag: \"1\"|"
#define ERROR(status, code) status " X|<Error><Code>" code "</Code><Message>S</Message></Error>"
#define LISTING(text) "200 OK|<ListBucketResult>" text "</ListBucketResult>"
#define NO_MORE "<IsTruncated>false</IsTruncated>"
#define SILENCE ""

enum { REQUESTS_MAX = 32, REQUEST_BYTES_MAX = 4096, PEERS_MAX = 16 };

/* A response is "STATUS LINE AND HEADERS|BODY". One with a Content-Length of its own also ends
 * the connection. */
struct mock {
    int listener;
    uint16_t port;
    pthread_t thread;
    const char *const *responses; /* ends with NULL */
    char requests[REQUESTS_MAX][REQUEST_BYTES_MAX];
    atomic_size_t count;
    struct peer {
        struct mock *mock;
        int fd;
        pthread_t thread;
    } peers[PEERS_MAX];
    atomic_size_t peers_count;
};

static bool read_request(int fd, char *to)
{
    size_t size = 0;
    size_t end = SIZE_MAX;
    while (size < end) {
        if (size == REQUEST_BYTES_MAX - 1 || read(fd, to + size++, 1) != 1)
            return false;
        to[size] = '\0';
        if (end != SIZE_MAX || strstr(to, "\r\n\r\n") == NULL)
            continue;
        const char *length = strcasestr(to, "content-length:");
        end = size + (length != NULL ? strtoul(length + strlen("content-length:"), NULL, 10) : 0);
    }
    return true;
}

static void *serve_peer(void *arg)
{
    const struct peer *p = arg;
    char request[REQUEST_BYTES_MAX];
    while (read_request(p->fd, request)) {
        size_t index = p->mock->count;
        const char *head = p->mock->responses[index];
        if (head == NULL && index > 0 && strchr(p->mock->responses[index - 1], '|') == NULL)
            continue; /* a silence at the end lasts */
        if (head == NULL)
            break;
        memcpy(p->mock->requests[index], request, sizeof(request));
        p->mock->count++;
        const char *body = strchr(head, '|');
        if (body == NULL)
            continue;
        bool last = strstr(head, "Content-Length") != NULL;
        (void)dprintf(p->fd, "HTTP/1.1 %.*s\r\n%s: %zu\r\n\r\n%s", (int)(body - head), head,
                      last ? "X-Sent" : "Content-Length", strlen(body + 1), body + 1);
        if (last)
            break;
    }
    (void)shutdown(p->fd, SHUT_RDWR);
    return NULL;
}

static void *serve(void *arg)
{
    struct mock *m = arg;
    while (m->peers_count < PEERS_MAX) {
        int fd = accept4(m->listener, NULL, NULL, SOCK_CLOEXEC);
        if (fd < 0)
            break;
        struct peer *p = &m->peers[m->peers_count++];
        *p = (struct peer){.mock = m, .fd = fd};
        (void)pthread_create(&p->thread, NULL, serve_peer, p);
    }
    return NULL;
}

static struct mock *mock_new(const char *const *responses)
{
    struct mock *m = kb_new(struct mock);
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t size = sizeof(address);
    m->responses = responses;
    m->listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_eq(bind(m->listener, (struct sockaddr *)&address, size), 0);
    ck_assert_int_eq(getsockname(m->listener, (struct sockaddr *)&address, &size), 0);
    ck_assert_int_eq(listen(m->listener, PEERS_MAX), 0);
    m->port = ntohs(address.sin_port);
    ck_assert_int_eq(pthread_create(&m->thread, NULL, serve, m), 0);
    return m;
}
#define MOCK(...) mock_new((const char *const[]){__VA_ARGS__, NULL})

/* Every response must have been asked for. */
static void mock_free(struct mock *m)
{
    (void)shutdown(m->listener, SHUT_RDWR);
    (void)pthread_join(m->thread, NULL);
    for (size_t i = 0; i < m->peers_count; i++) {
        (void)shutdown(m->peers[i].fd, SHUT_RDWR);
        (void)pthread_join(m->peers[i].thread, NULL);
        (void)close(m->peers[i].fd);
    }
    (void)close(m->listener);
    ck_assert_ptr_null(m->responses[m->count]);
    (void)kb_free(m);
}

static void expect_sent(const struct mock *m, size_t index, const char *part)
{
    ck_assert_uint_lt(index, m->count); /* also orders this read after the peer thread's write */
    ck_assert_msg(strstr(m->requests[index], part) != NULL, "no \"%s\" in: %s", part,
                  m->requests[index]);
}

static void open_s3(struct world *w, const struct mock *m, const char *more,
                    char *const *environment)
{
    char *text = kb_asprintf("rsm.config.storage.s3.bucket.name=b\n"
                             "rsm.config.storage.s3.endpoint.url=http://localhost:%u\n%s",
                             m->port, more);
    bucket_open(w, text, environment);
    (void)kb_free(text);
}

/* The example "GET Object" of Amazon's description of the algorithm. */
START_TEST(sign__matches_the_published_example)
{
    char id[] = "AKIAIOSFODNN7EXAMPLE";
    char secret[] = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY";
    const struct srv_s3_request rq = {
        .method = "GET",
        .host = "examplebucket.s3.amazonaws.com",
        .path = "/test.txt",
        .query = "",
        .range = "bytes=0-9",
        .payload_hash = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855",
        .region = "us-east-1",
        .service = "s3",
        .now = 1369353600};
    char *headers[SRV_S3_HEADERS_MAX];
    size_t count = srv_s3_sign(&rq, &(struct srv_aws_keys){id, secret, NULL}, headers);
    ck_assert_str_eq(strrchr(headers[count - 1], '='),
                     "=f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41");
    for (size_t i = 0; i < count; i++)
        (void)kb_free(headers[i]);
}
END_TEST

START_TEST(put__is_retried_on_one_connection_with_its_checksum)
{
    struct world w;
    struct mock *m = MOCK(ERROR("503", "SlowDown"), "500 X|", STORED, "500 X|", "500 X|", "500 X|",
                          ERROR("500", "InternalError"), "200 OK|a web page");
    world_open(&w, NULL);
    open_s3(&w, m, KEYS "rsm.config.key.prefix=p/", NULL);
    expect_ok(bucket_put(&w, "a+b", "hello"));
    expect_sent(m, 2, "PUT /b/p/a%2Bb HTTP");
    expect_sent(m, 2, "content-md5:XUFAKrxLKna5cZ2REBfFkg==\r\n");
    expect_sent(m, 2, "SignedHeaders=content-md5;host;");
    expect_sent(m, 2, "\r\n\r\nhello");
    expect_failure(bucket_put(&w, "k", "v"), KB_BUCKET_FAILED, "HTTP 500 InternalError");
    expect_failure(bucket_put(&w, "k", "v"), KB_BUCKET_FAILED, "HTTP 200");
    ck_assert_uint_eq(m->peers_count, 1);
    world_close(&w);
    mock_free(m);
}
END_TEST

START_TEST(get__tells_failures_apart)
{
    struct world w;
    struct mock *m = MOCK(ERROR("404", "NoSuchKey"), ERROR("404", "NoSuchBucket"), "404 X|<html/>",
                          ERROR("403", "SignatureDoesNotMatch"), ERROR("403", "AccessDenied"),
                          ERROR("403", "RequestTimeTooSkewed"),
                          "301 X\r\nx-amz-bucket-region: eu-west-1|");
    world_open(&w, NULL);
    open_s3(&w, m, KEYS, NULL);
    expect_failure(bucket_get(&w, "k", 0, 1), KB_BUCKET_NOT_FOUND, "");
    expect_failure(bucket_get(&w, "k", 0, 1), KB_BUCKET_MISSING, "bucket b does not exist");
    expect_failure(bucket_get(&w, "k", 0, 1), KB_BUCKET_FAILED, "HTTP 404");
    expect_failure(bucket_get(&w, "k", 0, 1), KB_BUCKET_DENIED, "Match). Check rsm.config");
    expect_failure(bucket_get(&w, "k", 0, 1), KB_BUCKET_DENIED, "may not get");
    expect_failure(bucket_get(&w, "k", 0, 1), KB_BUCKET_DENIED, "clock");
    expect_failure(bucket_get(&w, "k", 0, 1), KB_BUCKET_MISSING, "region to eu-west-1");
    /* The mock now closes each connection without a response. */
    expect_failure(bucket_get(&w, "k", 0, 1), KB_BUCKET_UNREACHABLE, "connection to localhost");
    ck_assert_uint_eq(kb_bucket_stats(w.env)->failures[KB_BUCKET_GET], 7);
    world_close(&w);
    mock_free(m);
}
END_TEST

START_TEST(get__accepts_only_the_range_that_it_asked_for)
{
    struct world w;
    struct mock *m =
        MOCK("206 X\r\nContent-Range: bytes 2-5/9\r\nContent-Length: 4|23",
             "206 X\r\nContent-Range: bytes 2-3/9|23", "206 X\r\nContent-Range: bytes 2-5/9|2345",
             "206 X\r\nContent-Range: bytes 3-6/9|3456", "200 OK|012345678", "200 OK|012345678");
    world_open(&w, NULL);
    open_s3(&w, m, KEYS, NULL);
    expect_text(bucket_get(&w, "k", 2, 4), "2345");
    expect_sent(m, 2, "range:bytes=2-5\r\n");
    expect_failure(bucket_get(&w, "k", 2, 4), KB_BUCKET_FAILED, "another range");
    expect_failure(bucket_get(&w, "k", 2, 4), KB_BUCKET_FAILED, "another range");
    expect_text(bucket_get(&w, "k", 0, 4), "0123");
    world_close(&w);
    mock_free(m);
}
END_TEST

START_TEST(list__never_takes_a_broken_response_for_an_empty_bucket)
{
    struct world w;
    struct mock *m = MOCK(
        LISTING("<IsTruncated>true</IsTruncated><NextContinuationToken>a/&amp;"
                "</NextContinuationToken><Contents><Key>t/k</Key><Size>3</Size><LastModified>"
                "1970-01-02T00:00:01.25Z</LastModified></Contents><Contents><Key>t/not ours</Key>"
                "<Size>0</Size><LastModified>1970-01-02T00:00:01Z</LastModified></Contents>"),
        LISTING(NO_MORE "<CommonPrefixes><Prefix>t/f/</Prefix></CommonPrefixes>"), "200 OK|",
        "200 OK|<html/>", "200 OK|<ListBucketResult>" NO_MORE,
        LISTING("<IsTruncated>true</IsTruncated>"),
        LISTING(NO_MORE "<Contents><Key>t/k</Key><Size>3</Size></Contents>"));
    world_open(&w, NULL);
    open_s3(&w, m, KEYS, NULL);
    struct outcome first = bucket_list(&w, "t/", true, NULL);
    expect_text(first, "t/k:3 ");
    ck_assert_int_eq(first.modified_wall_ms, 86401250);
    expect_text(bucket_list(&w, "t/", true, first.next), "t/f/:0 ");
    expect_sent(m, 1, "GET /b?continuation-token=a%2F%26&delimiter=%2F&list-type=2&");
    for (int i = 0; i < 5; i++)
        expect_failure(bucket_list(&w, "t/", false, NULL), KB_BUCKET_FAILED, "not an S3 listing");
    world_close(&w);
    mock_free(m);
}
END_TEST

START_TEST(calls__time_out_on_a_silent_server)
{
    struct world w;
    struct mock *m = MOCK(SILENCE);
    world_open(&w, NULL);
    open_s3(&w, m, KEYS "kvorum.bucket.timeout.ms=100", NULL);
    while (m->count == 0) /* on a busy machine, a call may time out before it is sent */
        expect_failure(bucket_delete(&w, "k"), KB_BUCKET_TIMEOUT, "no progress");
    world_close(&w);
    mock_free(m);
}
END_TEST

/* libcurl resolves the names below localhost by itself. */
START_TEST(host__names_the_bucket_without_path_style)
{
    struct world w;
    struct mock *m = MOCK("204 X|", LISTING(NO_MORE));
    world_open(&w, NULL);
    open_s3(&w, m, KEYS "rsm.config.storage.s3.path.style.access.enabled=false", NULL);
    expect_ok(bucket_delete(&w, "a/k"));
    expect_sent(m, 0, "DELETE /a/k HTTP");
    expect_sent(m, 0, "b.localhost:");
    expect_ok(bucket_list(&w, "", false, NULL));
    expect_sent(m, 1, "GET /?list-type=2");
    world_close(&w);
    mock_free(m);
}
END_TEST

static void write_text(const char *path, const char *text)
{
    FILE *f = fopen(path, "we");
    ck_assert_ptr_nonnull(f);
    ck_assert_int_ge(fputs(text, f), 0);
    ck_assert_int_eq(fclose(f), 0);
}

START_TEST(credentials__are_reloaded_from_the_profile)
{
    struct world w;
    struct mock *m = MOCK(STORED, (ERROR("403", "InvalidAccessKeyId")), STORED, STORED);
    char profile[] = "AWS_PROFILE=work";
    world_open(&w, NULL);
    char *variable = kb_asprintf("AWS_SHARED_CREDENTIALS_FILE=%s/credentials", w.dir);
    const char *path = strchr(variable, '=') + 1;
    open_s3(&w, m, "", (char *[]){variable, profile, NULL});
    expect_failure(bucket_put(&w, "k", "v"), KB_BUCKET_DENIED, "no S3 credentials");
    write_text(path, "\xef\xbb\xbf[work] \r\naws_access_key_id = ONE  # old\r\n"
                     "aws_secret_access_key=s\r\naws_session_token = t==\r\n"
                     "[default]\r\naws_access_key_id=OTHER\r\n");
    expect_ok(bucket_put(&w, "k", "v"));
    expect_sent(m, 0, "Credential=ONE/");
    expect_sent(m, 0, "x-amz-security-token:t==\r\n");
    expect_failure(bucket_put(&w, "k", "v"), KB_BUCKET_DENIED, "the AWS profile");
    write_text(path, "[work]\naws_access_key_id=TWO\naws_secret_access_key=s\n");
    expect_ok(bucket_put(&w, "k", "v"));
    expect_sent(m, 2, "Credential=TWO/");
    write_text(path, ""); /* in the middle of being rewritten */
    expect_ok(bucket_put(&w, "k", "v"));
    expect_sent(m, 3, "Credential=TWO/");
    (void)kb_free(variable);
    world_close(&w);
    mock_free(m);
}
END_TEST

#define ROLE(id)                                                                                   \
    "200 OK|session", "200 OK|role\n",                                                             \
        "200 OK|{\"AccessKeyId\":\"" id "\",\"SecretAccessKey\":\"s\",\"Token\":\"t\"}"

START_TEST(credentials__come_from_a_metadata_service_only_if_it_is_configured)
{
    struct world w;
    struct mock *m = MOCK(STORED, (ERROR("400", "ExpiredToken")), STORED, STORED);
    struct mock *service = MOCK("404 X|", ROLE("ONE"), ROLE("TWO"));
    char disabled[] = "AWS_EC2_METADATA_DISABLED=true";
    char *variable = kb_asprintf("AWS_EC2_METADATA_SERVICE_ENDPOINT=http://127.0.0.1:%u/",
                                 service->port);
    world_open(&w, NULL);
    open_s3(&w, m, "", (char *[]){variable, disabled, NULL});
    expect_failure(bucket_put(&w, "k", "v"), KB_BUCKET_DENIED, "no S3 credentials");
    open_s3(&w, m, KEYS, (char *[]){variable, NULL});
    expect_ok(bucket_put(&w, "k", "v"));
    ck_assert_uint_eq(service->peers_count, 0);
    open_s3(&w, m, "", (char *[]){variable, NULL});
    expect_failure(bucket_put(&w, "k", "v"), KB_BUCKET_DENIED, "supplied no credentials");
    expect_ok(bucket_put(&w, "k", "v"));
    expect_ok(bucket_put(&w, "k", "v"));
    expect_sent(service, 1, "PUT /latest/api/token ");
    expect_sent(service, 3, "GET /latest/meta-data/iam/security-credentials/role ");
    expect_sent(service, 3, "X-aws-ec2-metadata-token: session\r\n");
    expect_sent(m, 1, "Credential=ONE/");
    expect_sent(m, 3, "Credential=TWO/");
    (void)kb_free(variable);
    world_close(&w);
    mock_free(service);
    mock_free(m);
}
END_TEST

UNIT_MAIN("bucket_s3", sign__matches_the_published_example,
          put__is_retried_on_one_connection_with_its_checksum, get__tells_failures_apart,
          get__accepts_only_the_range_that_it_asked_for,
          list__never_takes_a_broken_response_for_an_empty_bucket,
          calls__time_out_on_a_silent_server, host__names_the_bucket_without_path_style,
          credentials__are_reloaded_from_the_profile,
          credentials__come_from_a_metadata_service_only_if_it_is_configured)
