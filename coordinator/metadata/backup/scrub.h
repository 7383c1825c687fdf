#ifndef META_SCRUB_H
#define META_SCRUB_H

/* What brokers have found out about the bucket's objects, and how far the scrub has come (rule
 * 15.14). Pointers are valid until the next change. */

#include "coordinator/metadata/tier/tier.h"

/* Further findings are dropped. Brokers keep half of the room for those that they can repair. */
enum { META_FINDINGS_MAX = 2000 };

/* The values of all enums here are stored. */
enum meta_scrub_list {
    META_SCRUB_FINDINGS, /* objects, pages, manifests and catalog files that are missing or corrupt
                          */
    META_SCRUB_FOLDERS,  /* other folders with a tiered partition's objects, up to end_offset */
    META_SCRUB_MARKED,   /* summaries in the bucket that call their backup damaged */
    META_SCRUB_LISTS,
};

/* What a finding means for its tiered partition. */
enum meta_finding_tier {
    META_FINDING_NO_TIER,
    META_FINDING_SUSPECTED, /* the leader has yet to check and repair it */
    META_FINDING_LOST,      /* the leader has nothing to repair it from */
    META_FINDING_REPLACED,  /* the manifest no longer lists it */
};

/* The first three fields are the key. A catalog file has no topic id, partition or offsets. */
struct meta_scrub_entry {
    struct kb_uuid topic_id;
    int32_t partition;
    char name[META_MANIFEST_NAME_MAX + 1];
    int64_t start_offset, end_offset; /* the end is exclusive */
    bool corrupt;                     /* otherwise it is missing */
    enum meta_finding_tier tier;
    uint64_t first_backup, last_backup; /* the sequence numbers of those that need it; 0: none */
    /* The newest backup that has been checked for needing the object. */
    uint64_t compared_backup;
};

enum meta_scrub_phase {
    META_SCRUB_IDLE,
    META_SCRUB_TIERS,
    META_SCRUB_NEWEST_BACKUP,
    META_SCRUB_OLDER_BACKUPS,
};
struct meta_scrub_cursor {
    enum meta_scrub_phase phase;
    struct kb_uuid topic_id; /* among the tiers */
    uint64_t backup;         /* among the backups, with a position in its index */
    uint32_t topic;
    uint32_t partition;
    int64_t offset;
    int64_t end_offset;              /* the partition's end offset when the pass reached it */
    int64_t started_ms, finished_ms; /* wall clock, of the last pass that did so; 0: none */
};

/* Zero-initialize to start. */
struct meta_scrub {
    struct meta_scrub_entries {
        struct meta_scrub_entry *items; /* by key */
        size_t count, capacity;
    } lists[META_SCRUB_LISTS];
    struct meta_scrub_cursor cursor;
};
/* Never NULL. */
const struct meta_scrub *meta_image_scrub(const struct meta_image *image);

int meta_scrub_key_order(const struct meta_scrub_entry *a, const struct meta_scrub_entry *b);
/* NULL if there is none. */
const struct meta_scrub_entry *meta_scrub_find(const struct meta_scrub *s,
                                               enum meta_scrub_list list,
                                               const struct meta_scrub_entry *key);
/* The entries of one partition. */
size_t meta_scrub_of_partition(const struct meta_scrub *s, enum meta_scrub_list list,
                               const struct kb_uuid *topic_id, int32_t partition,
                               const struct meta_scrub_entry **ret);

/* These two also look into the trash. NULL without such a topic, or records in the bucket. */
const struct meta_topic *meta_scrub_topic(const struct meta_image *image, const struct kb_uuid *id);
const struct meta_tier *meta_scrub_tier(const struct meta_image *image, const struct kb_uuid *id,
                                        int32_t partition);

/* Whether the tiered partition still needs the missing or corrupt object, or may need it. */
bool meta_finding_is_in_tier(const struct meta_image *image, const struct meta_scrub_entry *f);
/* A backup that is done needs it. */
bool meta_finding_is_in_backup(const struct meta_image *image, const struct meta_scrub_entry *f);
/* Whether it is known, for each finding, which of the finished backups need its object. */
bool meta_findings_are_compared(const struct meta_image *image);
/* The findings that a restore of this backup would meet. Above 0, the backup is *damaged*. */
uint32_t meta_backup_damage(const struct meta_image *image, uint64_t sequence);

/* ---- changes ---- */

/* An entry that exists is merged: its ranges grow, and a tier state other than 0 replaces its own.
 * So changes can be repeated, and several brokers can work on one entry. */
enum meta_scrub_operation {
    META_SCRUB_ADD,
    META_SCRUB_UPDATE, /* only if it exists */
    META_SCRUB_REMOVE,
    META_SCRUB_SET_CURSOR,
};
struct meta_scrub_change {
    enum meta_scrub_operation operation;
    enum meta_scrub_list list;
    struct meta_scrub_entry entry;
    struct meta_scrub_cursor cursor;
};
void meta_scrub_change_apply(struct meta_scrub *s, const struct meta_scrub_change *c);
void meta_scrub_merge(struct meta_scrub_entry *to, const struct meta_scrub_entry *from);
/* Appends a packed ScrubRecord. */
void meta_scrub_change_pack(const struct meta_scrub_change *c, struct kb_buf *ret);

#endif
