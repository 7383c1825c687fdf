#include "broker/node/tier/identity.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/node/base/notices.h"
#include "broker/node/tier/task_private.h"
#include "proto/base/bucket.h"
#include "proto/base/quote.h"
#include "proto/cluster/metadata.pb-c.h"

#define NOTICE "tier:bucket"
#define MARKER_TEXT                                                                                \
    "The brokers of a Kvorum cluster recognize their bucket by this object. Keep it.\n"

enum {
    KEY_SIZE = sizeof(NODE_TIER_MARKER_PREFIX) + 16,
    RESULT_MS = 250, /* so long, callers get a failure instead of a new check */
    RETRY_MS = 5000, /* if nobody asks */
};

struct tier_identity {
    uint64_t confirmed_id;
    uint64_t own_id; /* of a marker that this broker may have stored; or 0 */
    struct kb_bucket_call *call;
    struct node_update *update;
    char *error;
    uint64_t failed_ms;
};

static void format_key(uint64_t id, char ret[KEY_SIZE])
{
    (void)snprintf(ret, KEY_SIZE, NODE_TIER_MARKER_PREFIX "%016" PRIx64, id);
}

/* Takes why. */
static void fail(struct node *n, char *why)
{
    struct tier_identity *s = n->tier->identity;
    (void)kb_free(s->error);
    s->error = why;
    s->failed_ms = node_now(n);
}

static void report_other_bucket(struct node *n)
{
    char key[KEY_SIZE];
    format_key(meta_bucket_id(n->image), key);
    fail(n, kb_asprintf("this broker's bucket %s is not the cluster's, because it lacks the object "
                        "%s. Give all brokers the same bucket. If you have replaced the bucket on "
                        "purpose, create that object in it, with any content",
                        kb_bucket_name(n->env), key));
    if (node_notice_set(n, NOTICE, NODE_NOTICE_PROBLEM, "%s.", n->tier->identity->error))
        kb_log_error("tier", "event=wrong_bucket bucket=%s missing=%s",
                     KB_QUOTE(kb_bucket_name(n->env)), key);
}

static void on_got(void *arg, const struct kb_bucket_result *r)
{
    struct node *n = arg;
    struct tier_identity *s = n->tier->identity;
    s->call = NULL;
    if (r->status == KB_BUCKET_OK) {
        s->confirmed_id = meta_bucket_id(n->image);
        (void)node_notice_clear(n, NOTICE);
    } else if (r->status == KB_BUCKET_NOT_FOUND) {
        report_other_bucket(n);
    } else {
        fail(n, kb_strdup(r->why));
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
    s->call = lost ? kb_bucket_delete(n->env, key, on_deleted, n)
                   : kb_bucket_get(n->env, key, 0, 1, on_got, n);
}

static void on_response(void *arg, int32_t error, struct kb_view response)
{
    struct node *n = arg;
    n->tier->identity->update = NULL;
    if (meta_bucket_id(n->image) != 0)
        look_for_marker(n);
    else
        fail(n, kb_strdup("the controller has not recorded the bucket yet"));
}

static void on_put(void *arg, const struct kb_bucket_result *r)
{
    struct node *n = arg;
    struct tier_identity *s = n->tier->identity;
    Kc__Record record = KC__RECORD__INIT;
    s->call = NULL;
    record.kind_case = KC__RECORD__KIND_BUCKET_ID;
    record.bucket_id = s->own_id;
    if (r->status == KB_BUCKET_OK)
        s->update = node_update_send(n, NODE_UPDATE_TIER, &record.base, on_response, n);
    else
        fail(n, kb_strdup(r->why));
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
    s->call = kb_bucket_put(n->env, key, &chain, on_put, n);
}

static int check(struct node *n, uint64_t result_ms, const char **ret_why)
{
    struct node_tier *all = tier_of(n);
    uint64_t id = meta_bucket_id(n->image);
    KB_ASSERT(tier_has_bucket(n));
    if (all->identity == NULL)
        all->identity = kb_new(struct tier_identity);
    struct tier_identity *s = all->identity;
    if (id != 0 && s->confirmed_id == id)
        return 0;
    if (s->call != NULL || s->update != NULL)
        return -KB_EAGAIN;
    if (s->error != NULL && node_now(n) < s->failed_ms + result_ms) {
        *ret_why = s->error;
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
    return check(n, RESULT_MS, ret_why);
}

int node_tier_bucket_check(struct node *n, const char **ret_why)
{
    int r = tier_identity_check(n, ret_why);
    return r < 0 ? r : tier_folder_check(n, ret_why);
}

bool tier_bucket_may_be_wrong(struct node *n)
{
    const char *why = NULL;
    return meta_bucket_id(n->image) != 0 && (check(n, RETRY_MS, &why) < 0 || !tier_folder_tick(n));
}

void tier_identity_free(struct node *n)
{
    struct tier_identity *s = n->tier->identity;
    if (s == NULL)
        return;
    (void)kb_bucket_cancel(s->call);
    (void)node_update_cancel(s->update);
    (void)kb_free(s->error);
    n->tier->identity = kb_free(s);
}
