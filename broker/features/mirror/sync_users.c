/* The source's SCRAM users that this cluster lacks. Their passwords cannot be read, so an operator
 * must create them. */
#include <stdlib.h>

#include "broker/features/mirror/sync_private.h"
#include "coordinator/metadata/access/scram.h"

void sync_read_users(struct node_task *t, const struct sync_client *client, sync_source_fn *fn,
                     void *arg)
{
    /* An empty list means all, as null does. Kafka never responds if it refuses null. */
    static const struct kw_describe_user_scram_credentials_request all = {0};
    sync_ask_source(
        t, client,
        (struct sync_request){SYNC_ANY_BROKER, KW_API_DESCRIBE_USER_SCRAM_CREDENTIALS, 0, 0, &all},
        fn, arg);
}

static bool exists_here(const struct meta_image *image, const char *user,
                        const struct kw_describe_user_scram_credentials_response_result *from)
{
    for (int32_t i = 0; i < from->credential_infos_count; i++) {
        int8_t mechanism = from->credential_infos[i].mechanism;
        if (ks_is_scram(mechanism) &&
            meta_scram_find(image, user, (enum ks_mechanism)mechanism) == NULL)
            return false;
    }
    return true;
}

static int name_order(const void *a, const void *b)
{
    return kw_str_compare(*(const struct kw_str *)a, *(const struct kw_str *)b);
}

struct sync_users sync_missing_users(struct node_task *t,
                                     const struct kw_describe_user_scram_credentials_response *r)
{
    struct sync_users users = {0};
    for (int32_t i = 0; i < r->results_count; i++) {
        struct kw_str name = r->results[i].user;
        name.data = kb_arena_strndup(&t->arena, name.data, (size_t)name.size);
        if (!exists_here(t->node->image, name.data, &r->results[i]))
            *NODE_PUSH(&t->arena, users.names, users.count) = name;
    }
    if (users.count > 1)
        qsort(users.names, users.count, sizeof(users.names[0]), name_order);
    return users;
}

void sync_note_users(struct node_task *t, const struct sync_survey *s, const struct meta_mirror *m,
                     struct sync_users users, struct sync_acls acls,
                     const struct kb_regex *narrowed, struct mirror_access_report *ret)
{
    const char *own = mirror_source_user(s->client.source);
    bool *noted = kb_arena_new_array(&t->scratch, bool, users.count);
    for (size_t i = 0; users.count > 0 && i < acls.count; i++) {
        const struct kw_acl *acl = &acls.items[i];
        const struct kw_str name = sync_acl_user(acl);
        const struct kw_str *user = name.data != NULL ? bsearch(&name, users.names, users.count,
                                                                sizeof(name), name_order)
                                                      : NULL;
        if (user == NULL || noted[user - users.names] || acl->permission != KW_ACL_ALLOW ||
            (own != NULL && kw_str_is(name, own)) ||
            (narrowed != NULL && !sync_acl_covers_copy(t->node->image, m, acl, narrowed)))
            continue;
        noted[user - users.names] = true;
        sync_note(&ret->differences, acl->principal,
                  "this user cannot log in here. Create it with: kvorum user set", false);
    }
}
