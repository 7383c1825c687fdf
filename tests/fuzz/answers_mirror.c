/* The usual responses of a cluster with a mirror, for the fuzzer to edit. */
#include "tests/fuzz/answers_mirror.h"

#include "broker/admin/report/floor.h"
#include "proto/cluster/mirror.pb-c.h"
#include "proto/cluster/status.pb-c.h"
#include "proto/cluster/unpack.h"
#include "proto/kafka/api.h"

static void write_status(struct kb_buf *ret)
{
    Kvorum__StatusResponse r = KVORUM__STATUS_RESPONSE__INIT;
    Kvorum__StatusFeature level = KVORUM__STATUS_FEATURE__INIT;
    Kvorum__StatusCounter mirrors = KVORUM__STATUS_COUNTER__INIT;
    level.name = kc_str("kvorum.version");
    level.has_finalized = mirrors.has_value = r.has_node_id = true;
    level.finalized = CLI_FLOOR;
    mirrors.name = kc_str("mirrors");
    mirrors.value = r.n_features = r.n_counters = 1;
    r.features = (Kvorum__StatusFeature *[]){&level};
    r.counters = (Kvorum__StatusCounter *[]){&mirrors};
    r.node_id = 1;
    r.state = kc_str("running");
    r.cluster_id = kc_str("cluster");
    (void)kc_pack(ret, &r.base);
}

static void write_mirrors(struct kb_buf *ret)
{
    Kvorum__MirrorResponse r = KVORUM__MIRROR_RESPONSE__INIT;
    Kvorum__MirrorStatus m = KVORUM__MIRROR_STATUS__INIT;
    Kvorum__MirrorSettings settings = KVORUM__MIRROR_SETTINGS__INIT;
    Kvorum__MirrorTopicStatus t = KVORUM__MIRROR_TOPIC_STATUS__INIT;
    Kvorum__MirrorPartitionStatus p = KVORUM__MIRROR_PARTITION_STATUS__INIT;
    Kvorum__MirrorSyncStatus sync = KVORUM__MIRROR_SYNC_STATUS__INIT;
    Kvorum__MirrorSyncStatus__Topic skipped = KVORUM__MIRROR_SYNC_STATUS__TOPIC__INIT;
    p.has_leader = p.has_lag_records = p.has_high_watermark = p.has_activity = true;
    p.lag_records = p.high_watermark = p.leader = 1;
    p.halt_reason = kc_str("deleted");
    t.name = skipped.name = kc_str("t");
    t.has_state = m.has_phase = sync.has_age_ms = true;
    t.partitions = (Kvorum__MirrorPartitionStatus *[]){&p};
    sync.waiting = sync.skipped_topics = (Kvorum__MirrorSyncStatus__Topic *[]){&skipped};
    settings.source = kc_str("source:1");
    m.name = kc_str("m");
    m.settings = &settings;
    m.sync = &sync;
    m.topics = (Kvorum__MirrorTopicStatus *[]){&t};
    r.mirrors = (Kvorum__MirrorStatus *[]){&m};
    r.n_mirrors = m.n_topics = t.n_partitions = sync.n_waiting = sync.n_skipped_topics = 1;
    (void)kc_pack(ret, &r.base);
}

static void write_source(struct kb_buf *ret)
{
    Kvorum__MirrorSourceResponse r = KVORUM__MIRROR_SOURCE_RESPONSE__INIT;
    Kvorum__MirrorCheckResponse check = KVORUM__MIRROR_CHECK_RESPONSE__INIT;
    Kvorum__MirrorCheckResponse__Topic t = KVORUM__MIRROR_CHECK_RESPONSE__TOPIC__INIT;
    Kvorum__MirrorCheckResponse__Finding f = KVORUM__MIRROR_CHECK_RESPONSE__FINDING__INIT;
    Kvorum__MirrorVerifyResponse verify = KVORUM__MIRROR_VERIFY_RESPONSE__INIT;
    Kvorum__MirrorInventoryResponse inventory = KVORUM__MIRROR_INVENTORY_RESPONSE__INIT;
    inventory.has_topics_count = inventory.has_groups_count = inventory.has_compared_groups = true;
    t.name = f.text = kc_str("t");
    t.has_size_bytes = f.has_error = r.has_error = true;
    check.topics = (Kvorum__MirrorCheckResponse__Topic *[]){&t};
    check.findings = (Kvorum__MirrorCheckResponse__Finding *[]){&f};
    check.n_topics = check.n_findings = 1;
    verify.has_next_offset = verify.has_end_offset = verify.has_local_checksum = true;
    r.check = &check;
    r.verify = &verify;
    r.inventory = &inventory;
    (void)kc_pack(ret, &r.base);
}

void answers_mirror_write(int16_t api_key, struct kb_buf *ret)
{
    if (api_key == KW_API_KVORUM_STATUS)
        write_status(ret);
    else if (api_key == KW_API_KVORUM_MIRROR)
        write_mirrors(ret);
    else if (api_key == KW_API_KVORUM_MIRROR_SOURCE)
        write_source(ret);
}
