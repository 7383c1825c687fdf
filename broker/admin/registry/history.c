#include "broker/admin/registry/history.h"

#include "proto/base/assert.h"
#include "proto/cluster/field.h"

/* The limits of the dependency cache. Each is enough for the dependencies of two schemas of the
 * maximum size. */
enum { KEPT_BYTES_MAX = 2 * SCH_TOTAL_BYTES_MAX, KEPT_MAX = 2 * SCH_REFERENCES_MAX };

/* Like cli_registry_find, but allocates the response in `arena`. */
static const Kvorum__RegistryResponse *find_into(struct kb_arena *arena, struct cli_registry *r,
                                                 struct cli_schema_filter filter)
{
    struct kb_arena *own = r->arena;
    r->arena = arena;
    const Kvorum__RegistryResponse *found = cli_registry_find(r, filter);
    r->arena = own;
    if (found == NULL)
        r->message = kb_arena_printf(own, "%s", r->message);
    return found;
}

/* ---- dependencies ---- */

void cli_dependencies_init(struct cli_dependencies *d)
{
    *d = (struct cli_dependencies){.all_ = KVORUM__REGISTRY_RESPONSE__INIT};
    kb_arena_init(&d->arena_, CLI_ARENA_BYTES);
}

void cli_dependencies_release(struct cli_dependencies *d)
{
    kb_arena_release(&d->arena_);
    (void)kb_free((void *)d->all_.dependencies);
    (void)kb_free((void *)d->known_);
}

static void make_room(struct cli_dependencies *d)
{
    if (d->arena_.used_bytes <= KEPT_BYTES_MAX && d->all_.n_dependencies <= KEPT_MAX)
        return;
    kb_arena_reset(&d->arena_);
    d->all_.n_dependencies = 0;
}

static bool is_known(const struct cli_dependencies *d, const char *subject, int32_t version)
{
    for (size_t i = d->all_.n_dependencies; subject != NULL && i-- > 0;) {
        if (d->known_[i]->version == version && strcmp(d->known_[i]->subject, subject) == 0)
            return true;
    }
    return false;
}

static void keep(struct cli_dependencies *d, Kvorum__RegistrySchema *s)
{
    size_t count = d->all_.n_dependencies;
    Kvorum__RegistryReference *name = kb_arena_new(&d->arena_, Kvorum__RegistryReference);
    if (name == NULL || s->subject == NULL || is_known(d, s->subject, s->version))
        return;
    kvorum__registry_reference__init(name);
    name->subject = s->subject;
    KC_SET(name, version, s->version);
    kb_array_reserve(d->known_, count, d->known_capacity_);
    kb_array_reserve(d->all_.dependencies, count, d->all_capacity_);
    d->known_[count] = name;
    d->all_.dependencies[d->all_.n_dependencies++] = s;
}

/* Fetches a version, and caches it in d with all the schemas that it depends on. */
static const Kvorum__RegistrySchema *fetch(struct cli_registry *r, struct cli_dependencies *d,
                                           const char *subject, int32_t version)
{
    const struct cli_schema_filter filter = {.subject = subject,
                                             .version = version,
                                             .deleted = version != KC_REGISTRY_LATEST,
                                             .with_dependencies = true,
                                             .known = d->known_,
                                             .known_count = d->all_.n_dependencies};
    const Kvorum__RegistryResponse *found = find_into(&d->arena_, r, filter);
    if (found == NULL)
        return NULL;
    for (size_t i = 0; i < found->n_dependencies; i++)
        keep(d, found->dependencies[i]);
    keep(d, found->schemas[0]);
    return found->schemas[0];
}

/* A user who may read a version may also read its dependencies, so a cached dependency needs no
 * further authorization. */
bool cli_dependencies_resolve(struct cli_registry *r, struct cli_dependencies *d,
                              const Kvorum__RegistrySchema *sent)
{
    make_room(d);
    for (size_t i = 0; i < sent->n_references; i++) {
        Kvorum__RegistryReference *to = sent->references[i];
        if (is_known(d, to->subject, to->version))
            continue;
        const Kvorum__RegistrySchema *found = fetch(r, d, to->subject, to->version);
        if (found == NULL && cli_registry_status(r) == 404)
            (void)cli_registry_refuse(r, KC_REGISTRY_INVALID_SCHEMA,
                                      "Invalid schema reference '%s': %s", to->name, r->message);
        if (found == NULL)
            return false;
        to->version = found->version;
    }
    return true;
}

struct sch_schema *cli_dependencies_parse(struct cli_registry *r, const struct cli_dependencies *d,
                                          const Kvorum__RegistrySchema *sent, unsigned flags)
{
    return cli_registry_parse(r, sent, &d->all_, flags);
}

/* ---- versions ---- */

void cli_history_init(struct cli_history *h, struct cli_registry *r, struct cli_dependencies *d,
                      struct cli_schema_filter filter)
{
    KB_ASSERT(filter.subject != NULL);
    *h = (struct cli_history){.registry_ = r, .dependencies_ = d, .filter_ = filter};
    h->filter_.with_text = true;
    if (filter.before_version == 0)
        h->filter_.before_version = INT64_MAX;
    kb_arena_init(&h->arena_, CLI_ARENA_BYTES);
}

void cli_history_release(struct cli_history *h)
{
    kb_arena_release(&h->arena_);
}

const Kvorum__RegistrySchema *cli_history_next(struct cli_history *h)
{
    while (!h->failed) {
        if (h->left_ > 0) {
            const Kvorum__RegistrySchema *s = h->page->schemas[--h->left_];
            if (s->version >= h->filter_.before_version)
                continue; /* the paging must advance, whatever a broker returns */
            h->filter_.before_version = s->version;
            return s;
        }
        if (h->page != NULL && (!h->page->earlier || h->page->n_schemas == 0))
            break;
        h->filter_.may_be_empty |= h->page != NULL;
        kb_arena_reset(&h->arena_);
        h->page = find_into(&h->arena_, h->registry_, h->filter_);
        h->failed = h->page == NULL;
        h->left_ = h->failed ? 0 : h->page->n_schemas;
    }
    return NULL;
}

struct sch_schema *cli_history_parse(struct cli_history *h, const Kvorum__RegistrySchema *stored,
                                     unsigned flags)
{
    struct cli_registry *r = h->registry_;
    struct cli_dependencies *d = h->dependencies_;
    bool complete = true;
    make_room(d);
    for (size_t i = 0; complete && i < stored->n_references; i++)
        complete = is_known(d, stored->references[i]->subject, stored->references[i]->version);
    if (!complete && fetch(r, d, stored->subject, stored->version) == NULL) {
        h->failed = true;
        if (cli_registry_status(r) == 404)
            (void)cli_registry_refuse(r, KC_REGISTRY_UNAVAILABLE,
                                      "Subject '%s' has just changed. Try again", stored->subject);
        return NULL;
    }
    d->all_.highest_legacy_id = h->page->highest_legacy_id;
    return cli_registry_parse(r, stored, &d->all_, flags);
}
