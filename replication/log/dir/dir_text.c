#include "replication/log/dir/dir_text.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/assert.h"
#include "proto/base/crc32c.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"
#include "replication/log/format/metadata.h"
#include "replication/log/format/offsets.h"
#include "replication/log/format/text.h"

/* ---- lines and numbers ---- */

/* Take the next word up to the separator. */
static struct kb_view next_word(struct kb_view *line, char separator)
{
    const uint8_t *end = line->size == 0 ? NULL : memchr(line->data, separator, line->size);
    size_t size = end == NULL ? line->size : (size_t)(end - line->data);
    size_t taken = end == NULL ? size : size + 1;
    struct kb_view word = kb_view_of(line->data, size);
    *line = kb_view_of(line->data + taken, line->size - taken);
    return word;
}

static bool copy_text(struct kb_view v, char *ret, size_t capacity)
{
    if (v.size >= capacity)
        return false;
    memcpy(ret, v.data, v.size);
    ret[v.size] = '\0';
    return true;
}

/* ---- meta.properties ---- */

int dir_meta_parse(struct kb_view text, struct dir_meta *ret)
{
    struct dir_meta m = {.node_id = -1};
    struct kb_view line;
    struct kb_view v;
    int64_t version = -1;
    int64_t number = -1;
    while (log_text_line(&text, &line)) {
        bool good = true;
        if (log_text_value(line, "version=", &v))
            good = log_text_int(v, 0, INT32_MAX, &version);
        else if (log_text_value(line, "node.id=", &v))
            good = log_text_int(v, 0, INT32_MAX, &number);
        else if (log_text_value(line, "directory.id=", &v))
            good = log_text_uuid(v, &m.directory_id);
        else if (log_text_value(line, "cluster.id=", &v))
            good = v.size != 0 && copy_text(v, m.cluster_id, sizeof(m.cluster_id));
        if (!good)
            return -KB_ECORRUPT;
    }
    if (version == 0 || version > LOG_DIR_VERSION_LATEST)
        return -KB_EUNSUPPORTED;
    if (version < 0 || number < 0 || kb_uuid_is_zero(&m.directory_id))
        return -KB_ECORRUPT;
    m.node_id = (int32_t)number;
    m.version = (enum log_dir_version)version;
    *ret = m;
    return 0;
}

void dir_meta_format(const struct dir_meta *m, struct kb_buf *ret)
{
    char id[KB_UUID_TEXT_SIZE];
    KB_ASSERT(m->version >= LOG_DIR_V1);
    kb_uuid_format(&m->directory_id, id);
    kb_buf_append_str(ret, "#\n");
    if (m->cluster_id[0] != '\0')
        kb_buf_printf(ret, "cluster.id=%s\n", m->cluster_id);
    kb_buf_printf(ret, "directory.id=%s\nnode.id=%d\nversion=%d\n", id, m->node_id,
                  (int)m->version);
    if (m->version > LOG_DIR_V1)
        kb_buf_append_str(ret, DIR_META_KAFKA_VERSION);
}

/* ---- kvorum.state ---- */

int dir_state_parse(struct kb_view text, struct dir_state *ret)
{
    struct dir_state s = {.broker_epoch = -1, .meta = {.node_id = -1}};
    struct kb_view rest = text;
    struct kb_view line;
    struct kb_view v;
    int64_t version = -1;
    int64_t index = -1;
    int64_t node = -1;
    bool summed = false;
    const uint8_t *line_start = rest.data;
    while (log_text_line(&rest, &line)) {
        bool good = !summed; /* the checksum is the last line */
        if (log_text_value(line, "version=", &v))
            good = good && log_text_int(v, LOG_DIR_V1, LOG_DIR_VERSION_LATEST, &version);
        else if (log_text_value(line, "broker.epoch=", &v))
            good = good && log_text_int(v, -1, INT64_MAX, &s.broker_epoch);
        else if (log_text_value(line, "boot.id=", &v))
            good = good && copy_text(v, s.boot_id, sizeof(s.boot_id));
        else if (log_text_value(line, "creations.index=", &v))
            good = good && log_text_int(v, 0, INT64_MAX, &index);
        else if (log_text_value(line, "cluster.id=", &v))
            good = good && copy_text(v, s.meta.cluster_id, sizeof(s.meta.cluster_id));
        else if (log_text_value(line, "directory.id=", &v))
            good = good && log_text_uuid(v, &s.meta.directory_id);
        else if (log_text_value(line, "node.id=", &v))
            good = good && log_text_int(v, 0, INT32_MAX, &node);
        else if (log_text_value(line, "crc=", &v)) {
            char want[9];
            uint32_t crc = kb_crc32c(0, text.data, (size_t)(line_start - text.data));
            (void)snprintf(want, sizeof(want), "%08x", crc);
            summed = kb_view_equal(v, kb_view_str(want)) || KB_MUTANT("state-crc-ignored");
            good = good && summed;
        }
        if (!good)
            return -KB_ECORRUPT;
        line_start = rest.data;
    }
    if (!summed || version < 0 || index < 0)
        return -KB_ECORRUPT;
    s.meta.version = (enum log_dir_version)version;
    s.creations_index = (uint64_t)index;
    if (!kb_uuid_is_zero(&s.meta.directory_id))
        s.meta.node_id = (int32_t)node;
    *ret = s;
    return 0;
}

void dir_state_format(const struct dir_state *s, struct kb_buf *ret)
{
    size_t start = ret->size;
    KB_ASSERT(s->meta.version >= LOG_DIR_V1);
    kb_buf_printf(ret, "version=%d\nbroker.epoch=%lld\nboot.id=%s\ncreations.index=%llu\n",
                  (int)s->meta.version, (long long)s->broker_epoch, s->boot_id,
                  (unsigned long long)s->creations_index);
    if (s->meta.node_id >= 0) {
        char id[KB_UUID_TEXT_SIZE];
        kb_uuid_format(&s->meta.directory_id, id);
        kb_buf_printf(ret, "cluster.id=%s\ndirectory.id=%s\nnode.id=%d\n", s->meta.cluster_id, id,
                      s->meta.node_id);
    }
    log_text_append_crc(ret, start);
}

/* ---- the clean marker, partition.metadata ---- */

int dir_marker_parse(struct kb_view text, int64_t *ret_broker_epoch)
{
    static const char key[] = "\"brokerEpoch\":";
    const uint8_t *at = text.size == 0 ? NULL : memmem(text.data, text.size, key, sizeof(key) - 1);
    if (at == NULL)
        return -KB_ECORRUPT;
    at += sizeof(key) - 1;
    const uint8_t *end = text.data + text.size;
    while (at < end && *at == ' ')
        at++;
    size_t size = 0;
    while (at + size < end && (at[size] == '-' || (at[size] >= '0' && at[size] <= '9')))
        size++;
    return log_text_int(kb_view_of(at, size), -1, INT64_MAX, ret_broker_epoch) ? 0 : -KB_ECORRUPT;
}

void dir_marker_format(int64_t broker_epoch, struct kb_buf *ret)
{
    kb_buf_printf(ret, "{\"version\":0,\"brokerEpoch\":%lld}", (long long)broker_epoch);
}

int dir_partition_metadata_parse(struct kb_view text, struct kb_uuid *ret_topic_id)
{
    struct log_metadata m;
    int r = log_metadata_parse(text, &m);
    if (r == 0)
        *ret_topic_id = m.topic_id;
    return r;
}

/* ---- set-aside ---- */

static const char *const aside_keys[LOG_DIR_MARK_COUNT_] = {
    [LOG_DIR_HIGH_WATERMARK] = "high.watermark=", [LOG_DIR_DURABLE] = "recovery.point=",
    [LOG_DIR_START] = "log.start.offset=",        [LOG_DIR_CLEANER] = "cleaner.offset=",
    [LOG_DIR_PURGED] = "purged.offset=",
};

void dir_aside_format(const struct dir_aside *a, struct kb_buf *ret)
{
    size_t start = ret->size;
    kb_buf_printf(ret, "version=1\npartition=%d\n", a->partition);
    for (int m = 0; m < LOG_DIR_MARK_COUNT_; m++)
        kb_buf_printf(ret, "%s%lld\n", aside_keys[m], (long long)a->marks[m]);
    log_text_append_crc(ret, start);
}

/* Nobody edits this file, so it must be exactly what its values format to. */
int dir_aside_parse(struct kb_view text, struct dir_aside *ret)
{
    struct dir_aside a = {0};
    struct kb_view rest = text;
    struct kb_buf again = {0};
    int64_t number = 0;
    bool good = log_text_take_int(&rest, "version=", 1, 1, &number) &&
                log_text_take_int(&rest, "partition=", 0, INT32_MAX, &number);
    a.partition = (int32_t)number;
    for (int m = 0; good && m < LOG_DIR_MARK_COUNT_; m++)
        good = log_text_take_int(&rest, aside_keys[m], -1, INT64_MAX, &a.marks[m]);
    if (good)
        dir_aside_format(&a, &again);
    good = good && (kb_view_equal(text, kb_view_of(again.data, again.size)) ||
                    KB_MUTANT("set-aside-crc-ignored"));
    kb_buf_release(&again);
    if (!good)
        return -KB_ECORRUPT;
    *ret = a;
    return 0;
}

/* ---- checkpoints ---- */

static bool parse_line(struct kb_view line, struct kb_view *ret_topic, int64_t *ret_partition,
                       int64_t *ret_offset)
{
    *ret_topic = next_word(&line, ' ');
    struct kb_view partition = next_word(&line, ' ');
    return ret_topic->size != 0 && ret_topic->size <= 249 &&
           log_text_int(partition, 0, INT32_MAX, ret_partition) &&
           log_text_int(line, 0, INT64_MAX, ret_offset);
}

/* No topic's name has either character. Two, so that one corrupt byte cannot hide the label. */
static bool is_label(struct kb_view topic)
{
    return topic.data[0] == '#' || memchr(topic.data, ':', topic.size) != NULL;
}

static bool parse_label(struct kb_view v, struct dir_checkpoint_label *ret)
{
    if (!log_text_value(v, "#", &v))
        return false;
    ret->file = next_word(&v, ':');
    return log_text_uuid(next_word(&v, ':'), &ret->directory_id) &&
           log_text_int(v, 1, LOG_OFFSETS_SEQUENCE_MAX, &ret->sequence);
}

/* fn may be NULL. */
static int walk_checkpoint(struct kb_view text, dir_checkpoint_fn *fn, void *arg,
                           struct dir_checkpoint_label *label)
{
    struct kb_view rest = text;
    struct kb_view line = {0};
    struct kb_view topic;
    int64_t count = -1;
    int64_t partition = -1;
    int64_t offset = -1;
    if (!log_text_take_int(&rest, "", 0, 0, &count) ||
        !log_text_take_int(&rest, "", 0, INT32_MAX, &count) || text.data[text.size - 1] != '\n')
        return -KB_ECORRUPT;
    for (int64_t i = 0; i < count; i++) {
        if (!log_text_line(&rest, &line) || !parse_line(line, &topic, &partition, &offset))
            return -KB_ECORRUPT;
        if (is_label(topic)) {
            uint32_t crc = kb_crc32c(0, text.data, (size_t)(topic.data - text.data) + topic.size);
            if (i != count - 1 || partition != 0 || !parse_label(topic, label) ||
                (offset != crc && !KB_MUTANT("checkpoint-crc-ignored")))
                return -KB_ECORRUPT;
        } else if (fn != NULL) {
            fn(arg, (const char *)topic.data, topic.size, (int32_t)partition, offset);
        }
    }
    return rest.size == 0 ? 0 : -KB_ECORRUPT;
}

int dir_checkpoint_verify(struct kb_view text, struct dir_checkpoint_label *ret)
{
    struct dir_checkpoint_label label = {0};
    int r = walk_checkpoint(text, NULL, NULL, &label);
    if (r == 0)
        *ret = label;
    return r;
}

int dir_checkpoint_parse(struct kb_view text, dir_checkpoint_fn *fn, void *arg)
{
    struct dir_checkpoint_label label;
    int r = dir_checkpoint_verify(text, &label);
    return r < 0 ? r : walk_checkpoint(text, fn, arg, &label);
}

void dir_checkpoint_begin(struct kb_buf *b, size_t count)
{
    kb_buf_printf(b, "0\n%zu\n", count + 1);
}

void dir_checkpoint_end(struct kb_buf *b, const struct dir_checkpoint_label *label)
{
    char id[KB_UUID_TEXT_SIZE];
    kb_uuid_format(&label->directory_id, id);
    kb_buf_printf(b, "#%.*s:%s:%lld", (int)label->file.size, (const char *)label->file.data, id,
                  (long long)label->sequence);
    kb_buf_printf(b, " 0 %u\n", kb_crc32c(0, b->data, b->size));
}

/* Writes a space and the number so that they end before `end`. Returns where they begin. */
static char *prepend_field(char *end, int64_t number)
{
    uint64_t rest = number < 0 ? -(uint64_t)number : (uint64_t)number;
    do {
        *--end = (char)('0' + rest % 10);
        rest /= 10;
    } while (rest > 0);
    if (number < 0)
        *--end = '-';
    *--end = ' ';
    return end;
}

/* Without printf, because the state thread formats a line for each log every second. */
void dir_checkpoint_line(struct kb_buf *b, const char *topic, int32_t partition, int64_t offset)
{
    char text[sizeof(" -2147483648 -9223372036854775808")];
    char *last = text + sizeof(text) - 1;
    *last = '\n';
    const char *first = prepend_field(prepend_field(last, offset), partition);
    kb_buf_append_str(b, topic);
    kb_buf_append(b, first, (size_t)(last + 1 - first));
}

/* ---- names ---- */

bool dir_log_name_parse(const char *name, size_t *ret_topic_size, int32_t *ret_partition)
{
    const char *dash = strrchr(name, '-');
    int64_t partition = -1;
    if (dash == NULL || dash == name || dash - name > 249 || dash[1] == '-' ||
        (dash[1] == '0' && dash[2] != '\0') ||
        !log_text_int(kb_view_str(dash + 1), 0, INT32_MAX, &partition))
        return false;
    for (const char *c = name; c < dash; c++) {
        bool legal = (*c >= 'a' && *c <= 'z') || (*c >= 'A' && *c <= 'Z') ||
                     (*c >= '0' && *c <= '9') || *c == '.' || *c == '_' || *c == '-';
        if (!legal)
            return false;
    }
    *ret_topic_size = (size_t)(dash - name);
    *ret_partition = (int32_t)partition;
    return true;
}

enum { NAME_MAX_ = 255, HEX = 32 };

char *dir_log_name_aside(const char *name, uint64_t random, const char *suffix)
{
    size_t keep = NAME_MAX_ - 1 - HEX - strlen(suffix);
    if (strlen(name) < keep)
        keep = strlen(name);
    return kb_asprintf("%.*s.%032llx%s", (int)keep, name, (unsigned long long)random, suffix);
}

bool dir_log_name_is_aside(const char *name, const char *suffix)
{
    const char *dot = strrchr(name, '.');
    size_t topic_size = 0;
    int32_t partition = -1;
    if (dot == NULL || strspn(dot + 1, "0123456789abcdef") != HEX ||
        strcmp(dot + 1 + HEX, suffix) != 0)
        return false;
    /* A name of the greatest length may have lost its partition number. */
    char *log = kb_asprintf("%.*s%s", (int)(dot - name), name,
                            strlen(name) == NAME_MAX_ ? "-0" : "");
    bool valid = dir_log_name_parse(log, &topic_size, &partition);
    (void)kb_free(log);
    return valid;
}

#define SUFFIX_TRASH "-trash"

char *dir_trash_name(const char *topic, int32_t partition, const struct kb_uuid *topic_id)
{
    enum { TOPIC_MAX = NAME_MAX_ - sizeof("-2147483647.") - HEX - sizeof(SUFFIX_TRASH) };
    return kb_asprintf("%.*s-%d.%016llx%016llx" SUFFIX_TRASH, (int)TOPIC_MAX, topic, partition,
                       (unsigned long long)kb_get_be64(topic_id->bytes),
                       (unsigned long long)kb_get_be64(topic_id->bytes + 8));
}

bool dir_trash_name_parse(const char *name, struct kb_uuid *ret_topic_id, int32_t *ret_partition)
{
    size_t topic_size = 0;
    if (!dir_log_name_is_aside(name, SUFFIX_TRASH))
        return false;
    const char *dot = strrchr(name, '.');
    char *log = kb_strndup(name, (size_t)(dot - name));
    bool valid = dir_log_name_parse(log, &topic_size, ret_partition);
    (void)kb_free(log);
    for (size_t i = 0; valid && i < sizeof(ret_topic_id->bytes); i++)
        ret_topic_id->bytes[i] = (uint8_t)(kb_hex_digit(dot[1 + 2 * i]) << 4 |
                                           kb_hex_digit(dot[2 + 2 * i]));
    return valid;
}
