#ifndef TESTS_UNIT_GENERATED_PAGE_H
#define TESTS_UNIT_GENERATED_PAGE_H

/* The main function of programs that keep a manual page equal to the product's tables.
 * Usage: PROGRAM PAGE [--rewrite] */

#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "proto/base/bytes.h"

/* Appends the file and a NUL; only the NUL if the file cannot be read. */
static inline void generated_page_read(const char *path, struct kb_buf *ret)
{
    char chunk[4096];
    FILE *f = fopen(path, "re");
    while (f != NULL && !feof(f) && !ferror(f))
        kb_buf_append(ret, chunk, fread(chunk, 1, sizeof(chunk), f));
    if (f != NULL)
        (void)fclose(f);
    kb_buf_append(ret, "", 1);
}

static inline bool generated_page_write(const char *path, const struct kb_buf *page)
{
    FILE *f = fopen(path, "we");
    bool written = f != NULL && fwrite(page->data, 1, page->size, f) == page->size;
    if (f != NULL && fclose(f) != 0)
        written = false;
    if (!written)
        perror(path);
    return written;
}

/* generate appends what follows the marker: the whole page if the marker is "". Returns the exit
 * code. */
static inline int generated_page_main(int argc, char **argv, const char *marker,
                                      void (*generate)(struct kb_buf *))
{
    bool rewrite = argc == 3 && strcmp(argv[2], "--rewrite") == 0;
    struct kb_buf page = {0};
    struct kb_buf wanted = {0};
    if (argc != 2 && !rewrite) {
        (void)fprintf(stderr, "usage: %s PAGE [--rewrite]\n", argv[0]);
        return 2;
    }
    generated_page_read(argv[1], &page);
    const char *text = (const char *)page.data;
    const char *at = strstr(text, marker);
    if (at == NULL) {
        (void)fprintf(stderr, "%s cannot be read or lacks the line %s", argv[1], marker);
        kb_buf_release(&page);
        return 2;
    }
    kb_buf_append(&wanted, text, (size_t)(at - text) + strlen(marker));
    generate(&wanted);
    bool current = kb_view_equal(kb_view_of(wanted.data, wanted.size),
                                 kb_view_of(text, page.size - 1));
    if (!current && rewrite)
        current = generated_page_write(argv[1], &wanted);
    else if (!current)
        (void)fprintf(stderr, "The page is stale. Run: %s %s --rewrite\n", argv[0], argv[1]);
    kb_buf_release(&page);
    kb_buf_release(&wanted);
    return current ? 0 : 1;
}

#endif
