#ifndef KB_LOGGERS_H
#define KB_LOGGERS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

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

/* A change, as an INFO line of the component "audit". */
void kb_log_change(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* For a server, before other threads log: no level hides a change, and "audit" is at INFO instead
 * of following the root. kb_log_set_sink ends this. */
void kb_log_protect_audit(void);

/* Allows 100 lines a second about events that anybody can cause. Zero-initialise to start. */
struct kb_log_burst {
    uint64_t second;
    uint32_t lines; /* allowed in that second */
    uint64_t suppressed;
};
/* If a line may be written now, *ret_suppressed is how many were refused since the last one. */
bool kb_log_burst_allow(struct kb_log_burst *b, uint64_t now_ms, uint64_t *ret_suppressed);

#endif
