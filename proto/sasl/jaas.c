#include "proto/sasl/jaas.h"

#include <ctype.h>

#include "proto/base/assert.h"
#include "proto/sasl/text.h"

enum { TOKEN_END = 256, TOKEN_TEXT }; /* any other token is its character */

struct parser {
    struct ks_jaas *jaas;
    struct kb_view rest;
    unsigned line;
    unsigned token_line; /* where the last token ended; 0 before the first */
    int token;
    struct kb_buf text; /* of TOKEN_TEXT */
    struct ks_jaas_entry **tail;
};

/* The first error counts, and the input ends there. */
static void fail(struct parser *p, const char *error)
{
    if (p->jaas->error == NULL) {
        p->jaas->error = error;
        p->jaas->line = p->line;
    }
    p->rest.size = 0;
    p->token = TOKEN_END;
}

/* 0 at the end. */
static uint8_t peek(const struct parser *p)
{
    return p->rest.size > 0 ? p->rest.data[0] : 0;
}

static uint8_t take(struct parser *p)
{
    uint8_t ch = peek(p);
    if (ch != 0)
        p->rest = kb_view_of(p->rest.data + 1, p->rest.size - 1);
    p->line += ch == '\n' || (ch == '\r' && peek(p) != '\n');
    return ch;
}

static bool at_line_end(const struct parser *p)
{
    return peek(p) == 0 || peek(p) == '\n' || peek(p) == '\r';
}

static void skip_blanks(struct parser *p)
{
    while (peek(p) != 0) {
        /* Within a line, '#' may be part of a password that lacks its quotes. */
        if (ks_skip_prefix(&p->rest, "//") || (peek(p) == '#' && p->line > p->token_line)) {
            while (!at_line_end(p))
                (void)take(p);
        } else if (ks_skip_prefix(&p->rest, "/*")) {
            while (p->jaas->error == NULL && !ks_skip_prefix(&p->rest, "*/")) {
                if (take(p) == 0)
                    fail(p, "a comment is not closed");
            }
        } else if (peek(p) <= ' ') {
            (void)take(p);
        } else {
            return;
        }
    }
}

static bool is_octal(uint8_t ch)
{
    return ch >= '0' && ch <= '7';
}

/* The escapes of Java's StreamTokenizer. */
static void read_escape(struct parser *p)
{
    static const char letters[] = "abfnrtv";
    uint8_t ch = take(p);
    const char *letter = strchr(letters, ch);
    if (letter != NULL) {
        ch = (uint8_t) "\a\b\f\n\r\t\v"[letter - letters];
    } else if (is_octal(ch)) {
        ch -= '0';
        for (int more = ch <= 3 ? 2 : 1; more > 0 && is_octal(peek(p)); more--)
            ch = (uint8_t)(ch * 8 + take(p) - '0');
        if (ch >= 0x80) { /* a code point, not a byte */
            kb_buf_append(&p->text, ch >= 0xc0 ? "\xc3" : "\xc2", 1);
            ch &= 0xbf;
        }
    }
    if (ch == 0)
        fail(p, "an escape is invalid. Write a backslash twice");
    kb_buf_append(&p->text, &ch, 1);
}

static void read_quoted(struct parser *p)
{
    uint8_t quote = take(p);
    while (!at_line_end(p)) {
        uint8_t ch = take(p);
        if (ch == quote)
            return;
        if (ch == '\\')
            read_escape(p);
        else
            kb_buf_append(&p->text, &ch, 1);
    }
    fail(p, "a quoted value is not closed on its line");
}

static bool is_word_character(uint8_t ch)
{
    return ch >= 0x80 || isalnum(ch) || (ch != 0 && strchr("_-.$*@", ch) != NULL);
}

static void read_word(struct parser *p)
{
    while (is_word_character(peek(p))) {
        /* Typographic characters are refused, because they would silently become part of a name or
         * password. */
        if (ks_skip_prefix(&p->rest, "\xe2\x80") || ks_skip_prefix(&p->rest, "\xc2\xa0"))
            fail(p, "there is a typographic quote, dash or space. Use the ASCII character");
        uint8_t ch = take(p);
        kb_buf_append(&p->text, &ch, 1);
    }
}

static void next_token(struct parser *p)
{
    skip_blanks(p);
    p->text.size = 0;
    p->token = TOKEN_TEXT;
    if (peek(p) == '"' || peek(p) == '\'')
        read_quoted(p);
    else if (is_word_character(peek(p)))
        read_word(p);
    else
        p->token = peek(p) != 0 ? take(p) : TOKEN_END;
    p->token_line = p->line;
}

static void expect(struct parser *p, int token, const char *error)
{
    if (p->token != token)
        fail(p, error);
    next_token(p);
}

static void *allocate(struct parser *p, size_t size)
{
    void *memory = kb_arena_alloc(&p->jaas->arena, size);
    KB_ASSERT(memory != NULL);
    return memory;
}

static const char *expect_text(struct parser *p, const char *error)
{
    char *text = allocate(p, p->text.size + 1);
    if (p->text.size > 0)
        memcpy(text, p->text.data, p->text.size);
    expect(p, TOKEN_TEXT, error);
    return text;
}

static void read_entry(struct parser *p, const char *section)
{
    static const char no_flag[] = "expected 'required' after the login module";
    struct ks_jaas_entry *e = *p->tail = allocate(p, sizeof(*e));
    p->tail = &e->next;
    e->section = section;
    e->module = expect_text(p, "expected the class name of a login module");
    const char *flag = expect_text(p, no_flag);
    if (strcasecmp(flag, "required") != 0 && strcasecmp(flag, "requisite") != 0 &&
        strcasecmp(flag, "sufficient") != 0 && strcasecmp(flag, "optional") != 0)
        fail(p, no_flag);
    for (struct ks_jaas_option **o = &e->options; p->token == TOKEN_TEXT; o = &(*o)->next) {
        *o = allocate(p, sizeof(**o));
        (*o)->name = expect_text(p, "expected an option");
        expect(p, '=', "expected '=' after an option's name");
        (*o)->value = expect_text(p, "expected a value in double quotes after '='");
    }
    expect(p, ';', "expected ';' after the last option. Put values in double quotes");
}

static void read_section(struct parser *p)
{
    const char *name =
        expect_text(p, "expected a section such as KafkaServer. Comments start with //");
    expect(p, '{', "expected '{' after a section name such as KafkaServer");
    while (p->token == TOKEN_TEXT)
        read_entry(p, name);
    expect(p, '}', "expected '};' at the end of the section");
    expect(p, ';', "expected ';' after '}'");
}

bool ks_jaas_parse(enum ks_jaas_form form, struct kb_view text, struct ks_jaas *ret)
{
    struct parser p = {.jaas = ret, .rest = text, .line = 1, .tail = &ret->entries};
    *ret = (struct ks_jaas){0};
    kb_arena_init(&ret->arena, SIZE_MAX);
    if (text.size > KS_JAAS_BYTES_MAX)
        fail(&p, "it is larger than 1 MiB");
    else if (text.size > 0 && memchr(text.data, '\0', text.size) != NULL)
        fail(&p, "it is UTF-16 or binary. Save it as UTF-8 text");
    (void)ks_skip_prefix(&p.rest, "\xef\xbb\xbf");
    next_token(&p);
    do {
        if (form == KS_JAAS_FILE)
            read_section(&p);
        else
            read_entry(&p, "");
    } while (p.token != TOKEN_END);
    kb_buf_release(&p.text);
    if (ret->error != NULL)
        ret->entries = NULL;
    return ret->error == NULL;
}

void ks_jaas_release(struct ks_jaas *j)
{
    kb_arena_release(&j->arena);
    j->entries = NULL;
}

const char *ks_jaas_option(const struct ks_jaas_entry *e, const char *name)
{
    const char *value = NULL;
    for (const struct ks_jaas_option *o = e->options; o != NULL; o = o->next) {
        if (strcmp(o->name, name) == 0)
            value = o->value;
    }
    return value;
}

bool ks_jaas_is_true(const struct ks_jaas_entry *e, const char *name)
{
    const char *value = ks_jaas_option(e, name);
    return value != NULL && strcasecmp(value, "true") == 0;
}

const char *ks_jaas_keytab(const struct ks_jaas_entry *e)
{
    const char *path = ks_jaas_option(e, "keyTab");
    if (path != NULL && strncasecmp(path, "file:", strlen("file:")) == 0)
        path += strlen("file:");
    return path != NULL && *path != '\0' ? path : NULL;
}

char *ks_jaas_path(const char *jvm_options)
{
    static const char flag[] = "-Djava.security.auth.login.config=";
    const char *path = NULL;
    for (const char *at = jvm_options; at != NULL && (at = strstr(at, flag)) != NULL; path = at)
        at += strlen(flag);
    if (path == NULL)
        return NULL;
    path += strspn(path, "=\"'"); /* a second '=' tells Java to read only this file */
    if (strncmp(path, "file:", strlen("file:")) == 0)
        path += strlen("file:");
    return kb_strndup(path, strcspn(path, " \t\r\n\"'"));
}
