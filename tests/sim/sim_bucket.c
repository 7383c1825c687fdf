/* The simulated bucket. A call is sent after one delay and answered after another. A put or a
 * delete travels as a change that belongs to the world, so it outlives its call. */
#include "tests/sim/sim_bucket.h"

#include <string.h>

#include "tests/sim/sim_private.h"

#define MILLION 1000000

struct change {
    LIST_ENTRY(change) link;
    struct sim_event event;
    struct sim_bucket *bucket;
    struct sim_host *sender;
    struct call *call; /* NULL once nobody waits */
    char *key;
    bool is_delete;
    struct kb_buf bytes;
};

struct call {
    struct kb_bucket_call base;
    LIST_ENTRY(call) link;
    struct sim_event event;
    struct sim_env *env;
    struct change *change;
    struct kb_bucket_result result;
    struct kb_bucket_entry *entries; /* owns the keys */
};

/* One process's view. */
struct sim_bucket_client {
    struct kb_bucket base;
    struct sim_env *env;
    LIST_HEAD(, call) calls;
};

struct sim_bucket {
    struct sim_world *world;
    struct kb_prng prng;
    struct sim_bucket_settings settings;
    struct sim_bucket_counts counts;
    struct sim_object *objects;
    size_t count, capacity;
    LIST_HEAD(, change) changes;
    sim_bucket_witness_fn *witness;
    void *witness_arg;
    uint64_t busy_until_us; /* until when earlier puts use the bucket's rate */
};

/* ---- objects ---- */

size_t sim_bucket_count(const struct sim_bucket *b)
{
    return b->count;
}

const struct sim_object *sim_bucket_at(const struct sim_bucket *b, size_t index)
{
    KB_ASSERT(index < b->count);
    return &b->objects[index];
}

size_t sim_bucket_lower_bound(const struct sim_bucket *b, const char *key)
{
    size_t low = 0, high = b->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (strcmp(b->objects[middle].key, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const struct sim_object *sim_bucket_find(const struct sim_bucket *b, const char *key)
{
    size_t i = sim_bucket_lower_bound(b, key);
    return i < b->count && strcmp(b->objects[i].key, key) == 0 ? &b->objects[i] : NULL;
}

static void object_release(const struct sim_object *o)
{
    free((void *)o->key);
    free((void *)o->bytes.data);
}

int sim_bucket_remove(struct sim_bucket *b, const char *key)
{
    const struct sim_object *o = sim_bucket_find(b, key);
    if (o == NULL)
        return -KB_ENOENT;
    size_t i = (size_t)(o - b->objects);
    object_release(o);
    memmove(&b->objects[i], &b->objects[i + 1], (--b->count - i) * sizeof(*o));
    return 0;
}

void sim_bucket_store(struct sim_bucket *b, const char *key, const void *data, size_t size)
{
    const struct sim_object o = {kb_strdup(key), kb_view_of(kb_strndup(data, size), size),
                                 sim_world_wall_ms(b->world), SIM_OBJECT_INTACT, 0};
    (void)sim_bucket_remove(b, o.key);
    size_t i = sim_bucket_lower_bound(b, o.key);
    kb_array_reserve(b->objects, b->count, b->capacity);
    memmove(&b->objects[i + 1], &b->objects[i], (b->count++ - i) * sizeof(o));
    b->objects[i] = o;
}

int sim_bucket_flip_bit(struct sim_bucket *b, const char *key, uint64_t position, unsigned bit)
{
    const struct sim_object *o = sim_bucket_find(b, key);
    if (o == NULL || position >= o->bytes.size)
        return -KB_ENOENT;
    ((uint8_t *)o->bytes.data)[position] ^= (uint8_t)(1U << bit);
    return 0;
}

void sim_bucket_damage(struct sim_bucket *b, const char *key, enum sim_object_damage damage)
{
    struct sim_object *o = (struct sim_object *)sim_bucket_find(b, key);
    if (o == NULL)
        return;
    o->damage = damage;
    o->corrupt_position = kb_prng_below(&b->prng, o->bytes.size);
}

/* ---- chance ---- */

static uint64_t delay_us(struct sim_bucket *b, const struct sim_host *h)
{
    return kb_prng_range(&b->prng, b->settings.delay_us_min, b->settings.delay_us_max) +
           (uint64_t)h->bucket_distance_ms * 1000;
}

/* The time until a put has been transferred at the bucket's rate. Puts are served in the order of
 * their arrival. */
static uint64_t transfer_us(struct sim_bucket *b, const struct call *c)
{
    uint64_t now_us = sim_world_now_us(b->world);
    if (c->base.op != KB_BUCKET_PUT || c->result.status != KB_BUCKET_OK ||
        b->settings.put_bytes_per_s == 0)
        return 0;
    b->busy_until_us = (b->busy_until_us > now_us ? b->busy_until_us : now_us) +
                       c->base.size * MILLION / b->settings.put_bytes_per_s;
    return b->busy_until_us - now_us;
}

static bool strikes(struct sim_bucket *b, uint32_t *next, uint32_t ppm)
{
    if (*next == 0)
        return ppm > 0 && kb_prng_below(&b->prng, MILLION) < ppm;
    (*next)--;
    return true;
}

/* ---- changes ---- */

static void change_free(struct change *ch)
{
    if (ch->call != NULL)
        ch->call->change = NULL;
    sim_event_cancel(ch->bucket->world, &ch->event);
    LIST_REMOVE(ch, link);
    kb_buf_release(&ch->bytes);
    free(ch->key);
    free(ch);
}

static void change_land(void *arg)
{
    struct change *ch = arg;
    struct sim_bucket *b = ch->bucket;
    const struct kb_view bytes = kb_view_of(ch->bytes.data, ch->bytes.size);
    b->counts.late += ch->call == NULL;
    if (b->witness != NULL)
        b->witness(b->witness_arg, ch->sender, ch->key, ch->is_delete ? NULL : &bytes);
    if (ch->is_delete)
        (void)sim_bucket_remove(b, ch->key);
    else
        sim_bucket_store(b, ch->key, bytes.data, bytes.size);
    change_free(ch);
}

static void fail(struct call *c, enum kb_bucket_status status, const char *why)
{
    c->result.status = status;
    c->result.why = why;
}

static void fail_locally(struct call *c, int error)
{
    fail(c, KB_BUCKET_LOCAL, kb_err_text(error));
    c->result.local_error = error;
}

static int read_slice(const struct sim_host *h, const struct kb_slice *s, struct kb_buf *to)
{
    struct sim_inode *inode = NULL;
    if (s->block != NULL) {
        kb_buf_append(to, s->block->data + s->position, s->size);
        return 0;
    }
    struct sim_location at = sim_host_locate(h, s->file->path);
    int r = sim_disk_open(at.disk, at.path, KB_FS_READ, 0, &inode);
    if (r < 0 || s->size == 0)
        return r;
    kb_buf_reserve(to, s->size);
    int64_t n = sim_inode_read(at.disk, inode, to->data + to->size, s->size, s->position);
    if (n != (int64_t)s->size)
        return n < 0 ? (int)n : -KB_EIO;
    to->size += s->size;
    return 0;
}

static void send_change(struct sim_bucket *b, struct call *c, uint64_t in_us)
{
    struct change *ch = kb_new(struct change);
    *ch = (struct change){.bucket = b,
                          .sender = c->env->host,
                          .call = c,
                          .key = kb_strdup(c->base.key),
                          .is_delete = c->base.op == KB_BUCKET_DELETE};
    c->change = ch;
    LIST_INSERT_HEAD(&b->changes, ch, link);
    sim_event_init(&ch->event, NULL, SIM_EV_CALL, change_land, ch);
    for (size_t i = 0; i < c->base.chain.count; i++) {
        int r = read_slice(c->env->host, &c->base.chain.slices[i], &ch->bytes);
        if (r < 0) {
            fail_locally(c, r);
            change_free(ch);
            return;
        }
    }
    c->result.size = ch->bytes.size;
    sim_event_in(b->world, &ch->event, in_us);
}

/* ---- reads ---- */

static void get(struct sim_bucket *b, struct call *c)
{
    const struct sim_object *o = sim_bucket_find(b, c->base.key);
    if (o == NULL || o->damage == SIM_OBJECT_LOST) {
        fail(c, KB_BUCKET_NOT_FOUND, "the object does not exist");
        return;
    }
    uint64_t from = c->base.position < o->bytes.size ? c->base.position : o->bytes.size;
    uint64_t size = o->bytes.size - from < c->base.size ? o->bytes.size - from : c->base.size;
    c->result.block = kb_block_copy(o->bytes.data + from, size);
    c->result.size = size;
    c->result.object_size = size > 0 ? o->bytes.size : 0;
    if (o->damage == SIM_OBJECT_CORRUPT && o->corrupt_position >= from &&
        o->corrupt_position < from + size)
        c->result.block->data[o->corrupt_position - from] ^= 0xff;
    if (size > 0 && strikes(b, &b->settings.corrupt_next, b->settings.corrupt_ppm)) {
        uint64_t bit = kb_prng_below(&b->prng, size * 8);
        c->result.block->data[bit / 8] ^= (uint8_t)(1U << bit % 8);
        b->counts.corrupted++;
    }
}

static void list(struct sim_bucket *b, struct call *c)
{
    size_t prefix_size = strlen(c->base.key);
    size_t count = 0;
    const char *last = c->base.token != NULL ? c->base.token : "";
    c->entries = kb_new_array(struct kb_bucket_entry, b->settings.page_entries);
    for (size_t i = sim_bucket_lower_bound(b, c->base.key); i < b->count; i++) {
        const struct sim_object *o = &b->objects[i];
        if (strncmp(o->key, c->base.key, prefix_size) != 0)
            break;
        const char *slash = c->base.folders ? strchr(o->key + prefix_size, '/') : NULL;
        size_t size = slash != NULL ? (size_t)(slash + 1 - o->key) : strlen(o->key);
        /* NOLINTNEXTLINE(bugprone-not-null-terminated-result): a folder ends at its slash */
        if (strncmp(o->key, last, size) <= 0 || o->damage == SIM_OBJECT_LOST)
            continue;
        if (count == b->settings.page_entries) {
            c->result.next = last;
            break;
        }
        last = kb_strndup(o->key, size);
        c->entries[count++] = (struct kb_bucket_entry){last, slash != NULL ? 0 : o->bytes.size,
                                                       slash != NULL ? 0 : o->modified_wall_ms};
    }
    c->result.entries = c->entries;
    c->result.entries_count = count;
}

/* ---- calls ---- */

static void call_stop(struct call *c)
{
    sim_event_cancel(c->env->world, &c->event);
    if (c->change != NULL)
        c->change->call = NULL;
    c->change = NULL;
}

static void call_free(struct call *c)
{
    call_stop(c);
    LIST_REMOVE(c, link);
    kb_bucket_call_release(&c->base);
    (void)kb_block_unref(c->result.block);
    for (size_t i = 0; i < c->result.entries_count; i++)
        free((void *)c->entries[i].key);
    free(c->entries);
    free(c);
}

static void call_answer(void *arg)
{
    struct call *c = arg;
    sim_trace(c->env->world, SIM_EV_READ, c->env, c->result.size << 8 | c->result.status);
    /* The callback may end the process, which must not release what it is looking at. */
    struct kb_bucket_call base = c->base;
    c->base = (struct kb_bucket_call){0};
    kb_bucket_call_finish(&base, &c->result);
    kb_bucket_call_release(&base);
    call_free(c);
}

/* Decides the call's fate. True if a put or a delete takes effect all the same. */
static bool choose_fault(struct sim_bucket *b, struct call *c)
{
    struct sim_bucket_settings *s = &b->settings;
    if (!c->base.key_valid) {
        fail(c, KB_BUCKET_FAILED, "the key is invalid");
        return false;
    }
    if (c->env->host->bucket_cut || s->outage != KB_BUCKET_OK) {
        fail(c, c->env->host->bucket_cut ? KB_BUCKET_UNREACHABLE : s->outage,
             "the simulated bucket has an outage");
        b->counts.failed++;
        return false;
    }
    if (strikes(b, &s->fail_next, s->fail_ppm)) {
        fail(c, KB_BUCKET_FAILED, "the simulated bucket failed");
        b->counts.failed++;
    } else if (strikes(b, &s->timeout_next, s->timeout_ppm)) {
        fail(c, KB_BUCKET_TIMEOUT, "the simulated bucket did not respond");
        b->counts.timed_out++;
    }
    return c->result.status == KB_BUCKET_OK || kb_prng_below(&b->prng, 2) == 0;
}

static void call_send(void *arg)
{
    struct call *c = arg;
    struct sim_bucket *b = c->env->world->bucket;
    bool effective = choose_fault(b, c);
    bool lost = c->result.status == KB_BUCKET_TIMEOUT;
    uint64_t answer_us = lost ? b->settings.timeout_ms * UINT64_C(1000)
                              : delay_us(b, c->env->host) + transfer_us(b, c);
    b->counts.calls[c->base.op]++;
    if (c->base.op == KB_BUCKET_PUT || c->base.op == KB_BUCKET_DELETE) {
        if (effective)
            send_change(b, c, kb_prng_range(&b->prng, 0, lost ? 3 * answer_us : answer_us));
    } else if (c->result.status == KB_BUCKET_OK) {
        (c->base.op == KB_BUCKET_GET ? get : list)(b, c);
    }
    sim_event_init(&c->event, c->env, SIM_EV_READ, call_answer, c);
    sim_event_in(b->world, &c->event, answer_us + 1);
}

static struct kb_bucket_call *call_start(const struct kb_bucket_call *call)
{
    struct sim_bucket_client *client = (struct sim_bucket_client *)call->bucket;
    struct sim_env *e = client->env;
    struct call *c = kb_new(struct call);
    c->base = *call;
    c->env = e;
    LIST_INSERT_HEAD(&client->calls, c, link);
    sim_event_init(&c->event, e, SIM_EV_READ, call_send, c);
    if (sim_env_gone(e))
        kb_bucket_call_release(&c->base);
    else
        sim_event_in(e->world, &c->event, delay_us(e->world->bucket, e->host));
    return &c->base;
}

static void call_cancel(struct kb_bucket_call *call)
{
    call_free((struct call *)call);
}

/* ---- processes ---- */

static const struct kb_bucket_ops client_ops = {.start = call_start, .cancel = call_cancel};

void sim_bucket_env_start(struct sim_env *e)
{
    if (e->world->bucket == NULL || e->host->without_bucket || e->base.bucket != NULL)
        return;
    struct sim_bucket_client *client = kb_new(struct sim_bucket_client);
    client->base.ops = &client_ops;
    client->base.name = "sim://bucket";
    client->env = e;
    LIST_INIT(&client->calls);
    e->base.bucket = &client->base;
}

void sim_bucket_env_down(struct sim_env *e)
{
    struct sim_bucket_client *client = (struct sim_bucket_client *)e->base.bucket;
    if (client == NULL)
        return;
    for (struct call *c = LIST_FIRST(&client->calls); c != NULL; c = LIST_NEXT(c, link)) {
        call_stop(c);
        kb_bucket_call_release(&c->base);
    }
}

void sim_bucket_env_free(struct sim_env *e)
{
    struct sim_bucket_client *client = (struct sim_bucket_client *)e->base.bucket;
    if (client == NULL)
        return;
    for (struct call *c = LIST_FIRST(&client->calls), *next = NULL; c != NULL; c = next) {
        next = LIST_NEXT(c, link);
        call_free(c);
    }
    e->base.bucket = kb_free(client);
}

void sim_host_set_bucket(struct sim_host *h, bool configured)
{
    h->without_bucket = !configured;
    if (h->env == NULL)
        return;
    const struct sim_bucket_client *client = (struct sim_bucket_client *)h->env->base.bucket;
    if (configured)
        sim_bucket_env_start(h->env);
    else if (client != NULL && LIST_EMPTY(&client->calls))
        sim_bucket_env_free(h->env);
}

void sim_host_cut_bucket(struct sim_host *h, bool cut)
{
    h->bucket_cut = cut;
}

void sim_host_set_bucket_distance(struct sim_host *h, uint32_t delay_ms)
{
    h->bucket_distance_ms = delay_ms;
}

/* ---- the bucket ---- */

struct sim_bucket *sim_world_bucket(struct sim_world *w)
{
    if (w->bucket != NULL)
        return w->bucket;
    struct sim_bucket *b = w->bucket = kb_new(struct sim_bucket);
    b->world = w;
    b->settings = (struct sim_bucket_settings){
        .delay_us_min = 500, .delay_us_max = 3000, .timeout_ms = 3000, .page_entries = 7};
    kb_prng_init(&b->prng, w->seed ^ UINT64_C(0x6275636b6574));
    LIST_INIT(&b->changes);
    for (size_t i = 0; i < w->host_count; i++) {
        if (w->hosts[i]->env != NULL)
            sim_bucket_env_start(w->hosts[i]->env);
    }
    return b;
}

struct sim_bucket *sim_bucket_free(struct sim_bucket *b)
{
    if (b == NULL)
        return NULL;
    for (struct change *ch = LIST_FIRST(&b->changes), *next = NULL; ch != NULL; ch = next) {
        next = LIST_NEXT(ch, link);
        change_free(ch);
    }
    for (size_t i = 0; i < b->count; i++)
        object_release(&b->objects[i]);
    free(b->objects);
    return kb_free(b);
}

struct sim_bucket_settings *sim_bucket_settings(struct sim_bucket *b)
{
    return &b->settings;
}

void sim_bucket_heal(struct sim_bucket *b)
{
    const struct sim_bucket_settings *s = &b->settings;
    b->settings = (struct sim_bucket_settings){.delay_us_min = s->delay_us_min,
                                               .delay_us_max = s->delay_us_max,
                                               .put_bytes_per_s = s->put_bytes_per_s,
                                               .timeout_ms = s->timeout_ms,
                                               .page_entries = s->page_entries};
    for (size_t i = 0; i < b->world->host_count; i++)
        b->world->hosts[i]->bucket_cut = false;
}

const struct sim_bucket_counts *sim_bucket_counts(const struct sim_bucket *b)
{
    return &b->counts;
}

size_t sim_bucket_in_flight(const struct sim_bucket *b)
{
    size_t count = 0;
    for (const struct change *ch = LIST_FIRST(&b->changes); ch != NULL; ch = LIST_NEXT(ch, link))
        count++;
    return count;
}

void sim_bucket_set_witness(struct sim_bucket *b, sim_bucket_witness_fn *fn, void *arg)
{
    b->witness = fn;
    b->witness_arg = arg;
}
