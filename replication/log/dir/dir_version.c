#include "replication/log/dir/dir_version.h"

#include <string.h>

#include "proto/base/mem.h"
#include "replication/log/dir/dir_internal.h"
#include "replication/log/format/names.h"
#include "replication/log/format/scan.h"

enum { VERSION_MAX = 99 }; /* a larger number is garbage, not a release */

static bool verify_state(struct kb_view bytes)
{
    struct dir_state state;
    return dir_state_parse(bytes, &state) == 0;
}

static bool verify_epochs(struct kb_view bytes)
{
    struct log_epochs epochs = {0};
    /* The checksum is white space at the end of the last line, and is optional. */
    bool sound = log_epochs_parse(bytes.data, bytes.size, &epochs) == 0 &&
                 (bytes.data[bytes.size - 2] == ' ' || bytes.data[bytes.size - 2] == '\t');
    log_epochs_release(&epochs);
    return sound;
}

static bool verify_producers(struct kb_view bytes)
{
    struct log_producers *p = log_producers_new(&(struct log_producers_config){0});
    bool sound = log_producers_load(p, bytes.data, bytes.size, 0, 0) == 0;
    (void)log_producers_free(p);
    return sound;
}

static bool verify_aborted(struct kb_view bytes)
{
    struct log_aborted index = {0};
    int64_t end = 0;
    bool sound = log_aborted_parse(bytes.data, bytes.size, &index, &end) == 0;
    log_aborted_release(&index);
    return sound;
}

static bool verify_aside(struct kb_view bytes)
{
    struct dir_aside aside;
    return dir_aside_parse(bytes, &aside) == 0;
}

static bool verify_checkpoint(struct kb_view bytes)
{
    struct dir_checkpoint_label label;
    return dir_checkpoint_verify(bytes, &label) == 0 && label.sequence > 0;
}

static bool verify_metadata(struct kb_view bytes)
{
    struct log_metadata metadata;
    return log_metadata_parse(bytes, &metadata) == 0 && metadata.verified;
}

static bool verify_offsets(struct kb_view bytes)
{
    struct log_offsets offsets;
    return log_offsets_parse(bytes, &offsets) == 0;
}

const struct dir_format *dir_format_find(const char *name)
{
    static const struct dir_format checkpoint = {"offset checkpoint", "", 0, verify_checkpoint};
    static const struct dir_format producers = {"producer snapshot", NULL, 1, verify_producers};
    static const struct dir_format named[] = {
        {DIR_FILE_META, "version=", LOG_DIR_VERSION_LATEST, NULL},
        {DIR_FILE_STATE, "version=", LOG_DIR_VERSION_LATEST, verify_state},
        {DIR_FILE_MARKER, "{\"version\":", 0, NULL},
        {LOG_FILE_METADATA, "version: ", 0, verify_metadata},
        {LOG_FILE_OFFSETS, "version=", 1, verify_offsets},
        {LOG_FILE_EPOCHS, "", 0, verify_epochs},
        {LOG_FILE_EPOCHS_COPY, "", 0, verify_epochs},
        {LOG_FILE_CUT_LIMIT, "", 0, NULL},
        {LOG_FILE_SET_ASIDE, "version=", 1, verify_aside},
        {LOG_FILE_CUT_TAIL, "", 0, NULL},
        {LOG_FILE_ABORTED, NULL, LOG_ABORTED_VERSION, verify_aborted},
        {LOG_FILE_SUSPECT, "", 0, NULL},
    };
    int64_t offset = 0;
    if (log_segment_name_parse(name, ".snapshot", &offset) ||
        strcmp(name, LOG_FILE_RESET_PRODUCERS) == 0)
        return &producers;
    for (size_t i = 0; i < sizeof(named) / sizeof(named[0]); i++)
        if (strcmp(name, named[i].name) == 0)
            return &named[i];
    for (int mark = 0; mark < LOG_DIR_MARK_COUNT_; mark++)
        if (strcmp(name, dir_mark_file((enum log_dir_mark)mark)) == 0)
            return &checkpoint;
    return NULL;
}

/* The position after the first key that starts a line; the text's size if there is none. */
static size_t after_key(struct kb_view text, const char *key)
{
    size_t size = strlen(key);
    for (size_t at = 0; at + size < text.size; at++)
        if ((at == 0 || text.data[at - 1] == '\n') && memcmp(text.data + at, key, size) == 0)
            return at + size;
    return text.size;
}

int dir_format_version(const struct dir_format *f, struct kb_view head)
{
    if (f->key == NULL)
        return head.size >= 2 && head.data[0] == 0 && head.data[1] <= VERSION_MAX ? head.data[1]
                                                                                  : -1;
    size_t first = after_key(head, f->key);
    size_t at = first;
    int version = 0;
    for (; at < head.size && head.data[at] >= '0' && head.data[at] <= '9'; at++) {
        version = version * 10 + (head.data[at] - '0');
        if (version > VERSION_MAX)
            return -1;
    }
    int next = at < head.size ? head.data[at] : '\n';
    bool ends = next == '\n' || next == '\r' || next == ',' || next == '}';
    return at > first && ends ? version : -1;
}

bool dir_format_is_one_bit_off(const struct dir_format *f, int version, int known)
{
    return (f->key == NULL || version <= 9) && __builtin_popcount((unsigned)(version ^ known)) == 1;
}

bool dir_format_is_newer(const struct dir_format *f, struct kb_view bytes)
{
    int version = dir_format_version(f, bytes);
    if (version <= f->version)
        return false;
    bool flipped = false;
    for (int known = 0; f->verify != NULL && known <= f->version && !flipped; known++) {
        if (!dir_format_is_one_bit_off(f, version, known))
            continue;
        uint8_t *restored = kb_memdup(bytes.data, bytes.size);
        restored[f->key == NULL ? 1 : after_key(bytes, f->key)] ^= (uint8_t)(version ^ known);
        flipped = f->verify(kb_view_of(restored, bytes.size));
        (void)kb_free(restored);
    }
    return !flipped;
}
