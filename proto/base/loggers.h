#ifndef KB_LOGGERS_H
#define KB_LOGGERS_H

#include <stdbool.h>
#include <stddef.h>

/* Log levels by component, as Kafka's BROKER_LOGGER configs (KIP-412). A component without a level
 * of its own follows the root logger. One thread at a time may set levels; any may log. */

enum { KB_LOGGER_ROOT = 0 };

size_t kb_loggers_count(void);
const char *kb_logger_name(size_t logger);
/* The logger's index, or -1. */
int kb_logger_find(const char *name);
/* TRACE, DEBUG, INFO, WARN, ERROR or FATAL. TRACE logs what DEBUG logs, and FATAL what ERROR logs.
 */
bool kb_logger_level_valid(const char *level);
const char *kb_logger_level(size_t logger);
/* level is valid, or NULL to make a component follow the root again. */
void kb_logger_set_level(size_t logger, const char *level);

#endif
