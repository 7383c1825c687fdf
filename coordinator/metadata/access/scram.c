/* The image's SCRAM credentials. */
#include "coordinator/metadata/access/scram.h"

#include "coordinator/metadata/image_private.h"
#include "proto/base/err.h"
#include "proto/cluster/unpack.h"

/* *ret_at is the credential's position, or where it would be inserted. */
static bool locate(const struct meta_scram *s, const char *user, int mechanism, size_t *ret_at)
{
    bool found = false;
    *ret_at = 0;
    for (size_t high = s->count; *ret_at < high;) {
        size_t middle = *ret_at + (high - *ret_at) / 2;
        int order = strcmp(s->entries[middle]->user, user);
        if (order == 0)
            order = (int)s->entries[middle]->mechanism - mechanism;
        found |= order == 0;
        if (order < 0)
            *ret_at = middle + 1;
        else
            high = middle;
    }
    return found;
}

size_t meta_scram_count(const struct meta_image *image)
{
    return image->scram.count;
}

const struct ks_credential *meta_scram_at(const struct meta_image *image, size_t index)
{
    return image->scram.entries[index];
}

const struct ks_credential *meta_scram_find(const struct meta_image *image, const char *user,
                                            enum ks_mechanism mechanism)
{
    size_t at = 0;
    return locate(&image->scram, user, mechanism, &at) ? image->scram.entries[at] : NULL;
}

bool meta_scram_ever_used(const struct meta_image *image)
{
    return image->scram.ever_used;
}

void meta_scram_copy(struct meta_scram *to, const struct meta_scram *from)
{
    *to = *from;
    to->capacity = from->count;
    to->entries = kb_new_array(struct ks_credential *, from->count);
    for (size_t i = 0; i < from->count; i++)
        to->entries[i] = kb_memdup(from->entries[i], sizeof(struct ks_credential));
}

void meta_scram_release(struct meta_scram *s)
{
    for (size_t i = 0; i < s->count; i++)
        (void)kb_free(s->entries[i]);
    (void)kb_free(s->entries);
    *s = (struct meta_scram){0};
}

static bool read_credential(const Kc__ScramRecord *r, struct ks_credential *ret)
{
    if (!ks_is_scram(r->mechanism) || !ks_name_copy(kb_view_str(r->user), ret->user))
        return false;
    ret->mechanism = (enum ks_mechanism)r->mechanism;
    if (!r->has_stored_key)
        return true;
    size_t size = ks_scram_size(ret->mechanism);
    if (r->iterations <= 0 || r->salt.len == 0 || r->salt.len > KS_SALT_BYTES_MAX ||
        r->stored_key.len != size || r->server_key.len != size)
        return false;
    ret->iterations = r->iterations;
    ret->salt_size = r->salt.len;
    memcpy(ret->salt, r->salt.data, r->salt.len);
    memcpy(ret->stored_key, r->stored_key.data, size);
    memcpy(ret->server_key, r->server_key.data, size);
    return true;
}

int meta_scram_apply(struct meta_scram *s, const Kc__ScramRecord *r)
{
    struct ks_credential c = {0};
    size_t at = 0;
    if (r->user != NULL && !read_credential(r, &c))
        return -KB_ECORRUPT;
    s->ever_used = true;
    bool present = locate(s, c.user, c.mechanism, &at);
    if (present && c.salt_size > 0) {
        *s->entries[at] = c;
    } else if (present) {
        (void)kb_free(s->entries[at]);
        /* NOLINTNEXTLINE(bugprone-sizeof-expression): an array of pointers */
        meta_array_remove(s->entries, at, s->count);
    } else if (c.salt_size > 0) {
        /* NOLINTNEXTLINE(bugprone-sizeof-expression): an array of pointers */
        meta_array_insert(s->entries, at, s->count, s->capacity);
        s->entries[at] = kb_memdup(&c, sizeof(c));
    }
    return 0;
}

static const Kc__Record *empty_record(struct meta_scram_record *r)
{
    kc__record__init(&r->record);
    kc__scram_record__init(&r->scram);
    r->record.kind_case = KC__RECORD__KIND_SCRAM;
    r->record.scram = &r->scram;
    return &r->record;
}

static ProtobufCBinaryData bytes_field(const uint8_t *data, size_t size)
{
    return (ProtobufCBinaryData){size, (uint8_t *)(uintptr_t)data};
}

const Kc__Record *meta_scram_record_fill(struct meta_scram_record *r, const struct ks_credential *c)
{
    const Kc__Record *record = empty_record(r);
    Kc__ScramRecord *m = &r->scram;
    m->user = kc_str(c->user);
    KC_SET(m, mechanism, (int32_t)c->mechanism);
    m->has_iterations = m->has_salt = m->has_stored_key = m->has_server_key = c->salt_size > 0;
    m->iterations = c->iterations;
    m->salt = bytes_field(c->salt, c->salt_size);
    m->stored_key = bytes_field(c->stored_key, ks_scram_size(c->mechanism));
    m->server_key = bytes_field(c->server_key, ks_scram_size(c->mechanism));
    return record;
}

void meta_scram_emit(const struct meta_scram *s, void (*emit)(void *arg, const Kc__Record *record),
                     void *arg)
{
    struct meta_scram_record r;
    if (s->ever_used && s->count == 0)
        emit(arg, empty_record(&r));
    for (size_t i = 0; i < s->count; i++)
        emit(arg, meta_scram_record_fill(&r, s->entries[i]));
}
