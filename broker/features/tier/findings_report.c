/* The findings as numbers for the metrics, and as notices for `status`. */
#include <inttypes.h>

#include "broker/node/base/notices.h"
#include "broker/features/tier/heal_private.h"
#include "coordinator/metadata/backup/backup.h"
#include "coordinator/metadata/mirror/mirror.h"
#include "proto/kafka/names.h"

enum { RANGES_SHOWN = 5 };

enum group { GROUP_LOST, GROUP_REPAIRING, GROUP_BACKUPS, GROUP_NONE };

static enum group group_of(const struct meta_image *image, const struct meta_scrub_entry *f)
{
    if (meta_finding_is_in_tier(image, f))
        return f->tier == META_FINDING_LOST ? GROUP_LOST : GROUP_REPAIRING;
    return meta_finding_is_in_backup(image, f) ? GROUP_BACKUPS : GROUP_NONE;
}

struct node_finding_counts node_finding_counts(const struct node *n)
{
    const struct meta_scrub_entries *all = &node_findings(n)->lists[META_SCRUB_FINDINGS];
    const struct meta_backup *backups = NULL;
    struct node_finding_counts counts = {0};
    for (size_t i = 0; i < all->count; i++) {
        enum group group = group_of(n->image, &all->items[i]);
        counts.objects += group != GROUP_NONE;
        counts.lost += group == GROUP_LOST;
    }
    for (size_t i = meta_image_backups(n->image, &backups); all->count > 0 && i > 0; i--)
        counts.backups += backups[i - 1].state == META_BACKUP_DONE &&
                          meta_backup_damage(n->image, backups[i - 1].sequence) > 0;
    return counts;
}

static void name_inherited_folders(const struct node *n, const struct meta_scrub_entry *f,
                                   struct kb_buf *ret)
{
    const struct meta_scrub_entry *all = NULL;
    size_t count = meta_scrub_of_partition(node_findings(n), META_SCRUB_FOLDERS, &f->topic_id,
                                           f->partition, &all);
    for (size_t i = 0; i < count; i++) {
        if (all[i].end_offset > f->start_offset &&
            strncmp(f->name, all[i].name, strlen(all[i].name)) != 0)
            kb_buf_printf(ret, "%s or ", all[i].name);
    }
}

static void describe(const struct node *n, const struct meta_scrub_entry *f, struct kb_buf *ret)
{
    const struct meta_topic *topic = meta_scrub_topic(n->image, &f->topic_id);
    const char *slash = strrchr(f->name, '/');
    if (topic != NULL)
        kb_buf_printf(ret, "%s-%d, offsets %" PRId64 " to %" PRId64 ": ", topic->name, f->partition,
                      f->start_offset, f->end_offset - 1);
    /* Such a page stands for objects whose names are not known. */
    if (f->tier == META_FINDING_LOST && slash != NULL && strstr(slash, ".page") != NULL) {
        kb_buf_append_str(ret, "no intact object in ");
        name_inherited_folders(n, f, ret);
        kb_buf_printf(ret, "%.*s has them. ", (int)(slash + 1 - f->name), f->name);
    } else if (group_of(n->image, f) == GROUP_BACKUPS && !f->corrupt &&
               strstr(f->name, ".page") != NULL) {
        kb_buf_append_str(ret, "their objects cannot be found. ");
    } else {
        kb_buf_printf(ret, "%s is %s. ", f->name, f->corrupt ? "corrupt" : "missing");
    }
}

static void advise_giving_up(const struct node *n, struct kb_buf *ret)
{
    const struct meta_scrub_entries *all = &node_findings(n)->lists[META_SCRUB_FINDINGS];
    for (size_t i = 0; i < all->count; i++) {
        const struct meta_scrub_entry *f = &all->items[i];
        const struct meta_topic *topic = meta_image_topic_by_id(n->image, &f->topic_id);
        if (topic == NULL || group_of(n->image, f) != GROUP_LOST)
            continue;
        if (meta_topic_is_copying(topic) && !meta_topic_is_from_backup(topic))
            kb_buf_printf(ret,
                          " If the mirror's source has all that you need, run `%s`. This problem "
                          "then stays until the old copy has left the trash.",
                          KW_COMMAND("kvorum mirror recopy %s %s", topic->mirrored->mirror_name,
                                     topic->name));
        else
            kb_buf_printf(
                ret, " If there is no copy, `%s` gives up those offsets for good.",
                KW_COMMAND("kvorum log repair %s:%d --accept-loss", topic->name, f->partition));
        return;
    }
}

static void show_group(struct node *n, enum group group, bool shown)
{
    static const struct {
        const char *key, *condition, *remedy;
    } texts[] = {
        [GROUP_LOST] = {"tier:lost",
                        "tiered records cannot be read, and the leader's disk cannot replace them",
                        "Put an intact copy of the object back into the bucket, or restore a "
                        "backup from before its upload under another name. Until then, "
                        "consumers wait there unless you move them past those offsets."},
        [GROUP_REPAIRING] = {"tier:repairing", "a tiered partition is damaged in the bucket",
                             "Its leader checks and repairs that, and the segments stay on the "
                             "disks until then."},
        [GROUP_BACKUPS] = {"backup:damaged", "backups are damaged",
                           "Make a new one with `kvorum backup create`. The rest of a damaged "
                           "backup can still be restored. This warning stays while such a backup "
                           "is kept. See: kvorum backup ls"},
    };
    const struct meta_scrub_entries *all = &node_findings(n)->lists[META_SCRUB_FINDINGS];
    struct kb_buf list = {0};
    size_t count = 0;
    for (size_t i = 0; shown && i < all->count; i++) {
        if (group_of(n->image, &all->items[i]) == group && count++ < RANGES_SHOWN)
            describe(n, &all->items[i], &list);
    }
    if (count > RANGES_SHOWN)
        kb_buf_printf(&list, "The same is known of %zu more. ", count - RANGES_SHOWN);
    kb_buf_append_str(&list, texts[group].remedy);
    if (count > 0 && group == GROUP_LOST)
        advise_giving_up(n, &list);
    if (count == 0)
        (void)node_notice_clear(n, texts[group].key);
    else
        (void)node_notice_set(
            n, texts[group].key, group == GROUP_LOST ? NODE_NOTICE_PROBLEM : NODE_NOTICE_WARNING,
            "%s. %.*s", texts[group].condition, (int)list.size, (const char *)list.data);
    kb_buf_release(&list);
}

void tier_findings_show(struct node *n, bool shown)
{
    for (enum group group = 0; group < GROUP_NONE; group++)
        show_group(n, group, shown);
}
