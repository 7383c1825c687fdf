#ifndef NODE_VALIDATE_H
#define NODE_VALIDATE_H

#include "proto/kafka/batch.h"

/* Validates a producer's batch and brings it into the form that the topic stores. The state loop
 * handles a batch only if that costs less than handing it to a worker thread. */

struct kb_env;
struct node;

struct node_validation {
    /* Input. The batch's head is changed in place. */
    struct kb_block *block;
    size_t position;
    size_t size;
    struct kw_batch_rules rules;
    int codec; /* to store with; -1 = the producer's */
    int level;
    /* Results; zero at first. */
    bool checked; /* verdict is filled, though a rewrite may still be due */
    bool large;   /* the validation may take seconds */
    struct kw_batch_verdict verdict;
    struct kb_block *rewritten; /* the caller's reference; NULL: store the input */
    uint64_t work_bytes;        /* done on the loop, as bytes that take as long to decompress */
};

/* Do what takes a few milliseconds at most. False: the rest needs a job. */
bool node_validate_inline(const struct kb_env *env, struct node_validation *v);

struct node_validation_job;
typedef void node_validated_fn(void *arg, const struct node_validation *v);
/* Copies v and takes a reference on its block. An ordinary batch is checked at once, beside others.
 * done runs in a later event, in no order with other jobs; then the job is freed. */
struct node_validation_job *node_validation_job_new(struct node *n, const struct node_validation *v,
                                                    node_validated_fn *done, void *arg);
/* No earlier batch of the partition is unfinished. Recompression and large batches wait for this
 * call, so partitions take turns and no result holds memory behind an unfinished job. */
void node_validation_job_start(struct node_validation_job *j);
/* done will not run. NULL accepted; returns NULL. */
struct node_validation_job *node_validation_job_cancel(struct node_validation_job *j);
/* All jobs must be cancelled, and the environment must run none any more. */
void node_validator_free(struct node *n);

#endif
