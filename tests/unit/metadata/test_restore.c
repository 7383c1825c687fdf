/* The controller's steps of a restore. */
#include "coordinator/metadata/backup/restore.h"
#include "coordinator/metadata/update.h"
#include "proto/cluster/restore_state.pb-c.h"
#include "proto/cluster/unpack.h"
#include "tests/unit/metadata/toy.h"
#include "tests/unit/unit.h"

static int16_t send_update(struct toy *t, const Kvorum__RestoreUpdate *update)
{
    struct kb_buf body = {0};
    struct kb_buf response = {0};
    (void)kc_pack(&body, &update->base);
    const struct meta_update u = {.broker_id = 1,
                                  .body = kb_view_of(body.data, body.size),
                                  .arena = &t->arena,
                                  .result = &t->result,
                                  .response = &response};
    int16_t error = meta_controller_restore_update(t->c, &u);
    (void)toy_commit(t);
    kb_buf_release(&body);
    kb_buf_release(&response);
    return error;
}

static int16_t begin_restore(struct toy *t)
{
    Kvorum__RestoreUpdate update = KVORUM__RESTORE_UPDATE__INIT;
    Kvorum__RestoreUpdate__Begin begin = KVORUM__RESTORE_UPDATE__BEGIN__INIT;
    Kvorum__RestoreHead head = KVORUM__RESTORE_HEAD__INIT;
    Kvorum__RestoreOptions options = KVORUM__RESTORE_OPTIONS__INIT;
    options.backup = kc_str("0123456789abcdef-1");
    options.topic = kc_str("a");
    head.options = &options;
    begin.head = &head;
    update.kind_case = KVORUM__RESTORE_UPDATE__KIND_BEGIN;
    update.begin = &begin;
    return send_update(t, &update);
}

static int16_t create_topic(struct toy *t)
{
    Kvorum__RestoreUpdate update = KVORUM__RESTORE_UPDATE__INIT;
    Kvorum__RestoreStep step = KVORUM__RESTORE_STEP__INIT;
    Kvorum__RestoreNewTopic topic = KVORUM__RESTORE_NEW_TOPIC__INIT;
    Kvorum__RestoreNewTopic *topics[] = {&topic};
    const struct kb_uuid source_id = {{1}};
    uint64_t size_bytes = 100;
    topic.name = kc_str("a");
    topic.has_source_topic_id = step.has_phase = step.has_last = step.last = true;
    topic.source_topic_id = kc_uuid_field(&source_id);
    topic.size_bytes = &size_bytes;
    topic.n_size_bytes = step.n_topics = 1;
    step.phase = META_RESTORE_TOPICS;
    step.topics = topics;
    update.has_restore_id = true;
    update.restore_id = meta_restore_last(t->committed)->id;
    update.kind_case = KVORUM__RESTORE_UPDATE__KIND_STEP;
    update.step = &step;
    return send_update(t, &update);
}

START_TEST(step__waits_while_no_broker_can_take_a_topic)
{
    struct toy *t = toy_new(3);
    toy_join(t, 1);
    ck_assert_int_eq(begin_restore(t), KW_NONE);
    toy_kill(t, 1);
    toy_tick(t);
    ck_assert_int_eq(create_topic(t), KW_BROKER_NOT_AVAILABLE);
    toy_join(t, 2);
    ck_assert_int_eq(create_topic(t), KW_NONE);
    ck_assert_ptr_nonnull(meta_image_topic(t->committed, "a"));
    (void)toy_free(t);
}
END_TEST

UNIT_MAIN("restore", step__waits_while_no_broker_can_take_a_topic)
