/* Every literal becomes \x{...} or a class, and the flags are applied here, so the output depends
 * on none of PCRE2's options. A class with nested classes or && becomes a group of one character.
 */
#include "broker/tls/java_regex.h"

#include <ctype.h>
#include <openssl/asn1.h>
#include <stdlib.h>

#define LINE_ENDS "\\n\\r\\x{85}\\x{2028}\\x{2029}"
#define ANY "(?s:.)"

enum { END = -1, NESTING_MAX = 64, CODE_POINT_MAX = 0x10ffff };
static const char flag_letters[] = "idmsux"; /* in the order of their bits */
enum { CASELESS = 1, UNIX_LINES = 2, MULTILINE = 4, DOTALL = 8, UNICODE_CASE = 16, COMMENTS = 32 };

struct parser {
    const char *at;
    bool quoting; /* between \Q and \E */
    unsigned flags;
    unsigned groups; /* opened so far */
    unsigned depth;
    enum tls_regex_result result; /* the first failure; the input ends there */
};

static int fail(struct parser *p, enum tls_regex_result result)
{
    if (p->result == TLS_REGEX_TRANSLATED)
        p->result = result;
    p->at = "";
    return END;
}

/* ---- characters ---- */

static bool take(struct parser *p, const char *text)
{
    bool found = strncmp(p->at, text, strlen(text)) == 0;
    p->at += found ? strlen(text) : 0;
    return found;
}

/* Skips \Q, \E and comments. Returns the next byte if it can be syntax, END, or 0 if it is quoted.
 */
static int peek(struct parser *p)
{
    for (;;) {
        bool comments = !p->quoting && (p->flags & COMMENTS) != 0;
        if (take(p, p->quoting ? "\\E" : "\\Q"))
            p->quoting = !p->quoting;
        else if (comments && isspace((unsigned char)*p->at))
            p->at++;
        else if (comments && *p->at == '#')
            p->at += strcspn(p->at, (p->flags & UNIX_LINES) != 0 ? "\n" : "\n\r");
        else
            return *p->at == '\0' ? END : p->quoting ? 0 : (unsigned char)*p->at;
    }
}

static int take_character(struct parser *p)
{
    unsigned long value = 0;
    int size = UTF8_getc((const unsigned char *)p->at, (int)strnlen(p->at, 4), &value);
    if (size <= 0)
        return fail(p, TLS_REGEX_NOT_JAVA);
    p->at += size;
    return (int)value;
}

static int take_number(struct parser *p, int base, size_t digits_min, size_t digits_max)
{
    char digits[8] = "";
    size_t count = strspn(p->at, base == 8 ? "01234567" : "0123456789abcdefABCDEF");
    if (count < digits_min)
        return fail(p, TLS_REGEX_NOT_JAVA);
    count = count < digits_max ? count : digits_max;
    memcpy(digits, p->at, count);
    p->at += count;
    return (int)strtol(digits, NULL, base);
}

/* The character that an escape stands for. The backslash is taken. */
static int take_escaped(struct parser *p)
{
    static const char letters[] = "tnrfae";
    int c = take_character(p);
    if (c == '0')
        return take_number(p, 8, 1, *p->at <= '3' ? 3 : 2);
    if (c == 'x' && take(p, "{")) {
        c = take_number(p, 16, 1, 7);
        return take(p, "}") && c <= CODE_POINT_MAX ? c : fail(p, TLS_REGEX_NOT_JAVA);
    }
    if (c == 'x')
        return take_number(p, 16, 2, 2);
    if (c == 'u') {
        c = take_number(p, 16, 4, 4);
        if (c >= 0xd800 && c < 0xdc00 && take(p, "\\u"))
            c = 0x10000 + ((c - 0xd800) << 10) + (take_number(p, 16, 4, 4) & 0x3ff);
        return c;
    }
    if (c == 'c')
        return *p->at != '\0' ? take_character(p) ^ 64 : END;
    if (c <= 0 || c > 127 || !isalnum(c))
        return c;
    if (strchr(letters, c) != NULL)
        return "\t\n\r\f\a\033"[strchr(letters, c) - letters];
    return fail(p, c == 'N' && *p->at == '{' ? TLS_REGEX_UNSUPPORTED : TLS_REGEX_NOT_JAVA);
}

static int take_literal(struct parser *p)
{
    int next = peek(p);
    if (next == END)
        return fail(p, TLS_REGEX_NOT_JAVA);
    return next == '\\' && take(p, "\\") ? take_escaped(p) : take_character(p);
}

/* Writes a range for a class. Without UNICODE_CASE, Java ignores the case of ASCII letters only. */
static void write_range(const struct parser *p, int first, int last, struct kb_buf *to)
{
    kb_buf_printf(to, "\\x{%x}-\\x{%x}", (unsigned)first, (unsigned)last);
    for (int a = 'A'; (p->flags & CASELESS) != 0 && a <= 'a'; a += 'a' - 'A') {
        int from = first > a ? first : a;
        int until = last < a + 25 ? last : a + 25;
        if (from <= until)
            kb_buf_printf(to, "%c-%c", from ^ 32, until ^ 32);
    }
}

static void write_set(const struct parser *p, bool negated, const struct kb_buf *members,
                      struct kb_buf *to)
{
    bool unicode = (p->flags & (CASELESS | UNICODE_CASE)) == (CASELESS | UNICODE_CASE);
    kb_buf_printf(to, unicode ? "(?i:[%s%s])" : "[%s%s]", negated ? "^" : "",
                  (const char *)members->data);
}

/* ---- properties ---- */

static bool is_category(const char *name)
{
    return isupper((unsigned char)name[0]) && strchr("CLMNPSZ", name[0]) != NULL &&
           (name[1] == '\0' || (islower((unsigned char)name[1]) && name[2] == '\0'));
}

/* The name is what follows \p, without braces. */
static void write_property(struct parser *p, const char *name, struct kb_buf *to)
{
    static const char *const named[][3] = {
        /* In Java; in PCRE2; with CASELESS, if that differs ("" = no translation). */
        {"Lower", "[a-z]", "[a-zA-Z]"},
        {"Upper", "[A-Z]", "[a-zA-Z]"},
        {"ASCII", "[[:ascii:]]"},
        {"Alpha", "[a-zA-Z]"},
        {"Digit", "[0-9]"},
        {"Alnum", "[a-zA-Z0-9]"},
        {"Punct", "[!-/:-@\\[-`{-~]"},
        {"Graph", "[!-~]"},
        {"Print", "[ -~]"},
        {"Blank", "[ \\t]"},
        {"Cntrl", "[\\x00-\\x1f\\x7f]"},
        {"XDigit", "[0-9a-fA-F]"},
        {"Space", "[ \\t-\\r]"},
        {"IsAlphabetic", "\\p{Alphabetic}"},
        {"IsLetter", "\\p{L}"},
        {"IsDigit", "\\p{Nd}"},
        {"IsPunctuation", "\\p{P}"},
        {"IsLowercase", "\\p{Lowercase}", ""},
        {"javaLetter", "\\p{L}"},
        {"IsUppercase", "\\p{Uppercase}", ""},
        {"javaDigit", "\\p{Nd}"},
        {"javaLowerCase", "\\p{Lowercase}", ""},
        {"LC", "\\p{L&}"},
        {"javaUpperCase", "\\p{Uppercase}", ""},
        {"LD", "[\\p{L}\\p{Nd}]"},
        {"javaLetterOrDigit", "[\\p{L}\\p{Nd}]"},
    };
    bool caseless = (p->flags & CASELESS) != 0;
    for (size_t i = 0; i < sizeof(named) / sizeof(named[0]); i++) {
        if (strcmp(name, named[i][0]) != 0)
            continue;
        const char *text = caseless && named[i][2] != NULL ? named[i][2] : named[i][1];
        if (*text == '\0')
            (void)fail(p, TLS_REGEX_UNSUPPORTED);
        kb_buf_printf(to, "%s", text);
        return;
    }
    struct parser rest = {.at = name};
    bool is = take(&rest, "Is");
    bool script = is || take(&rest, "sc=") || take(&rest, "script=");
    bool category = is || !script;
    if (!script && !take(&rest, "gc="))
        (void)take(&rest, "general_category=");
    if (category && is_category(rest.at))
        kb_buf_printf(
            to, "\\p{%s}",
            caseless && strstr("Lu Ll Lt", rest.at) != NULL && rest.at[1] != '\0' ? "L&" : rest.at);
    else if (script)
        kb_buf_printf(to, "\\p{sc:%s}", rest.at);
    else if (take(&rest, "In") || take(&rest, "java") || strchr(name, '=') != NULL)
        (void)fail(p, TLS_REGEX_UNSUPPORTED);
    else
        (void)fail(p, TLS_REGEX_NOT_JAVA);
}

/* Translates an escape that stands for a set of characters, if one is next. */
static bool translate_set_escape(struct parser *p, struct kb_buf *to)
{
    if (peek(p) != '\\' || p->at[1] == '\0' || strchr("dDsSwWhHvVpP", p->at[1]) == NULL)
        return false;
    char letter = p->at[1];
    p->at += 2;
    if (letter != 'p' && letter != 'P') {
        kb_buf_printf(to, "\\%c", letter);
        return true;
    }
    bool braces = take(p, "{");
    size_t size = braces ? strcspn(p->at, "}") : strnlen(p->at, 1);
    char *name = kb_strndup(p->at, size);
    p->at += size;
    if (braces && !take(p, "}"))
        (void)fail(p, TLS_REGEX_NOT_JAVA);
    kb_buf_printf(to, "%s", letter == 'P' ? "(?:(?!" : "");
    write_property(p, name, to);
    kb_buf_printf(to, "%s", letter == 'P' ? ")" ANY ")" : "");
    (void)kb_free(name);
    return true;
}

/* ---- classes ---- */

/* The members of a class between two && operators. */
struct operand {
    struct kb_buf ranges; /* for one pair of brackets */
    struct kb_buf others; /* patterns for one character, each after a bar */
};

static void translate_class(struct parser *p, struct kb_buf *to);

static void read_range(struct parser *p, struct operand *o)
{
    int first = take_literal(p);
    int last = first;
    if (peek(p) == '-' && p->at[1] != ']' && p->at[1] != '[') {
        p->at++;
        last = take_literal(p);
    }
    if (last < first)
        (void)fail(p, TLS_REGEX_NOT_JAVA);
    write_range(p, first, last, &o->ranges);
}

/* Reads up to && or the closing bracket, which is a literal at the start of a class. */
/* NOLINTNEXTLINE(misc-no-recursion): NESTING_MAX */
static void read_operand(struct parser *p, bool first, struct operand *o)
{
    for (bool empty = true; p->result == TLS_REGEX_TRANSLATED; empty = false) {
        struct kb_buf member = {0};
        int next = peek(p);
        bool ends = (next == ']' && !(first && empty)) || (next == '&' && p->at[1] == '&');
        if ((ends && empty) || (next == '&' && !first && !ends))
            (void)fail(p, TLS_REGEX_UNSUPPORTED); /* Java's result depends on its version */
        if (ends)
            return;
        if (next == '[')
            translate_class(p, &member);
        else if (!translate_set_escape(p, &member))
            read_range(p, o);
        bool simple = member.size == 2 && islower(member.data[1]); /* such as \w */
        if (member.size > 0)
            kb_buf_printf(simple ? &o->ranges : &o->others, simple ? "%s" : "|%s",
                          (const char *)member.data);
        kb_buf_release(&member);
    }
}

static void write_operand(const struct parser *p, const struct operand *o, struct kb_buf *to)
{
    kb_buf_printf(to, "(?=");
    if (o->ranges.size > 0)
        write_set(p, false, &o->ranges, to);
    if (o->others.size > 0)
        kb_buf_printf(to, "%s", (const char *)o->others.data + (o->ranges.size == 0));
    kb_buf_printf(to, ")");
}

/* NOLINTNEXTLINE(misc-no-recursion): NESTING_MAX */
static void translate_class(struct parser *p, struct kb_buf *to)
{
    struct kb_buf conditions = {0};
    bool plain = false;
    p->at++;
    bool negated = take(p, "^");
    if (++p->depth > NESTING_MAX)
        (void)fail(p, TLS_REGEX_UNSUPPORTED);
    for (bool first = true; first || take(p, "&&"); first = false) {
        struct operand o = {0};
        read_operand(p, first, &o);
        plain = first && o.others.size == 0 && *p->at == ']';
        if (plain)
            write_set(p, negated, &o.ranges, to);
        write_operand(p, &o, &conditions);
        kb_buf_release(&o.ranges);
        kb_buf_release(&o.others);
    }
    if (!plain)
        kb_buf_printf(to, negated ? "(?:(?!%s)" ANY ")" : "(?:%s" ANY ")",
                      (const char *)conditions.data);
    (void)take(p, "]");
    p->depth--;
    kb_buf_release(&conditions);
}

/* ---- patterns ---- */

static void translate_sequence(struct parser *p, struct kb_buf *to);

/* Copies "name>". */
static void copy_group_name(struct parser *p, struct kb_buf *to)
{
    if (!isalpha((unsigned char)*p->at))
        (void)fail(p, TLS_REGEX_NOT_JAVA);
    while (isalnum((unsigned char)*p->at))
        kb_buf_printf(to, "%c", *p->at++);
    if (!take(p, ">"))
        (void)fail(p, TLS_REGEX_NOT_JAVA);
    kb_buf_printf(to, ">");
}

static void read_flags(struct parser *p)
{
    for (bool on = true; *p->at != ')' && *p->at != ':' && p->result == TLS_REGEX_TRANSLATED;) {
        int c = take_character(p);
        const char *letter = c > 0 && c < 128 ? strchr(flag_letters, c) : NULL;
        unsigned flag = letter != NULL ? 1U << (letter - flag_letters) : 0;
        if (c == '-' && on)
            on = false;
        else if (flag == 0)
            (void)fail(p, c == 'U' || c == 'c' ? TLS_REGEX_UNSUPPORTED : TLS_REGEX_NOT_JAVA);
        p->flags = on ? p->flags | flag : p->flags & ~flag;
    }
}

/* The parenthesis is taken. Returns false for flags alone, which cannot be repeated. */
/* NOLINTNEXTLINE(misc-no-recursion): NESTING_MAX */
static bool translate_group(struct parser *p, struct kb_buf *to)
{
    const char *start = p->at;
    unsigned outer_flags = p->flags;
    if (take(p, "?=") || take(p, "?!") || take(p, "?>") || take(p, "?<=") || take(p, "?<!")) {
        kb_buf_printf(to, "(%.*s", (int)(p->at - start), start);
    } else if (take(p, "?<")) {
        p->groups++;
        kb_buf_printf(to, "(?<");
        copy_group_name(p, to);
    } else if (take(p, "?")) {
        read_flags(p);
        if (!take(p, ":"))
            return !take(p, ")");
        kb_buf_printf(to, "(?:");
    } else {
        p->groups++;
        kb_buf_printf(to, "(");
    }
    if (++p->depth > NESTING_MAX)
        (void)fail(p, TLS_REGEX_UNSUPPORTED);
    translate_sequence(p, to);
    if (!take(p, ")"))
        (void)fail(p, TLS_REGEX_NOT_JAVA);
    kb_buf_printf(to, ")");
    p->depth--;
    p->flags = outer_flags;
    return true;
}

static void translate_reference(struct parser *p, struct kb_buf *to)
{
    kb_buf_printf(to, (p->flags & CASELESS) != 0 ? "(?i:" : "(?:");
    if (take(p, "\\k<")) {
        kb_buf_printf(to, "\\k<");
        copy_group_name(p, to);
    } else {
        unsigned group = (unsigned)(p->at[1] - '0');
        for (p->at += 2; isdigit((unsigned char)*p->at) && group * 10 + *p->at - '0' <= p->groups;)
            group = group * 10 + *p->at++ - '0';
        kb_buf_printf(to, "\\g{%u}", group);
    }
    kb_buf_printf(to, ")");
}

/* Translates a dot or an anchor, if one is next. A subject never has a CR before a LF. */
static bool translate_line_syntax(struct parser *p, struct kb_buf *to)
{
    const char *ends = (p->flags & UNIX_LINES) != 0 ? "\\n" : LINE_ENDS;
    bool multiline = (p->flags & MULTILINE) != 0;
    if (take(p, "."))
        kb_buf_printf(to, (p->flags & DOTALL) != 0 ? ANY : "[^%s]", ends);
    else if (take(p, "^"))
        kb_buf_printf(to, multiline ? "(?:(?<![^%s])(?!\\z))" : "(?:\\A)", ends);
    else if (multiline && take(p, "$"))
        kb_buf_printf(to, "(?:(?![^%s]))", ends);
    else if (take(p, "$") || take(p, "\\Z"))
        kb_buf_printf(to, "(?:(?=[%s]?\\z))", ends);
    else
        return false;
    return true;
}

static void translate_atom(struct parser *p, struct kb_buf *to)
{
    int next = peek(p);
    int letter = next == '\\' ? p->at[1] : 0;
    if (next == '[') {
        translate_class(p, to);
    } else if ((letter >= '1' && letter <= '9') || (letter == 'k' && p->at[2] == '<')) {
        translate_reference(p, to);
    } else if (letter == 'G' || (letter == 'b' && strncmp(p->at + 2, "{g}", 3) == 0)) {
        (void)fail(p, TLS_REGEX_UNSUPPORTED);
    } else if (letter != 0 && strchr("AzbBRX", letter) != NULL) {
        kb_buf_printf(to, "(?:\\%c)", letter);
        p->at += 2;
    } else if (next == 0 || (!translate_line_syntax(p, to) && !translate_set_escape(p, to))) {
        struct kb_buf range = {0};
        int c = take_literal(p);
        write_range(p, c, c, &range);
        write_set(p, false, &range, to);
        kb_buf_release(&range);
    }
}

static void translate_quantifier(struct parser *p, struct kb_buf *to)
{
    const char *start = p->at++;
    if (*start == '{') {
        size_t digits = strspn(p->at, "0123456789");
        p->at += digits;
        if (take(p, ","))
            p->at += strspn(p->at, "0123456789");
        if (digits == 0 || !take(p, "}")) {
            (void)fail(p, TLS_REGEX_NOT_JAVA);
            return;
        }
    }
    kb_buf_printf(to, "%.*s", (int)(p->at - start), start);
    if (peek(p) == '?' || peek(p) == '+')
        kb_buf_printf(to, "%c", *p->at++);
}

/* NOLINTNEXTLINE(misc-no-recursion): NESTING_MAX */
static void translate_sequence(struct parser *p, struct kb_buf *to)
{
    bool repeatable = false;
    for (int next = peek(p); next != END && next != ')'; next = peek(p)) {
        if (next != 0 && strchr("*+?{", next) != NULL) {
            if (repeatable)
                translate_quantifier(p, to);
            else /* Java reads a second pair of braces as a repetition of nothing */
                (void)fail(p, next == '{' && isdigit((unsigned char)p->at[1])
                                  ? TLS_REGEX_UNSUPPORTED
                                  : TLS_REGEX_NOT_JAVA);
            repeatable = false;
        } else if (next == '|') {
            kb_buf_printf(to, "%c", *p->at++);
            repeatable = false;
        } else if (next == '(') {
            p->at++;
            repeatable = translate_group(p, to);
        } else {
            translate_atom(p, to);
            repeatable = true;
        }
    }
}

enum tls_regex_result tls_translate_java_regex(struct kb_view pattern, struct kb_buf *to)
{
    char *text = kb_strndup((const char *)pattern.data, pattern.size);
    struct parser p = {.at = text};
    kb_buf_printf(to, "(?:)"); /* so that the result is never empty */
    translate_sequence(&p, to);
    if (*p.at != '\0')
        (void)fail(&p, TLS_REGEX_NOT_JAVA);
    (void)kb_free(text);
    return p.result;
}
