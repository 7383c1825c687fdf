#include "replication/log/format/metadata.h"

#include "proto/base/crc32c.h"
#include "proto/base/err.h"
#include "proto/base/mutant.h"
#include "replication/log/format/names.h"
#include "replication/log/format/text.h"

void log_metadata_format(const struct kb_uuid *topic_id, int64_t gaps_below, struct kb_buf *ret)
{
    char id[KB_UUID_TEXT_SIZE];
    struct kb_buf gaps = {0};
    size_t start = ret->size;
    kb_uuid_format(topic_id, id);
    kb_buf_printf(ret, "version: 0\ntopic_id: %s\n", id);
    kb_buf_printf(&gaps, "gaps_below: %lld\n", (long long)gaps_below);
    uint32_t crc = kb_crc32c(0, ret->data + start, ret->size - start);
    kb_buf_printf(ret, "crc: %08x\n", kb_crc32c(crc, gaps.data, gaps.size));
    kb_buf_append(ret, gaps.data, gaps.size);
    kb_buf_release(&gaps);
}

static bool is_formatted(struct kb_view text, const struct kb_uuid *topic_id, int64_t gaps_below)
{
    struct kb_buf again = {0};
    log_metadata_format(topic_id, gaps_below, &again);
    bool same = kb_view_equal(text, kb_view_of(again.data, again.size));
    kb_buf_release(&again);
    return same || KB_MUTANT("partition-metadata-crc-ignored");
}

int log_metadata_parse(struct kb_view text, struct log_metadata *ret)
{
    struct kb_view rest = text;
    struct kb_view line;
    struct kb_view v;
    struct kb_uuid id;
    int64_t number = 0;
    *ret = (struct log_metadata){.gaps_below = INT64_MAX};
    if (!log_text_take_int(&rest, "version: ", 0, 0, &number) || !log_text_line(&rest, &line) ||
        !log_text_value(line, "topic_id: ", &v) || !log_text_uuid(v, &id))
        return -KB_ECORRUPT;
    ret->topic_id = id;
    if (rest.size == 0)
        return 0;
    bool has_crc = log_text_value(rest, "crc: ", &v) && log_text_line(&rest, &line);
    if (!log_text_take_int(&rest, "gaps_below: ", 0, INT64_MAX, &number) ||
        text.data[text.size - 1] != '\n' || (has_crc && !is_formatted(text, &id, number)))
        return -KB_ECORRUPT;
    ret->gaps_below = number;
    ret->verified = has_crc;
    return 0;
}

int log_metadata_load(struct kb_fs *fs, const char *dir, struct log_metadata *ret)
{
    struct kb_buf text = {0};
    int r = log_text_read(fs, dir, LOG_FILE_METADATA, &text);
    int parsed = log_metadata_parse(kb_view_of(text.data, text.size), ret);
    kb_buf_release(&text);
    return r < 0 ? r : parsed;
}

int log_metadata_save(struct kb_fs *fs, const char *dir, const struct kb_uuid *topic_id,
                      int64_t gaps_below)
{
    struct kb_buf text = {0};
    log_metadata_format(topic_id, gaps_below, &text);
    return log_text_replace(fs, dir, LOG_FILE_METADATA, &text);
}
