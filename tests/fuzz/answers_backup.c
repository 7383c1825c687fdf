/* The usual responses of a cluster with a backup, for the fuzzer to edit. */
#include "tests/fuzz/answers_backup.h"

#include "broker/admin/report/floor.h"
#include "proto/cluster/backup.pb-c.h"
#include "proto/cluster/restore.pb-c.h"
#include "proto/cluster/status.pb-c.h"
#include "proto/cluster/unpack.h"
#include "proto/kafka/api.h"

static void write_status(struct kb_buf *ret)
{
    Kvorum__StatusResponse r = KVORUM__STATUS_RESPONSE__INIT;
    Kvorum__StatusFeature level = KVORUM__STATUS_FEATURE__INIT;
    Kvorum__StatusBucket bucket = KVORUM__STATUS_BUCKET__INIT;
    level.name = kc_str("kvorum.version");
    level.has_finalized = r.has_node_id = true;
    level.finalized = CLI_FLOOR;
    r.features = (Kvorum__StatusFeature *[]){&level};
    r.n_features = 1;
    r.node_id = 1;
    r.state = kc_str("running");
    r.cluster_id = bucket.name = kc_str("cluster");
    r.bucket = &bucket;
    (void)kc_pack(ret, &r.base);
}

static void write_backups(struct kb_buf *ret)
{
    Kvorum__BackupResponse r = KVORUM__BACKUP_RESPONSE__INIT;
    Kvorum__BackupSummary b = KVORUM__BACKUP_SUMMARY__INIT;
    Kvorum__BackupProgress progress = KVORUM__BACKUP_PROGRESS__INIT;
    Kvorum__BackupTopicSummary t = KVORUM__BACKUP_TOPIC_SUMMARY__INIT;
    Kvorum__BackupMissing missing = KVORUM__BACKUP_MISSING__INIT;
    Kvorum__BackupVerifyStep step = KVORUM__BACKUP_VERIFY_STEP__INIT;
    Kvorum__BackupVerifyStep__Problem problem = KVORUM__BACKUP_VERIFY_STEP__PROBLEM__INIT;
    b.id = kc_str("0123456789abcdef-1");
    b.has_sequence = b.has_state = b.has_started_ms = b.has_missing = true;
    b.sequence = b.missing = 1;
    b.state = 3;
    progress.has_partitions = r.has_error = r.has_coordinator = true;
    progress.partitions = 2;
    t.name = missing.topic = problem.topic = progress.obstacle = kc_str("t");
    step.problems = (Kvorum__BackupVerifyStep__Problem *[]){&problem};
    r.backups = (Kvorum__BackupSummary *[]){&b};
    r.topics = (Kvorum__BackupTopicSummary *[]){&t};
    r.missing = (Kvorum__BackupMissing *[]){&missing};
    r.n_backups = r.n_topics = r.n_missing = step.n_problems = 1;
    r.coordinator = 1;
    r.progress = &progress;
    r.verify = &step;
    (void)kc_pack(ret, &r.base);
}

static void write_restore(struct kb_buf *ret)
{
    Kvorum__RestoreResponse r = KVORUM__RESTORE_RESPONSE__INIT;
    Kvorum__RestorePlan plan = KVORUM__RESTORE_PLAN__INIT;
    Kvorum__RestorePlan__Topic t = KVORUM__RESTORE_PLAN__TOPIC__INIT;
    Kvorum__RestorePlan__Finding f = KVORUM__RESTORE_PLAN__FINDING__INIT;
    Kvorum__RestoreStatus s = KVORUM__RESTORE_STATUS__INIT;
    Kvorum__RestoreStatus__Problem problem = KVORUM__RESTORE_STATUS__PROBLEM__INIT;
    plan.backup = t.name = f.text = problem.topic = kc_str("t");
    r.has_error = f.has_error = s.has_id = s.has_running = s.has_total_bytes = true;
    plan.topics = (Kvorum__RestorePlan__Topic *[]){&t};
    plan.findings = (Kvorum__RestorePlan__Finding *[]){&f};
    s.problems = (Kvorum__RestoreStatus__Problem *[]){&problem};
    s.phase = kc_str("done");
    plan.n_topics = plan.n_findings = s.n_problems = 1;
    r.plan = &plan;
    r.status = &s;
    (void)kc_pack(ret, &r.base);
}

void answers_backup_write(int16_t api_key, struct kb_buf *ret)
{
    if (api_key == KW_API_KVORUM_STATUS)
        write_status(ret);
    else if (api_key == KW_API_KVORUM_BACKUP)
        write_backups(ret);
    else if (api_key == KW_API_KVORUM_RESTORE)
        write_restore(ret);
}
