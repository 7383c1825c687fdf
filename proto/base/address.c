#include "proto/base/address.h"

#include <ctype.h>

bool kb_address_parse(struct kb_view text, struct kb_address *ret)
{
    int32_t port = KB_NO_PORT;
    size_t at = text.size;
    while (at > 0 && text.data[at - 1] != ':' && text.data[at - 1] != ']')
        at--;
    if (at > 0 && text.data[at - 1] == ':') {
        size_t end = at;
        for (port = 0; end < text.size && isdigit(text.data[end]) && port <= UINT16_MAX; end++)
            port = port * 10 + (text.data[end] - '0');
        if (end == at || end < text.size || port > UINT16_MAX)
            return false;
        text.size = at - 1;
    }
    *ret = (struct kb_address){kb_host_without_brackets(text), port};
    return true;
}

char *kb_address_format(const char *host, uint16_t port)
{
    bool bare_v6 = host[0] != '[' && strchr(host, ':') != NULL;
    return kb_asprintf(bare_v6 ? "[%s]:%u" : "%s:%u", host, port);
}

struct kb_view kb_host_without_brackets(struct kb_view host)
{
    bool bracketed = host.size >= 2 && host.data[0] == '[' && host.data[host.size - 1] == ']';
    return bracketed ? kb_view_of(host.data + 1, host.size - 2) : host;
}

bool kb_host_is_plain(struct kb_view host)
{
    for (size_t i = 0; i < host.size; i++) {
        uint8_t c = host.data[i];
        if (!isalnum(c) && (c == 0 || strchr("-._%:[]", c) == NULL))
            return false;
    }
    return host.size <= KB_HOST_BYTES_MAX;
}
