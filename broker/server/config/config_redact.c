/* Keeps secrets out of the messages about settings. */
#include <ctype.h>
#include <string.h>

#include "broker/server/config/config_steps.h"
#include "proto/base/mem.h"

#define HIDDEN_BYTES_MIN 6 /* shorter texts occur in messages by chance */
#define HIDDEN_MAX 1000
#define KEY_BYTES_MAX 96

struct srv_hidden {
    char *text;
    char *mask;
};

bool srv_key_is_secret(const char *key)
{
    int index = meta_setting_index(key);
    if (index >= 0)
        return meta_setting_at((size_t)index).info.type == META_TYPE_PASSWORD;
    /* With a listener's prefix, ignored or misspelt. */
    static const char *const words[] = {"password", "secret", "jaas", "keystore.key",
                                        "certificate"};
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
        if (strcasestr(key, words[i]) != NULL)
            return true;
    }
    return false;
}

bool srv_looks_like_key(const char *text)
{
    size_t size = strlen(text);
    size_t letters = 0;
    for (const char *at = text; *at != '\0'; at++)
        letters += isalpha((unsigned char)*at) != 0;
    /* Lines of PEM have neither separator, and tokens are longer. */
    return size <= KEY_BYTES_MAX && strpbrk(text, "._") != NULL && letters > size / 2;
}

void srv_config_hide(struct srv_config *c, const char *text, const char *mask)
{
    char *trimmed = srv_trimmed(text, strlen(text));
    if (strlen(trimmed) < HIDDEN_BYTES_MIN || c->hidden_count == HIDDEN_MAX) {
        (void)kb_free(trimmed);
        return;
    }
    kb_array_reserve(c->hidden, c->hidden_count, c->hidden_capacity);
    c->hidden[c->hidden_count++] = (struct srv_hidden){trimmed, kb_strdup(mask)};
}

void srv_config_hide_joined_secret(struct srv_config *c, const char *value)
{
    static const char *const keys[] = {"password=", "passwords=", "keystore.key=", "jaas.config="};
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        const char *key = strcasestr(value, keys[i]);
        if (key == NULL)
            continue;
        char *mask = kb_asprintf("%s[hidden]", keys[i]);
        char *first_item = kb_strndup(key, strcspn(key, ","));
        srv_config_hide(c, key, mask);
        srv_config_hide(c, first_item, mask);
        (void)kb_free(first_item);
        (void)kb_free(mask);
    }
}

static const struct srv_hidden *hidden_at(const struct srv_config *c, const char *format,
                                          const char *text)
{
    for (size_t i = 0; i < c->hidden_count; i++) {
        const struct srv_hidden *h = &c->hidden[i];
        if (h->text[0] == text[0] && srv_starts_with(text, h->text) &&
            strstr(format, h->text) == NULL)
            return h;
    }
    return NULL;
}

char *srv_config_redact(const struct srv_config *c, const char *format, const char *message)
{
    struct kb_buf result = {0};
    while (*message != '\0') {
        const struct srv_hidden *h = hidden_at(c, format, message);
        kb_buf_append(&result, h != NULL ? h->mask : message, h != NULL ? strlen(h->mask) : 1);
        message += h != NULL ? strlen(h->text) : 1;
    }
    kb_buf_append(&result, "", 1);
    return (char *)result.data;
}

void srv_config_release_hidden(struct srv_config *c)
{
    for (size_t i = 0; i < c->hidden_count; i++) {
        (void)kb_free(c->hidden[i].text);
        (void)kb_free(c->hidden[i].mask);
    }
    (void)kb_free(c->hidden);
}
