#include "broker/node/quorum/files.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/crc32c.h"
#include "proto/base/err.h"
#include "proto/base/log.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"
#include "replication/log/format/names.h"

#define SNAPSHOT_SUFFIX ".checkpoint"

enum { VOTE_BYTES_MAX = 64 << 10 }; /* leaves room to recognize a newer format */

/* ---- the vote ---- */

void quorum_vote_format(const struct raft_hard_state *h, struct kb_buf *ret)
{
    char uuid[KB_UUID_TEXT_SIZE];
    kb_uuid_format(&h->vote.directory, uuid);
    kb_buf_printf(ret, "kvorum-vote 1\nterm=%llu\nvote=%d %s\ncommit=%llu\nbarred=%d\n",
                  (unsigned long long)h->term, h->vote.id, uuid,
                  (unsigned long long)h->commit_index, h->barred ? 1 : 0);
    kb_buf_printf(ret, "crc=%08x\n", kb_crc32c(0, ret->data, ret->size));
}

static int vote_parse(const char *text, struct raft_hard_state *ret)
{
    unsigned long long term = 0;
    unsigned long long commit = 0;
    int id = 0;
    int barred = 0;
    unsigned crc = 0;
    int body = 0;
    char uuid[KB_UUID_TEXT_SIZE];
    if (sscanf(text, "kvorum-vote 1\nterm=%llu\nvote=%d %22s\ncommit=%llu\nbarred=%d\n%ncrc=%8x",
               &term, &id, uuid, &commit, &barred, &body, &crc) != 6)
        return -KB_ECORRUPT;
    if ((crc != kb_crc32c(0, text, (size_t)body) && !KB_MUTANT("vote-crc-ignored")) ||
        term > RAFT_TERM_MAX)
        return -KB_ECORRUPT;
    *ret = (struct raft_hard_state){
        .term = term,
        .vote = {.id = id},
        .commit_index = commit,
        .barred = barred != 0,
    };
    return kb_uuid_parse(uuid, &ret->vote.directory) < 0 ? -KB_ECORRUPT : 0;
}

/* A file that is valid with a 1 in place of its format number is corrupt, not newer. */
static bool vote_is_newer(const char *text)
{
    unsigned format = 0;
    int end = 0;
    struct raft_hard_state hard;
    if (sscanf(text, "kvorum-vote %9u%n", &format, &end) != 1 || format <= 1 || text[end] != '\n')
        return false;
    char *as_first = kb_asprintf("kvorum-vote 1%s", text + end);
    bool newer = vote_parse(as_first, &hard) < 0;
    (void)kb_free(as_first);
    return newer;
}

/* ---- snapshots ---- */

char *quorum_snapshot_path(const char *dir, struct raft_position position)
{
    return kb_asprintf("%s/%020llu-%010llu" SNAPSHOT_SUFFIX, dir,
                       (unsigned long long)position.index, (unsigned long long)position.term);
}

bool quorum_is_snapshot(const char *name, enum kb_fs_type type)
{
    size_t size = strlen(name);
    size_t suffix = strlen(SNAPSHOT_SUFFIX);
    return type == KB_FS_FILE && log_file_is_ours(name) && size > suffix &&
           strcmp(name + size - suffix, SNAPSHOT_SUFFIX) == 0;
}

static int find_snapshot(void *arg, const char *name, enum kb_fs_type type)
{
    struct quorum_files *f = arg;
    if (!quorum_is_snapshot(name, type))
        return 0;
    (void)kb_free(f->snapshots[1].name);
    f->snapshots[1].name = f->snapshots[0].name;
    f->snapshots[0].name = kb_strdup(name);
    return 0;
}

/* ---- both ---- */

static int read_file(struct kb_fs *fs, const char *dir, const char *name, size_t size_max,
                     struct kb_buf *ret)
{
    char *path = kb_asprintf("%s/%s", dir, name);
    int r = kb_fs_read_all(fs, path, size_max, ret);
    (void)kb_free(path);
    return r;
}

int quorum_files_read(struct kb_fs *fs, const char *dir, size_t snapshot_bytes_max,
                      struct quorum_files *ret)
{
    ret->vote_result = read_file(fs, dir, QUORUM_VOTE_FILE, VOTE_BYTES_MAX, &ret->vote);
    kb_buf_append(&ret->vote, "", 1);
    int r = kb_fs_list(fs, dir, find_snapshot, ret);
    for (size_t i = 0; i < 2 && r == 0 && ret->snapshots[i].name != NULL; i++)
        r = read_file(fs, dir, ret->snapshots[i].name, snapshot_bytes_max,
                      &ret->snapshots[i].bytes);
    return r;
}

void quorum_files_release(struct quorum_files *f)
{
    kb_buf_release(&f->vote);
    for (size_t i = 0; i < 2; i++) {
        f->snapshots[i].name = kb_free(f->snapshots[i].name);
        kb_buf_release(&f->snapshots[i].bytes);
    }
}

struct quorum_stored quorum_files_parse(const struct quorum_files *f)
{
    struct quorum_stored s = {.hard = {.vote = {.id = RAFT_NOBODY}}};
    const char *vote = (const char *)f->vote.data;
    if (f->vote_result == -KB_ENOENT)
        s.vote = QUORUM_VOTE_MISSING;
    else if (f->vote_result == 0 && vote_is_newer(vote))
        s.newer = QUORUM_VOTE_FILE;
    else if (f->vote_result < 0 || vote_parse(vote, &s.hard) < 0)
        s.vote = QUORUM_VOTE_CORRUPT;
    if (s.vote == QUORUM_VOTE_CORRUPT)
        kb_log_error("quorum", "event=vote_damaged file=" QUORUM_VOTE_FILE);
    for (size_t i = 0; i < 2 && f->snapshots[i].name != NULL && s.newer == NULL; i++) {
        const char *name = f->snapshots[i].name;
        const struct kb_buf *bytes = &f->snapshots[i].bytes;
        int r = meta_snapshot_read(kb_view_of(bytes->data, bytes->size), &s.image);
        if (r == 0) {
            s.snapshot_name = name;
            s.snapshot_bytes = bytes->size;
            break;
        }
        if (r == -KB_EUNSUPPORTED)
            s.newer = name;
        else
            kb_log_error("quorum", "event=snapshot_damaged file=%s error=%s", name, kb_err_name(r));
    }
    return s;
}
