#ifndef LOG_TEXT_H
#define LOG_TEXT_H

/* What the readers of small text files share. */

#include "proto/base/bytes.h"
#include "proto/base/env.h"
#include "proto/base/uuid.h"

enum { LOG_TEXT_BYTES_MAX = 4096 };

/* Takes the next line off the text, without its end. False at the end of the text. */
bool log_text_line(struct kb_view *text, struct kb_view *ret);
/* The rest of a line that starts with key. */
bool log_text_value(struct kb_view line, const char *key, struct kb_view *ret);
/* A decimal number, or an id other than zero, that fills the view. */
bool log_text_int(struct kb_view v, int64_t min, int64_t max, int64_t *ret);
bool log_text_uuid(struct kb_view v, struct kb_uuid *ret);
/* Takes the next line, which must be key and a number. */
bool log_text_take_int(struct kb_view *text, const char *key, int64_t min, int64_t max,
                       int64_t *ret);

/* Appends the line `crc=`, for the bytes from position start on. */
void log_text_append_crc(struct kb_buf *text, size_t start);
/* Is rest, a suffix of text, exactly that line for the bytes before it? */
bool log_text_ends_in_crc(struct kb_view text, struct kb_view rest);

/* In a job. The caller releases *ret. -KB_ECORRUPT: longer than LOG_TEXT_BYTES_MAX. */
int log_text_read(struct kb_fs *fs, const char *dir, const char *name, struct kb_buf *ret);
/* In a job: kb_fs_replace. Releases the text. */
int log_text_replace(struct kb_fs *fs, const char *dir, const char *name, struct kb_buf *text);
/* Warns that the file is not used, why, and what happens instead. */
void log_text_ignored(const char *dir, const char *name, const char *reason, const char *action);

#endif
