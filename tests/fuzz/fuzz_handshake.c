/* A client's properties, and a broker's responses to its handshake:
 *   flags size(2) properties, then for each response: size(2) frame
 * Flags: 1 it skips ApiVersions, 2 it probes. A handshake that may go on is started again. */
#include "proto/base/assert.h"
#include "proto/client/handshake.h"
#include "proto/kafka/call.h"
#include "tests/fuzz/input.h"

enum { REQUESTS_MAX = 4, HANDSHAKES_MAX = 3 };

static bool load(struct kcl_settings *s, struct kb_view text)
{
    char *why = kcl_settings_parse(s, text);
    if (why == NULL)
        why = kcl_settings_check_protocol(s);
    if (why == NULL)
        why = kcl_settings_read_sasl(s);
    bool valid = why == NULL;
    (void)kb_free(kcl_settings_add_ignored(s, kcl_settings_respell(s, why)));
    (void)kb_free(kcl_settings_set_token(s, text));
    if (!kcl_settings_have_sasl(s) || s->mechanism == KS_GSSAPI)
        return valid;
    return valid && kcl_settings_secret(s) != NULL &&
           (s->mechanism == KS_OAUTHBEARER || kcl_settings_user(s) != NULL);
}

static enum kcl_step respond(struct kcl_handshake *h, struct kb_view frame)
{
    const struct kw_request_header header = {.api_key = h->api_key, .api_version = h->version};
    struct kb_chain request = {0};
    struct kb_arena arena;
    void *response = NULL;
    int r = kw_call_write(&header, &h->request, &request);
    KB_ASSERT(r == 0);
    kb_chain_release(&request);
    kb_arena_init(&arena, 1 << 20);
    enum kcl_step step = kw_call_read(&header, frame, &arena, &response) == 0
                             ? kcl_handshake_take(h, response, 1)
                             : KCL_FAILED;
    kb_arena_release(&arena);
    return step;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct kb_view in = {data, size};
    uint8_t flags = fuzz_take_byte(&in);
    struct kcl_settings s;
    struct kcl_handshake h = {0};
    struct kcl_options o = {.settings = &s, .skips_versions = flags & 1, .probes = flags & 2};
    kcl_settings_init(&s);
    bool goes_on = load(&s, fuzz_take_bytes(&in, fuzz_take_be16(&in)));
    bool may_use_plain = s.mechanism == KS_PLAIN || kcl_settings_have_tls(&s);
    for (int i = 0; goes_on && i < HANDSHAKES_MAX; i++) {
        enum kcl_step step = kcl_handshake_start(&h, &o);
        for (int requests = 0; step == KCL_SEND; requests++) {
            KB_ASSERT(requests < REQUESTS_MAX);
            step = respond(&h, fuzz_take_bytes(&in, fuzz_take_be16(&in)));
        }
        KB_ASSERT(may_use_plain || s.mechanism != KS_PLAIN);
        KB_ASSERT(step == KCL_READY || h.renew_ms == 0);
        o.skips_versions |= step == KCL_READY;
        goes_on = step == KCL_READY || step == KCL_RECONNECT;
    }
    kcl_handshake_stop(&h);
    kcl_settings_release(&s);
    return 0;
}
