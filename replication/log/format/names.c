#include "replication/log/format/names.h"

#include <string.h>

enum { OFFSET_DIGITS = 20, TERM_DIGITS = 10 };

/* The rest of text after the first of the NULL-terminated prefixes that matches, or NULL. */
static const char *skip_any(const char *text, const char *const *prefixes)
{
    for (; *prefixes != NULL; prefixes++)
        if (strncmp(text, *prefixes, strlen(*prefixes)) == 0)
            return text + strlen(*prefixes);
    return NULL;
}

static size_t digits(const char *text)
{
    return strspn(text, "0123456789");
}

static bool is_final_or_tmp(const char *rest)
{
    return rest != NULL && (rest[0] == '\0' || strcmp(rest, ".tmp") == 0);
}

static bool is_segment_suffix(const char *suffix)
{
    static const char *const kinds[] = {".log",      ".index", ".timeindex", ".txnindex",
                                        ".snapshot", ".trim",  NULL};
    const char *rest = skip_any(suffix, kinds);
    if (rest == NULL)
        return false;
    if (is_final_or_tmp(rest) || strcmp(rest, ".cleaned") == 0 || strcmp(rest, ".swap") == 0)
        return true;
    if (rest[0] == '.' && digits(rest + 1) > 0) /* NNN.log.<token>.deleted */
        rest += 1 + digits(rest + 1);
    return strcmp(rest, ".deleted") == 0;
}

bool log_file_is_ours(const char *name)
{
    /* The quorum keeps its vote and its snapshots in the metadata log's directory. */
    static const char *const fixed[] = {LOG_FILE_METADATA,
                                        LOG_FILE_EPOCHS,
                                        LOG_FILE_EPOCHS_COPY,
                                        LOG_FILE_CUT_LIMIT,
                                        LOG_FILE_CUT_TAIL,
                                        LOG_FILE_SUSPECT,
                                        LOG_FILE_RESET_PRODUCERS,
                                        LOG_FILE_JOURNAL_FENCE_COPY,
                                        LOG_FILE_JOURNAL_FENCE,
                                        LOG_FILE_ABORTED,
                                        LOG_FILE_SET_ASIDE,
                                        LOG_FILE_OFFSETS,
                                        LOG_FILE_ORIGIN_COPY,
                                        LOG_FILE_ORIGIN,
                                        LOG_FILE_SAVEPOINT,
                                        "quorum-state",
                                        NULL};
    static const char *const quorum_snapshot[] = {".checkpoint", NULL};
    if (digits(name) != OFFSET_DIGITS)
        return is_final_or_tmp(skip_any(name, fixed));
    const char *rest = name + OFFSET_DIGITS;
    if (rest[0] == '-' && digits(rest + 1) >= TERM_DIGITS)
        return is_final_or_tmp(skip_any(rest + 1 + digits(rest + 1), quorum_snapshot));
    return is_segment_suffix(rest);
}
