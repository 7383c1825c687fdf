#include "broker/server/config/url.h"

#include <stdio.h>
#include <string.h>

#include "broker/server/config/config_text.h"
#include "proto/base/mem.h"

static bool skip(const char **text, size_t *size, const char *prefix)
{
    size_t length = strlen(prefix);
    if (*size < length || strncasecmp(*text, prefix, length) != 0)
        return false;
    *text += length;
    *size -= length;
    return true;
}

bool srv_url_parse(const char *text, size_t size, struct srv_url *ret)
{
    struct srv_url url = {.tls = skip(&text, &size, "https://")};
    char *host = NULL;
    if (!url.tls)
        (void)skip(&text, &size, "http://");
    if (size > 0 && text[size - 1] == '/')
        size--;
    if (size == 0)
        return false;
    bool has_port = text[size - 1] != ']' && memchr(text, ':', size) != NULL;
    char *address = kb_asprintf("%.*s%s", (int)size, text,
                                has_port  ? ""
                                : url.tls ? ":443"
                                          : ":80");
    bool valid = srv_parse_host_port(address, strlen(address), &host, &url.port) == 0 &&
                 url.port != 0 && strpbrk(host, "[]") == NULL &&
                 snprintf(url.host, sizeof(url.host), "%s", host) < (int)sizeof(url.host);
    (void)kb_free(address);
    (void)kb_free(host);
    if (valid)
        *ret = url;
    return valid;
}

char *srv_url_format(const struct srv_url *url)
{
    char *address = srv_format_host_port(url->host, url->port);
    char *text = kb_asprintf("%s://%s", url->tls ? "https" : "http", address);
    (void)kb_free(address);
    return text;
}
