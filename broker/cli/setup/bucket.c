#include "broker/cli/setup/bucket.h"

#include "broker/admin/util/files.h"

#define S3 "rsm.config.storage.s3."
#define WORD "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

/* These characters need no escape in properties or YAML. */
static bool consists_of(const char *text, size_t size, const char *characters)
{
    return size > 0 && strspn(text, characters) >= size;
}

/* NAME[/PREFIX] */
static bool format_name(const char *text, struct kb_buf *to)
{
    size_t size = strcspn(text, "/");
    const char *prefix = text + size + strspn(text + size, "/");
    kb_buf_printf(to, S3 "bucket.name=%.*s\n", (int)size, text);
    if (*prefix != '\0')
        kb_buf_printf(to, "rsm.config.key.prefix=%s%s\n", prefix,
                      prefix[strlen(prefix) - 1] == '/' ? "" : "/");
    return consists_of(text, size, WORD) && consists_of(text, strlen(text), WORD "/");
}

static bool format_location(const char *url, struct kb_buf *to)
{
    if (url[0] == '/') {
        kb_buf_printf(to, "kvorum.bucket.dir=%s\n", url);
        return consists_of(url + 1, strlen(url + 1), WORD "/");
    }
    if (strncmp(url, "s3://", strlen("s3://")) == 0)
        return format_name(url + strlen("s3://"), to);
    if (strncmp(url, "https://", strlen("https://")) != 0 &&
        strncmp(url, "http://", strlen("http://")) != 0)
        return false;
    const char *server = strstr(url, "://") + 3;
    size_t size = strcspn(server, "/");
    kb_buf_printf(to, S3 "endpoint.url=%.*s\n", (int)(server + size - url), url);
    return consists_of(server, size, WORD ":[]") && server[size] == '/' &&
           format_name(server + size + 1, to);
}

/* The package's unit makes these private or read-only. A container can mount them. */
static void warn_of_hidden(const char *dir)
{
    static const char *const hidden[] = {"/home", "/root", "/usr", "/etc", "/tmp", "/var/tmp"};
    for (size_t i = 0; i < sizeof(hidden) / sizeof(hidden[0]); i++) {
        size_t size = strlen(hidden[i]);
        if (strncmp(dir, hidden[i], size) == 0 && (dir[size] == '/' || dir[size] == '\0'))
            cli_error("warning: the package's service cannot use a bucket in %s, so it works only "
                      "with Compose",
                      hidden[i]);
    }
}

bool setup_bucket_format(const struct setup_cluster *s, bool has_keys, struct kb_buf *to)
{
    /* The URL is not repeated, because a wrong one may hold a password. */
    if (!format_location(s->bucket, to)) {
        cli_error("the bucket must be s3://NAME, https://SERVER/NAME or the absolute path of a "
                  "directory that all hosts share. A prefix may follow NAME. Use only letters, "
                  "digits, '.', '_', '-' and '/'");
        return false;
    }
    if (setup_bucket_is_directory(s) && (has_keys || s->region != NULL)) {
        cli_error("a directory as the bucket takes no --region and no --bucket-credentials");
        return false;
    }
    if (s->region != NULL ? !consists_of(s->region, strlen(s->region), WORD)
                          : s->bucket[0] == 's') {
        cli_error("give the bucket's region with --region, such as eu-west-1");
        return false;
    }
    warn_of_hidden(s->bucket);
    if (s->region != NULL)
        kb_buf_printf(to, S3 "region=%s\n", s->region);
    if (has_keys)
        kb_buf_printf(to, "rsm.config.storage.aws.credentials.file=/etc/kvorum/" SETUP_BUCKET_KEYS
                          "\n");
    else if (!setup_bucket_is_directory(s))
        kb_buf_printf(to, "# The node needs credentials for it: see bucket-credentials.md in the "
                          "manual.\n");
    return true;
}

/* ---- the access key ---- */

enum { KEY_ID, KEY_SECRET, KEY_TOKEN, KEY_PARTS };
static const char *const own_names[KEY_PARTS] = {"aws.access.key.id", "aws.secret.access.key",
                                                 "aws.session.token"};
static const char *const aws_names[KEY_PARTS] = {"aws_access_key_id", "aws_secret_access_key",
                                                 "aws_session_token"};

struct keys {
    struct kb_buf *to;
    unsigned found[KEY_PARTS];
    bool malformed;
};

static int on_key(void *arg, const char *key, const char *value, unsigned line)
{
    struct keys *k = arg;
    for (size_t i = 0; i < KEY_PARTS; i++) {
        if (*value == '\0' ||
            (strcasecmp(key, aws_names[i]) != 0 && strcmp(key, own_names[i]) != 0))
            continue;
        k->found[i]++;
        for (const unsigned char *at = (const unsigned char *)value; *at != '\0'; at++)
            k->malformed = k->malformed || *at <= ' ' || *at > '~' || strchr("\"'\\", *at) != NULL;
        kb_buf_printf(k->to, "%s=%s\n", own_names[i], value);
    }
    return 0;
}

bool setup_bucket_read_keys(const char *path, struct kb_buf *to)
{
    struct keys k = {.to = to};
    kb_buf_printf(to, "# The bucket's access key. A node reloads it when it changes.\n");
    if (!cli_read_properties(path, on_key, &k))
        return false;
    if (k.found[KEY_ID] != 1 || k.found[KEY_SECRET] != 1)
        cli_error("%s must have exactly one aws_access_key_id and one aws_secret_access_key", path);
    else if (k.found[KEY_TOKEN] > 0)
        cli_error("%s has a temporary key, which would expire. Create a key for the cluster", path);
    else if (k.malformed)
        cli_error("the values in %s must be ASCII without quotes, spaces, backslashes or a comment",
                  path);
    else
        return true;
    return false;
}
