/* What a mirror's source sends to a whole node. The first byte has flags: 1 the source fetches by
 * name, 2 it needs a login, 4 the topic is compacted, 8 its log starts late, 16 the rest is the
 * mirror's properties file. Otherwise each step changes the source's next response of one API:
 *   api position(2) size(2) bytes    these overwrite the frame there; bit 7 of api: and end it
 * The node keeps running, leaks nothing, and its copy never shrinks. */
#include "broker/features/mirror/settings.h"
#include "tests/fuzz/input.h"
#include "tests/sim/sim_disk.h"
#include "tests/unit/node/scripted_source.h"

enum { BY_NAME = 1, LOGS_IN = 2, COMPACTED = 4, STARTS_LATE = 8, PROPERTIES = 16 };
enum { STEPS_MAX = 6, ENDS_FRAME = 0x80 };

static const int16_t apis[] = {KW_API_FETCH,          KW_API_METADATA,
                               KW_API_LIST_OFFSETS,   KW_API_API_VERSIONS,
                               KW_API_SASL_HANDSHAKE, KW_API_SASL_AUTHENTICATE};

struct step {
    int16_t api_key;
    bool ends_frame;
    size_t position;
    struct kb_view bytes;
};

static void tamper(struct scripted_source *s, int16_t api_key, struct kb_buf *frame)
{
    const struct step *step = s->arg;
    if (api_key != step->api_key)
        return;
    size_t size = frame->size;
    frame->size = step->position % (size + 1);
    if (step->bytes.size > 0)
        kb_buf_append(frame, step->bytes.data, step->bytes.size);
    if (!step->ends_frame && frame->size < size)
        frame->size = size;
    if (step->position % (size + 1) >= 4)
        kb_put_be32(frame->data, (uint32_t)(frame->size - 4));
    s->tamper = NULL;
}

static void run_step(struct scripted_source *s, struct kb_view *in)
{
    uint8_t byte = fuzz_take_byte(in);
    struct step step = {.api_key = apis[(byte & 0x7f) % (sizeof(apis) / sizeof(apis[0]))],
                        .ends_frame = (byte & ENDS_FRAME) != 0,
                        .position = fuzz_take_be16(in)};
    step.bytes = fuzz_take_bytes(in, fuzz_take_be16(in));
    s->tamper = tamper;
    s->arg = &step;
    s->fetch_error = step.api_key == KW_API_LIST_OFFSETS ? KW_OFFSET_OUT_OF_RANGE : KW_NONE;
    if (step.api_key != KW_API_FETCH)
        scripted_disconnect(s);
    scripted_produce(s, 2, 4);
    scripted_run_for(s, 1500);
    s->tamper = NULL;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char login[] = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
                                "sasl.username=mirror\nsasl.password=secret\n";
    struct kb_view in = {data, size};
    uint8_t flags = fuzz_take_byte(&in);
    struct scripted_source s;
    int64_t end = 0;
    if ((flags & PROPERTIES) != 0) {
        (void)mirror_settings_unref(mirror_settings_parse(in, SCRIPTED_ADDRESS));
        return 0;
    }
    fuzz_quiet_log();
    scripted_begin(&s, 1);
    s.fetch_version_max = (flags & BY_NAME) != 0 ? 12 : 18;
    s.start = s.end = (flags & STARTS_LATE) != 0 ? 1000 : 0;
    if ((flags & LOGS_IN) != 0) {
        s.password = "secret";
        sim_disk_put(sim_host_disk(s.solo.host), SCRIPTED_FILE, login, sizeof(login) - 1);
    }
    scripted_produce(&s, 2, 4);
    scripted_mirror(&s, 0, (flags & COMPACTED) != 0 ? "1000" : NULL);
    scripted_run_for(&s, 500);
    KB_ASSERT(node_partition_log_end(scripted_copy(&s)) == s.end);
    for (int i = 0; i < STEPS_MAX && in.size > 0; i++) {
        run_step(&s, &in);
        KB_ASSERT(node_state(s.solo.node) == NODE_RUNNING);
        KB_ASSERT(node_partition_log_end(scripted_copy(&s)) >= end);
        end = node_partition_log_end(scripted_copy(&s));
    }
    scripted_end(&s);
    return 0;
}
