/* Turns background work that keeps failing into notices, one for each kind of work. */
#include "broker/node/base/notices.h"
#include "broker/node/upkeep/private.h"
#include "proto/base/quote.h"

enum { LASTING_FAILURES = 3, LASTING_MS = 20000 };

/* The failures of one kind of work on one replica, since its last success. */
struct upkeep_failure {
    const struct node_partition *partition;
    const char *why;
    unsigned count;
    uint64_t since_ms;
    bool lasting; /* the failure is in the upkeep's list `lasting` */
    LIST_ENTRY(upkeep_failure) entries;
};

static const struct {
    const char *key, *name, *effect;
    enum node_notice_severity severity;
} works[] = {
    [UPKEEP_COMPACTION] = {KC_NOTICE_FAILING "compaction", "compaction",
                           "The log grows until that ends. Compaction needs free space for one "
                           "segment (segment.bytes), and files that it can read and write.",
                           NODE_NOTICE_PROBLEM},
    [UPKEEP_RETENTION] = {KC_NOTICE_FAILING "retention", "removing old segments",
                          "Their space is not freed. Check the permissions of the files.",
                          NODE_NOTICE_PROBLEM},
    [UPKEEP_SAVEPOINT] = {KC_NOTICE_FAILING "savepoint", "writing a savepoint",
                          "A start after a crash takes longer. Check the disk and the limit of "
                          "open files.",
                          NODE_NOTICE_WARNING},
    [UPKEEP_SCRUB] = {KC_NOTICE_FAILING "scrub", "the scrub",
                      "Corruption may go unnoticed. Check the limits of open files and memory.",
                      NODE_NOTICE_WARNING},
    [UPKEEP_PRESENCE] = {KC_NOTICE_FAILING "segments", "the check of segment files",
                         "This broker loses that file's records when it restarts. Before that, "
                         "give the partition another in-sync replica.",
                         NODE_NOTICE_PROBLEM},
};

static void update_notice(struct node *n, enum upkeep_work work)
{
    const struct upkeep_failure *f = LIST_FIRST(&n->upkeep->lasting[work]);
    if (f == NULL) {
        (void)node_notice_clear(n, works[work].key);
        return;
    }
    (void)node_notice_set(n, works[work].key, works[work].severity,
                          "%s keeps failing for %s in %s%s: %s. %s", works[work].name,
                          node_partition_name(f->partition), node_partition_dir(f->partition)->path,
                          LIST_NEXT(f, entries) != NULL ? ", and for other partitions" : "", f->why,
                          works[work].effect);
}

static void succeed(struct node_partition *p, enum upkeep_work work)
{
    struct upkeep_failure *f = node_partition_upkeep(p)->failures[work];
    if (f->lasting) {
        LIST_REMOVE(f, entries);
        update_notice(node_partition_node(p), work);
    }
    node_partition_upkeep(p)->failures[work] = kb_free(f);
}

void node_upkeep_report(struct node_partition *p, enum upkeep_work work, const char *failure)
{
    struct node *n = node_partition_node(p);
    struct upkeep_failure *f = node_partition_upkeep(p)->failures[work];
    if (failure == NULL) {
        if (f != NULL)
            succeed(p, work);
        return;
    }
    if (f == NULL) {
        f = node_partition_upkeep(p)->failures[work] = kb_new(struct upkeep_failure);
        *f = (struct upkeep_failure){.partition = p, .since_ms = node_now(n)};
    }
    f->why = failure;
    if (!f->lasting && ++f->count >= LASTING_FAILURES && node_now(n) >= f->since_ms + LASTING_MS) {
        f->lasting = true;
        LIST_INSERT_HEAD(&n->upkeep->lasting[work], f, entries);
        kb_log_warn("node", "event=upkeep_failing work=%s tp=%s why=%s",
                    works[work].key + strlen(KC_NOTICE_FAILING), node_partition_name(p),
                    KB_QUOTE(failure));
    }
    if (f->lasting)
        update_notice(n, work);
}
