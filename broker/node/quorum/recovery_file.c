#include "broker/node/quorum/recovery_file.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/assert.h"
#include "proto/base/crc32c.h"
#include "proto/base/err.h"
#include "proto/base/log.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"

/* Every format keeps this first line, and a last line with the CRC of all bytes before it. */
#define HEADER "kvorum-recovery "
#define CRC_LINE "crc=%08x\n"

enum { FILE_BYTES_MAX = 4096, CRC_LINE_BYTES = 13 };

static const char *const state_names[QUORUM_RECOVERY_STATES_] = {
    [QUORUM_RECOVERED] = "recovered",   [QUORUM_REJOINED] = "rejoined",
    [QUORUM_SUPERSEDED] = "superseded", [QUORUM_RECOVERING] = "recovering",
    [QUORUM_REJOINING] = "rejoining",   [QUORUM_UNDOING] = "undoing",
};

void quorum_recovery_format(const struct quorum_recovery_record *record, struct kb_buf *ret)
{
    KB_ASSERT(record->state != QUORUM_NO_RECOVERY);
    KB_ASSERT(record->new_id != 0);
    KB_ASSERT(record->new_id != record->old_id);
    kb_buf_printf(ret, HEADER "1\nstate=%s\nold=%016llx\nnew=%016llx\nindex=%llu\n",
                  state_names[record->state], (unsigned long long)record->old_id,
                  (unsigned long long)record->new_id, (unsigned long long)record->index);
    kb_buf_printf(ret, CRC_LINE, kb_crc32c(0, ret->data, ret->size));
}

static int parse_text(const char *text, struct quorum_recovery_record *ret)
{
    unsigned format = 0;
    char state[16];
    unsigned long long old_id = 0;
    unsigned long long new_id = 0;
    unsigned long long index = 0;
    int fields = sscanf(text, HEADER "%9u\nstate=%15[a-z]\nold=%16llx\nnew=%16llx\nindex=%19llu",
                        &format, state, &old_id, &new_id, &index);
    if (fields >= 1 && format > 1)
        return -KB_EUNSUPPORTED;
    if (fields != 5 || format != 1 || new_id == 0 || new_id == old_id || index > INT64_MAX)
        return -KB_ECORRUPT;
    for (int s = QUORUM_RECOVERED; s < QUORUM_RECOVERY_STATES_; s++) {
        if (strcmp(state, state_names[s]) == 0) {
            *ret = (struct quorum_recovery_record){.state = (enum quorum_recovery_state)s,
                                                   .old_id = old_id,
                                                   .new_id = new_id,
                                                   .index = index};
            return 0;
        }
    }
    return -KB_ECORRUPT;
}

int quorum_recovery_parse(struct kb_view bytes, struct quorum_recovery_record *ret)
{
    char crc[CRC_LINE_BYTES + 1];
    if (bytes.size <= CRC_LINE_BYTES)
        return -KB_ECORRUPT;
    size_t body = bytes.size - CRC_LINE_BYTES;
    (void)snprintf(crc, sizeof(crc), CRC_LINE, kb_crc32c(0, bytes.data, body));
    if (memcmp(crc, bytes.data + body, CRC_LINE_BYTES) != 0 && !KB_MUTANT("recovery-crc-ignored"))
        return -KB_ECORRUPT;
    char *text = kb_strndup((const char *)bytes.data, body);
    int r = parse_text(text, ret);
    (void)kb_free(text);
    return r;
}

int quorum_recovery_read(struct kb_fs *fs, const char *root, struct quorum_recovery_record *ret)
{
    struct kb_buf text = {0};
    char *path = kb_asprintf("%s/" QUORUM_RECOVERY_FILE, root);
    *ret = (struct quorum_recovery_record){0};
    int r = kb_fs_read_all(fs, path, FILE_BYTES_MAX, &text);
    if (r == 0)
        r = quorum_recovery_parse(kb_view_of(text.data, text.size), ret);
    bool corrupt = r == -KB_ECORRUPT || r == -KB_ETOOBIG;
    if (corrupt)
        kb_log_error("quorum", "event=recovery_file_corrupt file=%s action=ignored", path);
    kb_buf_release(&text);
    (void)kb_free(path);
    return corrupt || r == -KB_ENOENT ? 0 : r;
}

const char *quorum_recovery_obstacle(enum quorum_recovery_state state)
{
    switch (state) {
    case QUORUM_SUPERSEDED:
        return "the quorum was recovered on another node, so this node's metadata is obsolete. To "
               "keep its partitions and join again, run: kvorum quorum rejoin --config FILE";
    case QUORUM_RECOVERING:
        return "a quorum recovery was interrupted. To finish it, run: kvorum quorum recover "
               "--config FILE";
    case QUORUM_REJOINING:
        return "a rejoin was interrupted. To finish it, run: kvorum quorum rejoin --config FILE";
    case QUORUM_UNDOING:
        return "undoing a quorum recovery was interrupted. To finish it, run: kvorum quorum "
               "recover --undo --config FILE";
    default:
        return NULL;
    }
}
