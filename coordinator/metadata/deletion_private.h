#ifndef META_DELETION_PRIVATE_H
#define META_DELETION_PRIVATE_H

#include "coordinator/metadata/deletion.h"
#include "coordinator/metadata/extension.h"

/* One allocation, which the image owns. */
struct meta_deletion {
    struct meta_deletion_defaults cluster;
    bool own_file_only;
    size_t files_count;
    struct meta_deletion_file {
        int32_t node_id;
        struct kb_uuid directory; /* one of the node's, to tell an edit from a replaced node */
        struct meta_deletion_defaults defaults;
        uint32_t edited; /* bits of the keys that an edit has put below the cluster's value */
    } files[];           /* the config files of the registered nodes, sorted by node id */
};

/* 0, or -KB_ECORRUPT and nothing has changed. */
int meta_deletion_apply(const struct meta_replay *replay);
void meta_deletion_forget_node(struct meta_image *image, int32_t id);
/* d may be NULL. */
struct meta_deletion *meta_deletion_copy(const struct meta_deletion *d);
/* Call it after the brokers' records. */
void meta_deletion_emit(const struct meta_image *image, meta_emit_fn *emit, void *arg);

#endif
