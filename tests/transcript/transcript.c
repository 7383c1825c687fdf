#include "tests/transcript/transcript.h"

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/log.h"

void transcript_fail(const struct transcript *t, const char *what)
{
    fprintf(stderr, "%s:%d: %s\n", t->path, t->line, what);
    exit(2);
}

const char *transcript_word(const struct transcript *t, int index)
{
    if (index >= t->n_words)
        transcript_fail(t, "a word is missing");
    return t->words[index];
}

static void read_file(const char *path, struct kb_buf *ret)
{
    char chunk[4096];
    FILE *f = fopen(path, "r");
    size_t n;
    if (f == NULL) {
        perror(path);
        exit(2);
    }
    while ((n = fread(chunk, 1, sizeof(chunk), f)) > 0)
        kb_buf_append(ret, chunk, n);
    (void)fclose(f);
}

static void command(struct transcript *t, const struct transcript_driver *driver, char *line)
{
    char *save = NULL;
    t->n_words = 0;
    for (char *w = strtok_r(line, " ", &save); w != NULL; w = strtok_r(NULL, " ", &save)) {
        if (t->n_words == TRANSCRIPT_WORDS_MAX)
            transcript_fail(t, "too many words");
        t->words[t->n_words++] = w;
    }
    driver->command(t);
}

static void play(struct transcript *t, const struct transcript_driver *driver,
                 const struct kb_buf *text)
{
    char line[1024];
    size_t at = 0;
    while (at < text->size) {
        const uint8_t *end = memchr(text->data + at, '\n', text->size - at);
        size_t size = end != NULL ? (size_t)(end - text->data) - at : text->size - at;
        t->line++;
        if (size >= sizeof(line))
            transcript_fail(t, "a line is too long");
        memcpy(line, text->data + at, size);
        line[size] = '\0';
        at += size + 1;
        if (line[0] != '>' && line[0] != '#' && line[0] != '\0')
            continue; /* what was expected */
        kb_buf_printf(&t->out, "%s\n", line);
        if (line[0] == '>')
            command(t, driver, line + 1);
    }
}

static void show_difference(const char *path, const struct kb_buf *was, const struct kb_buf *is)
{
    size_t at = 0;
    int line = 1;
    while (at < was->size && at < is->size && was->data[at] == is->data[at])
        line += was->data[at++] == '\n';
    fprintf(stderr, "%s:%d: another story; got from here on:\n", path, line);
    while (at > 0 && is->data[at - 1] != '\n')
        at--;
    size_t size = is->size - at < 2000 ? is->size - at : 2000;
    fprintf(stderr, "%.*s\n", (int)size, (const char *)is->data + at);
}

static bool write_file(const char *path, const struct kb_buf *text)
{
    FILE *f = fopen(path, "w");
    if (f == NULL)
        return false;
    bool written = fwrite(text->data, 1, text->size, f) == text->size;
    return fclose(f) == 0 && written;
}

static int play_file(const struct transcript_driver *driver, const char *path, bool rewrite)
{
    struct transcript *t = driver->open();
    struct kb_buf text = {0};
    int r = 0;
    t->path = path;
    read_file(path, &text);
    play(t, driver, &text);
    bool differs = text.size != t->out.size ||
                   (text.size > 0 && memcmp(text.data, t->out.data, text.size) != 0);
    if (differs && rewrite) {
        r = write_file(path, &t->out) ? 0 : 2;
    } else if (differs) {
        show_difference(path, &text, &t->out);
        r = 1;
    }
    kb_buf_release(&text);
    driver->close(t);
    return r;
}

static void discard_log(void *arg, enum kb_log_level level, const char *component, const char *text)
{
}

int transcript_main(int argc, char **argv, const struct transcript_driver *driver)
{
    bool rewrite = argc > 1 && strcmp(argv[1], "--rewrite") == 0;
    int failed = 0;
    kb_log_set_sink(discard_log, NULL, KB_LOG_ERROR);
    for (int i = rewrite ? 2 : 1; i < argc; i++)
        failed |= play_file(driver, argv[i], rewrite);
    return failed;
}
