/* The states of a mirrored partition on its leader. */
#include <stdarg.h>
#include <stdio.h>

#include "broker/features/mirror/fetch_private.h"
#include "broker/node/partition/remote.h"
#include "proto/base/mutant.h"
#include "proto/base/quote.h"

const struct meta_partition *mirror_copy_metadata(const struct mirror_copy *c)
{
    return node_partition_metadata(c->partition);
}

static bool is_legal(enum copy_state from, enum copy_state to)
{
    enum {
        ALWAYS = 1U << COPY_STOPPED | 1U << COPY_SEALING | 1U << COPY_GONE,
        FAILS = ALWAYS | 1U << COPY_UNROUTED | 1U << COPY_HALTING,
        TAKES = FAILS | 1U << COPY_FETCHING | 1U << COPY_APPENDING | 1U << COPY_NEW_EPOCH,
    };
    static const unsigned next[COPY_STATES_] = {
        [COPY_STOPPED] = ALWAYS | 1U << COPY_UNROUTED,
        [COPY_UNROUTED] = FAILS | 1U << COPY_FETCHING,
        [COPY_FETCHING] = TAKES | 1U << COPY_COMPARING | 1U << COPY_READING_CONFIGS |
                          1U << COPY_FINDING_START | 1U << COPY_FINDING_END,
        [COPY_COMPARING] = TAKES | 1U << COPY_READING_CONFIGS,
        [COPY_READING_CONFIGS] = TAKES,
        [COPY_APPENDING] = TAKES | 1U << COPY_READING_CONFIGS,
        [COPY_NEW_EPOCH] = TAKES | 1U << COPY_READING_CONFIGS,
        [COPY_FINDING_START] = TAKES | 1U << COPY_FINDING_END,
        [COPY_FINDING_END] = FAILS,
        [COPY_HALTING] = ALWAYS | 1U << COPY_UNROUTED,
        [COPY_SEALING] = ALWAYS,
        [COPY_GONE] = 0,
    };
    return (next[from] & 1U << to) != 0;
}

void mirror_copy_set_state(struct mirror_copy *c, enum copy_state state)
{
    KB_ASSERT(is_legal(c->state, state));
    if (c->state == COPY_APPENDING)
        node_mirror_append_cancel(&c->append);
    if (c->state == COPY_COMPARING) {
        node_read_cancel(&c->proof.read);
        node_read_release(&c->proof.read);
    }
    c->held_frame = kb_block_unref(c->held_frame);
    mirror_lag_update(c);
    if (state < COPY_FETCHING || state > COPY_FINDING_END)
        c->proof.done = false;
    if (state == COPY_SEALING)
        c->final_end = node_partition_log_end(c->partition);
    if (state != COPY_UNROUTED) {
        c->asked = false;
        c->doubted_ms = 0;
    }
    c->state = state;
    if (c->member != NULL)
        mirror_session_update(c);
    if (state == COPY_UNROUTED)
        mirror_feed_wake(c->feed);
    else if (state == COPY_NEW_EPOCH || state == COPY_HALTING || state == COPY_SEALING)
        mirror_report(c);
    else if (state == COPY_GONE)
        mirror_report_forget(c);
}

void mirror_copy_hold(struct mirror_copy *c, enum copy_state state, struct kb_view records,
                      struct kb_block *frame)
{
    mirror_copy_set_state(c, state);
    c->held_frame = frame != NULL ? kb_block_ref(frame) : NULL;
    c->held_records = records;
}

int64_t mirror_copy_offset(const struct mirror_copy *c)
{
    int64_t end = node_partition_log_end(c->partition);
    return end > c->first_offset ? end : c->first_offset;
}

int32_t mirror_copy_last_epoch(const struct mirror_copy *c)
{
    const struct meta_partition *m = mirror_copy_metadata(c);
    int64_t last = node_partition_log_end(c->partition) - 1;
    int32_t epoch = -1;
    if (m == NULL || !node_mirror_holds_records(c->partition) ||
        !meta_mirror_source_epoch(m, node_partition_epoch_at(c->partition, last), last, &epoch) ||
        KB_MUTANT("mirror-no-epoch-check"))
        return -1;
    return epoch;
}

static void replace_text(char **to, const char *text)
{
    if (*to != NULL && strcmp(*to, text) == 0)
        return;
    (void)kb_free(*to);
    *to = kb_strdup(text);
}

static void set_error(struct mirror_copy *c, const char *text)
{
    struct mirror_feed *f = c->feed;
    replace_text(&c->error, text);
    replace_text(&f->error, text);
    f->errors++;
    f->error_ms = node_now(c->node);
}

void mirror_copy_retry(struct mirror_copy *c, const char *format, ...)
{
    enum { LOG_INTERVAL_MS = 10000 };
    char text[MIRROR_ERROR_BYTES];
    uint64_t suppressed = 0;
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    set_error(c, text);
    if (kb_log_rate_allow(&c->feed->error_rate, node_now(c->node), LOG_INTERVAL_MS, &suppressed))
        kb_log_warn("mirror", "event=mirror_retry mirror=%s tp=%s why=%s suppressed=%llu",
                    c->feed->name, node_partition_name(c->partition), KB_QUOTE(text),
                    (unsigned long long)suppressed);
    mirror_copy_set_state(c, COPY_UNROUTED);
}

void mirror_copy_retry_error(struct mirror_copy *c, int16_t error)
{
    if (error == KW_TOPIC_AUTHORIZATION_FAILED)
        mirror_copy_retry(c, "the source refuses access to the topic. Give the mirror's user Read "
                             "and Describe on it");
    else
        mirror_copy_retry(c, "the source responded with %s. If this lasts, check its partition",
                          kw_error_name(error));
}

void mirror_copy_retry_corrupt(struct mirror_copy *c, int64_t offset)
{
    mirror_copy_retry(c,
                      "the source's batch at offset %lld is corrupt. If this lasts, move the "
                      "partition's leadership there to another replica",
                      (long long)offset);
}

void mirror_copy_halt(struct mirror_copy *c, const char *reason, const char *format, ...)
{
    char text[META_MIRROR_MESSAGE_MAX];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    set_error(c, text);
    kb_log_error("mirror", "event=mirror_halted mirror=%s tp=%s reason=%s why=%s", c->feed->name,
                 node_partition_name(c->partition), reason, KB_QUOTE(text));
    c->report.halt_reason = reason;
    mirror_copy_set_state(c, COPY_HALTING);
}
