#ifndef SRV_URL_H
#define SRV_URL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A web origin: a URL without a path. */
struct srv_url {
    bool tls;
    char host[256]; /* without brackets; empty = all addresses */
    uint16_t port;
};

/* "[http[s]://]HOST[:PORT][/]". The default scheme is http, and the default port the scheme's. */
bool srv_url_parse(const char *text, size_t size, struct srv_url *ret);
/* A new string, always with scheme and port. */
char *srv_url_format(const struct srv_url *url);

#endif
