/* The C library's mappings need locale files, which the images lack. PCRE2 knows each letter's
 * other case, and the tables here cover the letters for which that is not Java's result. */
#include "broker/tls/letter_case.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>
#include <string.h>

#include "proto/base/assert.h"
#include "proto/base/mem.h"

#define NUMERALS_AND_CIRCLED "[\\x{2160}-\\x{217f}\\x{24b6}-\\x{24e9}]"

/* Pairs of a pattern and its replacement, applied in order. A match without one is a failure. */
static const char *const to_lower[][2] = {
    {NUMERALS_AND_CIRCLED, NULL},
    {"\\x{130}", "i\u0307"},
    {"(?<=\\p{L&})\\x{3a3}(?!\\p{L&})", "\u03c2"}, /* a sigma at the end of a word */
    {"\\x{3a3}", "\u03c3"},
    {"[\\p{Lu}\\p{Lt}]", "\\L$0"},
    {NULL},
};
static const char *const to_upper[][2] = {
    {NUMERALS_AND_CIRCLED, NULL},
    /* Ligatures, digraphs, and rare forms of Greek and Cyrillic letters. */
    {"[\\x{149}\\x{1c5}\\x{1c8}\\x{1cb}\\x{1f0}\\x{1f2}\\x{345}\\x{390}\\x{3b0}\\x{3d0}-\\x{3d6}"
     "\\x{3f0}-\\x{3f5}\\x{587}\\x{1c80}-\\x{1c88}\\x{1e96}-\\x{1e9b}\\x{1f50}-\\x{1f56}"
     "\\x{1f80}-\\x{1ffc}\\x{a64b}\\x{fb00}-\\x{fb17}]",
     NULL},
    {"\\x{df}", "SS"},
    {"\\x{131}", "I"},
    {"\\x{17f}", "S"},
    {"\\x{3b9}", "\u0399"},
    {"[\\x{b5}\\x{3bc}]", "\u039c"},
    {"\\x{3c2}", "\u03a3"},
    {"\\p{Ll}", "\\U$0"},
    {NULL},
};

/* Takes the text. */
static char *replace(char *text, const char *pattern, const char *replacement)
{
    int error = 0;
    PCRE2_SIZE position = 0;
    PCRE2_SIZE size = 3 * strlen(text) + 1; /* no mapping is longer */
    char *result = kb_alloc(size);
    pcre2_code *code = pcre2_compile((PCRE2_SPTR)pattern, PCRE2_ZERO_TERMINATED, PCRE2_UTF, &error,
                                     &position, NULL);
    KB_ASSERT(code != NULL);
    int count = pcre2_substitute(code, (PCRE2_SPTR)text, PCRE2_ZERO_TERMINATED, 0,
                                 PCRE2_SUBSTITUTE_GLOBAL | PCRE2_SUBSTITUTE_EXTENDED, NULL, NULL,
                                 (PCRE2_SPTR)(replacement != NULL ? replacement : ""),
                                 PCRE2_ZERO_TERMINATED, (PCRE2_UCHAR *)result, &size);
    pcre2_code_free(code);
    (void)kb_free(text);
    return count < 0 || (count > 0 && replacement == NULL) ? kb_free(result) : result;
}

char *tls_change_case(const char *text, bool upper)
{
    const char *const(*step)[2] = upper ? to_upper : to_lower;
    char *result = kb_strdup(text);
    for (; result != NULL && (*step)[0] != NULL; step++)
        result = replace(result, (*step)[0], (*step)[1]);
    return result;
}
