/* SCRAM credentials: changing, describing, the first users, and snapshots. */
#include "coordinator/metadata/access/scram.h"
#include "tests/unit/metadata/toy.h"
#include "tests/unit/unit.h"

struct change {
    const char *user;
    int8_t mechanism;
    int32_t iterations; /* 0: delete */
    int32_t extra_bytes;
};

/* The error of the first user. */
static int alter(struct toy *t, const struct change *changes)
{
    static const uint8_t bytes[2 * KS_KEY_BYTES_MAX] = {1};
    struct kw_alter_user_scram_credentials_request_upsertion upsertions[4];
    struct kw_alter_user_scram_credentials_request_deletion deletions[4];
    struct kw_alter_user_scram_credentials_request req = {.deletions = deletions,
                                                          .upsertions = upsertions};
    struct kw_alter_user_scram_credentials_response resp;
    for (const struct change *c = changes; c->user != NULL; c++) {
        if (c->iterations == 0)
            deletions[req.deletions_count++] =
                (struct kw_alter_user_scram_credentials_request_deletion){
                    .name = kw_str_of(c->user), .mechanism = c->mechanism};
        else
            upsertions[req.upsertions_count++] =
                (struct kw_alter_user_scram_credentials_request_upsertion){
                    .name = kw_str_of(c->user),
                    .mechanism = c->mechanism,
                    .iterations = c->iterations,
                    .salt = {bytes, 16},
                    .salted_password = {bytes, 32 * c->mechanism + c->extra_bytes}};
    }
    ck_assert_int_eq(meta_controller_alter_scram(t->c, &req, &t->arena, &t->result, &resp), 0);
    int error = resp.results[0].error_code;
    (void)toy_commit(t);
    return error;
}
#define ALTER(t, ...) alter((t), (const struct change[]){__VA_ARGS__, {NULL}})

static struct meta_image *reloaded(const struct meta_image *image)
{
    struct kb_buf snapshot = {0};
    struct meta_image *copy = NULL;
    meta_snapshot_write(image, &snapshot);
    ck_assert_int_eq(meta_snapshot_read(ks_view(&snapshot), &copy), 0);
    kb_buf_release(&snapshot);
    return copy;
}

START_TEST(alter__applies_all_changes_of_a_user_or_none)
{
    struct toy *t = toy_up(1);
    ck_assert_int_eq(ALTER(t, {"", 1, 4096}), KW_UNACCEPTABLE_CREDENTIAL);
    ck_assert_int_eq(ALTER(t, {"a\n", 1, 4096}), KW_UNACCEPTABLE_CREDENTIAL);
    ck_assert_int_eq(ALTER(t, {"a", 1, 4095}), KW_UNACCEPTABLE_CREDENTIAL);
    ck_assert_int_eq(ALTER(t, {"a", 1, 4096, 1}), KW_UNACCEPTABLE_CREDENTIAL);
    ck_assert_int_eq(ALTER(t, {"a", 1, 4096, -32}), KW_UNACCEPTABLE_CREDENTIAL);
    ck_assert_int_eq(ALTER(t, {"a", 3, 4096}), KW_UNSUPPORTED_SASL_MECHANISM);
    ck_assert_int_eq(ALTER(t, {"a", 1}), KW_RESOURCE_NOT_FOUND);
    ck_assert_int_eq(ALTER(t, {"a", 1, 4096}, {"a", 1}), KW_DUPLICATE_RESOURCE);
    ck_assert(!meta_scram_ever_used(t->committed));
    ck_assert_int_eq(ALTER(t, {"a", 1, 4096}, {"b", 1, 4096}, {"a", 2, 16385}),
                     KW_UNACCEPTABLE_CREDENTIAL);
    ck_assert_uint_eq(meta_scram_count(t->committed), 1);
    ck_assert_int_eq(ALTER(t, {"b", 1}, {"b", 2, 4096}), KW_NONE);
    ck_assert_int_eq(ALTER(t, {"b", 2, 8192}), KW_NONE);

    struct meta_image *copy = reloaded(t->committed);
    ck_assert_ptr_null(meta_scram_find(copy, "b", KS_SCRAM_SHA_256));
    ck_assert_int_eq(meta_scram_find(copy, "b", KS_SCRAM_SHA_512)->iterations, 8192);
    ck_assert_mem_eq(meta_scram_at(copy, 0), meta_scram_at(t->committed, 0),
                     sizeof(struct ks_credential));
    (void)meta_image_free(copy);
    (void)toy_free(t);
}
END_TEST

START_TEST(describe__lists_all_or_the_named_users)
{
    struct toy *t = toy_up(1);
    struct kw_describe_user_scram_credentials_request_user users[] = {
        {KW_STR("a")}, {KW_STR("x")}, {KW_STR("a")}, {KW_STR("b")}};
    struct kw_describe_user_scram_credentials_request req = {.users = users, .users_count = -1};
    struct kw_describe_user_scram_credentials_response resp;
    ck_assert_int_eq(ALTER(t, {"b", 2, 5000}, {"a", 2, 4096}, {"a", 1, 4096}), KW_NONE);
    ck_assert_int_eq(meta_describe_scram(t->committed, &req, &t->arena, &resp), 0);
    ck_assert_int_eq(resp.results_count, 2);
    ck_assert_int_eq(resp.results[0].credential_infos_count, 2);
    req.users_count = 4;
    ck_assert_int_eq(meta_describe_scram(t->committed, &req, &t->arena, &resp), 0);
    ck_assert_int_eq(resp.results_count, 3);
    ck_assert_int_eq(resp.results[0].error_code, KW_DUPLICATE_RESOURCE);
    ck_assert_int_eq(resp.results[1].error_code, KW_RESOURCE_NOT_FOUND);
    ck_assert_int_eq(resp.results[2].credential_infos[0].iterations, 5000);
    (void)toy_free(t);
}
END_TEST

static size_t seed(struct toy *t)
{
    const struct ks_credential admin = {"admin", KS_SCRAM_SHA_256, 4096, 4, "salt"};
    meta_controller_seed_scram(t->c, &admin, 1, &t->result);
    return toy_commit(t);
}

START_TEST(seed__a_deleted_first_user_does_not_return)
{
    struct toy *t = toy_up(1);
    ck_assert_uint_eq(seed(t), 1);
    toy_take_over(t, NULL, 0);
    ck_assert_uint_eq(seed(t), 0);
    ck_assert_int_eq(ALTER(t, {"admin", 1}), KW_NONE);
    ck_assert_uint_eq(seed(t), 0);
    struct meta_image *copy = reloaded(t->committed);
    ck_assert(meta_scram_ever_used(copy));
    ck_assert_uint_eq(meta_scram_count(copy), 0);
    (void)meta_image_free(copy);
    (void)toy_free(t);
}
END_TEST

UNIT_MAIN("scram", alter__applies_all_changes_of_a_user_or_none,
          describe__lists_all_or_the_named_users, seed__a_deleted_first_user_does_not_return)
