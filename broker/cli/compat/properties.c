/* Client, reader and formatter properties. One client file often serves many programs, so a tool
 * passes over the client properties that do not concern it. */
#include <strings.h>

#include "broker/cli/compat/private.h"
#include "broker/admin/util/files.h"
#include "proto/client/keys.h"

#define TUNING "tunes the Java client; no effect"

const struct compat_property compat_client_properties[] = {
    {"bootstrap.servers", "TEXT", "brokers to connect to"},
    {"security.protocol", "PLAINTEXT|SSL|SASL_PLAINTEXT|SASL_SSL",
     "with the ssl.* and sasl.* properties of Kafka's client"},
    {"client.id", "TEXT", "the client id sent with each request"},
    {"default.api.timeout.ms", "MS", "how long to wait for the cluster (default 60000)"},
    {"request.timeout.ms", "MS", "used if default.api.timeout.ms is not set"},
    {"acks", "all|-1|1|0", "producer: replicas that must acknowledge (default all)",
     &compat_producer},
    {"enable.idempotence", "true|false", "producer: write each record once (default with acks=all)",
     &compat_producer},
    {"compression.type", "none|gzip|snappy|lz4|zstd", "producer: compression (default none)",
     &compat_producer},
    {"linger.ms", "MS", "producer: how long a batch waits for more records (default 5)",
     &compat_producer},
    {"max.block.ms", "MS", "producer: how long to wait for topic metadata (default 60000)",
     &compat_producer},
    {"delivery.timeout.ms", "MS", "producer: how long to retry a record (default 30000)",
     &compat_producer},
    {"group.id", "TEXT", "consumer: the group to join", &compat_consumer},
    {"auto.offset.reset", "earliest|latest",
     "consumer: start without a committed offset (default latest)", &compat_consumer},
    {"allow.auto.create.topics", "true|false",
     "consumer: let the broker create the topic (default true)", &compat_consumer},
    {"enable.auto.commit", "true|false", "consumer: commit the group's offsets (default true)",
     &compat_consumer},
    {"group.protocol", "classic|consumer", "consumer: the group's protocol (default classic)",
     &compat_consumer},
    {"isolation.level", "read_uncommitted|read_committed",
     "consumer: read_committed skips aborted and open transactions", &compat_consumer},
    {"retries", "N", "producer: no effect; delivery.timeout.ms limits retries", &compat_producer},
    {"max.request.size", "N", "producer: no effect; the topic's max.message.bytes applies",
     &compat_producer},
    {"batch.size", "N", TUNING},
    {"buffer.memory", "N", TUNING},
    {"retry.backoff.ms", "N", TUNING},
    {"retry.backoff.max.ms", "N", TUNING},
    {"reconnect.backoff.ms", "N", TUNING},
    {"reconnect.backoff.max.ms", "N", TUNING},
    {"max.in.flight.requests.per.connection", "N", TUNING},
    {"metadata.max.age.ms", "N", TUNING},
    {"connections.max.idle.ms", "N", TUNING},
    {"send.buffer.bytes", "N", TUNING},
    {"receive.buffer.bytes", "N", TUNING},
    {"fetch.min.bytes", "N", TUNING},
    {"fetch.max.bytes", "N", TUNING},
    {"fetch.max.wait.ms", "N", TUNING},
    {"max.partition.fetch.bytes", "N", TUNING},
    {"max.poll.records", "N", TUNING},
    {"max.poll.interval.ms", "N", TUNING},
    {"session.timeout.ms", "N", TUNING},
    {"heartbeat.interval.ms", "N", TUNING},
    {"auto.commit.interval.ms", "N", TUNING},
    {"client.dns.lookup", "TEXT", TUNING},
    {"client.rack", "TEXT", TUNING},
    {NULL},
};

/* Kafka's tool would act on these, and ours cannot. */
static const struct {
    const char *key;
    const struct compat_tool *tool;
    bool fatal; /* without it, other records would be written, or written elsewhere */
} unsupported[] = {
    {"transactional.id", &compat_producer, true},
    {"partitioner.class", &compat_producer, true},
    {"partitioner.ignore.keys", &compat_producer, false},
    {"interceptor.classes", &compat_producer, false},
    {"interceptor.classes", &compat_consumer, false},
    {"group.instance.id", &compat_consumer, false},
    {"group.remote.assignor", &compat_consumer, false},
    {"partition.assignment.strategy", &compat_consumer, false},
};

/* For a client property that is not in the table. */
static int pass_over(const struct compat_tool *tool, const char *where,
                     const struct cli_nearest *near)
{
    bool warn = strncmp(where, "--", 2) == 0 || near->best != NULL;
    for (size_t i = 0; i < sizeof(unsupported) / sizeof(unsupported[0]); i++) {
        if (unsupported[i].tool != tool || strcmp(unsupported[i].key, near->word) != 0)
            continue;
        warn = true;
        if (unsupported[i].fatal) {
            cli_error("%s: property \"%s\" is not supported. Remove it", where, near->word);
            return CLI_USAGE;
        }
    }
    if (warn)
        cli_error("warning: %s: property \"%s\" has no effect.%s", where, near->word,
                  cli_nearest_text(near));
    return CLI_OK;
}

/* The value to store, or NULL if it is invalid. */
static json_t *checked_value(const struct compat_property *p, const char *value)
{
    int64_t number = 0;
    if (strcmp(p->values, "TEXT") == 0)
        return json_string_nocheck(value);
    if (strcmp(p->values, "MS") == 0)
        return cli_parse_number(value, 0, INT32_MAX, &number) ? json_integer(number) : NULL;
    if (strcmp(p->values, "N") == 0)
        return cli_parse_number(value, -1, INT64_MAX, &number) ? json_integer(number) : NULL;
    for (const char *at = p->values; *at != '\0';) {
        size_t size = strcspn(at, "|");
        if (size == strlen(value) && strncasecmp(at, value, size) == 0)
            return json_stringn(at, size);
        at += size + (at[size] == '|');
    }
    return NULL;
}

/* The value of an unknown key is never printed: it may be a password. */
static int set(struct compat_line *line, const struct compat_property *p, const char *where,
               const char *key, const char *value)
{
    struct cli_nearest near = {.word = key};
    bool client = p == compat_client_properties;
    if (client && kcl_key_without_prefix(key) != NULL)
        (void)json_object_set_new_nocheck(line->properties, key, json_string_nocheck(value));
    if (client && cli_security_owns(key))
        return CLI_OK; /* checked together, later */
    for (; p->key != NULL && strcmp(p->key, key) != 0; p++)
        cli_nearest_offer(&near, p->key);
    if (client && p->key == NULL)
        return pass_over(line->tool, where, &near);
    if (p->tool != NULL && p->tool != line->tool)
        return CLI_OK;
    if (p->key == NULL) {
        cli_error("%s: property \"%s\" is not supported.%s Remove it, or see: %s --help", where,
                  key, cli_nearest_text(&near), line->tool->name);
        return CLI_USAGE;
    }
    if (strlen(value) > CLI_NAME_BYTES_MAX) {
        cli_error("%s: %s is longer than %d bytes", where, key, CLI_NAME_BYTES_MAX);
        return CLI_USAGE;
    }
    json_t *checked = checked_value(p, value);
    if (checked == NULL) {
        cli_error("%s: %s=%s is not supported. Use %s=%s", where, key, value, key, p->values);
        return CLI_USAGE;
    }
    (void)json_object_set_new(line->properties, key, checked);
    return CLI_OK;
}

static int on_file_property(void *arg, const char *key, const char *value, unsigned number)
{
    struct compat_line *line = arg;
    char *where = kb_asprintf("%s:%u", compat_value(line, "command-config"), number);
    struct kw_str trimmed = compat_trim(kw_str_of(value)); /* as Java's clients do */
    char *text = kb_strndup(trimmed.data, (size_t)trimmed.size);
    int r = set(line, compat_client_properties, where, key, cli_security_owns(key) ? value : text);
    (void)kb_free(text);
    (void)kb_free(where);
    return r;
}

int compat_properties_load(struct compat_line *line)
{
    const char *path = compat_value(line, "command-config");
    return path == NULL || cli_read_properties(path, on_file_property, line) ? CLI_OK : CLI_USAGE;
}

/* Each KEY=VALUE that was given with this flag. */
static int set_pairs(struct compat_line *line, const char *flag,
                     const struct compat_property *table)
{
    char *where = kb_asprintf("--%s", flag);
    int r = CLI_OK;
    for (size_t i = 0; i < line->count && r == CLI_OK; i++) {
        const char *pair = line->given[i].value;
        size_t size = strcspn(pair, "=");
        if (strcmp(line->given[i].flag->names[0], flag) != 0)
            continue;
        char *key = kb_strndup(pair, size);
        r = set(line, table, where, key, pair + size + (pair[size] == '='));
        (void)kb_free(key);
    }
    (void)kb_free(where);
    return r;
}

int compat_properties_from_flags(struct compat_line *line)
{
    int r = set_pairs(line, "command-property", compat_client_properties);
    if (r == CLI_OK && line->tool->format != NULL)
        r = set_pairs(line, line->tool->format_flag, line->tool->format);
    for (size_t i = 0; i < line->count && r == CLI_OK; i++) {
        const struct compat_given *g = &line->given[i];
        if (g->flag->property == NULL)
            continue;
        char *where = kb_asprintf("--%s", g->flag->names[0]);
        r = set(line, compat_client_properties, where, g->flag->property, g->value);
        (void)kb_free(where);
    }
    return r;
}

const char *compat_text(const struct compat_line *line, const char *key, const char *fallback)
{
    const char *text = json_string_value(json_object_get(line->properties, key));
    return text != NULL ? text : fallback;
}

bool compat_bool(const struct compat_line *line, const char *key, bool fallback)
{
    return strcmp(compat_text(line, key, fallback ? "true" : "false"), "true") == 0;
}

int64_t compat_millis(const struct compat_line *line, const char *key, int64_t fallback)
{
    const json_t *value = json_object_get(line->properties, key);
    return value != NULL ? json_integer_value(value) : fallback;
}
