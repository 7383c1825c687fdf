/* kvorum consume --decode: keys and values with a schema id are printed as JSON. */
#include "broker/cli/cmd/records.h"
#include "broker/admin/registry/decoder.h"
#include "broker/admin/util/format.h"
#include "broker/schema/schema.h"

enum { WARNINGS_MAX = 10 };

struct cli_decoding {
    const struct cli_args *args;
    const struct cli_format *format;
    struct cli_decoder *decoder;
    struct kb_buf key, value;
    struct kb_buf members; /* the decoded fields as JSON text, which keeps all digits of numbers */
    uint64_t failures;
};

struct cli_decoding *cli_decoding_new(const struct cli_args *args, const struct cli_format *format,
                                      struct cli_decoder *decoder)
{
    struct cli_decoding *d = kb_new(struct cli_decoding);
    d->args = args;
    d->format = format;
    d->decoder = decoder;
    return d;
}

struct cli_decoding *cli_decoding_free(struct cli_decoding *d)
{
    if (d == NULL)
        return NULL;
    if (d->failures > WARNINGS_MAX && !d->args->quiet)
        cli_error("warning: %" PRIu64 " keys and values in total were not decoded", d->failures);
    kb_buf_release(&d->key);
    kb_buf_release(&d->value);
    kb_buf_release(&d->members);
    return kb_free(d);
}

/* Returns what to print for the key or the value, and adds it to the object, if there is one. */
static struct kw_bytes decode(struct cli_decoding *d, const char *topic,
                              const struct cli_consumed *c, bool key, json_t *object)
{
    const char *field = key ? "key" : "value";
    struct kw_bytes bytes = key ? c->record->key : c->record->value;
    if (bytes.data == NULL || (object == NULL && !cli_format_has(d->format, key ? 'k' : 'v')))
        return bytes;
    struct cli_decoded decoded = cli_decode(d->decoder, topic, c->record, key);
    if (decoded.id == 0 && decoded.why == NULL && !key) /* plain keys are usual */
        decoded.why = kb_strdup("it does not start with a schema id");
    if (decoded.why != NULL && ++d->failures <= WARNINGS_MAX && !d->args->quiet)
        cli_error("warning: the %s at offset %" PRId64 " of %s-%d is not decoded: %s", field,
                  c->record->offset, topic, c->partition, decoded.why);
    if (object != NULL)
        cli_decoded_describe(&decoded, field, object);
    if (decoded.value != NULL)
        bytes = cli_decoded_text(&decoded, key ? &d->key : &d->value);
    if (object != NULL && decoded.value != NULL) {
        kb_buf_printf(&d->members, ",\"%s_decoded\":", field);
        kb_buf_append(&d->members, bytes.data, (size_t)bytes.size);
    }
    cli_decoded_release(&decoded);
    return bytes;
}

void cli_decoding_print(struct cli_decoding *d, const char *topic, const struct cli_consumed *c)
{
    struct kw_record shown = *c->record;
    json_t *object = d->args->json ? json_object() : NULL; /* the schema ids and errors */
    d->members.size = 0;
    shown.key = decode(d, topic, c, true, object);
    shown.value = decode(d, topic, c, false, object);
    if (object == NULL) {
        cli_format_print(d->format, topic, c->partition, &shown, d->args->out);
        return;
    }
    d->value.size = 0;
    cli_record_json_begin(topic, c->partition, c->record, &d->value);
    if (json_object_size(object) > 0) {
        const size_t brace = d->value.size;
        sch_json_print(object, 0, &d->value);
        d->value.data[brace] = ',';
        d->value.size--; /* drops the closing brace */
    }
    kb_buf_append(&d->value, d->members.data, d->members.size);
    kb_buf_append_str(&d->value, "}\n");
    (void)fwrite(d->value.data, 1, d->value.size, d->args->out);
    json_decref(object);
}
