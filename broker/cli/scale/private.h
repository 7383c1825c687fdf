#ifndef CLI_SCALE_PRIVATE_H
#define CLI_SCALE_PRIVATE_H

#include "broker/cli/plan/plan.h"
#include "broker/admin/report/client_text.h"
#include "broker/admin/report/cluster.h"
#include "broker/cli/scale/scale.h"
#include "broker/admin/util/progress.h"
#include "proto/cluster/room.h"

/* Functions that return int give CLI_OK, or print the error and give the exit code.
 * In this folder, a plan_list holds node ids. */

enum { SCALE_BATCH = 1000 }; /* partitions in one request */

struct scale_directory {
    struct kw_str path;
    bool offline;
    bool cordoned;
    int64_t total_bytes, free_bytes; /* -1 if unknown */
    int64_t volume_id; /* directories with the same id share their free space; 0 if unknown */
    int64_t margin_bytes;
    bool copies_wait; /* moves into this directory wait for space (rule 9.17) */
};

struct scale_broker {
    int32_t id;
    struct kw_str rack;
    bool registered; /* false: only replica lists name it */
    bool up;
    bool silent;                         /* not up, although the controller has not fenced it */
    bool cordoned;                       /* all of the broker's online directories are cordoned */
    struct scale_directory *directories; /* none if it is down */
    size_t directories_count;
};

struct scale_partition {
    struct kw_str topic;
    int32_t index;
    int32_t leader;
    bool internal;
    bool moving;
    int64_t size_bytes;    /* of the largest replica */
    int64_t missing_bytes; /* bytes that the partition's move has yet to copy */
    struct plan_list isr;
    struct plan_list all;  /* the union of `from` and `to` */
    struct plan_list from; /* before the move in progress */
    struct plan_list to;   /* after it */
    int64_t *sizes;        /* parallel to `all` */
    int32_t *directories;  /* likewise: a position in the broker's list; -1 without a log */
    int64_t *copied; /* likewise: bytes in another directory of the broker; -1 unless it moves */
    int32_t *copy_directories; /* per replica: the directory that it moves to, if it moves */
    /* Set by the command. */
    bool selected; /* the command awaits or cancels the partition's move in progress */
    bool balance;
    int32_t factor;
    struct plan_list target; /* initially `to` */
};

/* The cluster at one moment. Zero-initialise; release also after a failed load. */
struct scale_state {
    struct kb_arena responses;
    struct kb_arena memory;       /* without a limit */
    struct scale_broker *brokers; /* sorted by id */
    size_t brokers_count;
    size_t brokers_capacity;
    struct scale_partition *partitions; /* sorted by topic and index */
    size_t partitions_count;
    size_t moving_count;
    bool incomplete; /* the controller moves partitions that the metadata lacks */
};

/* The move of a replica between two directories of one broker. The strings borrow from
 * scale.state. */
struct scale_directory_move {
    int32_t node_id;
    struct kw_str topic;
    int32_t index;
    struct kw_str from, to;
    int64_t size_bytes;
};
struct scale_directory_moves {
    struct scale_directory_move *items; /* the moves of one broker are adjacent */
    size_t count;
    size_t capacity;
    size_t stranded; /* selected replicas that the plan leaves in a cordoned directory */
};

/* One run of a command. */
struct scale {
    const struct cli_args *args;
    const char *what;  /* starts error messages: "cannot rebalance" */
    const void *input; /* the input that was passed to scale_run_with */
    struct cli_client client;
    struct kb_arena arena;
    struct scale_state state;
    struct cli_cluster cluster;
    struct plan_list nodes;
    struct plan_list new_voters; /* the voters that the plan adds */
    char *next_step;             /* owned; the last line after a success, or NULL */
    struct scale_directory_moves directory_moves;
    json_t *steps;      /* of the plan, other than moves */
    json_t *warnings;   /* sentences about the plan */
    json_t *kept_moves; /* the moves that --cancel must leave running */
    /* Deleted topics that lose copies in the trash; NULL unless nodes are drained. */
    json_t *deleted_topics;
    json_t *report;     /* NULL until the plan is shown */
    bool started;       /* changes may have been made */
    bool told_of_space; /* the message that a move waits for space has been printed */
    struct cli_progress line;
};

/* ---- session.c ---- */

int scale_run(const struct cli_args *args, const char *what, int (*run)(struct scale *));
int scale_run_with(const struct cli_args *args, const char *what, int (*run)(struct scale *),
                   const void *input);
/* Print s->what and the reason, and return `code`. */
int scale_fail(struct scale *s, int code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Set s->nodes from the operands, and s->cluster, which must know each of them. */
int scale_load_nodes(struct scale *s);
/* Gathers the nodes' status into s->cluster, unless that has been done. Prints nothing, and
 * s->cluster.best may stay NULL. */
void scale_probe(struct scale *s);
/* Show the plan and ask. Afterwards s->started says whether to carry it out. */
int scale_confirm(struct scale *s);
/* Sleep, or return CLI_INTERRUPTED. */
int scale_pause(struct scale *s, int64_t ms);
/* How long a request is retried. Once changes have begun, it outlasts a controller failover. */
uint64_t scale_patience_ms(const struct scale *s);

struct scale_error {
    int16_t code;
    struct kw_str message;
};
/* A request that is safe to repeat. */
struct scale_call {
    int16_t api_key;
    const void *request;
    int16_t expected[3]; /* errors that are no failures */
    struct scale_error (*error_of)(
        const void *response); /* may be NULL; decides instead of the client */
    const void *response;      /* the result, in the arena */
};
/* Send it to any broker, and retry while the error is temporary. */
int scale_call(struct scale *s, struct kb_arena *arena, struct scale_call *call);
int32_t scale_request_timeout_ms(const struct scale *s);

/* ---- state.c ---- */

/* Replaces what *state held. */
int scale_state_load(struct scale *s, struct scale_state *state);
void scale_state_release(struct scale_state *state);
/* NULL if there is none. */
struct scale_broker *scale_broker(const struct scale_state *state, int32_t id);
struct scale_partition *scale_partition(const struct scale_state *state, struct kw_str topic,
                                        int32_t index);
/* The position after the last partition of the topic that starts at `first`. */
size_t scale_topic_end(const struct scale_state *state, size_t first);
struct plan_list scale_list_new(struct kb_arena *arena, int32_t capacity);
bool scale_list_equal(struct plan_list a, struct plan_list b);
/* How many of a's nodes are in b. */
int32_t scale_list_common(struct plan_list a, struct plan_list b);

static inline bool scale_is_planned(const struct scale_partition *p)
{
    return (p->moving && p->selected) || !scale_list_equal(p->to, p->target);
}
static inline int64_t scale_copy_bytes(const struct scale_partition *p)
{
    return p->size_bytes * (p->target.count - scale_list_common(p->target, p->from));
}

/* ---- room.c ---- */

/* Estimates the space in the broker's directories after the moves in progress. With `planned`, the
 * new replicas of the plan's targets count too. The caller frees .directories. */
struct kc_room scale_room(const struct scale_state *state, const struct scale_broker *b,
                          bool planned);
/* The bytes that a plan may put into a directory: never negative, and INT64_MAX if unknown. */
int64_t scale_room_bytes(struct kc_room room, size_t directory, enum kc_space_class class);
/* Adds a warning if the directory will be almost full. */
void scale_warn_of_room(struct scale *s, const struct scale_broker *b, struct kc_room room,
                        size_t directory);

/* ---- targets.c ---- */

/* Set the targets in s->state so that s->nodes end up empty, or for --cancel so that the selected
 * moves are undone. */
int scale_plan(struct scale *s);
/* Records a move that cannot be cancelled. The command fails once it has cancelled the other
 * moves. */
void scale_keep_move(struct scale *s, struct kw_str topic, int32_t index, const char *reason);
/* Brokers that are up, not cordoned and not in s->nodes. */
int32_t scale_open_brokers(const struct scale *s);

/* ---- moves.c ---- */

/* Start or cancel the planned moves, wait for them and clear the throttle. */
int scale_move(struct scale *s);
/* For the selected partitions that another broker leads in *now. */
int scale_elect_preferred(struct scale *s, const struct scale_state *now);

/* ---- directory_moves.c ---- */

/* The position of the replica's directory in its broker's list; -1 if it has no log. */
int32_t scale_directory_of(const struct scale_partition *p, int32_t node_id);
/* How much of the replica its broker has copied to another directory; -1 unless it is moving. */
int64_t scale_directory_copied(const struct scale_partition *p, int32_t node_id);
/* Add to s->directory_moves. The replica must have a log. Its own directory cancels a move. */
void scale_directory_move_add(struct scale *s, const struct scale_broker *b,
                              const struct scale_partition *p, size_t to);
/* Like scale_room, but also counts the moves in s->directory_moves that have not begun. */
struct kc_room scale_room_after_directory_moves(const struct scale *s,
                                                const struct scale_broker *b);
/* Set s->directory_moves for the selected replicas that stay on their brokers. */
void scale_plan_directories(struct scale *s);
/* Carry them out, and wait until the replicas are in sync. Fails if any is refused or stranded. */
int scale_move_directories(struct scale *s);

/* ---- configs.c ---- */

/* In bytes per second; 0 removes the throttle. */
int scale_throttle(struct scale *s, const struct scale_state *state, int64_t rate);
/* paths is the value of cordoned.log.dirs; NULL uncordons all. */
int scale_cordon(struct scale *s, int32_t id, const char *paths);
/* *ret is 0 unless min.insync.replicas is set for the topic or the cluster. */
int scale_configured_min_isr(struct scale *s, struct kw_str topic, int64_t *ret);

/* ---- voters.c ---- */

/* Check that those of s->nodes that vote can leave the quorum, and add the steps to the plan. */
int scale_plan_voter_removal(struct scale *s);
/* Sets s->new_voters to the waiting nodes that take over the votes of s->nodes, and adds the steps
 * to the plan. */
void scale_plan_successors(struct scale *s);
/* Sets s->new_voters to the waiting nodes that the quorum needs to survive a failure, and adds the
 * steps to the plan. */
void scale_plan_missing_voters(struct scale *s);
int scale_add_voters(struct scale *s);
int scale_remove_voters(struct scale *s);

/* ---- trash.c ---- */

/* Set s->deleted_topics for s->nodes. */
int scale_plan_trash(struct scale *s);
/* On stderr, also with --quiet. */
void scale_warn_of_trash(const struct scale *s);

/* ---- show.c ---- */

enum scale_action {
    SCALE_CORDON,
    SCALE_UNCORDON,
    SCALE_ADD_VOTER,
    SCALE_REMOVE_VOTER,
    SCALE_UNREGISTER,
};
void scale_step(struct scale *s, enum scale_action action, int32_t id);
/* Print the plan and set s->report. Returns whether it has anything that is not under way yet. */
bool scale_show_plan(struct scale *s);
/* Prints the plan's warnings on stderr, also with --quiet. */
void scale_show_warnings(const struct scale *s);
void scale_show_result(struct scale *s, int code);
/* A line on stderr, unless --quiet. */
void scale_note(struct scale *s, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* ---- progress.c ---- */

struct scale_progress {
    const char *things; /* "partitions" */
    size_t done;
    size_t total;
    int64_t bytes_done;
    int64_t bytes_total;
    int64_t bytes_per_s;
    /* The node that a move waits for because it is down, or -1. */
    int32_t waiting_for;
    /* The directory in which a move waits for space, or NULL. */
    const struct scale_directory *crowded;
    int32_t crowded_node;
};
void scale_progress(struct scale *s, const struct scale_progress *p);
/* End the bar's line, before anything else is printed. */
void scale_progress_end(struct scale *s);

#endif
