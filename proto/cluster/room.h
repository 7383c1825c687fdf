#ifndef KC_ROOM_H
#define KC_ROOM_H

/* Estimates which log directories of a broker get its new replicas (rule 9.11), and whether they
 * have room. Every command that copies records takes its estimate from here. The functions are
 * pure. */

#include <stddef.h>

#include "proto/cluster/space.h"

/* The replicas in one directory. */
struct kc_directory_load {
    size_t replicas, leaders;
    size_t own_replicas, own_leaders; /* the counts for the topic that is being placed */
};
/* Whether directory a rather than b should get a new replica, if both have room for it. */
bool kc_directory_is_lighter(const struct kc_directory_load *a, const struct kc_directory_load *b,
                             bool preferred_leader);
void kc_directory_count(struct kc_directory_load *load, bool preferred_leader);

struct kc_room_directory {
    bool open; /* online, and not cordoned */
    /* Directories with the same id share their free space; 0: a volume of its own. */
    uint64_t volume_id;
    uint64_t total_bytes, free_bytes, margin_bytes; /* total_bytes 0: unknown, so without a limit */
    /* Bytes that copies have yet to write to the directory. */
    uint64_t incoming_bytes;
    struct kc_directory_load load;
};
/* The directories of one broker. The caller owns them. */
struct kc_room {
    struct kc_room_directory *directories;
    size_t count;
};

/* Adds a replica to the directory that the controller would choose. Returns that directory's
 * position, or `count` if no directory is open. */
size_t kc_room_place(struct kc_room room, uint64_t size_bytes, bool preferred_leader);
/* The free bytes of the directory's volume after all incoming bytes. Negative if those do not
 * fit. */
int64_t kc_room_free(struct kc_room room, size_t directory);
/* How many of those free bytes this class of writes may still take. Negative if the volume would be
 * below the class's floor, and INT64_MAX if its size is unknown. */
int64_t kc_room_left(struct kc_room room, size_t directory, enum kc_space_class class);
/* How many bytes of small replicas the broker can receive until one of its directories reaches the
 * class's floor. */
int64_t kc_room_spread(struct kc_room room, enum kc_space_class class);

/* The kinds of copy that leave a disk's last space to new records (rule 9.17). A broker has a
 * notice with the kind's key while such a copy uses an almost full directory. */
enum kc_copy_kind {
    KC_COPY_REPLICA,
    KC_COPY_DIRECTORY,
    KC_COPY_RESTORE,
    KC_COPY_MIRROR,
    KC_COPY_KINDS_
};
struct kc_copy_words {
    const char *key;
    const char *name;
    const char *remedy; /* a sentence on how to end the copy without losing records */
};
struct kc_copy_words kc_copy_words(enum kc_copy_kind kind);

#endif
