#include "broker/server/config/config_text.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "coordinator/metadata/config/config_keys.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"

char *srv_trimmed(const char *text, size_t size)
{
    for (; size > 0 && isspace((unsigned char)*text); size--)
        text++;
    while (size > 0 && isspace((unsigned char)text[size - 1]))
        size--;
    return kb_strndup(text, size);
}

bool srv_is_choice(const char *choices, const char *item, size_t size)
{
    return meta_is_choice(choices, item, size);
}

bool srv_starts_with(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

bool srv_path_is_within(const char *path, const char *directory)
{
    size_t size = strlen(directory);
    while (size > 0 && directory[size - 1] == '/')
        size--;
    return strncmp(path, directory, size) == 0 && (path[size] == '\0' || path[size] == '/');
}

bool srv_parse_int(const char *text, int64_t *ret)
{
    char *end = NULL;
    if (*text == '\0' || isspace((unsigned char)*text))
        return false;
    errno = 0;
    long long v = strtoll(text, &end, 10);
    *ret = v;
    return errno == 0 && *end == '\0';
}

bool srv_next_item(const char **at, const char **ret, size_t *ret_size)
{
    for (;;) {
        *at += strspn(*at, ", \t\r\n");
        if (**at == '\0')
            return false;
        size_t n = strcspn(*at, ",");
        *ret = *at;
        *at += n;
        while (n > 0 && isspace((unsigned char)(*ret)[n - 1]))
            n--;
        *ret_size = n;
        if (n > 0)
            return true;
    }
}

int srv_parse_host_port(const char *text, size_t size, char **ret_host, uint16_t *ret_port)
{
    struct kb_address a;
    if (!kb_address_parse(kb_view_of(text, size), &a) || a.port == KB_NO_PORT ||
        !kb_host_is_plain(a.host))
        return -KB_EINVAL;
    const char *host = (const char *)a.host.data;
    if (host == text &&
        (memchr(host, ':', a.host.size) != NULL || memchr(host, '[', a.host.size) != NULL))
        return -KB_EINVAL; /* a bare IPv6 address: where would its port begin? */
    *ret_host = kb_strndup(host, a.host.size);
    *ret_port = (uint16_t)a.port;
    return 0;
}

const char *srv_template_hint(const char *text)
{
    if (text[0] == '~' || strpbrk(text, "${`") != NULL)
        return ". Variables and commands are not expanded: write the value itself, or use a config "
               "provider";
    if (text[0] == '"' || text[0] == '\'')
        return ". Quotes are part of the value: remove them";
    if (strstr(text, " #") != NULL || strstr(text, "\t#") != NULL)
        return ". A comment needs a line of its own";
    return "";
}

bool srv_is_wildcard(const char *host)
{
    return host[0] == '\0' || strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0;
}

bool srv_is_loopback(const char *host)
{
    uint8_t v4[4];
    return strcasecmp(host, "localhost") == 0 || strcmp(host, "::1") == 0 ||
           (inet_pton(AF_INET, host, v4) == 1 && v4[0] == 127);
}
