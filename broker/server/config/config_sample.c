#include "broker/server/config/config_sample.h"

#include <openssl/sha.h>
#include <stdio.h>
#include <string.h>

static const char FOOTER[] = "# End of the sample. SHA-256: ";

struct srv_sample srv_sample_inspect(const char *text, size_t size)
{
    const char *footer = size > 0 ? memmem(text, size, FOOTER, strlen(FOOTER)) : NULL;
    struct srv_sample sample = {.found = footer != NULL};
    unsigned char digest[SHA256_DIGEST_LENGTH];
    char expected[2 * SHA256_DIGEST_LENGTH + 1];
    if (footer == NULL)
        return sample;
    const char *stated = footer + strlen(FOOTER);
    size_t left = size - (size_t)(stated - text);
    (void)SHA256((const unsigned char *)text, (size_t)(footer - text), digest);
    for (size_t i = 0; i < sizeof(digest); i++)
        (void)snprintf(expected + 2 * i, 3, "%02x", digest[i]);
    expected[sizeof(expected) - 1] = '\n';
    if (left < sizeof(expected) || memcmp(stated, expected, sizeof(expected)) != 0)
        return sample;
    for (const char *at = text; at < stated + sizeof(expected); at++)
        sample.unedited_lines += *at == '\n';
    sample.untouched = left == sizeof(expected);
    return sample;
}
