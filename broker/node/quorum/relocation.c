#include "broker/node/quorum/relocation.h"

#include "broker/node/quorum/recovery_file.h"
#include "replication/log/dir/offline.h"
#include "replication/log/format/names.h"
#include "replication/log/format/text.h"

#define ORIGIN META_LOG_TOPIC "-0/" LOG_FILE_ORIGIN
#define ORIGIN_COPY META_LOG_TOPIC "-0/" LOG_FILE_ORIGIN_COPY
enum { FILE_BYTES_MAX = 64 << 10 };

static struct log_dir_log *metadata_log(const struct node *n)
{
    return log_dir_log_find(n->dirs[0].store, META_LOG_TOPIC, 0);
}

void quorum_origin_write(struct node *n)
{
    struct kb_buf text = {0};
    if (n->broker_epoch == 0)
        return;
    int64_t durable = log_dir_mark_get(metadata_log(n), LOG_DIR_DURABLE);
    log_origin_format(&(struct log_origin){.node_id = n->config.node_id,
                                           .directory_id = n->directory_id,
                                           .broker_epoch = (int64_t)n->broker_epoch,
                                           .end_offset = durable > 0 ? durable : 0},
                      &text);
    log_dir_write_file(n->dirs[0].store, ORIGIN, text.data, text.size, NULL, NULL);
    if (!kb_uuid_equal(&n->directory_id, &n->dirs[0].id))
        log_dir_write_file(n->dirs[0].store, ORIGIN_COPY, text.data, text.size, NULL, NULL);
    kb_buf_release(&text);
}

void quorum_origin_adopt(struct node *n, const struct log_origin *origin)
{
    if (metadata_log(n) != NULL && log_origin_is_of(origin, n->config.node_id))
        log_dir_mark_set(n->dirs[0].store, metadata_log(n), LOG_DIR_DURABLE, origin->end_offset);
}

static int copy_file(struct kb_fs *fs, const char *from_dir, const char *to_dir, const char *name)
{
    struct kb_buf bytes = {0};
    char *from = kb_asprintf("%s/%s", from_dir, name);
    char *to = kb_asprintf("%s/%s", to_dir, name);
    int r = kb_fs_read_all(fs, from, FILE_BYTES_MAX, &bytes);
    if (r == 0)
        r = kb_fs_replace(fs, to, bytes.data, bytes.size);
    kb_buf_release(&bytes);
    (void)kb_free(from);
    (void)kb_free(to);
    return r == -KB_ENOENT ? 0 : r;
}

static bool is_there(struct kb_fs *fs, const struct node_roster_entry *directory)
{
    struct dir_meta meta;
    char *why = NULL;
    int r = log_dir_offline_identify(fs, directory->path, &meta, &why);
    (void)kb_free(why);
    return r == 0 && kb_uuid_equal(&meta.directory_id, &directory->id);
}

int quorum_relocate(struct kb_fs *fs, const char *root, const struct node_dir_survey *survey,
                    const struct dir_meta *identity, const struct node_roster_entry *former)
{
    /* The others matter only until the cluster is bootstrapped. */
    static const char *const carried[] = {QUORUM_RECOVERY_FILE, "kvorum.bucket", "kvorum.settings"};
    size_t count = is_there(fs, former) ? sizeof(carried) / sizeof(carried[0]) : 0;
    int r = log_dir_offline_claim(fs, root, survey->result == 0 ? NULL : identity);
    /* A quorum recovery has made this log here, so its record is the newer one. */
    bool recovered = survey->has_metadata_log && survey->metadata_origin.end_offset == 0 &&
                     kb_uuid_equal(&survey->metadata_origin.directory_id,
                                   &survey->meta.directory_id);
    for (size_t i = recovered ? 1 : 0; r == 0 && i < count; i++)
        r = copy_file(fs, former->path, root, carried[i]);
    if (r < 0 || !survey->has_metadata_log)
        return r;
    /* Nothing else says under which id this node votes. */
    struct kb_buf text = {0};
    log_origin_format(&survey->metadata_origin, &text);
    return log_text_replace(fs, root, ORIGIN_COPY, &text);
}
