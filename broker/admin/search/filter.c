#include "broker/admin/search/filter.h"

#include "broker/admin/search/fields.h"
#include "broker/admin/search/match.h"
#include "broker/schema/numbers.h"

/* Limits the size of a value that is parsed as JSON, because the parsed tree takes many times that
 * memory. */
enum { JSON_BYTES_MAX = 2 << 20 };

struct cli_filter {
    struct cli_decoder *decoder;
    struct cli_match *match; /* or */
    struct cli_fields *fields;
    bool keys, values; /* are decoded */
    struct kb_buf text;
    int64_t undecoded;
    char *why; /* of the first failure */
};

static bool is(const char *param, const char *word)
{
    return param != NULL && strcmp(param, word) == 0;
}

struct cli_filter *cli_filter_new(const char *text, const char *where, const char *how,
                                  struct cli_decoder *decoder)
{
    const char *error = "only a key or a value has JSON fields";
    bool any = where == NULL || is(where, "any");
    struct cli_filter *f = kb_new(struct cli_filter);
    f->decoder = decoder;
    f->keys = (any || is(where, "key")) && !is(how, "hex");
    f->values = (any || is(where, "value")) && !is(how, "hex");
    if (!is(how, "field"))
        f->match = cli_match_new(text, where, how, &error);
    else if (f->keys || f->values)
        f->fields = cli_fields_new(text, &error);
    if (error == NULL)
        return f;
    cli_error("%s", error);
    return cli_filter_free(f);
}

struct cli_filter *cli_filter_free(struct cli_filter *f)
{
    if (f == NULL)
        return NULL;
    (void)cli_match_free(f->match);
    (void)cli_fields_free(f->fields);
    kb_buf_release(&f->text);
    (void)kb_free(f->why);
    return kb_free(f);
}

/* What is not JSON has no fields, which is a failure only if it begins like an object. Numbers that
 * would be rounded become strings, which conditions compare exactly. */
static struct cli_decoded parse_json(struct cli_filter *f, struct kb_view text)
{
    json_error_t error;
    if (text.size > 3 && memcmp(text.data, "\xef\xbb\xbf", 3) == 0)
        text = kb_view_of(text.data + 3, text.size - 3);
    f->text.size = 0;
    if (sch_quote_inexact(text, &f->text))
        text = kb_view_of(f->text.data, f->text.size);
    json_t *value = json_loadb((const char *)text.data, text.size, JSON_ALLOW_NUL, &error);
    if (value == NULL && text.size > 2 && memcmp(text.data, "{\"", 2) == 0)
        return (struct cli_decoded){.why = kb_asprintf("invalid JSON at byte %d", error.position)};
    return (struct cli_decoded){.value = value};
}

static bool value_passes(struct cli_filter *f, const struct cli_decoded *d)
{
    if (f->fields != NULL)
        return cli_fields_match(f->fields, d->value);
    struct kb_view string = kb_view_of(json_string_value(d->value), json_string_length(d->value));
    return cli_match_text(f->match, string) ||
           cli_match_text(f->match, kw_bytes_view(cli_decoded_text(d, &f->text)));
}

static bool field_passes(struct cli_filter *f, const char *topic, const struct kw_record *record,
                         bool key, bool *failed)
{
    struct kw_bytes bytes = key ? record->key : record->value;
    struct cli_decoded d = cli_decode(f->decoder, topic, record, key);
    const bool is_plain = d.id == 0 && d.why == NULL && bytes.size > 0;
    if (f->fields != NULL && is_plain && bytes.size > JSON_BYTES_MAX) {
        d.why = kb_strdup("a filter reads at most 2 MiB of JSON");
    } else if (f->fields != NULL && (is_plain || (d.value != NULL && d.json.size > 0))) {
        cli_decoded_release(&d); /* a JSON Schema's value may be rounded */
        d = parse_json(f, is_plain ? kw_bytes_view(bytes) : d.json);
    }
    bool passes = d.value != NULL && value_passes(f, &d);
    if (d.why != NULL) {
        *failed = true;
        f->why = f->why != NULL ? f->why : kb_strdup(d.why);
    }
    cli_decoded_release(&d);
    return passes;
}

bool cli_filter_passes(struct cli_filter *f, const char *topic, const struct kw_record *record)
{
    bool failed = false;
    if ((f->match != NULL && cli_match_record(f->match, record)) ||
        (f->values && field_passes(f, topic, record, false, &failed)) ||
        (f->keys && field_passes(f, topic, record, true, &failed)))
        return true;
    f->undecoded += failed;
    return false;
}

json_t *cli_filter_undecoded_json(const struct cli_filter *f)
{
    return json_pack("{s:I, s:o}", "count", (json_int_t)f->undecoded, "error",
                     cli_str_json(kw_str_of(f->undecoded > 0 ? f->why : NULL)));
}
