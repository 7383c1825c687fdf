#include "broker/admin/search/filter.h"

#include "broker/admin/search/fields.h"
#include "broker/admin/search/match.h"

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

/* What is not JSON has no fields, which is no failure. */
static struct cli_decoded parse_json(struct kw_bytes bytes)
{
    const char *text = (const char *)bytes.data;
    json_error_t error;
    if (bytes.size > JSON_BYTES_MAX)
        return (struct cli_decoded){.why = kb_strdup("a filter reads at most 2 MiB of JSON")};
    json_t *value = json_loadb(text, (size_t)bytes.size, JSON_ALLOW_NUL, &error);
    if (value == NULL && json_error_code(&error) == json_error_numeric_overflow)
        value = json_loadb(text, (size_t)bytes.size, JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL,
                           NULL);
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
    if (d.id == 0 && d.why == NULL && f->fields != NULL && bytes.size > 0)
        d = parse_json(bytes);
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
