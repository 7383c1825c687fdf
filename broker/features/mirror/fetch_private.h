#ifndef FEATURES_MIRROR_FETCH_PRIVATE_H
#define FEATURES_MIRROR_FETCH_PRIVATE_H

/* Shared by the files of the fetcher. A `copy` is a mirrored partition that this broker leads, a
 * `feed` is its mirror, and a `link` fetches a feed's live copies, or its backlog, from one source
 * broker.
 *
 * An append can end a leadership before it returns. So copies, links and session members are freed
 * only by timers, and pointers to them stay valid during an event. */

#include "broker/features/mirror/fetch_window.h"
#include "broker/features/mirror/mirror.h"
#include "broker/features/mirror/source.h"
#include "broker/features/import/append.h"
#include "broker/node/task/task.h"
#include "coordinator/metadata/mirror/mirror.h"

#define MIRROR_DISK_CROWDED                                                                        \
    "the first copy waits, because a disk of its replicas is almost full. The "                    \
    "groups' offsets wait with it, and the source's retention may overtake it. kvorum status "     \
    "names the disk. Free space on it"
#define MIRROR_DISK_FULL "this broker's disk is full. Free space on it"
#define MIRROR_TOO_FEW_REPLICAS "the copy has too few in-sync replicas. Check kvorum health"

enum {
    MIRROR_METADATA_CHANNEL = 0,
    MIRROR_FETCH_CHANNEL = 1,
    MIRROR_BACKLOG_CHANNEL = 2,
    MIRROR_FETCH_VERSION_MIN = 12,   /* LastFetchedEpoch */
    MIRROR_FETCH_VERSION_BY_ID = 13, /* below it, Fetch names topics */
    /* How long a response is held while its source epochs are committed. */
    MIRROR_HOLD_MS = 1000,
};

/* The states from COPY_FETCHING to COPY_FINDING_END have a link. */
enum copy_state {
    COPY_STOPPED,  /* new, paused or halted */
    COPY_UNROUTED, /* waits for the source's metadata */
    COPY_FETCHING,
    COPY_COMPARING,       /* holds a response, and reads its own batch to compare it */
    COPY_READING_CONFIGS, /* holds a response, and waits for the source's configs */
    COPY_APPENDING,       /* may hold the rest of a response, which has a new source epoch */
    COPY_NEW_EPOCH,       /* waits until a new source epoch is committed; may hold batches */
    COPY_FINDING_START,   /* the offset was out of range; ListOffsets tells why */
    COPY_FINDING_END,
    COPY_HALTING, /* waits until its halt is committed */
    COPY_SEALING,
    COPY_GONE, /* the leadership has ended, and the partition may be gone */
    COPY_STATES_
};

/* What a copy has checked since its last interruption. */
struct mirror_proof {
    /* The copy's end matches the source, or the two have no record in common to compare. */
    bool done;
    bool configs_read;
    uint64_t connection_id; /* for which that holds; 0 = before the first response */
    int64_t low, high;      /* a later batch to compare can only lie between these offsets */
    int64_t offset;         /* to fetch */
    bool bisects;
    struct kw_batch batch; /* with COPY_COMPARING: the source's */
    struct node_read_op read;
};

/* Of a topic on the source. */
struct mirror_compaction {
    bool enabled;
    int64_t delete_retention_ms;
};

struct mirror_copy {
    struct node_partition_key key;
    struct node *node;
    struct node_partition *partition;
    int32_t leader_epoch;     /* the local one */
    struct mirror_feed *feed; /* NULL: its mirror is gone, and it is only sealed */
    struct kb_uuid source_topic_id;
    enum copy_state state;            /* only mirror_copy_set_state changes it */
    char *error;                      /* of the last attempt, or NULL */
    TAILQ_ENTRY(mirror_copy) entries; /* of its feed */
    UT_hash_handle hh;

    /* fetch_route.c */
    bool asked;          /* the Metadata request in flight names its topic */
    uint64_t doubted_ms; /* since when the metadata calls for a halt; 0 = it does not */
    int32_t source_leader_epoch;
    /* NULL, or a static text why it cannot append. It then fetches only the source's offsets. */
    const char *obstacle;
    struct mirror_member *member; /* NULL without a link */

    /* copy.c */
    int64_t first_offset; /* where an empty log will begin */
    struct node_mirror_append append;
    struct kb_block *held_frame; /* or NULL */
    struct kb_view held_records;
    uint64_t fetched_ms; /* when the copy's last response came */

    struct mirror_proof proof;

    /* copy_lag.c. Times are node_wall_ms. */
    struct {
        int64_t start, last_stable, end; /* -1 before the first response */
        int64_t heard_ms;                /* when the fetch was sent that last confirmed them */
    } source;
    int64_t goal_end, goal_ms; /* an earlier source end, on which the copy is gaining */
    int64_t complete_ms;       /* the copy has all that the source had then */
    bool caught_up;            /* the copy has caught up at some time in this leader epoch */
    int64_t final_end;         /* with COPY_SEALING: the log end offset before the seal */

    /* copy_start.c */
    int64_t allowed_start;

    /* report.c */
    struct {
        bool queued;
        bool sent;                /* in the update that is in flight */
        enum copy_state sent_for; /* the copy's state when it was sent */
        uint32_t item;            /* and its position */
        bool sealed;              /* with COPY_SEALING: the seal is committed */
        uint64_t progress_ms;     /* when progress was last sent */
        int32_t epoch;            /* with COPY_NEW_EPOCH */
        int64_t epoch_offset;
        const char *halt_reason; /* with COPY_HALTING; static. error is the message */
        TAILQ_ENTRY(mirror_copy) entries;
    } report;
};
TAILQ_HEAD(mirror_copies, mirror_copy);

/* A partition in a link's fetch session. It outlives its copy until the source has forgotten it. */
struct mirror_member {
    struct node_partition_key key; /* with the source's topic id */
    char *topic;
    struct mirror_link *link;
    struct mirror_copy *copy; /* or NULL */
    enum copy_state counted;  /* under which state the link counts it */
    bool in_session;          /* the source knows it, or will after the request in flight */
    bool changed;             /* the next request must name it, and responses are out of date */
    bool confirmed;           /* the copy has had a good response, so silence means no change */
    bool asked;               /* in the ListOffsets or DescribeConfigs request in flight */
    TAILQ_ENTRY(mirror_member) order;
    TAILQ_ENTRY(mirror_member) changes;
    UT_hash_handle hh;
};

struct mirror_link {
    struct mirror_feed *feed;
    int32_t broker_id;
    TAILQ_ENTRY(mirror_link) entries;
    bool backlog;
    struct kb_timer *timer;
    struct mirror_call call;
    struct kb_arena arena; /* holds the request */
    uint64_t called_ms;
    uint64_t connection_id; /* the connection of the link's last response; 0 = none */
    uint64_t connected_ms;  /* when the first response on that connection came */
    uint64_t served_ms;     /* called_ms of the last call that had a response */
    /* Until then, copies from the backlog are expected, so the link connects even without any. */
    uint64_t expects_until_ms;
    uint64_t sent_ms; /* when the last fetch was sent */
    int64_t sent_wall_ms;
    struct mirror_response *unconfirmed; /* a fetch by name, until its topic ids are checked */

    /* fetch_session.c */
    struct mirror_member *members;
    TAILQ_HEAD(, mirror_member) order; /* who had records last comes last */
    TAILQ_HEAD(, mirror_member) changes;
    size_t counts[COPY_STATES_];
    int32_t session_id;
    int32_t session_epoch; /* of the last request; 0 = it named everything */
    bool session_lost;

    /* fetch_link.c */
    int32_t fetch_bytes;  /* the limit of the last fetch */
    bool offsets_changed; /* the last fetch had other offsets than the one before */
    int64_t heard_ms;     /* sent_wall_ms of the last fetch that had a complete response */
    uint64_t responded_ms;
    uint64_t took_ms; /* how long the last fetch took if it had records; else 0 */
    struct kb_timer *hold_timer;

    /* The following members belong to fetch_pace.c. */
    struct mirror_window window;
    uint64_t batch_bytes; /* about the largest batch in the last responses */
    uint64_t not_before_ms;
    uint64_t turn_ms; /* for a backlog link: when its share allows the next fetch */
    /* The last fetch was sent although the throttle had nothing to spare. */
    bool overdraws;
    bool yields;             /* to clients: it rests once the last response is committed */
    uint64_t working_ms;     /* since when it works on that response; 0 = it rests */
    uint64_t empty_since_ms; /* all responses have been quiet since; 0 = the last one was not */
};

/* A broker's part of a mirror's throttle. Rates are per second. */
struct mirror_share {
    struct node_task task;
    uint64_t throttle_bytes; /* 0 = no limit */
    uint64_t bytes;          /* this broker's part of it */
    uint64_t demand_bytes;   /* see node_mirror_demand */
    uint64_t fetched_bytes;  /* since surveyed_ms */
    uint64_t surveyed_ms;
    size_t others;     /* brokers that copy */
    uint64_t *demands; /* the rates that those brokers have asked for since surveyed_ms */
    size_t demands_count;
    bool has_backlog, hurries; /* both are about this broker; see node_mirror_hurries */
    uint64_t others_hurry_until_ms;
};

struct mirror_rate {
    uint64_t bytes; /* appended since the last survey */
    uint64_t bytes_per_s;
    uint64_t samples; /* surveys since the rate was last 0 */
};

struct mirror_feed {
    struct node *node;
    uint64_t mirror_id;
    char *name;
    TAILQ_ENTRY(mirror_feed) entries;
    struct mirror_source *source;
    struct mirror_copies copies;
    TAILQ_HEAD(, mirror_link) links;
    size_t links_count;

    /* fetch_route.c */
    struct kb_timer *timer;
    struct mirror_call call;
    struct kb_arena arena;
    bool asks_all; /* also about copies that have a link */
    uint64_t asked_ms;
    uint64_t asked_all_ms;
    struct node_retry retry; /* counts each request that closely follows another */

    /* fetch_pace.c */
    struct mirror_share share;
    /* Until when all fetches together, and the live fetches alone, have used up the throttle. */
    uint64_t throttled_until_us, live_throttled_until_us;
    struct mirror_rate rate, backlog_rate;

    uint64_t bytes, records, errors;
    char *error;
    uint64_t error_ms;
    struct kb_log_rate error_rate;
};

struct node_mirrors {
    struct mirror_copy *copies;
    struct mirror_copy *gone; /* a table too, until the next match */
    TAILQ_HEAD(, mirror_feed) feeds;
    struct kb_timer *match_timer; /* compares the copies with the image */
    struct kb_timer *survey_timer;

    /* report.c */
    struct mirror_copies reports;
    struct node_task reporter;

    /* fetch_pace.c */
    uint64_t client_appends; /* the node's counter, as last seen */
    uint64_t clients_busy_until_ms;
    uint64_t rest_until_ms; /* for all links that yield, because they share the disks */
};

/* ---- copy.c ---- */

/* NULL if the image no longer has the partition. */
const struct meta_partition *mirror_copy_metadata(const struct mirror_copy *c);
void mirror_copy_set_state(struct mirror_copy *c, enum copy_state state);
/* Keep these records for as long as it is in this state. frame may be NULL. */
void mirror_copy_hold(struct mirror_copy *c, enum copy_state state, struct kb_view records,
                      struct kb_block *frame);
/* Whether the copy fetches to prove that it matches the source. A copy with an obstacle appends
 * nothing, and so needs no proof. */
static inline bool mirror_copy_is_proving(const struct mirror_copy *c)
{
    return !c->proof.done && c->obstacle == NULL;
}
/* The offset to append at, and the source epoch of the record before it or -1. */
int64_t mirror_copy_offset(const struct mirror_copy *c);
/* The log start that it may have now: at most the source's. In copy_start.c. */
int64_t mirror_copy_start(const struct mirror_copy *c);
int32_t mirror_copy_last_epoch(const struct mirror_copy *c);
/* Give up its link, and begin again with the source's metadata. */
void mirror_copy_retry(struct mirror_copy *c, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void mirror_copy_retry_error(struct mirror_copy *c, int16_t error);
void mirror_copy_retry_corrupt(struct mirror_copy *c, int64_t offset);
/* reason is static. */
void mirror_copy_halt(struct mirror_copy *c, const char *reason, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* ---- copy_append.c: the source's responses about one partition ---- */

/* c is COPY_FETCHING, and the response is known to be about its topic id. */
void mirror_copy_fetched(struct mirror_copy *c, const struct kw_fetch_response_partition *p,
                         struct kb_block *frame);
/* c is COPY_FINDING_START or COPY_FINDING_END. */
void mirror_copy_found(struct mirror_copy *c, const struct kw_list_offsets_response_partition *p);
/* The source has long returned nothing for c, which is COPY_FETCHING, although it could have. */
void mirror_copy_drained(struct mirror_copy *c);
/* Continue with the response that c holds, if any. `configs` are the source's configs, read after
 * that response, or NULL. */
void mirror_copy_take_held(struct mirror_copy *c, const struct mirror_compaction *configs);

/* ---- copy_proof.c ---- */

void mirror_proof_begin(struct mirror_copy *c);
/* False after a reconnect, because another process may respond then. */
bool mirror_proof_covers(struct mirror_copy *c, uint64_t connection_id);
/* What the source has from proof.offset on, while the copy is proving. */
void mirror_proof_fetched(struct mirror_copy *c, struct kb_view records, struct kb_block *frame);
void mirror_proof_found_nothing(struct mirror_copy *c);
void mirror_proof_found_start(struct mirror_copy *c, int64_t start);

/* ---- copy_gaps.c. gap_offset is near the first missing offset of an append, or -1. ---- */

bool mirror_gaps_need_configs(const struct mirror_copy *c, int64_t gap_offset);
/* False: the copy halts or retries. */
bool mirror_gaps_admit(struct mirror_copy *c, const struct meta_partition *m,
                       struct mirror_compaction source, int64_t gap_offset);
/* For the link's copies in COPY_READING_CONFIGS. */
struct kw_describe_configs_request *mirror_gaps_request(struct mirror_link *l);
void mirror_gaps_take_configs(struct mirror_link *l, const struct kw_describe_configs_response *r);

/* ---- copy_lag.c ---- */

/* Bring heard_ms and complete_ms up to date. Call it before the source's offsets change. */
void mirror_lag_update(struct mirror_copy *c);
struct mirror_progress mirror_lag_progress(struct mirror_copy *c);
/* Whether the metadata log should get its progress. */
bool mirror_lag_is_news(struct mirror_copy *c);

/* ---- fetch_route.c ---- */

struct mirror_feed *mirror_feed_new(struct node *n, const struct meta_mirror *m);
/* Frees a feed, which must have no copies left. */
void mirror_feed_free(struct mirror_feed *f);
/* A copy has become COPY_UNROUTED. */
void mirror_feed_wake(struct mirror_feed *f);
/* Call every second. */
void mirror_feed_survey(struct mirror_feed *f, uint64_t now_ms);

/* ---- fetch_link.c ---- */

/* Made if there is none. It frees itself once it has no copies. */
struct mirror_link *mirror_link_to(struct mirror_feed *f, int32_t broker_id, bool backlog);
/* Call when one of the link's copies holds a response in COPY_NEW_EPOCH. The copy drops that
 * response after MIRROR_HOLD_MS. */
void mirror_link_watch_holds(struct mirror_link *l);
void mirror_link_wake(struct mirror_link *l);
void mirror_link_free(struct mirror_link *l);

/* ---- fetch_session.c. Requests are valid until the link's next one. ---- */

void mirror_session_join(struct mirror_link *l, struct mirror_copy *c);
/* The copy's state has changed. Without a link in that state, it leaves. */
void mirror_session_update(struct mirror_copy *c);
/* Moves a copy to another link. The copy must be in COPY_FETCHING, and stays in that state. */
void mirror_session_move(struct mirror_copy *c, struct mirror_link *to);
void mirror_session_release(struct mirror_link *l);
struct kw_fetch_request *mirror_session_request(struct mirror_link *l, int16_t version);
/* For the copies in this state. */
struct kw_list_offsets_request *mirror_session_offsets_request(struct mirror_link *l,
                                                               enum copy_state state);
/* NULL unless it is a member that has a copy. */
struct mirror_member *mirror_session_find(const struct mirror_link *l, const struct kb_uuid *id,
                                          int32_t index);
/* The copied topic with this name, and its id at the source; or NULL. */
const struct meta_topic *mirror_copied_topic(const struct node *n, struct kw_str name);
const struct kb_uuid *mirror_source_topic_id(const struct node *n, struct kw_str name);
/* Allocate for a request, from an arena without a limit. */
void *mirror_request_array(struct kb_arena *arena, size_t count, size_t size_bytes);

/* ---- fetch_order.c ---- */

bool mirror_copy_is_backlog(const struct mirror_copy *c);
/* Moves the copies that have caught up to their live links, and notes whether the backlog must
 * pause. Call every second. */
void mirror_order_survey(struct mirror_feed *f, uint64_t now_ms);

/* ---- fetch_share.c ---- */

/* The image has changed. */
void mirror_share_match(struct mirror_feed *f);
/* Call every second. */
void mirror_share_survey(struct mirror_feed *f, uint64_t now_ms);

/* ---- fetch_pace.c ---- */

/* How much the next fetch may ask for, and when it may be sent. */
int32_t mirror_pace_bytes(const struct mirror_link *l);
uint64_t mirror_pace_time(struct mirror_link *l, uint64_t now_ms);
void mirror_pace_fetched(struct mirror_link *l, size_t size_bytes, int32_t throttle_time_ms);

/* ---- report.c ---- */

void mirror_reports_init(struct node *n);
void mirror_reports_free(struct node *n);
/* Send the controller what the copy's state calls for, and its progress. */
void mirror_report(struct mirror_copy *c);
void mirror_report_forget(struct mirror_copy *c);

#endif
