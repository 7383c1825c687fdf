/* Kvorum's own requests about clients and unread records. */
#include "proto/cluster/clients.pb-c.h"
#include "proto/cluster/unpack.h"
#include "proto/cluster/unread.pb-c.h"
#include "proto/kafka/api.h"
#include "tests/fuzz/client_words_private.h"

enum { ITEMS_MAX = 8 };

static char *terminated(struct words *w, struct kw_str s)
{
    return s.data != NULL ? kc_str(kb_arena_printf(&w->arena, "%.*s", (int)s.size, s.data)) : NULL;
}

static struct kw_str client_id(struct words *w)
{
    return TEXT(w, NULL, "f", "other", "");
}

static void pack_clients(struct words *w, struct kb_buf *ret)
{
    Kvorum__ClientsRequest q = KVORUM__CLIENTS_REQUEST__INIT;
    Kvorum__ClientSelector s = KVORUM__CLIENT_SELECTOR__INIT;
    q.disconnect = words_flag(w) ? &s : NULL;
    q.has_dry_run = q.dry_run = words_flag(w);
    s.user = terminated(w, TEXT(w, NULL, "ANONYMOUS", "other", ""));
    s.address = terminated(w, TEXT(w, NULL, "10.0.0.1", "client", "::1", ""));
    const struct kw_str id = client_id(w);
    s.has_client_id = id.data != NULL;
    s.client_id = (ProtobufCBinaryData){(size_t)id.size, (uint8_t *)kc_str(id.data)};
    (void)kc_pack(ret, &q.base);
}

static void pack_unread(struct words *w, struct kb_buf *ret)
{
    Kvorum__UnreadRequest q = KVORUM__UNREAD_REQUEST__INIT;
    q.topics = (char *[ITEMS_MAX]){0};
    q.topic_indexes = (uint32_t[ITEMS_MAX]){0};
    q.partitions = (int32_t[ITEMS_MAX]){0};
    q.offsets = (int64_t[ITEMS_MAX]){0};
    q.has_timeout_ms = true;
    q.timeout_ms = words_timeout(w);
    q.n_topics = q.n_topic_indexes = q.n_partitions = q.n_offsets = words_pick(w, ITEMS_MAX);
    for (uint32_t i = 0; i < q.n_offsets; i++) {
        q.topics[i] = terminated(w, words_topic(w));
        q.topic_indexes[i] = words_pick(w, 16) < 15 ? i : (uint32_t)words_number(w);
        q.partitions[i] = words_partition(w);
        q.offsets[i] = words_offset(w);
    }
    if (words_pick(w, 16) == 15) {
        q.n_topic_indexes = words_pick(w, ITEMS_MAX);
        q.n_partitions = words_pick(w, ITEMS_MAX);
    }
    (void)kc_pack(ret, &q.base);
}

void words_write_protobuf(struct words *w, int32_t correlation_id, struct kw_writer *out)
{
    const int16_t key = words_flag(w) ? KW_API_KVORUM_UNREAD : KW_API_KVORUM_CLIENTS;
    struct kb_buf body = {0};
    kw_request_header_write(out, &(struct kw_request_header){key, 0, correlation_id, client_id(w)});
    if (key == KW_API_KVORUM_UNREAD)
        pack_unread(w, &body);
    else
        pack_clients(w, &body);
    if (body.size > 0)
        kw_put_raw(out, body.data, body.size);
    kb_buf_release(&body);
}
