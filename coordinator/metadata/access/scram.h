#ifndef META_SCRAM_H
#define META_SCRAM_H

/* SCRAM credentials in the image, and the requests that read and change them (KIP-554). */

#include "coordinator/metadata/controller.h"
#include "proto/kafka/messages.h"
#include "proto/sasl/scram.h"

enum {
    META_SCRAM_CREDENTIALS_MAX = 100000,
    META_SCRAM_CHANGES_MAX = 2000, /* in one request */
};

/* Ordered by user and mechanism. Results are valid until the image changes. */
size_t meta_scram_count(const struct meta_image *image);
const struct ks_credential *meta_scram_at(const struct meta_image *image, size_t index);
/* NULL if there is none. */
const struct ks_credential *meta_scram_find(const struct meta_image *image, const char *user,
                                            enum ks_mechanism mechanism);
/* Whether the cluster has ever had a credential. */
bool meta_scram_ever_used(const struct meta_image *image);

/* The next three return 0 or -KB_ENOMEM. Responses borrow from the arena, req and the image. */
int meta_describe_scram(const struct meta_image *image,
                        const struct kw_describe_user_scram_credentials_request *req,
                        struct kb_arena *arena,
                        struct kw_describe_user_scram_credentials_response *ret);
/* The changes of one user apply together or not at all. */
int meta_controller_alter_scram(struct meta_controller *c,
                                const struct kw_alter_user_scram_credentials_request *req,
                                struct kb_arena *arena, struct meta_result *result,
                                struct kw_alter_user_scram_credentials_response *ret);
/* The same error for every user of the request. text is copied and may be NULL. */
int meta_refuse_scram(const struct kw_alter_user_scram_credentials_request *req,
                      struct kb_arena *arena, int16_t error, const char *text,
                      struct kw_alter_user_scram_credentials_response *ret);
/* Add these credentials if the cluster can store them and has never had any. */
void meta_controller_seed_scram(struct meta_controller *c, const struct ks_credential *credentials,
                                size_t count, struct meta_result *result);

#endif
