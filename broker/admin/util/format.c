/* How records are printed. */
#include "broker/admin/util/format.h"

#include <stdlib.h>

enum { VERBS_MAX = 256 };

/* Text, then a verb (0 at the end). */
struct piece {
    size_t text_at;
    size_t text_size;
    char verb;
};
struct cli_format {
    struct kb_buf text;
    struct piece pieces[VERBS_MAX];
    size_t count;
};

/* The escape at text, behind its backslash: the byte, and how many characters it took; -1: none. */
static int escape_of(const char *text, size_t *ret_size)
{
    static const char letters[] = "ntr0\\";
    static const char bytes[] = "\n\t\r\0\\";
    const char *at = *text != '\0' ? strchr(letters, *text) : NULL;
    *ret_size = 1;
    if (at != NULL)
        return bytes[at - letters];
    if (text[0] != 'x' || kb_hex_digit(text[1]) < 0 || kb_hex_digit(text[2]) < 0)
        return -1;
    *ret_size = 3;
    return kb_hex_digit(text[1]) * 16 + kb_hex_digit(text[2]);
}

void cli_unescape(const char *text, struct kb_buf *ret)
{
    for (const char *at = text; *at != '\0'; at++) {
        size_t size = 0;
        int byte = *at == '\\' ? escape_of(at + 1, &size) : -1;
        uint8_t c = byte >= 0 ? (uint8_t)byte : (uint8_t)*at;
        kb_buf_append(ret, &c, 1);
        at += byte >= 0 ? size : 0;
    }
}

struct cli_format *cli_format_free(struct cli_format *f)
{
    if (f == NULL)
        return NULL;
    kb_buf_release(&f->text);
    return kb_free(f);
}

static void end_piece(struct cli_format *f, char verb)
{
    struct piece *p = &f->pieces[f->count++];
    p->text_size = f->text.size - p->text_at;
    p->verb = verb;
    if (f->count < VERBS_MAX)
        f->pieces[f->count].text_at = f->text.size;
}

struct cli_format *cli_format_new(const char *text)
{
    struct cli_format *f = kb_new(struct cli_format);
    for (const char *at = text; *at != '\0'; at++) {
        size_t size = 0;
        int byte = *at == '\\' ? escape_of(at + 1, &size) : -1;
        if (*at == '\\' && byte < 0) {
            cli_error("--format: \"%.2s\" is not one of \\n \\t \\r \\0 \\\\ \\xHH", at);
            return cli_format_free(f);
        }
        if (byte >= 0) {
            char c = (char)byte;
            kb_buf_append(&f->text, &c, 1);
            at += size;
        } else if (*at == '%' && at[1] != '%') {
            if (f->count + 2 > VERBS_MAX) {
                cli_error("--format: it may have at most %d placeholders", VERBS_MAX - 1);
                return cli_format_free(f);
            }
            if (at[1] == '\0' || strchr("tpokvdh", at[1]) == NULL) {
                cli_error("--format: \"%.2s\" is not one of %%t %%p %%o %%k %%v %%d %%h %%%%", at);
                return cli_format_free(f);
            }
            end_piece(f, *++at);
        } else {
            at += *at == '%';
            kb_buf_append(&f->text, at, 1);
        }
    }
    end_piece(f, 0);
    return f;
}

bool cli_format_has(const struct cli_format *f, char verb)
{
    for (size_t i = 0; i < f->count; i++) {
        if (f->pieces[i].verb == verb)
            return true;
    }
    return false;
}

static void print_bytes(struct kw_bytes b, FILE *out)
{
    if (b.size > 0)
        (void)fwrite(b.data, 1, (size_t)b.size, out);
}

/* NAME=VALUE,NAME=VALUE */
static void print_headers(const struct kw_record *record, FILE *out)
{
    struct kw_reader rd;
    struct kw_record_header h;
    kw_reader_init(&rd, record->headers.data, (size_t)record->headers.size);
    for (int32_t i = 0; i < record->header_count && kw_record_header_next(&rd, &h) == 0; i++) {
        (void)fprintf(out, "%s%.*s=", i > 0 ? "," : "", h.key.size, h.key.data);
        print_bytes(h.value, out);
    }
}

void cli_format_print(const struct cli_format *f, const char *topic, int32_t partition,
                      const struct kw_record *record, FILE *out)
{
    for (size_t i = 0; i < f->count; i++) {
        const struct piece *p = &f->pieces[i];
        if (p->text_size > 0)
            (void)fwrite(f->text.data + p->text_at, 1, p->text_size, out);
        switch (p->verb) {
        case 't':
            (void)fputs(topic, out);
            break;
        case 'p':
            (void)fprintf(out, "%d", partition);
            break;
        case 'o':
            (void)fprintf(out, "%" PRId64, record->offset);
            break;
        case 'k':
            print_bytes(record->key, out);
            break;
        case 'v':
            print_bytes(record->value, out);
            break;
        case 'd':
            (void)fprintf(out, "%" PRId64, record->timestamp);
            break;
        case 'h':
            print_headers(record, out);
            break;
        default:
            break;
        }
    }
}
