#ifndef SRV_BUCKET_H
#define SRV_BUCKET_H

#include "broker/server/base/mailbox.h"
#include "broker/server/config/bucket_setting.h"
#include "proto/base/bucket.h"

/* proto/base/bucket.h on threads of its own, which start when calls need them. All functions are
 * called on the loop. */
struct srv_bucket;

/* The file descriptors that all of a bucket's threads need together: in each thread, libcurl holds
 * a socket and a pair for wake-ups. */
enum { SRV_BUCKET_DESCRIPTORS = 192 };

/* Takes ownership of the setting. Borrows the mailbox and env, whose timers and files the bucket
 * uses. With fewer descriptors than SRV_BUCKET_DESCRIPTORS, the bucket runs fewer threads. */
struct srv_bucket *srv_bucket_new(struct srv_bucket_setting *setting, struct kb_env *env,
                                  struct srv_mailbox *mailbox, size_t descriptors);
struct kb_bucket *srv_bucket_base(struct srv_bucket *b);
/* A failure while the credentials cannot be renewed, but calls still use the former ones. base is
 * from srv_bucket_base. */
struct kb_bucket_outcome srv_bucket_renewal(struct kb_bucket *base);
/* Afterwards no callback runs, and no call holds or touches a block or a file. A thread that hangs
 * is left behind after two seconds. NULL accepted. */
void srv_bucket_halt(struct srv_bucket *b);
/* Halts first. NULL accepted; returns NULL. */
struct srv_bucket *srv_bucket_free(struct srv_bucket *b);

#endif
