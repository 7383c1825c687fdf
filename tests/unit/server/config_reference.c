/* Checks, or with --rewrite regenerates, the key reference in deploy/docs/configuration.md. */
#include <stdio.h>
#include <string.h>

#include "broker/server/config/catalog.h"
#include "broker/server/config/host.h"

#define MARK "<!-- Generated below this line"
#define PAGE_BYTES_MAX ((size_t)1 << 20)

/* Appends the member, if it has a value, between two strings. */
static void put(struct kb_buf *to, const char *before, const json_t *key, const char *member,
                const char *after)
{
    const char *text = json_string_value(json_object_get(key, member));
    if (text == NULL || *text == '\0')
        return;
    kb_buf_append_str(to, before);
    for (; *text != '\0'; text++) {
        /* A bar would end the cell, and a long list needs places to wrap. */
        if (*text == '|' || (*text == ',' && strcmp(member, "default") == 0 && text[1] != '\0'))
            kb_buf_append_str(to, ", ");
        else
            kb_buf_append(to, text, 1);
    }
    kb_buf_append_str(to, after);
}

static void setting_row(struct kb_buf *to, const json_t *key, const json_t *next)
{
    put(to, "| `", key, "name", "` | ");
    put(to, "", key, "type", "");
    put(to, ": ", key, "values", "");
    kb_buf_append_str(to, " |");
    put(to, " `", key, "default", "`");
    put(to, " (Kafka: `", key, "kafka_default", "`)");
    put(to, " | ", key, "documentation", "");
    put(to, " Broker key: `", key, "broker_key", "`.");
    kb_buf_append_str(to, " |\n");
}

static void refused_row(struct kb_buf *to, const json_t *key, const json_t *next)
{
    put(to, "| `", key, "name", "` | ");
    put(to, "", key, "refused_if", " | ");
    put(to, "", key, "documentation", " |\n");
}

/* Keys with the same reason share a row. */
static void ignored_row(struct kb_buf *to, const json_t *key, const json_t *next)
{
    put(to, to->data[to->size - 1] == '\n' ? "| `" : ", `", key, "name", "`");
    if (!json_equal(json_object_get(key, "documentation"), json_object_get(next, "documentation")))
        put(to, " | ", key, "documentation", " |\n");
}

static const struct {
    const char *kind;
    const char *head;
    void (*row)(struct kb_buf *to, const json_t *key, const json_t *next);
} sections[] = {
    {"broker", "Broker keys\n\n| Key | Type | Default | Meaning |\n|---|---|---|---|", setting_row},
    {"topic",
     "Topic keys\n\nSet them with `kvorum config set topic NAME KEY=VALUE`.\n\n"
     "| Key | Type | Default | Meaning |\n|---|---|---|---|",
     setting_row},
    {"refused",
     "Refused keys\n\nThese keys and variables bear on safety, topology or data location and are "
     "not supported.\nWhere they do not stop the start, they have no effect.\n\n"
     "| Key | Stops the start if | Reason and remedy |\n|---|---|---|",
     refused_row},
    {"ignored",
     "Ignored keys\n\nThese keys are accepted and have no effect. A warning at start lists those "
     "that are set.\n\n"
     "| Keys | Reason |\n|---|---|",
     ignored_row},
};

static void generate(struct kb_buf *to)
{
    json_t *keys = srv_key_catalog();
    for (size_t s = 0; s < sizeof(sections) / sizeof(sections[0]); s++) {
        kb_buf_printf(to, "\n## %s\n", sections[s].head);
        for (size_t i = 0; i < json_array_size(keys); i++) {
            const json_t *key = json_array_get(keys, i);
            if (strcmp(json_string_value(json_object_get(key, "kind")), sections[s].kind) == 0)
                sections[s].row(to, key, json_array_get(keys, i + 1));
        }
    }
    json_decref(keys);
}

static bool write_page(const char *path, const struct kb_buf *page)
{
    FILE *f = fopen(path, "we");
    bool written = f != NULL && fwrite(page->data, 1, page->size, f) == page->size;
    if (f != NULL && fclose(f) != 0)
        written = false;
    if (!written)
        perror(path);
    return written;
}

int main(int argc, char **argv)
{
    const struct srv_host host = {.root = ""};
    const char *path = argv[argc - 1];
    bool rewrite = argc == 3 && strcmp(argv[1], "--rewrite") == 0;
    struct kb_buf page = {0};
    struct kb_buf wanted = {0};
    const char *mark = NULL;
    if ((argc == 2 || rewrite) && srv_host_read(&host, path, PAGE_BYTES_MAX, &page) == 0)
        mark = strstr((const char *)page.data, MARK);
    if (mark == NULL) {
        (void)fprintf(stderr, "usage: %s [--rewrite] PAGE, where PAGE contains " MARK "\n",
                      argv[0]);
        kb_buf_release(&page);
        return 2;
    }
    kb_buf_append(&wanted, page.data, (size_t)(strchrnul(mark, '\n') - (const char *)page.data));
    kb_buf_append_str(&wanted, "\n");
    generate(&wanted);
    bool current = wanted.size == page.size && memcmp(wanted.data, page.data, page.size) == 0;
    if (!current && rewrite)
        current = write_page(path, &wanted);
    else if (!current)
        (void)fprintf(stderr, "The key reference is stale. Run: %s --rewrite %s\n", argv[0], path);
    kb_buf_release(&page);
    kb_buf_release(&wanted);
    return current ? 0 : 1;
}
