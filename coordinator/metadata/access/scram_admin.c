/* DescribeUserScramCredentials and AlterUserScramCredentials. */
#include <stdlib.h>

#include "coordinator/metadata/admin_private.h"
#include "coordinator/metadata/access/scram.h"
#include "proto/base/err.h"
#include "proto/base/quote.h"

/* ---- describe ---- */

static struct kw_describe_user_scram_credentials_response_result
describe_user(const struct meta_image *image, struct kw_str name, struct kb_arena *arena)
{
    struct kw_describe_user_scram_credentials_response_result r = {.user = name};
    char user[KS_NAME_BYTES_MAX + 1] = "";
    (void)ks_name_copy(kw_str_view(name), user);
    r.credential_infos = kb_arena_calloc(arena, 2, sizeof(r.credential_infos[0]));
    for (enum ks_mechanism m = KS_SCRAM_SHA_256; m <= KS_SCRAM_SHA_512; m++) {
        const struct ks_credential *c = meta_scram_find(image, user, m);
        if (c == NULL || r.credential_infos == NULL)
            continue;
        r.credential_infos[r.credential_infos_count].mechanism = (int8_t)m;
        r.credential_infos[r.credential_infos_count++].iterations = c->iterations;
    }
    if (r.credential_infos_count == 0) {
        r.error_code = KW_RESOURCE_NOT_FOUND;
        r.error_message = KW_STR("The user has no SCRAM credential.");
    }
    return r;
}

int meta_describe_scram(const struct meta_image *image,
                        const struct kw_describe_user_scram_credentials_request *req,
                        struct kb_arena *arena,
                        struct kw_describe_user_scram_credentials_response *ret)
{
    bool all = req->users_count <= 0;
    size_t count = all ? meta_scram_count(image) : (size_t)req->users_count;
    struct kw_str *names = kb_arena_new_array(arena, struct kw_str, count);
    if (names == NULL)
        return -KB_ENOMEM;
    for (size_t i = 0; i < count; i++)
        names[i] = all ? kw_str_of(meta_scram_at(image, i)->user) : req->users[i].name;
    const enum meta_mention *mentions = meta_mentions(arena, names, count);
    *ret = (struct kw_describe_user_scram_credentials_response){
        .results = kb_arena_calloc(arena, count, sizeof(ret->results[0]))};
    for (size_t i = 0; i < count && !arena->failed; i++) {
        if (mentions[i] == META_MENTION_AGAIN)
            continue;
        struct kw_describe_user_scram_credentials_response_result *r =
            &ret->results[ret->results_count++];
        *r = describe_user(image, names[i], arena);
        if (!all && mentions[i] == META_MENTION_FIRST) {
            r->error_code = KW_DUPLICATE_RESOURCE;
            r->error_message = KW_STR("The request names this user twice.");
            r->credential_infos_count = 0;
        }
    }
    return arena->failed ? -KB_ENOMEM : 0;
}

/* ---- alter ---- */

struct change {
    struct kw_str user;
    int8_t mechanism;
    const struct kw_alter_user_scram_credentials_request_upsertion *upsertion; /* NULL: delete */
};

static int change_order(const void *a, const void *b)
{
    const struct change *x = a;
    const struct change *y = b;
    if (x->user.size != y->user.size)
        return x->user.size < y->user.size ? -1 : 1;
    int order = x->user.size > 0 ? memcmp(x->user.data, y->user.data, (size_t)x->user.size) : 0;
    return order != 0 ? order : x->mechanism - y->mechanism;
}

static size_t changes_count(const struct kw_alter_user_scram_credentials_request *req)
{
    return (size_t)req->deletions_count + (size_t)req->upsertions_count;
}

/* The changes grouped by user, and one result per user in the same order. NULL: no memory. */
static const struct change *group_changes(const struct kw_alter_user_scram_credentials_request *req,
                                          struct kb_arena *arena,
                                          struct kw_alter_user_scram_credentials_response *ret)
{
    size_t count = changes_count(req);
    struct change *changes = kb_arena_new_array(arena, struct change, count);
    *ret = (struct kw_alter_user_scram_credentials_response){
        .results = kb_arena_calloc(arena, count, sizeof(ret->results[0]))};
    if (changes == NULL || ret->results == NULL)
        return NULL;
    for (int32_t i = 0; i < req->deletions_count; i++)
        changes[i] = (struct change){req->deletions[i].name, req->deletions[i].mechanism, NULL};
    for (int32_t i = 0; i < req->upsertions_count; i++)
        changes[req->deletions_count + i] = (struct change){
            req->upsertions[i].name, req->upsertions[i].mechanism, &req->upsertions[i]};
    qsort(changes, count, sizeof(changes[0]), change_order);
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || !kw_str_equal(changes[i - 1].user, changes[i].user))
            ret->results[ret->results_count++].user = changes[i].user;
    }
    return changes;
}

int meta_refuse_scram(const struct kw_alter_user_scram_credentials_request *req,
                      struct kb_arena *arena, int16_t error, const char *text,
                      struct kw_alter_user_scram_credentials_response *ret)
{
    const char *copy = text != NULL ? kb_arena_strndup(arena, text, strlen(text)) : NULL;
    if (group_changes(req, arena, ret) == NULL)
        return -KB_ENOMEM;
    for (int32_t i = 0; i < ret->results_count; i++) {
        ret->results[i].error_code = error;
        ret->results[i].error_message = kw_str_of(copy);
    }
    return 0;
}

static struct meta_verdict
read_upsertion(const struct kw_alter_user_scram_credentials_request_upsertion *u,
               struct kb_arena *arena, struct ks_credential *c)
{
    if (u->iterations < KS_ITERATIONS_MIN || u->iterations > KS_ITERATIONS_MAX)
        return meta_refuse(arena, KW_UNACCEPTABLE_CREDENTIAL, "Iterations must be from %d to %d.",
                           KS_ITERATIONS_MIN, KS_ITERATIONS_MAX);
    if (u->salt.size <= 0 || u->salt.size > KS_SALT_BYTES_MAX || u->salted_password.size <= 0 ||
        (size_t)u->salted_password.size > ks_scram_size(c->mechanism))
        return meta_refuse(arena, KW_UNACCEPTABLE_CREDENTIAL,
                           "The salt must have 1 to %d bytes, and the salted password 1 to %zu.",
                           KS_SALT_BYTES_MAX, ks_scram_size(c->mechanism));
    /* Kafka stores a short value too, as a placeholder. HMAC pads its key with zeros, so the
     * stored keys equal Kafka's. */
    uint8_t salted_password[KS_KEY_BYTES_MAX] = {0};
    memcpy(salted_password, u->salted_password.data, (size_t)u->salted_password.size);
    c->iterations = u->iterations;
    c->salt_size = (size_t)u->salt.size;
    memcpy(c->salt, u->salt.data, c->salt_size);
    ks_scram_set_keys(c, salted_password);
    return meta_fine();
}

static struct meta_verdict add_record(const struct meta_image *image, const struct change *change,
                                      struct kb_arena *arena, struct meta_records *records)
{
    struct ks_credential c = {0};
    struct meta_scram_record record;
    if (!ks_name_copy(kw_str_view(change->user), c.user))
        return meta_refuse(arena, KW_UNACCEPTABLE_CREDENTIAL, "Invalid name: " KS_NAME_RULE ".");
    if (!ks_is_scram(change->mechanism))
        return meta_refuse(arena, KW_UNSUPPORTED_SASL_MECHANISM,
                           "The mechanism must be SCRAM-SHA-256 or SCRAM-SHA-512.");
    c.mechanism = (enum ks_mechanism)change->mechanism;
    bool present = meta_scram_find(image, c.user, c.mechanism) != NULL;
    if (!present && change->upsertion == NULL)
        return meta_refuse(arena, KW_RESOURCE_NOT_FOUND, "The user has no %s credential.",
                           ks_mechanism_name(c.mechanism));
    if (!present && meta_scram_count(image) + records->count >= META_SCRAM_CREDENTIALS_MAX)
        return meta_refuse(arena, KW_POLICY_VIOLATION,
                           "A cluster holds at most %d SCRAM credentials. Delete unused ones.",
                           META_SCRAM_CREDENTIALS_MAX);
    struct meta_verdict v = change->upsertion != NULL ? read_upsertion(change->upsertion, arena, &c)
                                                      : meta_fine();
    if (v.error == KW_NONE)
        meta_records_add(records, meta_scram_record_fill(&record, &c));
    return v;
}

static struct meta_verdict alter_user(const struct meta_image *image, const struct change *changes,
                                      size_t count, struct kb_arena *arena,
                                      struct meta_records *records)
{
    struct meta_verdict v = meta_fine();
    size_t before = records->count;
    for (size_t i = 1; i < count; i++) {
        if (changes[i - 1].mechanism == changes[i].mechanism)
            return meta_refuse(arena, KW_DUPLICATE_RESOURCE,
                               "The request changes the same credential twice.");
    }
    for (size_t i = 0; i < count && v.error == KW_NONE; i++)
        v = add_record(image, &changes[i], arena, records);
    if (v.error != KW_NONE)
        meta_records_truncate(records, before);
    return v;
}

int meta_controller_alter_scram(struct meta_controller *c,
                                const struct kw_alter_user_scram_credentials_request *req,
                                struct kb_arena *arena, struct meta_result *result,
                                struct kw_alter_user_scram_credentials_response *ret)
{
    if (changes_count(req) > META_SCRAM_CHANGES_MAX)
        return meta_refuse_scram(
            req, arena, KW_INVALID_REQUEST,
            kb_arena_printf(arena, "Send at most %d changes at once.", META_SCRAM_CHANGES_MAX),
            ret);
    const struct change *changes = group_changes(req, arena, ret);
    size_t end = 0;
    for (int32_t i = 0; changes != NULL && i < ret->results_count; i++) {
        size_t first = end;
        while (end < changes_count(req) && kw_str_equal(changes[end].user, ret->results[i].user))
            end++;
        struct meta_verdict v = alter_user(c->image, changes + first, end - first, arena,
                                           &result->records);
        ret->results[i].error_code = v.error;
        ret->results[i].error_message = v.message;
    }
    return arena->failed ? -KB_ENOMEM : 0;
}

void meta_controller_seed_scram(struct meta_controller *c, const struct ks_credential *credentials,
                                size_t count, struct meta_result *result)
{
    if (meta_scram_ever_used(c->image))
        return;
    for (size_t i = 0; i < count; i++) {
        struct meta_scram_record record;
        meta_records_add(&result->records, meta_scram_record_fill(&record, &credentials[i]));
        meta_note(result, "event=initial_user_created user=%s mechanism=%s",
                  KB_QUOTE(credentials[i].user), ks_mechanism_name(credentials[i].mechanism));
    }
}
