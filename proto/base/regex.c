/* Thompson's construction. Jumps are relative, so that a piece of code can be moved or copied. */
#include "proto/base/regex.h"

#include <stdbool.h>
#include <string.h>

#include "proto/base/err.h"

enum { CODE_MAX = KB_REGEX_INSTRUCTIONS_MAX, DEPTH_MAX = 50, UNBOUNDED = -1, ASCII_END = 128 };

enum op { OP_CHAR, OP_CLASS, OP_FORK, OP_JUMP, OP_BEGIN, OP_END, OP_MATCH };

struct instruction {
    enum op op;
    int jump; /* OP_FORK also continues with the next instruction */
    uint32_t character;
    bool non_ascii; /* OP_CLASS has all such characters, or none */
    uint64_t ascii[2];
};

struct threads {
    int count;
    int at[CODE_MAX];
};

struct kb_regex {
    int size;
    struct instruction code[CODE_MAX];
    uint64_t steps_left;
    uint64_t round;
    uint64_t seen[CODE_MAX]; /* the last round in which an instruction had a thread */
    struct threads threads[2];
};

/* Remove one character, and return its bytes as a number. text is not empty. */
static uint32_t take_char(struct kb_view *text)
{
    uint32_t c = text->data[0];
    size_t size = 1;
    while (c >= 0xc0 && size < 4 && size < text->size && (text->data[size] & 0xc0) == 0x80)
        c = c << 8 | text->data[size++];
    *text = kb_view_of(text->data + size, text->size - size);
    return c;
}

static bool is_one_of(uint32_t c, const char *set)
{
    return c > 0 && c < ASCII_END && strchr(set, (int)c) != NULL;
}

/* ---- compiling ---- */

struct parser {
    struct kb_regex *re;
    struct kb_view rest;
    bool failed;
};

static bool next_is(const struct parser *p, const char *set)
{
    return p->rest.size > 0 && is_one_of(p->rest.data[0], set);
}

static uint32_t take(struct parser *p)
{
    p->failed |= p->rest.size == 0;
    return p->rest.size > 0 ? take_char(&p->rest) : 0;
}

static bool skip(struct parser *p, const char *set)
{
    return next_is(p, set) && take(p) != 0;
}

static void insert(struct parser *p, int at, struct instruction in)
{
    struct kb_regex *re = p->re;
    p->failed |= re->size == CODE_MAX;
    if (p->failed)
        return;
    memmove(&re->code[at + 1], &re->code[at], (size_t)(re->size++ - at) * sizeof(in));
    re->code[at] = in;
}

static void emit(struct parser *p, struct instruction in)
{
    insert(p, p->re->size, in);
}

static void add_range(struct instruction *set, uint32_t first, uint32_t last)
{
    for (uint32_t c = first; c <= last && c < ASCII_END; c++)
        set->ascii[c / 64] |= UINT64_C(1) << (c % 64);
}

static struct instruction negated(struct instruction set)
{
    return (struct instruction){
        .op = OP_CLASS, .non_ascii = !set.non_ascii, .ascii = {~set.ascii[0], ~set.ascii[1]}};
}

/* ranges has the first and the last character of each. */
static struct instruction class_of(const char *ranges)
{
    struct instruction set = {.op = OP_CLASS};
    for (; *ranges != '\0'; ranges += 2)
        add_range(&set, (uint8_t)ranges[0], (uint8_t)ranges[1]);
    return set;
}

/* A character, which may be escaped, or a class such as \d. */
static struct instruction parse_char(struct parser *p)
{
    bool escaped = skip(p, "\\");
    uint32_t c = take(p);
    if (!escaped || is_one_of(c, " !\"#$%&'()*+,-./:;<=>?@[\\]^_`{|}~"))
        return (struct instruction){.op = OP_CHAR, .character = c};
    p->failed |= !is_one_of(c, "dDwWsS");
    struct instruction set = class_of(is_one_of(c, "dD")   ? "09"
                                      : is_one_of(c, "wW") ? "09azAZ__"
                                                           : "\t\n\f\r  ");
    return is_one_of(c, "DWS") ? negated(set) : set;
}

static struct instruction parse_class(struct parser *p)
{
    struct instruction set = {.op = OP_CLASS};
    bool negate = skip(p, "^");
    do {
        p->failed |= next_is(p, "["); /* named classes */
        struct instruction first = parse_char(p);
        struct instruction last = first;
        if (first.op == OP_CHAR && p->rest.size > 1 && p->rest.data[1] != ']' && skip(p, "-"))
            last = parse_char(p);
        p->failed |= last.op != first.op || last.character < first.character ||
                     last.character >= ASCII_END;
        if (first.op == OP_CHAR)
            add_range(&set, first.character, last.character);
        set.ascii[0] |= first.ascii[0];
        set.ascii[1] |= first.ascii[1];
        set.non_ascii |= first.non_ascii;
    } while (!p->failed && !skip(p, "]"));
    return negate ? negated(set) : set;
}

static struct instruction parse_atom(struct parser *p)
{
    p->failed |= next_is(p, "*+?{");
    if (skip(p, "["))
        return parse_class(p);
    if (skip(p, "."))
        return negated(class_of("\n\n"));
    if (next_is(p, "^$"))
        return (struct instruction){.op = take(p) == '^' ? OP_BEGIN : OP_END};
    return parse_char(p);
}

static int parse_count(struct parser *p)
{
    int count = 0;
    p->failed |= !next_is(p, "0123456789");
    while (!p->failed && next_is(p, "0123456789")) {
        count = count * 10 + (int)take(p) - '0';
        p->failed |= count > CODE_MAX;
    }
    return count;
}

/* Repeat the code from start on: min copies, then optional ones or a loop over the last. */
static void repeat(struct parser *p, int start, int min, int max)
{
    struct kb_regex *re = p->re;
    int size = re->size - start;
    for (int copy = 1; copy < (max == UNBOUNDED ? min : max) && !p->failed; copy++) {
        if (copy >= min)
            emit(p, (struct instruction){.op = OP_FORK, .jump = size + 1});
        for (int i = 0; i < size; i++)
            emit(p, re->code[start + i]);
    }
    if (max == UNBOUNDED)
        emit(p, (struct instruction){.op = OP_FORK, .jump = -size});
    if (min == 0)
        insert(
            p, start,
            (struct instruction){.op = max == 0 ? OP_JUMP : OP_FORK, .jump = re->size - start + 1});
}

static void parse_quantifier(struct parser *p, int start)
{
    if (!next_is(p, "*+?{"))
        return;
    uint32_t c = take(p);
    int min = c == '+';
    int max = c == '?' ? 1 : UNBOUNDED;
    if (c == '{') {
        min = max = parse_count(p);
        if (skip(p, ","))
            max = next_is(p, "}") ? UNBOUNDED : parse_count(p);
        p->failed |= !skip(p, "}") || (max != UNBOUNDED && max < min);
    }
    (void)skip(p, "?"); /* laziness does not change whether the whole text matches */
    repeat(p, start, min, max);
}

struct group {
    int start;
    int exit_jump; /* behind the alternatives before the current one; 0 without any */
};

static void end_alternative(struct parser *p, const struct group *g)
{
    if (g->exit_jump != 0 && !p->failed)
        p->re->code[g->exit_jump].jump = p->re->size - g->exit_jump;
}

static void parse(struct parser *p)
{
    struct group groups[DEPTH_MAX + 1] = {0};
    struct group *g = groups;
    while (!p->failed && p->rest.size > 0) {
        int start = p->re->size;
        if (skip(p, "(")) {
            *++g = (struct group){.start = start};
            p->failed |= g == &groups[DEPTH_MAX] || (skip(p, "?") && !skip(p, ":"));
        } else if (skip(p, "|")) {
            end_alternative(p, g);
            insert(p, g->start, (struct instruction){.op = OP_FORK, .jump = start - g->start + 2});
            g->exit_jump = p->re->size;
            emit(p, (struct instruction){.op = OP_JUMP});
        } else if (g > groups && skip(p, ")")) {
            end_alternative(p, g);
            parse_quantifier(p, (g--)->start);
        } else {
            p->failed |= next_is(p, ")");
            emit(p, parse_atom(p));
            parse_quantifier(p, start);
        }
    }
    p->failed |= g != groups;
    end_alternative(p, g);
    emit(p, (struct instruction){.op = OP_MATCH});
}

int kb_regex_compile(struct kb_arena *arena, struct kb_view pattern, uint64_t steps_max,
                     struct kb_regex **ret)
{
    struct parser p = {.re = kb_arena_new(arena, struct kb_regex), .rest = pattern};
    if (p.re == NULL)
        return -KB_ENOMEM;
    parse(&p);
    if (p.failed)
        return -KB_EINVAL;
    p.re->steps_left = steps_max;
    *ret = p.re;
    return 0;
}

/* ---- matching ---- */

static void add_thread(struct kb_regex *re, struct threads *list, int at)
{
    if (re->seen[at] != re->round)
        list->at[list->count++] = at;
    re->seen[at] = re->round;
}

/* Add every thread that can be reached without reading a character. */
static void follow_jumps(struct kb_regex *re, struct threads *list, bool at_begin, bool at_end)
{
    for (int i = 0; i < list->count; i++) {
        const struct instruction *in = &re->code[list->at[i]];
        if (in->op == OP_FORK || in->op == OP_JUMP)
            add_thread(re, list, list->at[i] + in->jump);
        if (in->op == OP_FORK || (in->op == OP_BEGIN && at_begin) || (in->op == OP_END && at_end))
            add_thread(re, list, list->at[i] + 1);
    }
}

static bool consumes(const struct instruction *in, uint32_t c)
{
    if (in->op == OP_CLASS)
        return c >= ASCII_END ? in->non_ascii : (in->ascii[c / 64] >> (c % 64) & 1) != 0;
    return in->op == OP_CHAR && in->character == c;
}

static struct threads *next_round(struct kb_regex *re)
{
    struct threads *list = &re->threads[++re->round % 2];
    list->count = 0;
    return list;
}

int kb_regex_match(struct kb_regex *re, struct kb_view text)
{
    struct threads *list = next_round(re);
    add_thread(re, list, 0);
    for (bool at_begin = true; re->steps_left > 0; at_begin = false) {
        follow_jumps(re, list, at_begin, text.size == 0);
        uint64_t steps = (uint64_t)list->count;
        re->steps_left -= steps < re->steps_left ? steps : re->steps_left;
        if (text.size == 0 || list->count == 0)
            return re->seen[re->size - 1] == re->round;
        const struct threads *previous = list;
        uint32_t c = take_char(&text);
        list = next_round(re);
        for (int i = 0; i < previous->count; i++) {
            if (consumes(&re->code[previous->at[i]], c))
                add_thread(re, list, previous->at[i] + 1);
        }
    }
    return -KB_ELIMIT;
}
