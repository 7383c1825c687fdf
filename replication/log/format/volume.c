/* The reserve file and the margin of free space (rule 9.7). */
#include "replication/log/format/volume.h"

#include "proto/base/assert.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"
#include "proto/base/prng.h"

enum {
    RESERVES_PER_VOLUME_MIN = 4, /* or a small volume would have no space for records */
    MARGINS_PER_RESERVE = 4,
    RESUME_DIVISOR = 20, /* Waiting copies resume when the free space is 1/20 above their floor. */
    FILL_BYTES = 64 << 10,
    INODES_MIN = 1024,  /* for rolls, checkpoints and a batch of new logs */
    INODES_DIVISOR = 4, /* a tiny volume needs only this part of its inodes */
};

struct measurement {
    uint64_t total_bytes;
    uint64_t free_bytes;
    uint64_t reserve_bytes; /* capped */
    uint64_t margin_bytes;
    bool reserve_present;
    uint64_t reserve_held_bytes, reserve_written_bytes;
    uint64_t missing_inodes;
};

static char *reserve_path(const struct log_volume_limits *limits, const char *suffix)
{
    return kb_asprintf("%s/" LOG_FILE_RESERVE "%s", limits->root, suffix);
}

static uint64_t capped_reserve(const struct log_volume_limits *limits, uint64_t total_bytes)
{
    uint64_t cap = total_bytes / RESERVES_PER_VOLUME_MIN;
    return limits->reserve_bytes < cap ? limits->reserve_bytes : cap;
}

uint64_t log_volume_margin(const struct log_volume *v)
{
    return capped_reserve(&v->limits, v->total_bytes) / MARGINS_PER_RESERVE;
}

uint64_t log_volume_floor(const struct log_volume *v, enum kc_space_class class)
{
    return kc_space_floor(class, v->total_bytes, log_volume_margin(v));
}

uint64_t log_volume_room(const struct log_volume *v, enum kc_space_class class)
{
    uint64_t floor_bytes = log_volume_floor(v, class);
    if (v->full)
        return 0;
    if (v->total_bytes == 0)
        return UINT64_MAX;
    return v->free_bytes > floor_bytes ? v->free_bytes - floor_bytes : 0;
}

static uint64_t missing_inodes(const struct kb_fs_volume *v)
{
    uint64_t part = v->total_inodes / INODES_DIVISOR;
    uint64_t wanted = part < INODES_MIN ? part : INODES_MIN;
    return v->free_inodes < wanted ? wanted - v->free_inodes : 0;
}

/* The file is looked up last: the space of a concurrent release is then never taken for free. */
static int measure(struct kb_fs *fs, const struct log_volume_limits *limits,
                   struct measurement *ret)
{
    struct kb_fs_volume volume = {0};
    struct kb_fs_stat st = {0};
    char *path = reserve_path(limits, "");
    int r = kb_fs_volume(fs, limits->root, &volume);
    if (r == 0)
        r = kb_fs_stat(fs, path, &st);
    (void)kb_free(volume.path);
    (void)kb_free(path);
    uint64_t reserve_bytes = capped_reserve(limits, volume.total_bytes);
    *ret = (struct measurement){.total_bytes = volume.total_bytes,
                                .free_bytes = volume.free_bytes,
                                .reserve_bytes = reserve_bytes,
                                .margin_bytes = reserve_bytes / MARGINS_PER_RESERVE,
                                .reserve_present = st.type == KB_FS_FILE,
                                .reserve_held_bytes = st.allocated_bytes,
                                .reserve_written_bytes = st.size,
                                .missing_inodes = missing_inodes(&volume)};
    return r;
}

static uint64_t floor_of(const struct measurement *m, enum kc_space_class class)
{
    bool owes_reserve = class != KC_SPACE_CLEANUP && !m->reserve_present;
    return kc_space_floor(class, m->total_bytes, m->margin_bytes) +
           (owes_reserve ? m->reserve_bytes : 0);
}

/* Whether the class may take this many bytes. Records have no floor without a reserve file, and the
 * other classes have none on a network file system that reports no size. */
static bool fits(const struct measurement *m, enum kc_space_class class, uint64_t bytes)
{
    bool has_floor = class > KC_SPACE_RECORD ? m->total_bytes != 0 : m->reserve_bytes != 0;
    return !has_floor || m->free_bytes >= bytes + floor_of(m, class);
}

int log_volume_admit(struct kb_fs *fs, const struct log_volume_limits *limits,
                     enum kc_space_class class, uint64_t bytes)
{
    struct measurement m;
    if (limits->root == NULL || (limits->reserve_bytes == 0 && class <= KC_SPACE_RECORD))
        return 0;
    if (KB_MUTANT("records-take-reserve") && class == KC_SPACE_RECORD)
        return 0;
    int r = measure(fs, limits, &m);
    return r == 0 && !fits(&m, class, bytes) ? -KB_ENOSPC : r;
}

static int unlink_reserve(struct kb_fs *fs, const struct log_volume_limits *limits,
                          const char *suffix)
{
    char *path = reserve_path(limits, suffix);
    int r = kb_fs_unlink(fs, path);
    (void)kb_free(path);
    return r == -KB_ENOENT ? 0 : r;
}

int log_volume_release(struct kb_fs *fs, const struct log_volume_limits *limits)
{
    return unlink_reserve(fs, limits, "");
}

int log_volume_borrow(struct kb_fs *fs, const struct log_volume_limits *limits, uint64_t bytes)
{
    struct measurement m;
    if (limits->reserve_bytes == 0)
        return 0;
    int r = measure(fs, limits, &m);
    if (r < 0 || fits(&m, KC_SPACE_CLEANUP, bytes))
        return r;
    m.free_bytes += m.reserve_present ? m.reserve_bytes : 0;
    return fits(&m, KC_SPACE_CLEANUP, bytes) ? log_volume_release(fs, limits) : -KB_ENOSPC;
}

/* ---- restoring the reserve ---- */

/* Writes noise from one position to the other, because ZFS compresses zeros to nothing. */
static int fill(struct kb_fs *fs, struct kb_fd *fd, uint64_t from, uint64_t end)
{
    uint64_t *noise = kb_alloc(FILL_BYTES);
    struct kb_prng prng;
    int r = 0;
    kb_prng_init(&prng, from);
    for (uint64_t at = from; at < end && r == 0; at += FILL_BYTES) {
        for (size_t i = 0; i < FILL_BYTES / sizeof(*noise); i++)
            noise[i] = kb_prng_next(&prng);
        r = kb_fs_pwrite(fs, fd, noise, end - at < FILL_BYTES ? (size_t)(end - at) : FILL_BYTES,
                         at);
    }
    (void)kb_free(noise);
    return r;
}

/* The file gets its name only with all of its space. */
static int make_reserve(struct kb_fs *fs, const struct log_volume_limits *limits,
                        uint64_t size_bytes)
{
    struct kb_fd *fd = NULL;
    char *path = reserve_path(limits, "");
    char *tmp = reserve_path(limits, ".tmp");
    int r = kb_fs_open(fs, tmp, KB_FS_WRITE | KB_FS_CREATE | KB_FS_TRUNCATE, &fd);
    if (r == 0)
        r = kb_fs_allocate(fs, fd, 0, size_bytes);
    if (r == -KB_EUNSUPPORTED)
        r = fill(fs, fd, 0, size_bytes);
    if (r == 0)
        r = kb_fs_sync(fs, fd);
    (void)kb_fs_close(fs, fd);
    if (r == 0)
        r = kb_fs_rename(fs, tmp, path);
    if (r < 0 && kb_fs_unlink(fs, tmp) == -KB_EIO)
        r = -KB_EIO;
    (void)kb_free(tmp);
    (void)kb_free(path);
    return r;
}

int log_volume_refill(struct kb_fs *fs, const struct log_volume_limits *limits)
{
    struct measurement m;
    struct kb_fd *fd = NULL;
    int r = measure(fs, limits, &m);
    if (r < 0 || !m.reserve_present || m.reserve_bytes == 0)
        return r;
    char *path = reserve_path(limits, "");
    r = kb_fs_open(fs, path, KB_FS_WRITE, &fd);
    if (r == 0)
        r = kb_fs_allocate(fs, fd, 0, m.reserve_bytes);
    if (r == -KB_EUNSUPPORTED && m.reserve_written_bytes < m.reserve_bytes) {
        r = fill(fs, fd, m.reserve_written_bytes, m.reserve_bytes);
        if (r == 0)
            r = kb_fs_sync(fs, fd);
    }
    (void)kb_fs_close(fs, fd);
    (void)kb_free(path);
    /* If a hollow file counted as the reserve, records would take the space that it lacks. But XFS
     * refuses on a nearly full volume even if the file has all its blocks. */
    if (r == -KB_ENOSPC && m.reserve_held_bytes < m.reserve_bytes)
        r = log_volume_release(fs, limits);
    return r == -KB_ENOSPC || r == -KB_EUNSUPPORTED ? 0 : r;
}

static bool has_space(const struct measurement *m, bool was_full)
{
    return fits(m, KC_SPACE_RECORD, was_full ? m->margin_bytes / 2 : 0);
}

static int adjust_reserve(struct kb_fs *fs, const struct log_volume_limits *limits,
                          const struct measurement *m, struct log_volume_check *check)
{
    if (m->reserve_present) {
        bool needed = limits->reserve_bytes == 0 || !fits(m, KC_SPACE_CLEANUP, 0);
        return needed ? log_volume_release(fs, limits) : 0;
    }
    if (m->reserve_bytes == 0)
        return 0;
    /* What a crash left of an attempt holds the very space that the next one waits for. */
    int r = unlink_reserve(fs, limits, ".tmp");
    if (r < 0 || !check->may_restore || !has_space(m, true))
        return r;
    r = make_reserve(fs, limits, m->reserve_bytes);
    check->restore_failed = r == -KB_ENOSPC;
    return r;
}

int log_volume_check(struct kb_fs *fs, const struct log_volume_limits *limits,
                     struct log_volume_check *check)
{
    struct measurement m;
    int r = measure(fs, limits, &m);
    if (r == 0)
        r = adjust_reserve(fs, limits, &m, check);
    if (r == 0 || r == -KB_ENOSPC)
        r = measure(fs, limits, &m);
    check->total_bytes = m.total_bytes;
    check->free_bytes = m.free_bytes;
    check->missing_inodes = m.missing_inodes;
    check->reserve_present = m.reserve_present;
    check->full = m.reserve_bytes != 0 && (!m.reserve_present || !has_space(&m, check->was_full));
    check->crowded = !fits(&m, KC_SPACE_COPY,
                           check->was_crowded ? floor_of(&m, KC_SPACE_COPY) / RESUME_DIVISOR : 0);
    KB_ASSERT(!check->full || limits->reserve_bytes != 0);
    return r;
}
