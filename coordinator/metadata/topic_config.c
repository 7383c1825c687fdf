/* The table of topic configs and the checks of single values. */
#include "coordinator/metadata/topic_config.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "coordinator/metadata/config/config_keys.h"
#include "proto/base/assert.h"
#include "proto/base/err.h"

static const char CLEANUP[] = "compact|delete";
static const char COMPRESSION[] = "uncompressed|zstd|lz4|snappy|gzip|producer";
static const char TIMESTAMP[] = "CreateTime|LogAppendTime";

#define LONG_KEY(name_, default_, low_, broker_, doc_)                                             \
    {                                                                                              \
        .info = {.name = (name_),                                                                  \
                 .type = META_TYPE_LONG,                                                           \
                 .default_value = (default_),                                                      \
                 .broker_name = (broker_),                                                         \
                 .doc = (doc_)},                                                                   \
        .min = (low_), .max = INT64_MAX                                                            \
    }
#define INT_KEY(name_, default_, low_, high_, broker_, doc_)                                       \
    {                                                                                              \
        .info = {.name = (name_),                                                                  \
                 .type = META_TYPE_INT,                                                            \
                 .default_value = (default_),                                                      \
                 .broker_name = (broker_),                                                         \
                 .doc = (doc_)},                                                                   \
        .min = (low_), .max = (high_)                                                              \
    }
#define BOOL_KEY(name_, broker_, doc_)                                                             \
    {                                                                                              \
        .info = {                                                                                  \
            .name = (name_),                                                                       \
            .type = META_TYPE_BOOLEAN,                                                             \
            .default_value = "false",                                                              \
            .broker_name = (broker_),                                                              \
            .doc = (doc_)                                                                          \
        }                                                                                          \
    }
#define WORD_KEY(name_, type_, default_, words_, broker_, doc_)                                    \
    {                                                                                              \
        .info = {.name = (name_),                                                                  \
                 .type = (type_),                                                                  \
                 .default_value = (default_),                                                      \
                 .broker_name = (broker_),                                                         \
                 .doc = (doc_)},                                                                   \
        .choices = (words_)                                                                        \
    }
#define FOREVER "9223372036854775807"

static const struct meta_key KEYS[META_TOPIC_KEY_COUNT_] = {
    [META_CLEANUP_POLICY] = WORD_KEY(
        "cleanup.policy", META_TYPE_LIST, "delete", CLEANUP, "log.cleanup.policy",
        "What happens to old records: delete them by age and size, compact to the last value per "
        "key, or both. Empty keeps everything."),
    [META_COMPRESSION_GZIP_LEVEL] =
        INT_KEY("compression.gzip.level", "-1", -1, 9, "compression.gzip.level",
                "Level when the broker compresses with gzip: 1 to 9, or -1 for its default."),
    [META_COMPRESSION_LZ4_LEVEL] = INT_KEY("compression.lz4.level", "9", 1, 17,
                                           "compression.lz4.level",
                                           "Level when the broker compresses with lz4."),
    [META_COMPRESSION_TYPE] =
        WORD_KEY("compression.type", META_TYPE_STRING, "producer", COMPRESSION, "compression.type",
                 "Codec of the records on disk. The value producer keeps the producer's codec."),
    [META_COMPRESSION_ZSTD_LEVEL] = INT_KEY("compression.zstd.level", "3", -131072, 22,
                                            "compression.zstd.level",
                                            "Level when the broker compresses with zstd."),
    [META_DELETE_RETENTION_MS] = LONG_KEY(
        "delete.retention.ms", "86400000", 0, "log.cleaner.delete.retention.ms",
        "How long delete markers (null values) stay in a compacted topic, in milliseconds."),
    [META_DEAD_LETTER_QUEUE_ENABLE] = BOOL_KEY("errors.deadletterqueue.group.enable", NULL,
                                               "Lets share groups use the topic as a dead-letter "
                                               "queue."),
    [META_FILE_DELETE_DELAY_MS] =
        LONG_KEY("file.delete.delay.ms", "60000", 0, "log.segment.delete.delay.ms",
                 "Wait before the file of a removed segment is deleted, in milliseconds."),
    [META_FLUSH_MESSAGES] =
        {.info = {.name = "flush.messages",
                  .type = META_TYPE_LONG,
                  .default_value = "1",
                  .broker_name = "log.flush.interval.messages",
                  .doc = "Records after which a partition is synced. 1: a record is on the disk "
                         "before it is acknowledged. " FOREVER
                         ": acknowledged from the page cache, as in Kafka.",
                  .governed = true},
         .min = 1,
         .max = INT64_MAX},
    [META_FLUSH_MS] = LONG_KEY("flush.ms", FOREVER, 0, "log.flush.interval.ms",
                               "Time after which a partition is synced, in milliseconds."),
    [META_FOLLOWER_THROTTLED] =
        WORD_KEY("follower.replication.throttled.replicas", META_TYPE_LIST, "", NULL, NULL,
                 "Replicas throttled at the follower: partition:broker pairs, or *."),
    [META_INDEX_INTERVAL_BYTES] = INT_KEY("index.interval.bytes", "4096", 0, INT32_MAX,
                                          "log.index.interval.bytes",
                                          "Bytes of log per entry of the offset index."),
    [META_LEADER_THROTTLED] =
        WORD_KEY("leader.replication.throttled.replicas", META_TYPE_LIST, "", NULL, NULL,
                 "Replicas throttled at the leader: partition:broker pairs, or *."),
    [META_LOCAL_RETENTION_BYTES] = LONG_KEY("local.retention.bytes", "-2", -2,
                                            "log.local.retention.bytes",
                                            "Bytes of a tiered partition that stay on each disk "
                                            "after their upload; -2 means retention.bytes."),
    [META_LOCAL_RETENTION_MS] = LONG_KEY(
        "local.retention.ms", "-2", -2, "log.local.retention.ms",
        "Age at which uploaded segments of a tiered topic leave the disks; -2 means retention.ms."),
    [META_MAX_COMPACTION_LAG_MS] =
        LONG_KEY("max.compaction.lag.ms", FOREVER, 1, "log.cleaner.max.compaction.lag.ms",
                 "Age in milliseconds at which a record in a closed segment forces a compaction."),
    [META_MAX_DECOMPRESSED_MESSAGE_BYTES] =
        INT_KEY("max.decompressed.message.bytes", "2147483639", 1, 2147483639,
                "max.decompressed.message.bytes",
                "Largest record accepted in a compressed batch, after decompression."),
    [META_MAX_MESSAGE_BYTES] = INT_KEY("max.message.bytes", "1048588", 0, INT32_MAX,
                                       "message.max.bytes",
                                       "Largest record batch accepted, after compression."),
    [META_TIMESTAMP_AFTER_MAX_MS] = LONG_KEY(
        "message.timestamp.after.max.ms", "3600000", 0, "log.message.timestamp.after.max.ms",
        "How far a CreateTime timestamp may be ahead of the broker's clock."),
    [META_TIMESTAMP_BEFORE_MAX_MS] = LONG_KEY(
        "message.timestamp.before.max.ms", FOREVER, 0, "log.message.timestamp.before.max.ms",
        "How far a CreateTime timestamp may be behind the broker's clock."),
    [META_TIMESTAMP_TYPE] =
        WORD_KEY("message.timestamp.type", META_TYPE_STRING, "CreateTime", TIMESTAMP,
                 "log.message.timestamp.type",
                 "Whether a record keeps the producer's timestamp or gets the time of the append."),
    [META_MIN_CLEANABLE_DIRTY_RATIO] =
        {.info = {.name = "min.cleanable.dirty.ratio",
                  .type = META_TYPE_DOUBLE,
                  .default_value = "0.5",
                  .broker_name = "log.cleaner.min.cleanable.ratio",
                  .doc = "Share of uncompacted bytes that makes a log a candidate for compaction."},
         .min = 0,
         .max = 1},
    [META_MIN_COMPACTION_LAG_MS] =
        LONG_KEY("min.compaction.lag.ms", "0", 0, "log.cleaner.min.compaction.lag.ms",
                 "Shortest time a record stays uncompacted, in milliseconds."),
    [META_MIN_INSYNC_REPLICAS] =
        {.info = {.name = "min.insync.replicas",
                  .type = META_TYPE_INT,
                  .default_value = "2",
                  .broker_name = "min.insync.replicas",
                  .doc = "In-sync replicas needed to acknowledge with acks=all. Not set: 2 for "
                         "topics of three or more replicas, else 1.",
                  .governed = true},
         .min = 1,
         .max = INT32_MAX},
    [META_PREALLOCATE] = BOOL_KEY("preallocate", "log.preallocate",
                                  "Reserve the space of a whole segment file when it is created."),
    [META_REMOTE_COPY_LAG_BYTES] =
        LONG_KEY("remote.copy.lag.bytes", "-1", -1, "log.remote.copy.lag.bytes",
                 "A closed segment is uploaded once so many newer bytes exist, or by "
                 "remote.copy.lag.ms; -1 means local.retention.bytes."),
    [META_REMOTE_COPY_LAG_MS] = LONG_KEY("remote.copy.lag.ms", "0", -1, "log.remote.copy.lag.ms",
                                         "A closed segment is uploaded at this age, or by "
                                         "remote.copy.lag.bytes; -1 means local.retention.ms."),
    [META_REMOTE_LOG_COPY_DISABLE] = BOOL_KEY(
        "remote.log.copy.disable", NULL,
        "Stop uploading, and suspend local retention. The bucket's records stay readable."),
    [META_REMOTE_LOG_DELETE_ON_DISABLE] = BOOL_KEY(
        "remote.log.delete.on.disable", NULL,
        "Allows remote.storage.enable=false, which deletes the topic's records in the bucket."),
    [META_REMOTE_STORAGE_ENABLE] =
        BOOL_KEY("remote.storage.enable", NULL,
                 "Keep the topic's older records in the bucket (tiered storage)."),
    [META_RETENTION_BYTES] =
        LONG_KEY("retention.bytes", "-1", INT64_MIN, "log.retention.bytes",
                 "Bytes kept per partition before old segments are deleted; -1 is no limit."),
    [META_RETENTION_MS] =
        LONG_KEY("retention.ms", "604800000", -1, "log.retention.ms",
                 "Age at which segments are deleted, in milliseconds; -1 is no limit."),
    [META_SEGMENT_BYTES] = INT_KEY("segment.bytes", "1073741824", 1048576, INT32_MAX,
                                   "log.segment.bytes", "Size of a segment file."),
    [META_SEGMENT_INDEX_BYTES] = INT_KEY("segment.index.bytes", "10485760", 4, INT32_MAX,
                                         "log.index.size.max.bytes",
                                         "Largest size of a segment's index files."),
    [META_SEGMENT_JITTER_MS] =
        LONG_KEY("segment.jitter.ms", "0", 0, "log.roll.jitter.ms",
                 "Random part taken off segment.ms, so that segments do not roll together."),
    [META_SEGMENT_MS] = LONG_KEY("segment.ms", "604800000", 1, "log.roll.ms",
                                 "Age at which a segment is closed, in milliseconds."),
    [META_UNCLEAN_LEADER_ELECTION] =
        BOOL_KEY("unclean.leader.election.enable", "unclean.leader.election.enable",
                 "When no eligible replica is left, elect one that may lack acknowledged records."),
    [META_DELIVERY_DELAY_MS] =
        {.info = {.name = "kvorum.delivery.delay.ms",
                  .type = META_TYPE_LONG,
                  .default_value = "0",
                  .doc = "Consumers get a record only this long after its append, up to 365 days. "
                         "Implies LogAppendTime, and is added to the retention time."},
         .max = INT64_C(365) * 24 * 3600 * 1000},
};

const struct meta_topic_key_info *meta_topic_key_info(enum meta_topic_key key)
{
    KB_ASSERT((unsigned)key < META_TOPIC_KEY_COUNT_);
    return &KEYS[key].info;
}

const struct meta_key *meta_topic_key_def(enum meta_topic_key key)
{
    return &KEYS[key];
}

bool meta_topic_key_is_listed(const struct meta_configs *configs, enum meta_topic_key key)
{
    return key != META_DELIVERY_DELAY_MS || meta_configs_get(configs, KEYS[key].info.name) != NULL;
}

int meta_topic_key_find(const char *name)
{
    for (int i = 0; i < META_TOPIC_KEY_COUNT_; i++) {
        if (strcmp(KEYS[i].info.name, name) == 0)
            return i;
    }
    return -1;
}

int meta_topic_key_find_broker(const char *name)
{
    for (int i = 0; i < META_TOPIC_KEY_COUNT_; i++) {
        if (KEYS[i].info.broker_name != NULL && strcmp(KEYS[i].info.broker_name, name) == 0)
            return i;
    }
    return -1;
}

/* ---- checks of one value ------------------------------------------------------------------------
 */

bool meta_parse_long(const char *text, int64_t *ret)
{
    char *end = NULL;
    errno = 0;
    long long v = strtoll(text, &end, 10);
    if (text[0] == '\0' || text[0] == ' ' || *end != '\0' || errno != 0)
        return false;
    *ret = v;
    return true;
}

static bool is_blank(char c)
{
    return (unsigned char)c <= ' ';
}

/* A part of a text without the white space at its ends. */
static size_t trim(const char **text, size_t size)
{
    while (size > 0 && is_blank((*text)[0])) {
        (*text)++;
        size--;
    }
    while (size > 0 && is_blank((*text)[size - 1]))
        size--;
    return size;
}

static void tidy_list(char *list)
{
    const char *at = list;
    size_t left = strlen(list);
    char *out = list;
    while (left > 0) {
        const char *word = at;
        const char *comma = memchr(at, ',', left);
        size_t taken = comma != NULL ? (size_t)(comma - at) : left;
        size_t size = trim(&word, taken);
        memmove(out, word, size);
        out += size;
        if (comma != NULL) {
            *out++ = ',';
            taken++;
        }
        at += taken;
        left -= taken;
    }
    *out = '\0';
}

const char *meta_key_tidy(const struct meta_key *k, const char *value, struct kb_arena *arena)
{
    const char *at = value;
    size_t size = trim(&at, strlen(value));
    char *text = kb_arena_strndup(arena, at, size);
    int64_t number;
    if (text == NULL)
        return NULL;
    switch (k->info.type) {
    case META_TYPE_INT:
    case META_TYPE_LONG:
        return meta_parse_long(text, &number) ? kb_arena_printf(arena, "%" PRId64, number) : text;
    case META_TYPE_BOOLEAN:
        if (strcasecmp(text, "true") == 0)
            memcpy(text, "true", size);
        else if (strcasecmp(text, "false") == 0)
            memcpy(text, "false", size);
        return text;
    case META_TYPE_LIST:
        tidy_list(text);
        return text;
    case META_TYPE_DOUBLE:
    case META_TYPE_PASSWORD:
    case META_TYPE_STRING:
        return text;
    }
    KB_UNREACHABLE();
}

static bool parse_double(const char *text, double *ret)
{
    char *end = NULL;
    double v = strtod(text, &end);
    if (text[0] == '\0' || text[0] == ' ' || *end != '\0' || v != v)
        return false;
    *ret = v;
    return true;
}

static int refuse(struct kb_arena *arena, const char **ret_why, char *sentence)
{
    *ret_why = sentence != NULL ? sentence : "the value is not allowed";
    return -KB_EINVAL;
}

/* In Kafka's words, which scripts match. expected is NULL if the arena is exhausted. */
static int refuse_value(const struct meta_key *k, const char *value, const char *expected,
                        struct kb_arena *arena, const char **ret_why)
{
    return refuse(arena, ret_why,
                  expected == NULL
                      ? NULL
                      : kb_arena_printf(arena, "Invalid value %.64s for configuration %s: %s",
                                        value, k->info.name, expected));
}

static int refuse_range(const struct meta_key *k, const char *value, bool too_small,
                        struct kb_arena *arena, const char **ret_why)
{
    return refuse_value(k, value,
                        kb_arena_printf(arena, "Value must be %s %" PRId64,
                                        too_small ? "at least" : "no more than",
                                        too_small ? k->min : k->max),
                        arena, ret_why);
}

static int check_number(const struct meta_key *k, const char *value, struct kb_arena *arena,
                        const char **ret_why)
{
    int64_t v;
    if (!meta_parse_long(value, &v))
        return refuse_value(k, value,
                            k->info.type == META_TYPE_INT ? "Not a number of type INT"
                                                          : "Not a number of type LONG",
                            arena, ret_why);
    if (v < k->min || v > k->max)
        return refuse_range(k, value, v < k->min, arena, ret_why);
    if (&KEYS[META_COMPRESSION_GZIP_LEVEL] == k && v == 0)
        return refuse_value(k, value, "Value must be between 1 and 9 or equal to -1", arena,
                            ret_why);
    return 0;
}

static const char *list_choices(const struct meta_key *k, struct kb_arena *arena)
{
    if (k->choices == NULL)
        return "Value must be * or a list of partition:broker pairs";
    const char *text = "String must be one of:";
    for (const char *at = k->choices; text != NULL && *at != '\0'; at += *at == '|') {
        int size = (int)strcspn(at, "|");
        text = kb_arena_printf(arena, "%s%s %.*s", text, at > k->choices ? "," : "", size, at);
        at += size;
    }
    return text;
}

bool meta_is_choice(const char *choices, const char *item, size_t size)
{
    for (const char *at = choices; at != NULL && *at != '\0';) {
        size_t n = strcspn(at, "|");
        if (n == size && strncmp(at, item, n) == 0)
            return true;
        at += n;
        at += *at == '|';
    }
    return false;
}

/* "*" or "partition:broker" pairs. */
static bool throttle_list_ok(const char *value)
{
    if (value[0] == '\0' || strcmp(value, "*") == 0)
        return true;
    bool colon = false;
    bool digit = false;
    for (const char *c = value; *c != '\0'; c++) {
        if (*c >= '0' && *c <= '9') {
            digit = true;
        } else if (*c == ':' && digit && !colon) {
            colon = true;
            digit = false;
        } else if (*c == ',' && digit && colon) {
            colon = false;
            digit = false;
        } else if (*c != ' ') {
            return false;
        }
    }
    return colon && digit;
}

static int check_words(const struct meta_key *k, const char *value, struct kb_arena *arena,
                       const char **ret_why)
{
    bool ok = true;
    if (k->check != NULL) {
        const char *expected = k->check(value);
        if (expected != NULL)
            return refuse_value(k, value, kb_arena_printf(arena, "Value must be %s", expected),
                                arena, ret_why);
    } else if (k->choices == NULL) {
        ok = throttle_list_ok(value);
    } else if (k->info.type == META_TYPE_STRING) {
        ok = meta_is_choice(k->choices, value, strlen(value));
    } else {
        const char *at = value;
        while (ok && *at != '\0') {
            at += strspn(at, " ");
            size_t size = strcspn(at, ",");
            size_t word = size;
            while (word > 0 && at[word - 1] == ' ')
                word--;
            ok = meta_is_choice(k->choices, at, word);
            at += size;
            if (*at == ',')
                ok = ok && *++at != '\0';
        }
    }
    return ok ? 0 : refuse_value(k, value, list_choices(k, arena), arena, ret_why);
}

int meta_key_check(const struct meta_key *k, const char *value, struct kb_arena *arena,
                   const char **ret_why)
{
    double number;
    if (strlen(value) > META_TEXT_MAX)
        return refuse(
            arena, ret_why,
            kb_arena_printf(arena, "%s is longer than %d characters", k->info.name, META_TEXT_MAX));
    switch (k->info.type) {
    case META_TYPE_INT:
    case META_TYPE_LONG:
        return check_number(k, value, arena, ret_why);
    case META_TYPE_DOUBLE:
        if (!parse_double(value, &number))
            return refuse_value(k, value, "Not a number of type DOUBLE", arena, ret_why);
        if (number < (double)k->min || number > (double)k->max)
            return refuse_range(k, value, number < (double)k->min, arena, ret_why);
        return 0;
    case META_TYPE_BOOLEAN:
        if (strcasecmp(value, "true") == 0 || strcasecmp(value, "false") == 0)
            return 0;
        return refuse_value(k, value, "Expected value to be either true or false", arena, ret_why);
    case META_TYPE_PASSWORD:
    case META_TYPE_STRING:
    case META_TYPE_LIST:
        return check_words(k, value, arena, ret_why);
    }
    KB_UNREACHABLE();
}

const char *meta_topic_value_tidy(enum meta_topic_key key, const char *value,
                                  struct kb_arena *arena)
{
    return meta_key_tidy(&KEYS[key], value, arena);
}

int meta_topic_value_check(enum meta_topic_key key, const char *value, struct kb_arena *arena,
                           const char **ret_why)
{
    return meta_key_check(&KEYS[key], value, arena, ret_why);
}
