/* Suggests a key for a misspelt name. */
#include "broker/server/config/config_keys.h"

#include <ctype.h>
#include <string.h>

#define NAME_MAX_ 96 /* longer ones are not compared */

static size_t min3(size_t a, size_t b, size_t c)
{
    size_t m = a < b ? a : b;
    return m < c ? m : c;
}

/* Levenshtein distance. */
static size_t distance(const char *a, const char *b)
{
    size_t row[NAME_MAX_ + 1];
    size_t size_a = strlen(a);
    size_t size_b = strlen(b);
    if (size_a > NAME_MAX_ || size_b > NAME_MAX_)
        return SIZE_MAX;
    for (size_t j = 0; j <= size_b; j++)
        row[j] = j;
    for (size_t i = 1; i <= size_a; i++) {
        size_t diagonal = row[0];
        row[0] = i;
        for (size_t j = 1; j <= size_b; j++) {
            size_t above = row[j];
            row[j] = min3(above + 1, row[j - 1] + 1,
                          diagonal + (tolower((unsigned char)a[i - 1]) != b[j - 1]));
            diagonal = above;
        }
    }
    return row[size_b];
}

static void keep_if_nearer(const char *name, const char *candidate, const char **best,
                           size_t *best_size)
{
    size_t a = strlen(name);
    size_t b = strlen(candidate);
    if ((a > b ? a - b : b - a) >= *best_size)
        return; /* so many insertions alone */
    size_t d = distance(name, candidate);
    if (d < *best_size) {
        *best = candidate;
        *best_size = d;
    }
}

/* A topic's name of a config that brokers know with "log." before it; NULL if it is none. */
static const char *topic_key(const char *name)
{
    for (size_t i = 0; i < meta_settings_count(); i++) {
        const char *key = meta_setting_at(i).info.name;
        if (strncmp(key, "log.", 4) == 0 && strcmp(key + 4, name) == 0)
            return key;
    }
    return NULL;
}

const char *srv_key_nearest(const char *name)
{
    const char *best = topic_key(name);
    if (best != NULL)
        return best;
    size_t limit = strlen(name) / 4 > 2 ? strlen(name) / 4 : 2;
    size_t best_size = limit + 1;
    size_t n_ignored = 0;
    const struct srv_ignored_key *ignored = srv_ignored_keys(&n_ignored);
    for (size_t i = 0; i < meta_settings_count(); i++)
        keep_if_nearer(name, meta_setting_at(i).info.name, &best, &best_size);
    for (size_t i = 0; i < n_ignored; i++)
        keep_if_nearer(name, ignored[i].name, &best, &best_size);
    size_t n_refused = 0;
    const struct srv_refused_key *refused = srv_refused_keys(&n_refused);
    for (size_t i = 0; i < n_refused; i++)
        keep_if_nearer(name, refused[i].name, &best, &best_size);
    return best;
}

/* Whether removing one word and its dot from key leaves name. */
static bool has_one_more_word(const char *key, const char *name)
{
    for (const char *word = key;;) {
        size_t before = (size_t)(word - key);
        const char *dot = strchr(word, '.');
        if (dot == NULL)
            return before == strlen(name) + 1 && strncmp(key, name, before - 1) == 0;
        if (strncmp(key, name, before) == 0 && strcmp(dot + 1, name + before) == 0)
            return true;
        word = dot + 1;
    }
}

const char *srv_key_with_one_more_word(const char *name)
{
    for (size_t i = 0; strchr(name, '.') != NULL && i < meta_settings_count(); i++) {
        const char *key = meta_setting_at(i).info.name;
        if (has_one_more_word(key, name))
            return key;
    }
    return NULL;
}
