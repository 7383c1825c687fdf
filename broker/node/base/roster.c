#include "broker/node/base/roster.h"

#include <stdio.h>

#include "proto/base/assert.h"
#include "proto/base/crc32c.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"
#include "replication/log/format/names.h"
#include "proto/kafka/names.h"

#define METADATA_LOG "__cluster_metadata-0"
#define VERSION_LINE "version=1\n"
enum { ID_BYTES = KB_UUID_TEXT_SIZE - 1, CRC_LINE_BYTES = sizeof("crc=01234567\n") - 1 };

/* ---- the list ---- */

void node_roster_release(struct node_roster *r)
{
    for (size_t i = 0; i < r->count; i++)
        (void)kb_free(r->entries[i].path);
    (void)kb_free(r->entries);
    *r = (struct node_roster){0};
}

void node_roster_add(struct node_roster *r, const struct kb_uuid *id, const char *path)
{
    KB_ASSERT(r->count < NODE_ROSTER_ENTRIES_MAX);
    KB_ASSERT(strchr(path, '\n') == NULL);
    kb_array_reserve(r->entries, r->count, r->capacity);
    r->entries[r->count++] = (struct node_roster_entry){*id, kb_strdup(path)};
}

static const struct node_roster_entry *find_path(const struct node_roster *r, const char *path)
{
    for (size_t i = 0; i < r->count; i++) {
        if (strcmp(r->entries[i].path, path) == 0)
            return &r->entries[i];
    }
    return NULL;
}

static const struct node_roster_entry *find_id(const struct node_roster *r,
                                               const struct kb_uuid *id)
{
    for (size_t i = 0; i < r->count; i++) {
        if (kb_uuid_equal(&r->entries[i].id, id))
            return &r->entries[i];
    }
    return NULL;
}

static bool has_id(const struct node_roster *r, const struct kb_uuid *id)
{
    return find_id(r, id) != NULL;
}

void node_roster_merge(struct node_roster *r, const struct node_roster *old)
{
    static const struct kb_uuid none;
    for (size_t i = 0; i < old->count && r->count < NODE_ROSTER_ENTRIES_MAX; i++) {
        const struct node_roster_entry *e = &old->entries[i];
        if (find_path(r, e->path) == NULL)
            node_roster_add(r, has_id(r, &e->id) ? &none : &e->id, e->path);
    }
}

bool node_roster_equal(const struct node_roster *a, const struct node_roster *b)
{
    bool equal = a->count == b->count;
    for (size_t i = 0; equal && i < a->count; i++)
        equal = kb_uuid_equal(&a->entries[i].id, &b->entries[i].id) &&
                strcmp(a->entries[i].path, b->entries[i].path) == 0;
    return equal;
}

/* ---- the file ---- */

void node_roster_format(const struct node_roster *r, struct kb_buf *ret)
{
    size_t start = ret->size;
    kb_buf_append_str(ret, VERSION_LINE);
    for (size_t i = 0; i < r->count; i++) {
        char id[KB_UUID_TEXT_SIZE];
        kb_uuid_format(&r->entries[i].id, id);
        kb_buf_printf(ret, "%s %s\n", id, r->entries[i].path);
    }
    kb_buf_printf(ret, "crc=%08x\n", kb_crc32c(0, ret->data + start, ret->size - start));
}

/* The line has no line break. */
static bool parse_entry(const char *line, size_t size, struct node_roster *r)
{
    char text[KB_UUID_TEXT_SIZE] = "";
    struct kb_uuid id;
    if (size < ID_BYTES + 2 || line[ID_BYTES] != ' ' || r->count == NODE_ROSTER_ENTRIES_MAX ||
        memchr(line, '\0', size) != NULL)
        return false;
    memcpy(text, line, ID_BYTES);
    if (kb_uuid_parse(text, &id) < 0)
        return false;
    char *path = kb_strndup(line + ID_BYTES + 1, size - ID_BYTES - 1);
    node_roster_add(r, &id, path);
    (void)kb_free(path);
    return true;
}

int node_roster_parse(struct kb_view text, struct node_roster *ret)
{
    char sum[CRC_LINE_BYTES + 1];
    if (text.size < strlen(VERSION_LINE) + CRC_LINE_BYTES)
        return -KB_ECORRUPT;
    const char *at = (const char *)text.data;
    const char *end = at + text.size - CRC_LINE_BYTES;
    (void)snprintf(sum, sizeof(sum), "crc=%08x\n", kb_crc32c(0, at, (size_t)(end - at)));
    if (memcmp(end, sum, CRC_LINE_BYTES) != 0 && !KB_MUTANT("roster-crc-ignored"))
        return -KB_ECORRUPT;
    if (memcmp(at, VERSION_LINE, strlen(VERSION_LINE)) != 0)
        return -KB_EUNSUPPORTED;
    struct node_roster r = {0};
    for (at += strlen(VERSION_LINE); at < end;) {
        const char *line_end = memchr(at, '\n', (size_t)(end - at));
        if (line_end == NULL || !parse_entry(at, (size_t)(line_end - at), &r)) {
            node_roster_release(&r);
            return -KB_ECORRUPT;
        }
        at = line_end + 1;
    }
    *ret = r;
    return 0;
}

/* ---- the plan of a start ---- */

const struct node_roster *node_roster_in_force(const struct node_dir_survey *surveys, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (surveys[i].roster.count > 0)
            return &surveys[i].roster;
    }
    return &surveys[0].roster;
}

static const struct node_dir_survey *find_disk(const struct node_dir_survey *surveys, size_t count,
                                               const struct kb_uuid *id)
{
    for (size_t i = 0; i < count; i++) {
        if (surveys[i].result == 0 && kb_uuid_equal(&surveys[i].meta.directory_id, id))
            return &surveys[i];
    }
    return NULL;
}

/* Before any directory is opened, so that a mistake in log.dirs changes nothing. */
static char *identity_conflict(const struct node_dir_survey *surveys, size_t count, int32_t node_id,
                               const char *cluster_id)
{
    for (size_t i = 0; i < count; i++) {
        const struct node_dir_survey *s = &surveys[i];
        if (s->result != 0)
            continue;
        const struct node_dir_survey *twin = find_disk(surveys, i, &s->meta.directory_id);
        if (s->meta.node_id != node_id)
            return kb_asprintf("%s belongs to node %d, but node.id is %d. Remove it from log.dirs, "
                               "or mount this node's own disk",
                               s->path, s->meta.node_id, node_id);
        if (twin != NULL)
            return kb_asprintf("%s and %s have the same directory id, so one is a copy of the "
                               "other. Remove the copy from log.dirs",
                               twin->path, s->path);
        if (s->meta.cluster_id[0] == '\0')
            continue;
        if (cluster_id != NULL && strcmp(s->meta.cluster_id, cluster_id) != 0)
            return kb_asprintf("%s belongs to cluster %s, but this node belongs to cluster %s. "
                               "Remove it from log.dirs, or mount this node's own disk",
                               s->path, s->meta.cluster_id, cluster_id);
        cluster_id = s->meta.cluster_id;
    }
    return NULL;
}

static struct node_roster_entry entry_of(const struct node_dir_survey *s)
{
    return (struct node_roster_entry){s->meta.directory_id, (char *)(uintptr_t)s->path};
}

/* Where the metadata log was, if the first directory is another one. Else the path is NULL. */
static struct node_roster_entry former_metadata_dir(const struct node_dir_survey *surveys,
                                                    size_t count)
{
    static const struct node_roster_entry none;
    const struct node_roster *roster = node_roster_in_force(surveys, count);
    /* The first may have been away while the log moved. */
    for (size_t i = 1; i < count; i++) {
        if (surveys[i].has_metadata_log && surveys[i].roster.count > 0 &&
            surveys[0].broker_epoch > 0 && surveys[i].broker_epoch > surveys[0].broker_epoch)
            roster = &surveys[i].roster;
    }
    const struct node_dir_survey *now = find_disk(
        surveys, count,
        roster->count > 0 ? &roster->entries[0].id : &surveys[0].metadata_origin.directory_id);
    if (now != NULL)
        return now == surveys ? none : entry_of(now);
    if (roster->count > 0)
        return roster->entries[0];
    for (size_t i = 1; i < count && !surveys[0].has_metadata_log; i++) {
        if (surveys[i].has_metadata_log)
            return entry_of(&surveys[i]);
        if (surveys[0].result != 0 && surveys[i].result == 0 &&
            surveys[i].meta.cluster_id[0] != '\0')
            return entry_of(&surveys[0]);
    }
    return none;
}

/* Rule 9.16. With a stale copy, the node would forget a vote or acknowledged entries. */
static char *moved_log_conflict(const struct node_dir_survey *surveys, size_t count,
                                int32_t node_id, const char *former)
{
    const struct log_origin *o = &surveys[0].metadata_origin;
    bool current = log_origin_is_of(o, node_id);
    for (size_t i = 0; i < count && !KB_MUTANT("stale-metadata-log-adopted"); i++)
        current = current && o->broker_epoch >= surveys[i].broker_epoch;
    if (current)
        return NULL;
    return kb_asprintf(
        "%s/" METADATA_LOG " was not closed by this node's last shutdown, so it may "
        "be a stale copy. Nothing was changed. If you have moved it, move it back to "
        "%s, start the node as before, and stop it with SIGTERM. It can be moved "
        "then, from kvorum.version 9",
        surveys[0].path, former);
}

/* An empty node would join as a new one, or even bootstrap a cluster of its own. */
static char *metadata_conflict(const struct node_dir_survey *surveys, size_t count, int32_t node_id,
                               struct node_dir_plan *plan)
{
    const struct node_dir_survey *s = &surveys[0];
    const struct node_roster *roster = node_roster_in_force(surveys, count);
    struct node_roster_entry former = former_metadata_dir(surveys, count);
    const struct node_dir_survey *old = find_disk(surveys, count, &former.id);
    const char *holder = NULL;
    for (size_t i = 1; i < count; i++)
        holder = surveys[i].has_metadata_log ? surveys[i].path : holder;
    bool has_held_replicas = s->result == 0 && has_id(roster, &s->meta.directory_id);
    bool was_brought = !kb_uuid_is_zero(&s->metadata_origin.directory_id);
    bool unmounted = s->result != 0 && !s->replaced && find_path(roster, s->path) != NULL;
    if (former.path == NULL && holder != NULL && !s->has_metadata_log && !s->replaced)
        return kb_asprintf("%s/" METADATA_LOG
                           " is missing, but %s has such a folder. If you have moved it there, set "
                           "metadata.log.dir=%s. Otherwise move that folder out of log.dirs",
                           s->path, holder, holder);
    if (former.path == NULL || (s->replaced && !has_held_replicas && !was_brought))
        return NULL;
    if (unmounted || (strcmp(former.path, s->path) == 0 && !was_brought))
        return kb_asprintf("the metadata directory %s does not hold this node's metadata log. "
                           "Mount its disk. If you have replaced the disk, run: %s",
                           s->path, KW_COMMAND("kvorum dir replace %s", s->path));
    plan->former = former;
    if (s->has_metadata_log && (old == NULL || !old->has_metadata_log))
        return moved_log_conflict(surveys, count, node_id, former.path);
    if (old != NULL && holder == NULL)
        return s->has_peers ? NULL
                            : kb_asprintf("neither %s nor %s has the folder " METADATA_LOG
                                          ", and no other node has a copy. Put it back",
                                          former.path, s->path);
    const char *at = old != NULL && !old->has_metadata_log ? holder : former.path;
    return kb_asprintf("this node's metadata log is in %s, not in %s. Set metadata.log.dir=%s, or "
                       "move the folder " METADATA_LOG " and leave no copy behind. If that disk is "
                       "lost and the other voters run, set metadata.log.dir to an empty directory, "
                       "and run kvorum dir replace on it",
                       at, s->path, at);
}

/* Rule 9.15. Opening the former directory would discard its journal's records for that log. */
static char *open_log_conflict(const struct node_dir_survey *surveys, size_t count, int32_t node_id,
                               const struct node_dir_survey *s)
{
    const struct node_roster *roster = node_roster_in_force(surveys, count);
    for (size_t i = 0; s->result == 0 && i < s->origins.count; i++) {
        const struct log_origin_entry *e = &s->origins.entries[i];
        const struct node_dir_survey *home = find_disk(surveys, count, &e->origin.directory_id);
        const struct node_roster_entry *was = find_id(roster, &e->origin.directory_id);
        if (!log_origin_is_of(&e->origin, node_id) || e->origin.broker_epoch != 0 || was == NULL ||
            (home != NULL && log_origins_find(&home->origins, e->name) != NULL))
            continue;
        return kb_asprintf("%s/%s was taken from %s without a clean shutdown, so it may lack "
                           "acknowledged records. Nothing was changed. Move such logs back, start "
                           "the node with both directories, stop it with SIGTERM, and move them "
                           "then. If that disk is lost, delete the file " LOG_FILE_ORIGIN
                           " in each; they then count as out of date",
                           s->path, e->name, home != NULL ? home->path : was->path);
    }
    return NULL;
}

static struct node_dir_plan plan_log_dir(const struct node_dir_survey *surveys, size_t count,
                                         const struct node_dir_survey *s)
{
    const struct node_roster *roster = node_roster_in_force(surveys, count);
    const struct node_roster_entry *entry = find_path(roster, s->path);
    bool is_absent = entry != NULL && !kb_uuid_is_zero(&entry->id) &&
                     find_disk(surveys, count, &entry->id) == NULL;
    struct node_dir_plan plan = {.known = entry != NULL ||
                                          (roster->count == 0 && surveys[0].roster_damaged)};
    if (is_absent)
        plan.id = entry->id;
    if (s->result == 0 && has_id(roster, &s->meta.directory_id))
        return (struct node_dir_plan){.known = true, .id = s->meta.directory_id};
    if (s->result != 0 && s->result != -KB_ENOENT)
        plan.offline = kb_strdup(s->why);
    else if (s->result == -KB_ENOENT && plan.known && !s->replaced)
        plan.offline =
            kb_asprintf("%s is empty or missing. Mount its disk and restart the broker. If you "
                        "have replaced the disk and give up its replicas, first run: %s",
                        s->path, KW_COMMAND("kvorum dir replace %s", s->path));
    else if (s->result == 0 && is_absent && !s->replaced)
        plan.offline = kb_asprintf("%s holds another directory than at the last start. Mount the "
                                   "right disk, or list this one under another path",
                                   s->path);
    return plan;
}

int node_roster_plan(const struct node_dir_survey *surveys, size_t count, int32_t node_id,
                     const char *cluster_id, struct node_dir_plan *ret, char **ret_reason)
{
    KB_ASSERT(count > 0);
    if (surveys[0].result != 0 && surveys[0].result != -KB_ENOENT) {
        *ret_reason = kb_strdup(surveys[0].why);
        return surveys[0].result;
    }
    char *conflict = count > 1 ? identity_conflict(surveys, count, node_id, cluster_id) : NULL;
    if (conflict == NULL)
        conflict = metadata_conflict(surveys, count, node_id, &ret[0]);
    for (size_t i = 0; i < count && conflict == NULL; i++)
        conflict = open_log_conflict(surveys, count, node_id, &surveys[i]);
    if (conflict != NULL) {
        *ret_reason = conflict;
        return -KB_EINVAL;
    }
    bool has_online = surveys[0].holds_replicas;
    for (size_t i = 1; i < count; i++) {
        ret[i] = plan_log_dir(surveys, count, &surveys[i]);
        has_online |= ret[i].offline == NULL;
        if (ret[i].offline != NULL && (!ret[i].known || surveys[i].result == -KB_EUNSUPPORTED)) {
            *ret_reason = kb_strdup(ret[i].offline);
            return surveys[i].result;
        }
    }
    if (has_online)
        return 0;
    *ret_reason = kb_asprintf("no log directory is online: %s", ret[count - 1].offline);
    return -KB_EIO;
}
