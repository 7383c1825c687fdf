/* What a mirror's source tells the broker that polls, checks and verifies it. The first byte has
 * flags: 1 the source takes one group in a request, 2 the rest is size(2), the source's batches and
 * the copy's, 4 those are compacted. Otherwise each step changes all responses of one API for a
 * while:
 *   api position(2) size(1) bytes    these overwrite the body there */
#include "broker/node/coord/group.h"
#include "broker/features/mirror/check.h"
#include "broker/features/mirror/inventory.h"
#include "broker/features/mirror/verify.h"
#include "broker/features/mirror/verify_compare.h"
#include "tests/fuzz/input.h"
#include "tests/unit/node/scripted_source.h"

enum { ONE_GROUP = 1, BATCHES = 2, COMPACTED = 4 };
enum { STEPS_MAX = 4, FRAME_HEAD = 8, POLL_MS = 400, WAIT_MS = 300000 };

static const int16_t apis[] = {
    KW_API_METADATA,      KW_API_LIST_OFFSETS,          KW_API_DESCRIBE_CONFIGS,
    KW_API_LIST_GROUPS,   KW_API_OFFSET_FETCH,          KW_API_DESCRIBE_SHARE_GROUP_OFFSETS,
    KW_API_DESCRIBE_ACLS, KW_API_DESCRIBE_LOG_DIRS,     KW_API_DESCRIBE_USER_SCRAM_CREDENTIALS,
    KW_API_FETCH,         KW_API_DESCRIBE_CLIENT_QUOTAS};

#define TEXT(literal)                                                                              \
    {                                                                                              \
        "" literal, sizeof(literal) - 1                                                            \
    }

static struct kw_describe_configs_response_config configs[] = {
    {.name = TEXT("cleanup.policy"), .value = TEXT("delete")},
    {.name = TEXT("retention.ms"), .value = TEXT("-1")},
    {.name = TEXT("retention.bytes"), .value = TEXT("-1")},
    {.name = TEXT("segment.bytes"), .value = TEXT("1000"), .config_source = 1},
    {.name = TEXT("message.format.version"), .value = TEXT("0.10.2")}};
static struct kw_describe_configs_response_result config_result = {
    .resource_name = TEXT("orders"), .configs = configs, .configs_count = 5};
static const struct kw_describe_configs_response config_response = {0, &config_result, 1};

static struct kw_list_groups_response_group groups[] = {
    {TEXT("g"), TEXT("consumer"), TEXT("Stable")}, {TEXT("s"), TEXT("share"), TEXT("Empty")}};
static const struct kw_list_groups_response group_response = {0, 0, groups, 2};

static struct kw_offset_fetch_response_partition old_offset = {0, 99, -1, TEXT("m")};
static struct kw_offset_fetch_response_topic old_topic = {TEXT("orders"), &old_offset, 1};
static const struct kw_offset_fetch_response old_offsets = {0, &old_topic, 1};
static struct kw_offset_fetch_response_group_topic_partition offset = {0, 99, -1, TEXT("m")};
static struct kw_offset_fetch_response_group_topic topic = {TEXT("orders"), {{0}}, &offset, 1};
static struct kw_offset_fetch_response_group group = {TEXT("g"), &topic, 1};
static const struct kw_offset_fetch_response offsets = {.groups = &group, .groups_count = 1};

static struct kw_describe_share_group_offsets_response_partition start = {.start_offset = 1};
static struct kw_describe_share_group_offsets_response_topic shared = {
    TEXT("orders"), {{1}}, &start, 1};
static struct kw_describe_share_group_offsets_response_group share = {TEXT("s"), &shared, 1};
static const struct kw_describe_share_group_offsets_response starts = {0, &share, 1};

static struct kw_describe_acls_response_acl acl = {TEXT("User:a"), TEXT("*"), KW_ACL_READ,
                                                   KW_ACL_DENY};
static struct kw_describe_acls_response_resource resource = {KW_ACL_TOPIC, TEXT("orders"),
                                                             KW_ACL_LITERAL, &acl, 1};
static const struct kw_describe_acls_response acls = {.resources = &resource, .resources_count = 1};

static struct kw_describe_log_dirs_response_partition replica = {.partition_size = 1000};
static struct kw_describe_log_dirs_response_topic stored = {TEXT("orders"), &replica, 1};
static struct kw_describe_log_dirs_response_result dir = {0, TEXT("/d"), &stored, 1};
static const struct kw_describe_log_dirs_response dirs = {.results = &dir, .results_count = 1};

static struct kw_describe_user_scram_credentials_response_credential_info info = {1, 4096};
static struct kw_describe_user_scram_credentials_response_result user = {
    .user = TEXT("a"), .credential_infos = &info, .credential_infos_count = 1};
static const struct kw_describe_user_scram_credentials_response users = {.results = &user,
                                                                         .results_count = 1};

static struct kw_describe_client_quotas_response_entity entity = {TEXT("user"), TEXT("a")};
static struct kw_describe_client_quotas_response_entry quota = {&entity, 1};
static const struct kw_describe_client_quotas_response quotas = {.entries = &quota,
                                                                 .entries_count = 1};

struct step {
    int16_t api_key;
    size_t position;
    struct kb_view bytes;
    int pending;
};

static void tamper(struct scripted_source *s, int16_t api_key, struct kb_buf *frame)
{
    const struct step *step = s->arg;
    for (size_t i = 0; api_key == step->api_key && i < step->bytes.size; i++)
        frame->data[FRAME_HEAD + (step->position + i) % (frame->size - FRAME_HEAD)] =
            step->bytes.data[i];
}

static bool may_describe(void *arg, enum kw_acl_resource type, struct kw_str name)
{
    return true;
}

static void on_done(void *arg, const Kvorum__MirrorSourceResponse *response)
{
    struct kb_buf bytes = {0};
    (void)kc_pack(&bytes, &response->base);
    kb_buf_release(&bytes);
    ((struct step *)arg)->pending--;
}

static void on_inventory(void *arg, const struct mirror_inventory_result *result)
{
    KB_ASSERT((result->error != KW_NONE) == (result->message != NULL));
    ((struct step *)arg)->pending--;
}

static void run_step(struct scripted_source *s, struct kb_view *in, bool one_group)
{
    Kvorum__MirrorCheckRequest check = KVORUM__MIRROR_CHECK_REQUEST__INIT;
    Kvorum__MirrorVerifyRequest verify = KVORUM__MIRROR_VERIFY_REQUEST__INIT;
    struct step step = {.api_key = apis[fuzz_take_byte(in) % (sizeof(apis) / sizeof(apis[0]))],
                        .pending = one_group ? 3 : 2};
    step.position = fuzz_take_be16(in);
    step.bytes = fuzz_take_bytes(in, fuzz_take_byte(in));
    s->tamper = tamper;
    s->arg = &step;
    check.name = verify.name = kc_str("old");
    check.source = kc_str(SCRIPTED_ADDRESS);
    check.topics = verify.topic = kc_str("orders");
    check.acls = true;
    (void)node_mirror_check(s->solo.node, &check,
                            (struct mirror_check_caller){may_describe, on_done, &step});
    /* The inventory asks for offsets in the version for one group, and the scripted source has only
     * one response for each API. */
    if (one_group)
        (void)node_mirror_inventory(
            s->solo.node, &(Kvorum__MirrorInventoryRequest){.name = check.name},
            (struct mirror_inventory_caller){may_describe, on_inventory, &step});
    (void)node_mirror_verify(s->solo.node, &verify, true, on_done, &step);
    for (int waited_ms = 0; step.pending > 0; waited_ms += 2 * POLL_MS) {
        KB_ASSERT(waited_ms < WAIT_MS);
        scripted_run_for(s, (uint64_t)2 * POLL_MS);
    }
    s->tamper = NULL;
    s->arg = NULL;
}

/* -1 if there is none. */
static int64_t copied_offset(struct node *n)
{
    int32_t index = 0;
    struct kw_offset_fetch_request_group_topic t = {TEXT("orders"), {{0}}, &index, 1};
    const struct kw_offset_fetch_request_group q = {
        .group_id = TEXT("g"), .topics = &t, .topics_count = 1};
    struct kw_offset_fetch_response_group r;
    struct kb_arena arena;
    enum kw_error error = KW_NONE;
    const struct coord_shard *shard = coord_find(n, &coord_groups, q.group_id, &error);
    kb_arena_init(&arena, 1 << 20);
    int64_t found = shard != NULL &&
                            group_shard_fetch(coord_machine(shard), &q, false, &arena, &r) == 0
                        ? r.topics[0].partitions[0].committed_offset
                        : -1;
    kb_arena_release(&arena);
    return found;
}

static void compare(struct kb_view source, struct kb_view local, bool compacted)
{
    struct verify_comparison c = {.source = {&source, 1},
                                  .local = {&local, 1, true},
                                  .compacted = compacted,
                                  .end_offset = INT64_MAX};
    verify_compare(&c);
    KB_ASSERT(c.difference != NULL || c.source.checksum == c.local.checksum);
    KB_ASSERT(source.data != local.data || c.compacted_records == 0);
    KB_ASSERT(verify_keys_valid(kb_view_of(c.missing_keys.data, c.missing_keys.size)));
    kb_buf_release(&c.missing_keys);
}

static void run_batches(struct kb_view in, bool compacted)
{
    struct kb_view first = fuzz_take_bytes(&in, fuzz_take_be16(&in));
    uint8_t *source = kb_memdup(first.data, first.size);
    uint8_t *local = kb_memdup(in.data, in.size);
    fuzz_seal_batches(source, first.size);
    fuzz_seal_batches(local, in.size);
    compare(kb_view_of(source, first.size), kb_view_of(local, in.size), compacted);
    compare(kb_view_of(source, first.size), kb_view_of(source, first.size), compacted);
    (void)kb_free(source);
    (void)kb_free(local);
}

static void begin(struct scripted_source *s, bool one_group)
{
    const struct scripted_canned canned[] = {
        {KW_API_DESCRIBE_CONFIGS, 4, &config_response},
        {KW_API_LIST_GROUPS, 4, &group_response},
        {KW_API_OFFSET_FETCH, one_group ? 7 : 9, one_group ? &old_offsets : &offsets},
        {KW_API_DESCRIBE_SHARE_GROUP_OFFSETS, 0, &starts},
        {KW_API_DESCRIBE_ACLS, 2, &acls},
        {KW_API_DESCRIBE_LOG_DIRS, 2, &dirs},
        {KW_API_DESCRIBE_CLIENT_QUOTAS, 1, &quotas},
        {KW_API_DESCRIBE_USER_SCRAM_CREDENTIALS, 0, &users}};
    scripted_begin(s, 1);
    memcpy(s->canned, canned, sizeof(canned));
    s->copies_acls = true;
    s->solo.node->config.mirror_sync_interval_ms = POLL_MS;
    scripted_produce(s, 2, 4);
    scripted_mirror(s, 0, NULL);
    for (int waited_ms = 0; copied_offset(s->solo.node) != s->end; waited_ms += POLL_MS) {
        KB_ASSERT(waited_ms < WAIT_MS);
        scripted_run_for(s, POLL_MS);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct kb_view in = {data, size};
    uint8_t flags = fuzz_take_byte(&in);
    struct scripted_source s;
    if ((flags & BATCHES) != 0) {
        run_batches(in, (flags & COMPACTED) != 0);
        return 0;
    }
    fuzz_quiet_log();
    begin(&s, (flags & ONE_GROUP) != 0);
    for (int i = 0; i < STEPS_MAX && (i == 0 || in.size > 0); i++) {
        run_step(&s, &in, (flags & ONE_GROUP) != 0);
        KB_ASSERT(node_state(s.solo.node) == NODE_RUNNING);
        KB_ASSERT(copied_offset(s.solo.node) <= node_partition_high_watermark(scripted_copy(&s)));
    }
    scripted_end(&s);
    return 0;
}
