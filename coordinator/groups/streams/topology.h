#ifndef GROUP_STREAMS_TOPOLOGY_H
#define GROUP_STREAMS_TOPOLOGY_H

/* An application's topology: its subtopologies, and the topics that connect them. A subtopology has
 * one task for each partition of its largest input. */

#include "coordinator/groups/streams/streams.h"

enum {
    STREAMS_SUBTOPOLOGIES_MAX = 10000,
    STREAMS_SUBTOPOLOGY_ID_BYTES_MAX = 100,
    STREAMS_TOPIC_USES_MAX = 100000,
    STREAMS_TASKS_MAX = 100000,
    STREAMS_DETAIL_BYTES = 1024,
};

/* A topic with several uses has the first of these that applies. */
enum streams_topic_kind {
    STREAMS_SOURCE,
    STREAMS_REPARTITION,
    STREAMS_CHANGELOG,
    STREAMS_SINK, /* written as a repartition topic, but not read */
};

struct streams_topic {
    struct kw_str name;
    enum streams_topic_kind kind;
    const struct kw_streams_group_topology_value_topic *spec; /* NULL unless it is created here */
    const struct streams_subtopology *reader;                 /* NULL unless it is an input */
    /* Set by streams_topology_resolve. */
    int32_t existing; /* partitions; 0 if there is no such topic */
    int32_t wanted;   /* 0 while that is unknown */
};

struct streams_subtopology {
    struct kb_uuid key; /* streams_subtopology_key */
    const struct kw_streams_group_topology_value_subtopology *spec;
    struct streams_topic **inputs; /* the source topics, then the repartition source topics */
    int32_t inputs_count;
    /* Set by streams_topology_resolve. */
    int32_t tasks;
    uint32_t first_task; /* the position of this subtopology's first task among all tasks */
};

struct streams_topology {
    struct kb_arena arena; /* owns everything */
    struct kb_view encoded;
    int32_t epoch;
    struct streams_subtopology *subtopologies; /* in the order of their ids */
    struct streams_subtopology **by_key;
    size_t subtopologies_count;
    struct streams_topic *topics; /* by name */
    size_t topics_count;
    /* Set by streams_topology_resolve. The last two hold only with STREAMS_READY. */
    uint64_t topics_version; /* the shard's at that time */
    enum streams_status status;
    char detail[STREAMS_DETAIL_BYTES];
    uint64_t topics_hash; /* of their ids and sizes */
    uint32_t tasks_count;
};

/* Append the value of the topology's record, without its version. Equal topologies give equal
 * bytes, in whatever order they list their subtopologies and topic configs. */
void streams_topology_encode(const struct kw_streams_group_heartbeat_request_topology *from,
                             struct kb_buf *out);
/* Copies such bytes. NULL if the topology is invalid; *ret_why is then static text. */
struct streams_topology *streams_topology_new(struct kb_view encoded, const char **ret_why);
/* Accepts NULL; returns NULL. */
struct streams_topology *streams_topology_free(struct streams_topology *t);
/* The heap memory that the topology uses; 0 for NULL. */
size_t streams_topology_bytes(const struct streams_topology *t);

/* A hash of the id that stands in for a topic id in sets of tasks. Its first byte is 0. */
struct kb_uuid streams_subtopology_key(struct kw_str id);
/* Both return NULL if there is none. The first byte of key is ignored. */
const struct streams_subtopology *streams_subtopology_find(const struct streams_topology *t,
                                                           struct kb_uuid key);
struct streams_topic *streams_topic_find(const struct streams_topology *t, struct kw_str name);

/* ---- layout.c ---- */

/* Give each repartition topic its own number of partitions, or else that of the largest input of a
 * subtopology that writes it. False if one is left without, whatever the source topics are. */
bool streams_topology_propagate(struct streams_topology *t);
/* Compare the topology with the cluster's topics, unless they are unchanged since the last call. */
void streams_topology_resolve(struct streams_topology *t, const struct group_shard *s);

#endif
