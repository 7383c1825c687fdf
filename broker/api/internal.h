#ifndef API_INTERNAL_H
#define API_INTERNAL_H

/* What the files of this room share. */

#include "broker/node/base/state.h"
#include "broker/node/request/client.h"

/* The replica id with which tools read from any replica of a partition. */
enum { API_DEBUGGING_REPLICA_ID = -2 };

/* Handlers, one per API. Each owns the request until it answers, rejects or ends it. */
void api_api_versions(struct node_request *rq);
void api_metadata(struct node_request *rq);
void api_produce(struct node_request *rq);
void api_fetch(struct node_request *rq);
void api_list_offsets(struct node_request *rq);
void api_offset_for_leader_epoch(struct node_request *rq);
void api_init_producer_id(struct node_request *rq);
void api_delete_records(struct node_request *rq);
void api_create_topics(struct node_request *rq);
void api_delete_topics(struct node_request *rq);
void api_create_partitions(struct node_request *rq);
void api_alter_configs(struct node_request *rq);
void api_incremental_alter_configs(struct node_request *rq);
void api_elect_leaders(struct node_request *rq);
void api_update_features(struct node_request *rq);
void api_describe_configs(struct node_request *rq);
void api_describe_cluster(struct node_request *rq);
void api_describe_quorum(struct node_request *rq);
void api_describe_topic_partitions(struct node_request *rq);
void api_find_coordinator(struct node_request *rq);
void api_join_group(struct node_request *rq);
void api_sync_group(struct node_request *rq);
void api_heartbeat(struct node_request *rq);
void api_leave_group(struct node_request *rq);
void api_offset_commit(struct node_request *rq);
void api_offset_fetch(struct node_request *rq);
void api_offset_delete(struct node_request *rq);
void api_txn_offset_commit(struct node_request *rq);
void api_describe_producers(struct node_request *rq);
void api_describe_groups(struct node_request *rq);
void api_list_groups(struct node_request *rq);
void api_delete_groups(struct node_request *rq);
void api_status(struct node_request *rq);

/* For node_api.timeout_ms. */
int32_t api_create_topics_timeout_ms(struct node_request *rq);
int32_t api_delete_topics_timeout_ms(struct node_request *rq);
int32_t api_create_partitions_timeout_ms(struct node_request *rq);
int32_t api_elect_leaders_timeout_ms(struct node_request *rq);
int32_t api_update_features_timeout_ms(struct node_request *rq);
/* Answers an admin command that found no controller in time. */
void api_admin_fail(struct node_request *rq, int error, const char *text);
void api_describe_quorum_fail(struct node_request *rq, int error, const char *text);
/* The first step of a handler at the active controller: an empty response in the request's arena.
 * NULL if the request was rejected, or has to wait for a controller. */
void *api_admin_begin(struct node_request *rq);
/* Take the request and the result of a controller command that returned `handled`. resp, in the
 * request's arena, is sent when the records are committed. */
void api_admin_submit(struct node_request *rq, int handled, struct meta_result *result, void *resp);

/* The name as text; false: no topic can have it. Waiting requests ask again and again: nothing is
 * taken from their arenas. */
bool api_topic_name(struct kw_str name, char ret[META_TOPIC_NAME_MAX + 1]);
/* A topic of the committed image by name or (when name is null) by id; NULL = unknown. */
const struct meta_topic *api_topic(struct node_request *rq, struct kw_str name,
                                   const struct kb_uuid *id);
/* The error for a partition that the image lacks. Until a broker has replayed its registration it
 * only knows that it does not lead. Told that the partition is unknown, a reader of librdkafka
 * gives up the offset it asked for and goes by auto.offset.reset. */
enum kw_error api_no_partition(const struct node *n);
/* The error for a partition of t that node_partition_find does not find. */
enum kw_error api_no_replica(const struct node *n, const struct meta_topic *t, int32_t index);
/* A copy in the request's arena. Its data is NULL when the arena refuses. */
struct kw_str api_copy(struct node_request *rq, struct kw_str s);
/* The same as a C string. NULL also if s is null or contains a NUL byte. */
const char *api_text(struct node_request *rq, struct kw_str s);
/* A group member's address in Kafka's form, "/127.0.0.1", in the request's arena. */
struct kw_str api_member_host(struct node_request *rq, struct kw_str address);
struct kw_str api_str(const char *s); /* borrows; "" for NULL */

/* The client endpoint of a broker on the request's listener; NULL when it has none or is unknown.
 */
const struct meta_endpoint *api_broker_endpoint(struct node_request *rq, int32_t broker_id);
/* Whom clients may take for the controller. Any live broker will do, as each forwards what only the
 * controller can do: the controller, else ourselves, whom they reach. -1: nobody is known to live.
 */
int32_t api_controller_id(struct node_request *rq);

/* node_request_wait for NODE_WAKE_CLUSTER. False: respond now, because until_ms is 0 or the broker
 * is stopping. */
bool api_waits_until(struct node_request *rq, uint64_t until_ms, node_request_fn *resume);

/* When a question came, for answers that name leaders (rule 10.5). */
struct api_question {
    struct node *node;
    uint64_t started_ms;
    uint64_t proof_since;
    const struct node_request *creator; /* of topics made on demand; NULL: this broker */
};
void api_question_init(struct api_question *q, struct node *n);
/* Until when this leader must not be named yet: the image is catching up, its link closed and
 * nothing is decided, or nothing was heard of it since the question came (50 ms at most). 0 = name
 * it. */
uint64_t api_leader_until(const struct api_question *q, int32_t leader);
/* Until when to wait for a topic that is being made on demand; asks for it. 0 = wait no longer,
 * also if its creation was refused lately: a wait delays the connection's later requests. */
uint64_t api_creation_until(const struct api_question *q, const char *topic);
struct api_creations;
void api_creations_free(struct api_creations *all); /* may be NULL */

/* Ask the active controller to create a topic (initial_topics.h). spec is borrowed for the call.
 * At most one request per name is under way; nothing is reported: the image will show the topic. */
struct node_topic_spec;
void api_create_topic(struct node *n, const struct node_topic_spec *spec);
/* At the controller: log a refusal of such a request, which no client gets to see. */
void api_auto_create_decided(struct node *n, const struct kw_create_topics_response_topic *result);

/* Respond, or reject the request if its arena has refused a part of the response. */
void api_respond(struct node_request *rq, const void *body);
/* Elements of a response array in the request's arena; rejects nothing: NULL on refusal. */
#define api_new_array(rq, type, count) kb_arena_new_array(&(rq)->arena, type, (size_t)(count))

/* What the APIs keep between requests. Each member is NULL until its first use. */
struct api_state {
    struct api_creations *creations; /* topics being created on demand */
    struct api_fetch_sessions *fetch_sessions;
    struct api_producer_ids *producer_ids;
    struct api_store_checker *store_checker;
    struct api_telemetry *telemetry;           /* NULL without a collector */
    struct api_topic_refusals *topic_refusals; /* of streams groups' internal topics */
    struct api_unread_cache *unread;
};
/* Created on first use, and freed with the node. */
struct api_state *api_state(struct node *n);
void api_fetch_sessions_free(struct node *n);
void api_producer_ids_free(struct node *n);
void api_telemetry_free(struct node *n);

#endif
