/* The sorted ACL entries of an image, and the records that change them. */
#include "coordinator/metadata/image_private.h"
#include "proto/base/mem.h"
#include "proto/cluster/unpack.h"

int meta_acl_compare(const struct kw_acl *a, const struct kw_acl *b, enum meta_acl_key last)
{
    int order = a->resource - b->resource;
    if (order == 0 && last >= META_ACL_BY_PATTERN)
        order = a->pattern - b->pattern;
    if (order == 0 && last >= META_ACL_BY_NAME)
        order = kw_str_compare(a->name, b->name);
    if (order == 0 && last >= META_ACL_BY_PRINCIPAL)
        order = kw_str_compare(a->principal, b->principal);
    if (order != 0 || last < META_ACL_BY_ALL)
        return order;
    if (a->permission != b->permission)
        return a->permission - b->permission;
    if (a->operation != b->operation)
        return a->operation - b->operation;
    return kw_str_compare(a->host, b->host);
}

static size_t search(const struct meta_acls *acls, const struct kw_acl *key, enum meta_acl_key last,
                     bool skip_equal)
{
    size_t low = 0;
    size_t high = acls->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        int order = meta_acl_compare(acls->entries[middle], key, last);
        if (order < 0 || (order == 0 && skip_equal))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

size_t meta_acls_lower_bound(const struct meta_acls *acls, const struct kw_acl *key,
                             enum meta_acl_key last)
{
    return search(acls, key, last, false);
}

size_t meta_acls_upper_bound(const struct meta_acls *acls, const struct kw_acl *key,
                             enum meta_acl_key last)
{
    return search(acls, key, last, true);
}

bool meta_acls_has_at(const struct meta_acls *acls, size_t at, const struct kw_acl *key,
                      enum meta_acl_key last)
{
    return at < acls->count && meta_acl_compare(acls->entries[at], key, last) == 0;
}

struct meta_acl_scan meta_acl_scan(const struct meta_image *image, const struct kw_acl *filter)
{
    struct meta_acl_scan scan = {.image = image, .filter = filter, .end = image->acls.count};
    if (filter->resource == KW_ACL_ANY)
        return scan;
    enum meta_acl_key last = filter->pattern < KW_ACL_LITERAL ? META_ACL_BY_RESOURCE
                             : filter->name.data == NULL      ? META_ACL_BY_PATTERN
                             : filter->principal.data == NULL ? META_ACL_BY_NAME
                                                              : META_ACL_BY_PRINCIPAL;
    scan.next = meta_acls_lower_bound(&image->acls, filter, last);
    scan.end = meta_acls_upper_bound(&image->acls, filter, last);
    return scan;
}

const struct kw_acl *meta_acl_next(struct meta_acl_scan *scan)
{
    while (scan->next < scan->end) {
        const struct kw_acl *acl = scan->image->acls.entries[scan->next++];
        if (meta_acl_matches(scan->filter, acl))
            return acl;
    }
    return NULL;
}

/* One heap block with the entry and its three texts. */
static struct kw_acl *entry_copy(const struct kw_acl *from)
{
    struct kw_acl *acl = kb_alloc(sizeof(*acl) + meta_acl_text_bytes(from) + 3);
    struct kw_str *texts[] = {&acl->name, &acl->principal, &acl->host};
    char *next = (char *)(acl + 1);
    *acl = *from;
    for (size_t i = 0; i < 3; i++) {
        texts[i]->data = memcpy(next, texts[i]->data, (size_t)texts[i]->size);
        next += texts[i]->size + 1;
    }
    return acl;
}

void meta_acls_copy(struct meta_acls *to, const struct meta_acls *from)
{
    *to = *from;
    to->entries = kb_new_array(struct kw_acl *, from->count);
    to->capacity = from->count;
    for (size_t i = 0; i < from->count; i++)
        to->entries[i] = entry_copy(from->entries[i]);
}

void meta_acls_release(struct meta_acls *acls)
{
    for (size_t i = 0; i < acls->count; i++)
        (void)kb_free(acls->entries[i]);
    (void)kb_free(acls->entries);
    *acls = (struct meta_acls){0};
}

int meta_acls_apply(struct meta_acls *acls, const Kc__AclRecord *r)
{
    const struct kw_acl acl = {
        .resource = (int8_t)r->resource_type,
        .pattern = (int8_t)r->pattern_type,
        .operation = (int8_t)r->operation,
        .permission = (int8_t)r->permission_type,
        .name = kw_str_of(r->resource_name),
        .principal = kw_str_of(r->principal),
        .host = kw_str_of(r->host),
    };
    if ((r->resource_type | r->pattern_type | r->operation | r->permission_type) > INT8_MAX ||
        meta_acl_problem(&acl) != NULL)
        return -KB_ECORRUPT;
    size_t at = meta_acls_lower_bound(acls, &acl, META_ACL_BY_ALL);
    bool present = meta_acls_has_at(acls, at, &acl, META_ACL_BY_ALL);
    /* NOLINTBEGIN(bugprone-sizeof-expression): an array of pointers */
    if (present && r->removed) {
        (void)kb_free(acls->entries[at]);
        meta_array_remove(acls->entries, at, acls->count);
        acls->text_bytes -= meta_acl_text_bytes(&acl);
    } else if (!present && !r->removed) {
        meta_array_insert(acls->entries, at, acls->count, acls->capacity);
        acls->entries[at] = entry_copy(&acl);
        acls->text_bytes += meta_acl_text_bytes(&acl);
    }
    /* NOLINTEND(bugprone-sizeof-expression) */
    return 0;
}

const Kc__Record *meta_acl_record_fill(struct meta_acl_record *r, const struct kw_acl *acl,
                                       bool removed)
{
    Kc__AclRecord *m = &r->acl;
    kc__acl_record__init(m);
    KC_SET(m, resource_type, (uint8_t)acl->resource);
    KC_SET(m, pattern_type, (uint8_t)acl->pattern);
    KC_SET(m, operation, (uint8_t)acl->operation);
    KC_SET(m, permission_type, (uint8_t)acl->permission);
    m->resource_name = kc_str(acl->name.data);
    m->principal = kc_str(acl->principal.data);
    m->host = kc_str(acl->host.data);
    m->has_removed = m->removed = removed;
    kc__record__init(&r->record);
    r->record.kind_case = KC__RECORD__KIND_ACL;
    r->record.acl = m;
    return &r->record;
}
