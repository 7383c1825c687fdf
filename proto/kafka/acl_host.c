#include "proto/kafka/acl_host.h"

#include <arpa/inet.h>

bool kw_subnet_parse(struct kw_str text, struct kw_subnet *ret)
{
    char copy[INET6_ADDRSTRLEN + sizeof("/128")] = "";
    if ((size_t)text.size >= sizeof(copy))
        return false;
    memcpy(copy, text.data, (size_t)text.size);
    char *digits = strchr(copy, '/');
    if (digits != NULL)
        *digits++ = '\0';
    bool v6 = strchr(copy, ':') != NULL;
    ret->prefix_bits = ret->address_bits = v6 ? 128 : 32;
    if (inet_pton(v6 ? AF_INET6 : AF_INET, copy, ret->address) != 1)
        return false;
    if (digits == NULL)
        return true;
    size_t count = strspn(digits, "0123456789");
    if (count == 0 || count > 3 || digits[count] != '\0')
        return false;
    for (ret->prefix_bits = 0; *digits != '\0'; digits++)
        ret->prefix_bits = ret->prefix_bits * 10 + (*digits - '0');
    return ret->prefix_bits <= ret->address_bits;
}

bool kw_acl_host_covers(struct kw_str pattern, const char *host)
{
    struct kw_subnet net = {0};
    struct kw_subnet client = {0};
    if (kw_str_is(pattern, "*") || kw_str_is(pattern, host))
        return true;
    if (!kw_subnet_parse(pattern, &net) || !kw_subnet_parse(kw_str_of(host), &client) ||
        net.address_bits != client.address_bits)
        return false;
    int bytes = net.prefix_bits / 8;
    int rest = net.prefix_bits % 8;
    return memcmp(net.address, client.address, (size_t)bytes) == 0 &&
           (rest == 0 || (net.address[bytes] ^ client.address[bytes]) >> (8 - rest) == 0);
}
