#ifndef META_ACL_ADMIN_H
#define META_ACL_ADMIN_H

/* CreateAcls, DeleteAcls and DescribeAcls. Responses live in the arena. All return 0 or -KB_ENOMEM.
 */

#include "coordinator/metadata/controller.h"
#include "proto/kafka/messages.h"

/* Controller commands, as described in controller.h. Creating an existing entry succeeds. */
int meta_controller_create_acls(struct meta_controller *c, const struct kw_create_acls_request *req,
                                struct kb_arena *arena, struct meta_result *result,
                                struct kw_create_acls_response *ret);
/* Each filter removes all its matches or, with an error, none. */
int meta_controller_delete_acls(struct meta_controller *c, const struct kw_delete_acls_request *req,
                                struct kb_arena *arena, struct meta_result *result,
                                struct kw_delete_acls_response *ret);
/* The response borrows its texts from the image. */
int meta_describe_acls(const struct meta_image *image, const struct kw_describe_acls_request *req,
                       struct kb_arena *arena, struct kw_describe_acls_response *ret);

#endif
