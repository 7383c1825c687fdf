#ifndef FEATURES_TIER_FINDINGS_H
#define FEATURES_TIER_FINDINGS_H

/* Records in the metadata which objects are missing or corrupt (rule 15.14). Changes are queued,
 * and take effect in their order once they are committed. The broker must have a bucket. */

#include "coordinator/metadata/backup/scrub.h"
#include "replication/tier/manifest.h"

struct meta_backup_key;
struct node;

/* Never NULL; valid for this event. */
const struct meta_scrub *node_findings(const struct node *n);

/* What refers to the objects that were read. */
struct node_referrer {
    enum {
        NODE_REFERRER_FOREIGN, /* a backup that the image does not have; nothing is recorded */
        NODE_REFERRER_TIER,
        NODE_REFERRER_BACKUP,
    } kind;
    struct kb_uuid topic_id; /* these two are zero for a catalog file */
    int32_t partition;
    uint64_t backup; /* the backup's sequence number; 0: not known */
};
/* An entry with only a name and a range, which is all that this module reads of one. */
struct tier_entry node_finding_entry(const char *name, int64_t start_offset, int64_t end_offset);
/* result is one of load.h. Damage becomes a finding. 0 says that every byte was verified, and
 * resolves one. Other errors change nothing. */
void node_findings_note(struct node *n, const struct node_referrer *by, const struct tier_entry *e,
                        int result);
/* The same for a tier's manifest, unless the image has another by now, and for a catalog file. */
void node_findings_note_manifest(struct node *n, const struct node_referrer *by, const char *name,
                                 int result);
void node_findings_note_file(struct node *n, const struct meta_backup_key *key, int result);
/* NULL if there is none. */
const struct meta_scrub_entry *node_finding_of(const struct node *n, const struct node_referrer *by,
                                               const struct tier_entry *e);
/* Records which other folders the entries of a tier's manifest or page are in, for a rebuild. */
void node_findings_note_folders(struct node *n, const struct node_referrer *by,
                                const struct tier_manifest *m);

/* The queue is bounded, so derive changes from the state, and repeat those that it does not show.
 */
void node_findings_change(struct node *n, enum meta_scrub_operation operation,
                          enum meta_scrub_list list, const struct meta_scrub_entry *e);
void node_findings_set_cursor(struct node *n, const struct meta_scrub_cursor *cursor);
/* Some change of a list has not taken effect yet. */
bool node_findings_are_pending(const struct node *n);

struct node_finding_counts {
    uint32_t objects; /* bad objects that a tiered partition or a backup needs */
    uint32_t lost;    /* of those, the tiered ones that cannot be repaired */
    uint32_t backups; /* backups that are damaged */
};
struct node_finding_counts node_finding_counts(const struct node *n);

#endif
