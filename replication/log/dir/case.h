#ifndef LOG_DIR_CASE_H
#define LOG_DIR_CASE_H

/* On a volume that ignores letter case, the logs of "orders" and "Orders" would have one path. */

#include <stdint.h>

struct log_dir;

/* The other topic whose log has this log's path, or NULL. The name is valid until that log's handle
 * is removed. Always NULL on a volume that tells the cases apart. */
const char *log_dir_case_rival(const struct log_dir *dir, const char *topic, int32_t partition);

#endif
