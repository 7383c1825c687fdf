/* Spelling suggestions, by edit distance. */
#include <string.h>

#include "broker/admin/util/args.h"

enum { NEAREST_BYTES_MAX = 63 };

static size_t distance_of(const char *a, const char *b)
{
    size_t n = strlen(b);
    size_t row[NEAREST_BYTES_MAX + 1];
    for (size_t k = 0; k <= n; k++)
        row[k] = k;
    for (size_t i = 0; a[i] != '\0'; i++) {
        size_t corner = row[0]; /* of the line above, one to the left */
        row[0] = i + 1;
        for (size_t k = 0; k < n; k++) {
            size_t best = corner + (a[i] != b[k]);
            corner = row[k + 1];
            if (row[k] + 1 < best)
                best = row[k] + 1;
            if (corner + 1 < best)
                best = corner + 1;
            row[k + 1] = best;
        }
    }
    return row[n];
}

void cli_nearest_offer(struct cli_nearest *n, const char *candidate)
{
    size_t size = strlen(n->word);
    if (size > NEAREST_BYTES_MAX || strlen(candidate) > NEAREST_BYTES_MAX || size == 0)
        return;
    size_t distance = distance_of(n->word, candidate);
    if (distance > 2 + size / 8 || distance >= size)
        return;
    if (n->best == NULL || distance < n->distance) {
        n->best = candidate;
        n->distance = distance;
    }
}

const char *cli_nearest_text(const struct cli_nearest *n)
{
    static char text[NEAREST_BYTES_MAX + 32];
    text[0] = '\0';
    if (n->best != NULL)
        (void)snprintf(text, sizeof(text), " Did you mean \"%s\"?", n->best);
    return text;
}
