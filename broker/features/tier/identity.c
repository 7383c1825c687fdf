#include "broker/features/tier/identity.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/node/base/notices.h"
#include "broker/features/tier/task_private.h"
#include "proto/base/quote.h"
#include "proto/cluster/metadata.pb-c.h"

#define NOTICE "tier:bucket"
#define MARKER_TEXT                                                                                \
    "The brokers of a Kvorum cluster recognize their bucket by this object. Keep it.\n"

enum {
    KEY_SIZE = sizeof(NODE_TIER_MARKER_PREFIX) + 16,
    UNASKED_MS = 5000, /* added to the pause if nobody asks */
};

/* During the pause, callers get the failure instead of a new check. */
static const struct node_retry_policy retry_policy = {.pause_ms = 250};

struct tier_identity {
    struct node_task task;
    uint64_t confirmed_id;
    uint64_t own_id; /* of a marker that this broker may have stored; or 0 */
};

static void format_key(uint64_t id, char ret[KEY_SIZE])
{
    (void)snprintf(ret, KEY_SIZE, NODE_TIER_MARKER_PREFIX "%016" PRIx64, id);
}

static void fail(struct node *n, const char *why)
{
    (void)node_retry_failed(n, &n->tier->identity->task.retry, &retry_policy, "%s", why);
}

static void report_other_bucket(struct node *n)
{
    struct node_retry *retry = &n->tier->identity->task.retry;
    char key[KEY_SIZE];
    format_key(meta_bucket_id(n->image), key);
    (void)node_retry_failed(
        n, retry, &retry_policy,
        "this broker's bucket %s is not the cluster's, because it lacks the object "
        "%s. Give all brokers the same bucket. If you have replaced the bucket on "
        "purpose, create that object in it, with any content",
        kb_bucket_name(n->env), key);
    if (node_notice_set(n, NOTICE, NODE_NOTICE_PROBLEM, "%s.", retry->error))
        kb_log_error("tier", "event=wrong_bucket bucket=%s missing=%s",
                     KB_QUOTE(kb_bucket_name(n->env)), key);
}

static void on_got(void *arg, const struct kb_bucket_result *r)
{
    struct node *n = arg;
    struct tier_identity *s = n->tier->identity;
    if (r->status == KB_BUCKET_OK) {
        s->confirmed_id = meta_bucket_id(n->image);
        (void)node_notice_clear(n, NOTICE);
    } else if (r->status == KB_BUCKET_NOT_FOUND) {
        report_other_bucket(n);
    } else {
        fail(n, r->why);
    }
}

static void look_for_marker(struct node *n);

/* A marker that stays does no harm, so this is tried only once. */
static void on_deleted(void *arg, const struct kb_bucket_result *r)
{
    look_for_marker(arg);
}

static void look_for_marker(struct node *n)
{
    struct tier_identity *s = n->tier->identity;
    uint64_t id = meta_bucket_id(n->image);
    bool lost = s->own_id != 0 && s->own_id != id; /* another broker was faster */
    char key[KEY_SIZE];
    format_key(lost ? s->own_id : id, key);
    s->own_id = 0;
    if (lost)
        node_task_delete(&s->task, key, on_deleted, n);
    else
        node_task_get(&s->task, key, 0, 1, on_got, n);
}

static void on_response(void *arg, int32_t error, struct kb_view response)
{
    struct node *n = arg;
    if (meta_bucket_id(n->image) != 0)
        look_for_marker(n);
    else
        fail(n, "the controller has not recorded the bucket yet");
}

static void on_put(void *arg, const struct kb_bucket_result *r)
{
    struct node *n = arg;
    struct tier_identity *s = n->tier->identity;
    Kc__Record record = KC__RECORD__INIT;
    record.kind_case = KC__RECORD__KIND_BUCKET_ID;
    record.bucket_id = s->own_id;
    if (r->status == KB_BUCKET_OK)
        node_task_update(&s->task, NODE_UPDATE_TIER, &record.base, on_response, n);
    else
        fail(n, r->why);
}

static void store_marker(struct node *n)
{
    struct tier_identity *s = n->tier->identity;
    struct kb_chain chain = {0};
    char key[KEY_SIZE];
    if (s->own_id == 0)
        s->own_id = kb_env_random_u64(n->env) | 1;
    format_key(s->own_id, key);
    kb_chain_add_copy(&chain, MARKER_TEXT, strlen(MARKER_TEXT));
    node_task_put(&s->task, key, &chain, on_put, n);
}

static int check(struct node *n, uint64_t extra_ms, const char **ret_why)
{
    struct node_tier *all = tier_of(n);
    uint64_t id = meta_bucket_id(n->image);
    KB_ASSERT(tier_has_bucket(n));
    if (all->identity == NULL) {
        all->identity = kb_new(struct tier_identity);
        node_task_init(&all->identity->task, n);
    }
    struct tier_identity *s = all->identity;
    if (id != 0 && s->confirmed_id == id)
        return 0;
    if (!node_task_is_idle(&s->task))
        return -KB_EAGAIN;
    if (s->task.retry.error != NULL && node_now(n) < s->task.retry.due_ms + extra_ms) {
        *ret_why = s->task.retry.error;
        return -KB_EIO;
    }
    if (id != 0)
        look_for_marker(n);
    else
        store_marker(n);
    return -KB_EAGAIN;
}

int tier_identity_check(struct node *n, const char **ret_why)
{
    return check(n, 0, ret_why);
}

int node_tier_bucket_check(struct node *n, const char **ret_why)
{
    int r = tier_identity_check(n, ret_why);
    return r < 0 ? r : tier_folder_check(n, ret_why);
}

bool tier_bucket_may_be_wrong(struct node *n)
{
    const char *why = NULL;
    return meta_bucket_id(n->image) != 0 &&
           (check(n, UNASKED_MS, &why) < 0 || !tier_folder_tick(n));
}

void tier_identity_free(struct node *n)
{
    struct tier_identity *s = n->tier->identity;
    if (s == NULL)
        return;
    node_task_release(&s->task);
    n->tier->identity = kb_free(s);
}
