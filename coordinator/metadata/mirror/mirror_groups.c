/* The consumer groups that a mirror hands over to this cluster while their topics are still being
 * copied (rule 14.16). */
#include "coordinator/metadata/mirror/mirror_admin_private.h"
#include "proto/base/mem.h"
#include "proto/base/quote.h"
#include "proto/cluster/unpack.h"

static struct kw_str id_of(const ProtobufCBinaryData *field)
{
    return field->len > 0 ? kw_str_of_view(kc_view(field)) : KW_STR("");
}

/* ---- the image ---- */

size_t meta_mirror_groups(const struct meta_mirror *m, const struct meta_mirror_group **ret)
{
    const struct meta_mirror_entry *e = (const struct meta_mirror_entry *)m;
    *ret = e->groups;
    return e->groups_count;
}

static size_t lower_bound(const struct meta_mirror *m, struct kw_str id)
{
    const struct meta_mirror_group *groups = NULL;
    size_t low = 0;
    size_t high = meta_mirror_groups(m, &groups);
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (kw_str_compare(groups[middle].id, id) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const struct meta_mirror_group *meta_mirror_group_find(const struct meta_mirror *m,
                                                       struct kw_str id)
{
    const struct meta_mirror_group *groups = NULL;
    size_t at = lower_bound(m, id);
    return at < meta_mirror_groups(m, &groups) && kw_str_equal(groups[at].id, id) ? &groups[at]
                                                                                  : NULL;
}

static struct kw_str id_copy(struct kw_str id)
{
    return (struct kw_str){kb_strndup(id.data, (size_t)id.size), id.size};
}

int meta_mirror_apply_group(struct meta_mirror_entry *e, const Kc__MirrorGroupRecord *r)
{
    if (e == NULL || r->group.len > INT16_MAX)
        return -KB_ECORRUPT;
    struct kw_str id = id_of(&r->group);
    size_t at = lower_bound(&e->mirror, id);
    if (meta_mirror_group_find(&e->mirror, id) == NULL) {
        meta_array_insert(e->groups, at, e->groups_count, e->groups_capacity);
        e->groups[at].id = id_copy(id);
    }
    e->groups[at].commits = (struct meta_commits){r->has_commits_count, r->commits_count,
                                                  r->commits_sum};
    e->groups[at].waits = r->waits;
    if (!r->waits && !r->has_commits_count) {
        (void)kb_free(kc_str(e->groups[at].id.data));
        meta_array_remove(e->groups, at, e->groups_count);
    }
    return 0;
}

void meta_mirror_copy_groups(struct meta_mirror_entry *to, const struct meta_mirror_entry *from)
{
    to->groups = kb_new_array(struct meta_mirror_group, from->groups_count);
    to->groups_count = to->groups_capacity = from->groups_count;
    for (size_t i = 0; i < from->groups_count; i++)
        to->groups[i] = (struct meta_mirror_group){id_copy(from->groups[i].id),
                                                   from->groups[i].waits, from->groups[i].commits};
}

void meta_mirror_release_groups(struct meta_mirror_entry *e)
{
    for (size_t i = 0; i < e->groups_count; i++)
        (void)kb_free(kc_str(e->groups[i].id.data));
    (void)kb_free(e->groups);
}

void meta_mirror_emit_group(const struct meta_mirror *m, struct meta_mirror_group g,
                            meta_emit_fn *emit, void *arg)
{
    Kc__MirrorGroupRecord r = KC__MIRROR_GROUP_RECORD__INIT;
    KC_SET(&r, mirror_id, m->id);
    KC_SET(&r, group, (ProtobufCBinaryData){(size_t)g.id.size, (uint8_t *)kc_str(g.id.data)});
    r.has_waits = r.waits = g.waits;
    r.has_commits_count = r.has_commits_sum = g.commits.known;
    r.commits_count = g.commits.count;
    r.commits_sum = g.commits.sum;
    emit(arg, META_RECORD(MIRROR_GROUP, .mirror_group = &r));
}

/* ---- the controller ---- */

static bool is_waiting(const struct meta_mirror_group *g)
{
    return g != NULL && g->waits;
}

/* The waiting handovers are limited in number and size, because one batch of records must be able
 * to cancel or finish them all. */
struct meta_verdict meta_mirror_begin_handovers(struct meta_mirror_command *k,
                                                const Kvorum__MirrorRequest__Selection *req)
{
    enum { IDS_BYTES_MAX = 256 << 10 };
    const struct meta_mirror_group *groups = NULL;
    size_t total = meta_mirror_groups(k->mirror, &groups);
    size_t waiting = 0;
    size_t ids_bytes = 0;
    if (req->n_groups == 0)
        return meta_fine();
    for (size_t i = 0; i < total; i++) {
        waiting += is_waiting(&groups[i]);
        ids_bytes += is_waiting(&groups[i]) ? (size_t)groups[i].id.size : 0;
    }
    for (size_t i = 0; i < req->n_groups; i++) {
        if (req->groups[i].len > INT16_MAX)
            return meta_refuse(k->arena, KW_INVALID_GROUP_ID, "A group's id is too long.");
        struct meta_mirror_group g = {.id = id_of(&req->groups[i]), .waits = true};
        const struct meta_mirror_group *old = meta_mirror_group_find(k->mirror, g.id);
        if (is_waiting(old))
            continue;
        if (old != NULL)
            g.commits = old->commits;
        total += old == NULL;
        ids_bytes += (size_t)g.id.size;
        if (++waiting > META_MIRROR_HANDOVERS_MAX || ids_bytes > IDS_BYTES_MAX ||
            total > META_MIRROR_GROUPS_MAX)
            return meta_refuse(k->arena, KW_POLICY_VIOLATION,
                               "A mirror can hand over %d groups at a time, and %d in all. Select "
                               "fewer with --groups.",
                               META_MIRROR_HANDOVERS_MAX, META_MIRROR_GROUPS_MAX);
        meta_mirror_emit_group(k->mirror, g, meta_add_record, &k->result->records);
    }
    return meta_fine();
}

void meta_mirror_cancel_handovers(struct meta_mirror_command *k)
{
    const struct meta_mirror_group *groups = NULL;
    for (size_t i = 0, count = meta_mirror_groups(k->mirror, &groups); i < count; i++) {
        if (is_waiting(&groups[i]))
            meta_mirror_emit_group(
                k->mirror, (struct meta_mirror_group){groups[i].id, false, groups[i].commits},
                meta_add_record, &k->result->records);
    }
}

struct meta_verdict meta_mirror_finish_handovers(struct meta_mirror_command *k,
                                                 const Kvorum__MirrorUpdate *update)
{
    if (!update->has_changed_index || update->n_handovers > META_MIRROR_HANDOVERS_MAX)
        return meta_refuse(k->arena, KW_INVALID_REQUEST, "The list of handovers is invalid.");
    for (size_t i = 0; i < update->n_handovers; i++) {
        const Kvorum__MirrorHandover *h = update->handovers[i];
        const struct meta_mirror_group *g = meta_mirror_group_find(k->mirror, id_of(&h->group));
        if (!is_waiting(g))
            continue; /* the handover is finished already */
        meta_mirror_emit_group(
            k->mirror,
            (struct meta_mirror_group){g->id, false, {true, h->commits_count, h->commits_sum}},
            meta_add_record, &k->result->records);
        meta_note(k->result, "event=mirror_group_promoted mirror=%s group=%s", k->mirror->name,
                  KB_QUOTE(g->id.data));
    }
    return meta_fine();
}
