#ifndef META_REGISTER_DIRECTORIES_PRIVATE_H
#define META_REGISTER_DIRECTORIES_PRIVATE_H

/* The directories of a broker that registers, compared with those on record (rules 8.4, 9.13). */

#include "coordinator/metadata/disks/directory_private.h"

/* One directory of the new registration. */
struct meta_arrival {
    const struct meta_directory_report *report; /* NULL: it is offline */
    bool is_new;                                /* not on record */
    bool rolled_back;                           /* rule 8.4 */
    bool unclean; /* weak logs may have lost what was acknowledged (4.4) */
    bool emptied; /* the directory is no longer listed, and no replica is known to stay in it */
};
/* The directories of a registering broker. The struct borrows from the request and the image. */
struct meta_arrivals {
    const struct meta_register_request *req;
    struct meta_directory_report only;  /* made up for a request without a list */
    struct meta_directory *directories; /* for the new record */
    struct meta_arrival *arrivals;      /* parallel to directories */
    size_t count;
};

/* Why the request's directories are invalid or need a higher level, as a static sentence; or NULL.
 */
const char *meta_arrivals_check(const struct meta_register_request *req, int16_t *ret_error);
/* After that check. *a must not move. */
void meta_arrivals_init(struct meta_arrivals *a, const struct meta_image *image,
                        const struct meta_register_request *req);
/* Note the directory of each replica. Then drop the unlisted ones that have none. */
void meta_arrivals_note_replica(struct meta_arrivals *a, const struct kb_uuid *directory);
void meta_arrivals_drop_emptied(struct meta_arrivals *a);
void meta_arrivals_release(struct meta_arrivals *a);
/* NULL if the directory is gone: it was replaced, or the whole node is new. */
const struct meta_arrival *meta_arrival_find(const struct meta_arrivals *a,
                                             const struct kb_uuid *id);
/* The online directory in which the broker has found this log, or NULL. */
const struct meta_arrival *meta_arrival_of_log(const struct meta_arrivals *a,
                                               const struct meta_log_report *log);
/* The new directory at the path of `old`, or NULL. old may be NULL. */
const struct meta_arrival *meta_arrival_replacing(const struct meta_arrivals *a,
                                                  const struct meta_directory *old);

#endif
