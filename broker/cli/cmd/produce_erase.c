#include "broker/cli/cmd/produce_erase.h"

#include <stdlib.h>
#include <uthash.h>

#include "broker/admin/util/progress.h"
#include "broker/admin/util/util.h"
#include "proto/base/assert.h"
#include "proto/base/scoped.h"

enum { QUIET_MS = 2000, POLL_MS = 250 };

struct key {
    UT_hash_handle hh;
    uint64_t line;
    int32_t *partitions; /* distinct */
    size_t count;
    bool has_value; /* a record that is no tombstone was found */
    size_t size;
    uint8_t bytes[];
};

struct cli_erasure {
    struct cli_erasure_options options;
    struct key *keys; /* in the order of the input */
    size_t bytes;
    enum { COLLECTING, SEARCHING, WRITING } phase;
    int32_t partitions_count;
    struct cli_consumer *consumer;
    uint64_t began_ms;
    uint64_t deadline_ms;
    uint64_t records; /* records read so far */
    size_t found;     /* keys with a value */
    struct cli_progress progress;
    char *obstacle; /* why some records were not read, or NULL */
    /* The next tombstone. */
    const struct key *next;
    size_t next_index;
};

struct cli_erasure *cli_erasure_new(const struct cli_erasure_options *options)
{
    struct cli_erasure *e = kb_new(struct cli_erasure);
    e->options = *options;
    return e;
}

struct cli_erasure *cli_erasure_free(struct cli_erasure *e)
{
    if (e == NULL)
        return NULL;
    struct key *k = e->keys;
    HASH_CLEAR(hh, e->keys);
    while (k != NULL) {
        struct key *next = k->hh.next;
        (void)kb_free(k->partitions);
        (void)kb_free(k);
        k = next;
    }
    cli_progress_end(&e->progress);
    (void)cli_consumer_free(e->consumer);
    (void)kb_free(e->obstacle);
    return kb_free(e);
}

static struct key *find(const struct cli_erasure *e, struct kw_bytes key)
{
    struct key *k = NULL;
    HASH_FIND(hh, e->keys, key.data, (size_t)key.size, k);
    return k;
}

bool cli_erasure_add(struct cli_erasure *e, struct kw_bytes key, uint64_t line)
{
    size_t bytes = sizeof(struct key) + (size_t)key.size;
    KB_ASSERT(e->phase == COLLECTING);
    KB_ASSERT(key.data != NULL);
    if (find(e, key) != NULL)
        return true;
    if (e->bytes + bytes > CLI_ERASURE_BYTES_MAX)
        return false;
    struct key *k = kb_alloc(bytes);
    k->line = line;
    k->size = (size_t)key.size;
    memcpy(k->bytes, key.data, k->size);
    HASH_ADD_KEYPTR(hh, e->keys, k->bytes, k->size, k);
    e->bytes += bytes;
    return true;
}

/* ---- the search ---- */

static void add_partition(struct key *k, int32_t partition)
{
    for (size_t i = k->count; i > 0; i--) {
        if (k->partitions[i - 1] == partition)
            return;
    }
    k->partitions = kb_realloc(k->partitions, (k->count + 1) * sizeof(k->partitions[0]));
    k->partitions[k->count++] = partition;
}

/* Any record counts. An open transaction may still commit its value, an aborted value is readable,
 * and an earlier tombstone may belong to a transaction that aborts. */
static bool on_record(void *arg, const struct cli_consumed *c)
{
    struct cli_erasure *e = arg;
    struct key *k = c->record->key.data != NULL ? find(e, c->record->key) : NULL;
    e->records++;
    if (e->options.args->limits_silence)
        e->deadline_ms = cli_now_ms() + e->options.search_ms;
    if (k == NULL)
        return true;
    add_partition(k, c->partition);
    e->found += !k->has_value && c->record->value.data != NULL;
    k->has_value |= c->record->value.data != NULL;
    return true;
}

static void on_error(void *arg, size_t topic, int32_t partition, int16_t error, const char *text)
{
    struct cli_erasure *e = arg;
    if (e->obstacle != NULL)
        return;
    e->obstacle = error == KW_TOPIC_AUTHORIZATION_FAILED
                      ? kb_strdup("you may not read it")
                      : kb_asprintf("partition %d cannot be read (%s)", partition,
                                    kw_error_name(error));
}

static void begin_search(struct cli_erasure *e)
{
    const struct cli_erasure_options *o = &e->options;
    e->partitions_count = cli_wire_topic_at(o->wire, o->topic)->partitions_count;
    e->began_ms = cli_now_ms();
    e->deadline_ms = e->began_ms + o->search_ms;
    e->phase = SEARCHING;
    if (e->keys == NULL || o->args->records.all_partitions)
        return;
    e->consumer = cli_consumer_new(&(struct cli_consumer_options){.loop = o->loop,
                                                                  .wire = o->wire,
                                                                  .on_record = on_record,
                                                                  .on_error = on_error,
                                                                  .arg = e,
                                                                  .stops_at_end = true});
    for (int32_t p = 0; p < e->partitions_count; p++)
        cli_consumer_add(e->consumer, o->topic, p, (struct cli_start){CLI_START_BEGINNING, 0});
}

static char *why_late(const struct cli_erasure *e)
{
    size_t topic = 0;
    int32_t partition = 0;
    char limit[32];
    if (cli_consumer_away_ms(e->consumer, &topic, &partition) > 0)
        return kb_asprintf("partition %d has no leader that can be reached", partition);
    return kb_asprintf("the search reached its limit of %s (--timeout) after %" PRIu64 " records",
                       cli_duration_text((int64_t)e->options.search_ms, limit), e->records);
}

static bool read_on(struct cli_erasure *e)
{
    uint64_t elapsed_ms = cli_now_ms() - e->began_ms;
    /* A sole partition is searched only to report a key that it does not hold. */
    bool is_sole = e->partitions_count == 1;
    if (cli_consumer_at_end(e->consumer) || (is_sole && e->found == HASH_COUNT(e->keys)))
        return false;
    if (cli_now_ms() >= e->deadline_ms) {
        if (e->obstacle == NULL)
            e->obstacle = why_late(e);
        return false;
    }
    cli_consumer_pump(e->consumer);
    cli_wire_poke_in(e->options.wire, POLL_MS);
    if (elapsed_ms >= QUIET_MS && !e->options.args->quiet) {
        KB_SCOPED_BUF text = {0};
        kb_buf_printf(&text, "searching for the keys: %" PRIu64 " records read", e->records);
        cli_progress_draw(&e->progress, &text);
    }
    return true;
}

/* Also with --quiet, because the records may stay readable. */
static void warn(const struct cli_erasure *e, size_t missing, const struct key *first_missing)
{
    const char *topic = cli_wire_topic_at(e->options.wire, e->options.topic)->name;
    const char *versions =
        e->options.args->records.key_schema != NULL
            ? ", with their schema id: use the version of the schema that the key was written with"
            : "";
    if (e->obstacle != NULL && e->partitions_count == 1)
        return;
    if (e->obstacle != NULL)
        cli_error("topic %s was not searched completely, because %s. The key may still have a "
                  "value in another partition. To write the tombstone to every partition, add "
                  "--all-partitions",
                  topic, e->obstacle);
    else if (missing > 0 && HASH_COUNT(e->keys) == 1)
        cli_error("warning: no partition of %s holds a value for this key, so the tombstone erases "
                  "nothing. Keys are compared byte for byte%s",
                  topic, versions);
    else if (missing > 0)
        cli_error("warning: no partition of %s holds a value for %zu of the %u keys, first that of "
                  "line %" PRIu64 ". Keys are compared byte for byte%s",
                  topic, missing, HASH_COUNT(e->keys), first_missing->line, versions);
}

static void end_search(struct cli_erasure *e)
{
    const struct key *first_missing = NULL;
    size_t missing = 0;
    for (struct key *k = e->keys; k != NULL; k = k->hh.next) {
        if (!k->has_value && missing++ == 0)
            first_missing = k;
        if (k->count == 0 || e->obstacle != NULL)
            add_partition(k, cli_key_partition(e->options.partitioner, k->bytes, k->size,
                                               e->partitions_count));
    }
    if (e->consumer != NULL) {
        cli_consumer_stop(e->consumer);
        cli_progress_end(&e->progress);
        warn(e, missing, first_missing);
    }
    e->next = e->keys;
    e->phase = WRITING;
}

bool cli_erasure_search(struct cli_erasure *e)
{
    if (e->phase == COLLECTING)
        begin_search(e);
    if (e->phase == SEARCHING && (e->consumer == NULL || !read_on(e)))
        end_search(e);
    return e->phase == WRITING;
}

bool cli_erasure_is_complete(const struct cli_erasure *e)
{
    return e->phase == WRITING && (e->obstacle == NULL || e->partitions_count == 1);
}

bool cli_erasure_next(struct cli_erasure *e, struct cli_tombstone *ret)
{
    const struct key *k = e->next;
    bool all = e->options.args->records.all_partitions;
    KB_ASSERT(e->phase == WRITING);
    if (k == NULL)
        return false;
    *ret = (struct cli_tombstone){.key = kw_bytes_of(k->bytes, k->size),
                                  .partition = all ? (int32_t)e->next_index
                                                   : k->partitions[e->next_index],
                                  .line = k->line};
    if (++e->next_index == (all ? (size_t)e->partitions_count : k->count)) {
        e->next = k->hh.next;
        e->next_index = 0;
    }
    return true;
}
