#include "proto/base/log.h"

#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/loggers.h"

#define LINE_BYTES_MAX 2048
#define BURST_LINES 100

static const char *const level_names[] = {"debug", "info", "warn", "error"};

/* A component that is missing here follows the root. */
static const char *const loggers[] = {
    "root",     "api",     "audit",       "backup",    "cleaner",   "client",    "controller",
    "dir",      "fetcher", "groups",      "http",      "identity",  "lifecycle", "link",
    "log",      "mirror",  "node",        "partition", "produce",   "quorum",    "raft",
    "registry", "repair",  "replica",     "replicate", "retention", "scrub",     "server",
    "share",    "tier",    "transactions"};
enum { LOGGERS = sizeof(loggers) / sizeof(loggers[0]) };

enum { INHERITED, FIRST_LEVEL };
static const struct {
    const char *name;
    enum kb_log_level level;
} thresholds[] = {
    [FIRST_LEVEL] = {"DEBUG", KB_LOG_DEBUG},
    {"INFO", KB_LOG_INFO},
    {"WARN", KB_LOG_WARN},
    {"ERROR", KB_LOG_ERROR},
    {"TRACE", KB_LOG_DEBUG},
    {"FATAL", KB_LOG_ERROR},
};

static void sink_stderr(void *arg, enum kb_log_level level, const char *component, const char *text)
{
    (void)arg;
    (void)fprintf(stderr, "%s %s %s\n", level_names[level], component, text);
}

static struct {
    kb_log_sink_fn *fn;
    void *arg;
    _Atomic bool protects_audit;
    _Atomic int level_min;           /* of all loggers */
    _Atomic int thresholds[LOGGERS]; /* positions in the table above */
} sink = {.fn = sink_stderr, .level_min = KB_LOG_INFO, .thresholds = {FIRST_LEVEL + KB_LOG_INFO}};

static int threshold_of(size_t logger)
{
    int own = sink.thresholds[logger];
    if (own == INHERITED && sink.protects_audit && strcmp(loggers[logger], "audit") == 0)
        return FIRST_LEVEL + KB_LOG_INFO;
    return own != INHERITED ? own : sink.thresholds[KB_LOGGER_ROOT];
}

static void set_threshold(size_t logger, int threshold)
{
    enum kb_log_level lowest = KB_LOG_ERROR;
    sink.thresholds[logger] = threshold;
    for (size_t i = 0; i < LOGGERS; i++) {
        if (thresholds[threshold_of(i)].level < lowest)
            lowest = thresholds[threshold_of(i)].level;
    }
    sink.level_min = (int)lowest;
}

static int find_threshold(const char *name)
{
    for (size_t i = 1; name != NULL && i < sizeof(thresholds) / sizeof(thresholds[0]); i++) {
        if (strcmp(thresholds[i].name, name) == 0)
            return (int)i;
    }
    return INHERITED;
}

size_t kb_loggers_count(void)
{
    return LOGGERS;
}

const char *kb_logger_name(size_t logger)
{
    return loggers[logger];
}

int kb_logger_find(const char *name)
{
    for (int i = 0; i < LOGGERS; i++) {
        if (strcmp(loggers[i], name) == 0)
            return i;
    }
    return -1;
}

bool kb_logger_level_valid(const char *level)
{
    return find_threshold(level) != INHERITED;
}

const char *kb_logger_level(size_t logger)
{
    return thresholds[threshold_of(logger)].name;
}

void kb_logger_set_level(size_t logger, const char *level)
{
    set_threshold(logger, find_threshold(level));
}

void kb_log_set_sink(kb_log_sink_fn *fn, void *arg, enum kb_log_level level_min)
{
    sink.fn = fn != NULL ? fn : sink_stderr;
    sink.arg = arg;
    sink.protects_audit = false;
    kb_log_set_level(level_min);
}

void kb_log_set_level(enum kb_log_level level_min)
{
    set_threshold(KB_LOGGER_ROOT, FIRST_LEVEL + (int)level_min);
}

enum kb_log_level kb_log_get_level(void)
{
    return (enum kb_log_level)sink.level_min;
}

int kb_log_level_parse(const char *text, enum kb_log_level *ret)
{
    for (int i = KB_LOG_DEBUG; i <= KB_LOG_ERROR; i++) {
        if (strcmp(text, level_names[i]) == 0) {
            *ret = (enum kb_log_level)i;
            return 0;
        }
    }
    return -KB_EINVAL;
}

static bool is_enabled(enum kb_log_level level, const char *component)
{
    int logger = kb_logger_find(component);
    return level >= thresholds[threshold_of(logger >= 0 ? (size_t)logger : KB_LOGGER_ROOT)].level;
}

void kb_log_write(enum kb_log_level level, const char *component, const char *format, ...)
{
    char text[LINE_BYTES_MAX];
    va_list args;
    if (!is_enabled(level, component))
        return;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    sink.fn(sink.arg, level, component, text);
}

void kb_log_change(const char *format, ...)
{
    char text[LINE_BYTES_MAX];
    va_list args;
    if (!sink.protects_audit && !is_enabled(KB_LOG_INFO, "audit"))
        return;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    sink.fn(sink.arg, KB_LOG_INFO, "audit", text);
}

void kb_log_protect_audit(void)
{
    sink.protects_audit = true;
    set_threshold((size_t)kb_logger_find("audit"), INHERITED);
}

bool kb_log_burst_allow(struct kb_log_burst *b, uint64_t now_ms, uint64_t *ret_suppressed)
{
    if (now_ms / 1000 != b->second)
        *b = (struct kb_log_burst){.second = now_ms / 1000, .suppressed = b->suppressed};
    if (b->lines == BURST_LINES) {
        b->suppressed++;
        return false;
    }
    b->lines++;
    *ret_suppressed = b->suppressed;
    b->suppressed = 0;
    return true;
}

int kb_log_rate_allow(struct kb_log_rate *r, uint64_t now_ms, uint64_t interval_ms,
                      uint64_t *ret_suppressed)
{
    if (now_ms < r->next_ms) {
        r->suppressed++;
        return 0;
    }
    *ret_suppressed = r->suppressed;
    r->suppressed = 0;
    r->next_ms = now_ms + interval_ms;
    return 1;
}
