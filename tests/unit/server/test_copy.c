/* Copies of a backup with one object, between two directories. tests/tiering/test_copy.py has
 * real backups. */
#include "broker/server/copy/private.h"
#include "proto/cluster/unpack.h"
#include "proto/kafka/batch.h"
#include "tests/unit/server/setup.h"

#define OBJECT "0000000000000001/backup/a.object"
#define MANIFEST "0000000000000001/backup/a.manifest"

struct places {
    char from[32], to[32];
    struct kb_buf object;
};

static void store_message(const char *root, enum meta_backup_file file, const ProtobufCMessage *m)
{
    char key[META_BACKUP_KEY_SIZE];
    struct kb_buf bytes = {0};
    meta_backup_key_format(&(struct meta_backup_key){{1, 1}, 0, file}, key);
    (void)kc_pack(&bytes, m);
    backup_file_finish(&bytes, file);
    setup_append(root, key, (const char *)bytes.data, bytes.size);
    kb_buf_release(&bytes);
}

static void store_catalog(const char *root, uint32_t missing)
{
    Kvorum__BackupSummary s = KVORUM__BACKUP_SUMMARY__INIT;
    Kvorum__BackupIndex index = KVORUM__BACKUP_INDEX__INIT;
    Kvorum__BackupTopic t = KVORUM__BACKUP_TOPIC__INIT;
    Kvorum__BackupPartition p = KVORUM__BACKUP_PARTITION__INIT;
    const struct kb_uuid topic_id = {{1}};
    s.has_bootstrap_id = s.has_sequence = s.has_state = s.has_missing = true;
    t.has_topic_id = t.has_replication_factor = p.has_end_offset = true;
    s.id = s.cluster_id = kc_str("0000000000000001-1");
    s.bootstrap_id = s.sequence = index.n_topics = t.n_partitions = 1;
    s.state = META_BACKUP_DONE;
    s.missing = missing;
    p.end_offset = t.replication_factor = 1;
    p.manifest = kc_str(MANIFEST);
    t.name = kc_str("orders");
    t.topic_id = kc_uuid_field(&topic_id);
    t.partitions = (Kvorum__BackupPartition *[]){&p};
    index.topics = (Kvorum__BackupTopic *[]){&t};
    index.summary = &s;
    store_message(root, META_BACKUP_INDEX, &index.base);
    store_message(root, META_BACKUP_SUMMARY, &s.base);
}

/* The source gets all but the object. */
static struct places begin(uint32_t missing)
{
    struct places p = {"/tmp/kvorum-setup-XXXXXX", "/tmp/kvorum-setup-XXXXXX"};
    struct kb_block *batch = kw_batch_new_marker(KW_CONTROL_ABORT, 0, 1, 0, 1);
    struct tier_builder *b = tier_builder_new(&(struct tier_builder_options){.name = OBJECT});
    struct tier_entry entry;
    struct kb_buf manifest = {0};
    ck_assert(mkdtemp(p.from) != NULL && mkdtemp(p.to) != NULL);
    kb_put_be32(batch->data + 12, 0); /* the leader epoch */
    kb_buf_append(&p.object, batch->data, batch->size);
    ck_assert_int_eq(tier_builder_add(b, kb_view_of(batch->data, batch->size)), 0);
    ck_assert_int_eq(tier_builder_finish(b, 1, NULL, 0, &p.object, &entry), 0);
    tier_manifest_format(&(struct tier_manifest){&entry, 1}, MANIFEST, &manifest);
    setup_append(p.from, MANIFEST, (const char *)manifest.data, manifest.size);
    store_catalog(p.from, missing);
    kb_buf_release(&manifest);
    (void)tier_builder_free(b);
    (void)kb_block_unref(batch);
    return p;
}

static void store_object(struct places *p, const char *root, bool corrupt)
{
    p->object.data[70] ^= corrupt;
    setup_append(root, OBJECT, (const char *)p->object.data, p->object.size);
    p->object.data[70] ^= corrupt;
}

static void end(struct places *p)
{
    setup_remove(p->from);
    setup_remove(p->to);
    kb_buf_release(&p->object);
}

static void ignore(void *arg, const json_t *report)
{
}

/* Returns the number of copied objects. */
static json_int_t copy(const char *from, const char *to, const char *backup, const char *status)
{
    json_t *request = json_pack("{s:s, s:s, s:s?}", "from", from, "to", to, "backup", backup);
    json_t *report = srv_backup_copy(request, ignore, NULL);
    json_int_t count = json_integer_value(json_object_get(report, "copied_objects"));
    ck_assert_str_eq(json_string_value(json_object_get(report, "status")), status);
    json_decref(report);
    json_decref(request);
    return count;
}

START_TEST(copy__of_a_corrupt_object_leaves_no_backup)
{
    struct places p = begin(0);
    store_object(&p, p.from, true);
    (void)copy(p.from, p.to, "1", "failed");
    (void)copy(p.to, p.from, "1", "not_found");
    end(&p);
}
END_TEST

START_TEST(copy__verifies_what_an_interrupted_one_has_left)
{
    struct places p = begin(0);
    store_object(&p, p.from, false);
    store_object(&p, p.to, true);
    ck_assert_int_eq(copy(p.from, p.to, NULL, "copied"), 2);
    ck_assert_int_eq(copy(p.from, p.to, NULL, "copied"), 0);
    end(&p);
}
END_TEST

START_TEST(copy__of_an_incomplete_backup_is_incomplete)
{
    struct places p = begin(1);
    store_object(&p, p.from, false);
    (void)copy(p.from, p.to, NULL, "not_found");
    ck_assert_int_eq(copy(p.from, p.to, "1", "incomplete"), 2);
    (void)copy(p.to, p.from, NULL, "not_found");
    end(&p);
}
END_TEST

UNIT_MAIN("copy", copy__of_a_corrupt_object_leaves_no_backup,
          copy__verifies_what_an_interrupted_one_has_left,
          copy__of_an_incomplete_backup_is_incomplete)
