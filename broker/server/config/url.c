#include "broker/server/config/url.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/address.h"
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
    struct kb_address a;
    if (!url.tls)
        (void)skip(&text, &size, "http://");
    if (size > 0 && text[size - 1] == '/')
        size--;
    if (size == 0 || !kb_address_parse(kb_view_of(text, size), &a) || !kb_host_is_plain(a.host))
        return false;
    bool bracketed = text[0] == '[';
    int32_t default_port = url.tls ? 443 : 80;
    url.port = (uint16_t)(a.port != KB_NO_PORT ? a.port : default_port);
    bool valid = snprintf(url.host, sizeof(url.host), "%.*s", (int)a.host.size,
                          (const char *)a.host.data) < (int)sizeof(url.host) &&
                 url.port != 0 && strpbrk(url.host, bracketed ? "[]" : "[]:") == NULL;
    if (valid)
        *ret = url;
    return valid;
}

char *srv_url_format(const struct srv_url *url)
{
    char *address = kb_address_format(url->host, url->port);
    char *text = kb_asprintf("%s://%s", url->tls ? "https" : "http", address);
    (void)kb_free(address);
    return text;
}
