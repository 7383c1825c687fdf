#ifndef META_QUOTA_H
#define META_QUOTA_H

#include "coordinator/metadata/controller.h"
#include "proto/kafka/messages.h"

/* Client quotas (KIP-546): their definitions in the image, and the requests that read and change
 * them. broker/node/request/quota.h enforces them. */

enum meta_quota_kind {
    META_QUOTA_PRODUCE,    /* bytes per second */
    META_QUOTA_FETCH,      /* bytes per second */
    META_QUOTA_REQUEST,    /* percent of one thread's time */
    META_QUOTA_MUTATION,   /* partitions per second */
    META_QUOTA_CONNECTION, /* new connections per second; the only one of an address */
    META_QUOTA_KINDS
};
/* The quota kinds before META_QUOTA_CONNECTION delay requests. */
enum { META_THROTTLE_KINDS = META_QUOTA_CONNECTION };
enum { META_QUOTAS_MAX = 50000, META_QUOTA_NAME_BYTES_MAX = 1024 };

/* "producer_byte_rate" and so on. */
const char *meta_quota_key(enum meta_quota_kind kind);

/* The quotas of one entity. An empty name is the default, and a null one is no part of the entity.
 */
struct meta_quota {
    struct kw_str user;
    struct kw_str client_id;
    struct kw_str ip;                /* normalized; never together with the other two */
    double limits[META_QUOTA_KINDS]; /* 0 = not set */
};

size_t meta_quotas_count(const struct meta_image *image);
/* Changes when a quota does. Local to this node. */
uint64_t meta_quotas_version(const struct meta_image *image);
/* The entity with exactly these names, or NULL. Valid until the next apply. */
const struct meta_quota *meta_quota_find(const struct meta_image *image, struct kw_str user,
                                         struct kw_str client_id);
/* The same by all three names of entity. */
const struct meta_quota *meta_quota_find_entity(const struct meta_image *image,
                                                const struct meta_quota *entity);
/* The connections per second that a broker accepts from this address; 0 = no limit. */
double meta_quota_connection_rate(const struct meta_image *image, const char *address);
/* The most specific entity that limits this client, or NULL. Clients share the limit if they agree
 * in the names that are part of that entity. */
const struct meta_quota *meta_quota_resolve(const struct meta_image *image,
                                            enum meta_quota_kind kind, struct kw_str user,
                                            struct kw_str client_id);

/* The following functions return 0 or -KB_ENOMEM. The description borrows from the image, and the
 * other responses from req. */
int meta_describe_quotas(const struct meta_image *image,
                         const struct kw_describe_client_quotas_request *req,
                         struct kb_arena *arena, struct kw_describe_client_quotas_response *ret);
int meta_controller_alter_quotas(struct meta_controller *c,
                                 const struct kw_alter_client_quotas_request *req,
                                 struct kb_arena *arena, struct meta_result *result,
                                 struct kw_alter_client_quotas_response *ret);
/* A response with the same error for every entity. */
int meta_refuse_quotas(const struct kw_alter_client_quotas_request *req, struct kb_arena *arena,
                       int16_t error, const char *text,
                       struct kw_alter_client_quotas_response *ret);

#endif
