#ifndef HTTP_ASSETS_H
#define HTTP_ASSETS_H

#include <stddef.h>

/* The files of the console, compiled in by embed.py. */
struct http_asset {
    const char *path; /* NULL ends the table */
    const char *type;
    const unsigned char *data;
    size_t size;
};
extern const struct http_asset http_assets[];

#endif
