#include "coordinator/metadata/disks/directory.h"

#include <string.h>

#include "coordinator/metadata/config/dynamic_config.h"
#include "proto/base/mutant.h"

const struct meta_directory *meta_broker_directory(const struct meta_broker *b,
                                                   const struct kb_uuid *id)
{
    for (size_t i = 0; b != NULL && id != NULL && i < b->directories_count; i++) {
        if (kb_uuid_equal(&b->directories[i].id, id))
            return &b->directories[i];
    }
    return NULL;
}

const struct kb_uuid *meta_replica_directory(const struct meta_partition *p, int32_t broker_id)
{
    int i = p != NULL ? meta_partition_replica(p, broker_id) : -1;
    return i >= 0 ? &p->directories[i] : NULL;
}

struct meta_replica_disk meta_replica_disk(const struct meta_image *image,
                                           const struct meta_partition *p, int32_t broker_id)
{
    const struct meta_broker *b = meta_image_broker(image, broker_id);
    const struct meta_directory *d = meta_broker_directory(b, meta_replica_directory(p, broker_id));
    struct meta_replica_disk disk = {.stalled = b != NULL && b->stalled,
                                     .slow = b != NULL && b->slow};
    if (b == NULL || d == NULL)
        return disk;
    disk.offline = d->failed && !KB_MUTANT("failed-directory-keeps-leading");
    disk.stalled |= d->stalled;
    disk.slow |= d->slow;
    if (KB_MUTANT("failed-directory-stops-broker"))
        disk.offline |= b->directories[b->directories_count - 1].failed;
    return disk;
}

bool meta_replica_live(const struct meta_image *image, const struct meta_partition *p,
                       int32_t broker_id)
{
    return meta_image_broker_live(image, broker_id) &&
           !meta_replica_disk(image, p, broker_id).offline;
}

bool meta_path_equal(const char *a, size_t a_size, const char *b)
{
    const char *end = a + a_size;
    for (;;) {
        bool a_slash = a < end && *a == '/';
        bool b_slash = *b == '/';
        while (a < end && *a == '/')
            a++;
        b += strspn(b, "/");
        if (a == end || *b == '\0')
            return a == end && *b == '\0';
        if (a_slash != b_slash || *a++ != *b++)
            return false;
    }
}

/* A broker that registered below kvorum.version 8 has no path on record, and only one directory.
 * Such a broker also accepts its relative path. */
bool meta_directory_cordoned(const struct meta_image *image, int32_t broker_id,
                             const struct meta_directory *d)
{
    const char *list = meta_broker_config(image, broker_id, META_CORDONED_LOG_DIRS);
    if (list == NULL || list[0] == '\0')
        return false;
    const struct meta_broker *b = meta_image_broker(image, broker_id);
    if (d->path == NULL || strcmp(list, "*") == 0 ||
        (list[0] != '/' && b != NULL && b->directories_count == 1))
        return true;
    for (;;) {
        size_t size = strcspn(list, ",");
        if (meta_path_equal(list, size, d->path))
            return true;
        if (list[size] == '\0')
            return false;
        list += size + 1;
    }
}

bool meta_broker_cordoned(const struct meta_image *image, int32_t broker_id)
{
    const struct meta_broker *b = meta_image_broker(image, broker_id);
    const char *list = meta_broker_config(image, broker_id, META_CORDONED_LOG_DIRS);
    if (list == NULL || list[0] == '\0')
        return false;
    for (size_t i = 0; b != NULL && i < b->directories_count; i++) {
        const struct meta_directory *d = &b->directories[i];
        if (!d->failed && !meta_directory_cordoned(image, broker_id, d))
            return false;
    }
    return true;
}
