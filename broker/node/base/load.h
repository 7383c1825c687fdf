#ifndef NODE_BASE_LOAD_H
#define NODE_BASE_LOAD_H

/* Copies the bytes of a chain into one buffer. */

#include "proto/base/env.h"

/* File ranges are read without blocking the loop. done runs once, maybe before node_load_start
 * returns. */
struct node_load {
    void (*done)(struct node_load *load, int result);
    void *user;
    struct kb_buf bytes;
    /* Private. */
    struct node *node_;
    struct kb_chain chain_;
    size_t next_;
    struct kb_read read_;
    bool reading_;
};
/* Takes the chain. */
void node_load_start(struct node *n, struct node_load *load, struct kb_chain *chain);
/* Free what it holds. Legal in done; not while a read is under way unless env delivers nothing any
 * more. */
void node_load_release(struct node_load *load);

#endif
