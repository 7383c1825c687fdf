#ifndef META_CONTROLLER_PRIVATE_H
#define META_CONTROLLER_PRIVATE_H

#include "coordinator/metadata/controller.h"
#include "coordinator/metadata/disks/directory_private.h"
#include "coordinator/metadata/disks/slow_disk_private.h"
#include "coordinator/metadata/image_private.h"
#include "coordinator/metadata/topic_config.h"
#include "proto/base/prng.h"

/* What the controller's files share. session.c judges brokers, elect.c chooses leaders, change.c
 * turns a decision about one partition into a record; everything else walks partitions and calls
 * these. */

#define META_NEVER UINT64_MAX

enum {
    META_PLAN_BYTES_MAX = 2 << 20, /* records of one broker event; the rest follows (6.5) */
    META_PRODUCER_ID_BLOCK = 1000,
    META_RETURN_MS = 5000,         /* rule 7.5 */
    META_GRACE_DECAY_MS = 3600000, /* rule 7.5 */
    META_GAVE_UP_MS = 60000,       /* such a broker does not get its leaderships back before */
    META_SURVEY_CHECK_MS = 50,
    META_BALANCE_BATCH = 1000,           /* preferred leaders moved at once */
    META_REQUEST_PARTITIONS_MAX = 10000, /* made by one request */
};

/* A broker says that it cannot replicate from this leader (rule 4.8). */
struct meta_dead_link {
    int32_t leader_id;
    uint64_t since_ms; /* when this controller first heard so */
};
/* Soft state of one broker. */
struct meta_session {
    int32_t broker_id;
    enum meta_link link;
    uint64_t link_since_ms;
    uint64_t incarnation;   /* of the last hello; 0 = none */
    uint64_t heard_ms;      /* last sign of life of that incarnation; 0 = none */
    uint64_t returned_ms;   /* when its last pause in those signs ended, or this controller began */
    uint64_t registered_ms; /* when it last registered, or this controller began (4.17) */
    uint64_t beat_ms;       /* its last heartbeat, or when this controller began */
    bool silent;            /* rule 4.14, as of the last tick */
    uint64_t deposed_ms; /* when it last lost its leaderships although it ran (4.15); 0 = never */
    uint64_t pause_ms;   /* it is no preferred leader for this long after that */
    uint64_t crashed_ms; /* when it last registered after an unclean shutdown; 0 = it did not */
    uint64_t grace_ms;   /* rule 7.2, doubled by 7.5 */
    uint64_t grace_changed_ms;
    uint64_t fenced_ms;              /* by this controller; 0 = not, or it has returned since */
    uint64_t gave_up_ms;             /* last asked for another leader (1.7, 9.3); 0 = never */
    uint64_t led_ms;                 /* when it last left a partition without a leader, or 0 */
    uint64_t crashed_until_ms;       /* its logs need a second opinion (4.5); 0 = they do not */
    bool stalled;                    /* rule 9.4, by its last heartbeat */
    bool keeps_groups;               /* by its last heartbeat */
    uint64_t stopped_epoch;          /* broker epoch that has announced its exit; 0 = none */
    bool stall_known;                /* it has sent one to this controller */
    uint64_t reported_epoch;         /* broker epoch the reports belong to; 0 = none */
    struct meta_log_report *reports; /* by (topic id, partition) */
    size_t reports_count;
    struct meta_dead_link *dead_links;
    size_t dead_links_count;
    struct meta_disk_watch *disks; /* one per directory, or one for the whole broker */
    size_t disks_count;
    size_t disks_capacity;
};
/* A leaderless partition whose live members are all cut (rule 4.5). */
struct meta_wait {
    struct kb_uuid topic_id;
    int32_t partition;
    uint64_t since_ms;
};
/* When a partition's leader was changed for its links (rule 4.8). */
struct meta_link_election {
    struct kb_uuid topic_id;
    int32_t partition;
    int32_t former_epoch; /* of the leader before; still the present one: the log refused it */
    uint64_t at_ms;
};
struct meta_controller {
    struct meta_controller_config config;
    struct meta_image *image; /* speculative */
    struct kb_prng prng;
    struct meta_session **sessions; /* by broker id */
    size_t sessions_count;
    size_t sessions_capacity;
    uint64_t elected_ms;
    bool scanning;
    uint64_t scan_until_ms;
    bool recheck_all;           /* walk all partitions for members that are not live */
    bool recheck_stall;         /* a disk began or ceased to stall */
    bool recheck_links;         /* a broker is silent or does not reach another (4.8, 4.14) */
    bool recheck_moves;         /* a reassignment may be ready to complete */
    bool unbalanced;            /* some partition is not led by its preferred leader */
    uint64_t balance_ms;        /* when to move leaders back; META_NEVER = not planned */
    struct meta_survey *survey; /* before the unclean elections that nobody requests */
    uint64_t survey_ms;         /* when to look at it next, unless it is empty */
    uint64_t leader_wait_ms;    /* when the first wait for a last leader ends (4.18); 0 = none */
    struct meta_wait *waits;
    size_t waits_count;
    size_t waits_capacity;
    struct meta_link_election *link_elections;
    size_t link_elections_count;
    size_t link_elections_capacity;
};

/* ---- session.c ----------------------------------------------------------------------------------
 */

struct meta_session *meta_session_find(const struct meta_controller *c, int32_t broker_id);
struct meta_session *meta_session_get(struct meta_controller *c, int32_t broker_id);
void meta_sessions_free(struct meta_controller *c);
/* When the registered incarnation is dead (rule 7.2) if nothing else happens; <= now: it is. */
uint64_t meta_session_dead_at(const struct meta_controller *c, const struct meta_broker *b);
/* Its control link is open or it may still be alive; used by the take-over scan. */
bool meta_session_decided(const struct meta_controller *c, const struct meta_broker *b,
                          uint64_t now_ms);
/* The control link of the registered incarnation lives (rule 1.3). */
bool meta_session_lives(const struct meta_controller *c, const struct meta_broker *b,
                        uint64_t now_ms);
/* Mark the brokers that have fallen silent (rule 4.14). */
void meta_sessions_note_silence(struct meta_controller *c, uint64_t now_ms);
/* It was heard so recently that the controller's link to it probably works. */
bool meta_session_is_heard(const struct meta_controller *c, const struct meta_session *s,
                           uint64_t now_ms);
bool meta_session_stalled(const struct meta_controller *c, int32_t broker_id);
/* This replica's recovery report of the broker's present registration; NULL = not handed in. */
const struct meta_log_report *meta_session_report(const struct meta_controller *c,
                                                  const struct meta_partition *p,
                                                  int32_t broker_id);
/* Take over reports (copied and sorted). */
void meta_session_set_reports(struct meta_session *s, uint64_t broker_epoch,
                              const struct meta_log_report *reports, size_t count);
/* What the broker's replica is worth from now on: damaged as it says itself (2.8), whole again once
 * it is in an ISR. Nothing when its reports are not known. Says whether that is news. */
bool meta_session_mark(struct meta_controller *c, const struct meta_partition *p, int32_t broker_id,
                       enum meta_log_state state);
/* Whether log a has a higher (last epoch, end) than b. */
bool meta_report_larger(const struct meta_log_report *a, const struct meta_log_report *b);
int meta_report_order(const void *a, const void *b);

/* ---- change.c -----------------------------------------------------------------------------------
 */

/* One command at work: what it assumes about brokers, and where its records go. */
struct meta_plan {
    struct meta_controller *c;
    struct meta_result *result;
    uint64_t now_ms;
    const int32_t *dead; /* not live from now on, whatever the image says */
    size_t dead_count;
    int32_t joining;            /* unfenced by this batch; -1 = none */
    int32_t avoiding;           /* should not lead (stopping by this batch); -1 = none */
    bool is_forced;             /* an operator has ended the wait for last leaders (4.18) */
    struct meta_spread *spread; /* only for commands that add replicas to partitions */
};
struct meta_plan meta_plan_make(struct meta_controller *c, uint64_t now_ms,
                                struct meta_result *result);
/* The batch is as large as it may become. */
bool meta_plan_full(const struct meta_plan *plan);
/* Ids (heap) of all unfenced brokers that are dead now, and of `also` (-1 = none). */
int32_t *meta_dead_now(const struct meta_controller *c, uint64_t now_ms, int32_t also,
                       size_t *ret_count);
/* Visit the partitions with a replica on this broker (-1 = all), in one fixed order; false when the
 * batch became full first. */
typedef void meta_visit_fn(struct meta_plan *plan, const struct meta_partition *p, void *arg);
bool meta_walk(struct meta_plan *plan, int32_t broker_id, meta_visit_fn *visit, void *arg);
/* A visit: elect a leader if there is none. */
void meta_visit_leaderless(struct meta_plan *plan, const struct meta_partition *p, void *arg);
/* Registered, unfenced, not dead. */
bool meta_plan_broker_live(const struct meta_plan *plan, int32_t broker_id);
/* Of the broker's replica of p: the broker is live, and the directory is not offline. */
bool meta_plan_live(const struct meta_plan *plan, const struct meta_partition *p,
                    int32_t broker_id);
/* Its directory or its whole broker is full or makes no progress. */
bool meta_plan_stalled(const struct meta_plan *plan, const struct meta_partition *p,
                       int32_t broker_id);
/* Live, and neither stopping, stalled nor silent. */
bool meta_plan_usable(const struct meta_plan *plan, const struct meta_partition *p,
                      int32_t broker_id);
/* Usable, and its disk is not slow. */
bool meta_plan_fit(const struct meta_plan *plan, const struct meta_partition *p, int32_t broker_id);

/* The next state of a partition, made step by step. */
struct meta_change {
    const struct meta_partition *old;
    int32_t leader;
    bool new_epoch; /* leader epoch rises although the leader stays (rule 1.7) */
    bool unclean;
    bool bypass;  /* the leader was elected although the last one was awaited (rule 4.18) */
    bool touched; /* a directory or flag changed */
    bool unsynced;
    bool known_lost;
    size_t isr_count;
    size_t elr_count;
    size_t known_count;
    int32_t isr[META_REPLICAS_MAX];
    int32_t elr[META_REPLICAS_MAX];
    int32_t known[META_REPLICAS_MAX]; /* last known ELR */
    struct kb_uuid directories[META_REPLICAS_MAX];
};
void meta_change_begin(struct meta_change *ch, const struct meta_partition *p);
/* Replace the ISR by `isr` (a subset of the replicas); the ELR follows rule 4.3. */
void meta_change_set_isr(struct meta_change *ch, const struct meta_plan *plan, const int32_t *isr,
                         size_t count);
/* Remove all ISR members that are not live, in one step (rule 4.3). */
void meta_change_remove_dead(struct meta_change *ch, const struct meta_plan *plan);
/* The member leaves ISR and ELR (rules 2.8, 4.4). */
void meta_change_disqualify(struct meta_change *ch, const struct meta_plan *plan,
                            int32_t broker_id);
/* Rule 4.16: a change that takes a live leader's partition may be emitted only when its handover is
 * done. The result counts a pending one as deferred. */
enum meta_handover meta_change_hand_over(const struct meta_change *ch, struct meta_plan *plan,
                                         bool automatic);
/* Write the record if anything changed: epochs by rules 1.1 and 4.7. */
bool meta_change_emit(struct meta_change *ch, struct meta_plan *plan);

void meta_emit_broker_change(struct meta_result *result, const struct meta_broker *b, int fenced,
                             int stopping); /* -1 = unchanged */
void meta_emit_broker_stall(struct meta_result *result, const struct meta_broker *b, bool stalled);
void meta_note(struct meta_result *result, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* ---- links.c ---- */

/* Take the dead links of a heartbeat. */
void meta_links_heartbeat(struct meta_controller *c, struct meta_session *s, uint64_t now_ms,
                          const struct meta_heartbeat_request *req);
/* The broker says that it cannot replicate from that leader. */
bool meta_link_is_dead(const struct meta_controller *c, int32_t broker_id, int32_t leader_id);
/* No other ISR member says so of this one. */
bool meta_isr_reaches(const struct meta_controller *c, const struct meta_partition *p, int32_t id);
/* Rule 4.8: most replicas cannot replicate from the leader, so one of them leads instead. Once per
 * 30 s and partition. */
bool meta_elect_for_links(struct meta_change *ch, struct meta_plan *plan);
/* A visit: apply rule 4.8, or else 4.14. */
void meta_visit_links(struct meta_plan *plan, const struct meta_partition *p, void *arg);
/* Rule 4.15: the broker was fenced although it ran, and is back. */
void meta_links_returned(struct meta_session *s, uint64_t now_ms);
/* Rule 4.15: a new incarnation has registered. */
void meta_links_restarted(struct meta_session *s, uint64_t now_ms, bool crashed);

/* ---- reassign.c ---- */

/* A visit: complete the partition's reassignment if that is safe now. */
void meta_visit_moving(struct meta_plan *plan, const struct meta_partition *p, void *arg);

/* ---- elect.c ------------------------------------------------------------------------------------
 */

/* Give the partition a leader if it has none that is live and a member (rules 4.5, 4.6). */
void meta_elect(struct meta_change *ch, struct meta_plan *plan);
/* Hold the unclean elections for which meta_elect began a survey, where that is complete. */
void meta_elect_surveyed(struct meta_plan *plan);
/* Deadline of the partitions that wait for members (rule 4.5). */
uint64_t meta_waits_deadline(const struct meta_controller *c);

/* ---- last_leader.c ---- */

/* The partition's last leader, or what to record if it loses its present one now. */
struct meta_last_leader meta_last_leader_of(const struct meta_image *image,
                                            const struct meta_partition *p);
/* Rule 4.18, for a change that has an empty ISR. `winner` is the choice of rule 4.5 among the ELR,
 * or -1. Returns who leads instead, or -1 while the last leader is awaited. May set ch->bypass. */
int32_t meta_prefer_last_leader(struct meta_change *ch, struct meta_plan *plan, int32_t winner);

/* ---- strings
 * ------------------------------------------------------------------------------------- */

#define META_TP "%s-%d"
#define META_TP_ARGS(p) (p)->topic->name, (p)->index

#endif
