#include "broker/admin/util/units.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdckdint.h>
#include <stdlib.h>
#include <strings.h>

#include "broker/admin/util/util.h"

struct unit {
    int64_t size;
    const char *names[5]; /* up to a NULL */
};

static int64_t find_unit(const struct unit *units, const char *name)
{
    for (; units->size != 0; units++) {
        for (const char *const *known = units->names; *known != NULL; known++) {
            if (strcasecmp(*known, name) == 0)
                return units->size;
        }
    }
    return 0;
}

int64_t cli_time_unit(const char *name)
{
    static const struct unit units[] = {{1, {"ms"}},
                                        {1000, {"s", "sec", "second", "seconds"}},
                                        {60000, {"min", "minute", "minutes"}},
                                        {3600000, {"h", "hour", "hours"}},
                                        {86400000, {"d", "day", "days"}},
                                        {604800000, {"w", "week", "weeks"}},
                                        {0}};
    return find_unit(units, name);
}

int64_t cli_size_unit(const char *name)
{
    static const struct unit units[] = {{1, {"B", "byte", "bytes"}}, {1LL << 10, {"K", "KiB"}},
                                        {1LL << 20, {"M", "MiB"}},   {1LL << 30, {"G", "GiB"}},
                                        {1LL << 40, {"T", "TiB"}},   {1000, {"kB"}},
                                        {1000000, {"MB"}},           {1000000000, {"GB"}},
                                        {1000000000000, {"TB"}},     {0}};
    return find_unit(units, name);
}

/* Nobody means a delay or a timeout in months. */
static int64_t wait_unit(const char *name)
{
    return cli_time_unit(strcmp(name, "m") == 0 ? "min" : name);
}

struct measure {
    const char *key; /* a pattern */
    int64_t (*unit)(const char *name);
    int64_t base; /* what the value 1 stands for */
};

static const struct measure *measure_of(const char *key)
{
    static const struct measure measures[] = {{"*bytes.per.second", cli_size_unit, 1},
                                              {"*throttled.rate", cli_size_unit, 1},
                                              {"*.bytes", cli_size_unit, 1},
                                              {"*.bytes.between.*", cli_size_unit, 1},
                                              {"*.buffer.size", cli_size_unit, 1},
                                              {"*.receive.size", cli_size_unit, 1},
                                              {"*.delay.ms", wait_unit, 1},
                                              {"*.timeout.ms", wait_unit, 1},
                                              {"*.after.ms", wait_unit, 1},
                                              {"*.backoff*.ms", wait_unit, 1},
                                              {"*.ms", cli_time_unit, 1},
                                              {"*.seconds", cli_time_unit, 1000},
                                              {"*.minutes", cli_time_unit, 60000},
                                              {"*.hours", cli_time_unit, 3600000}};
    for (size_t i = 0; i < sizeof(measures) / sizeof(measures[0]); i++) {
        if (fnmatch(measures[i].key, key, 0) == 0)
            return &measures[i];
    }
    return NULL;
}

static const char *after_prefix(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0 ? text + strlen(prefix) : text;
}

static bool matches(const char *pattern, const char *key)
{
    return fnmatch(pattern, key, 0) == 0;
}

/* Returns the config value that a word such as "unlimited" stands for in the console's output, or
 * NULL if the word is not one of those. */
static const char *value_of_word(const char *key, const char *word)
{
    const char *base = after_prefix(after_prefix(key, "log."), "local.");
    if (strcasecmp(word, "unlimited") == 0) {
        if (matches("retention.*", base) && strchr(base, '.') == strrchr(base, '.'))
            return "-1";
        if (measure_of(key) != NULL || matches("*.messages", key))
            return "9223372036854775807";
        return matches("*max.connection*", key) || matches("group*.max.size", key) ? "2147483647"
                                                                                   : NULL;
    }
    if (matches("*local.retention.*", key) && matches("same as retention.*", word))
        return "-2";
    return matches("*remote.copy.lag.*", key) && matches("same as local.retention.*", word) ? "-1"
                                                                                            : NULL;
}

/* Parses a percentage such as "12.5 %" into a ratio. */
static bool parse_percent(const char *text, double *ret)
{
    char *end = NULL;
    *ret = strtod(text, &end) / 100;
    return isdigit((unsigned char)*text) && strcmp(end + strspn(end, " "), "%") == 0;
}

/* Appends the digits at *at to *number. False if there are none, or too many. */
static bool take_digits(const char **at, int64_t *number)
{
    const char *first = *at;
    for (; isdigit((unsigned char)**at); ++*at) {
        if (ckd_mul(number, *number, 10) || ckd_add(number, *number, **at - '0'))
            return false;
    }
    return *at > first;
}

/* Parses an amount with a unit, such as "1.5 GiB" or "50M/s". A size is rounded down to whole
 * bytes, but not to 0. A time must come to a whole number. */
static bool parse_amount(const struct measure *m, const char *text, int64_t *ret)
{
    char name[16];
    int64_t amount = 0;
    int64_t divisor = m->base;
    if (!take_digits(&text, &amount))
        return false;
    if (*text == '.') {
        const char *decimals = ++text;
        if (!take_digits(&text, &amount) || text - decimals > 9)
            return false;
        for (; decimals < text; decimals++)
            divisor *= 10;
    }
    text += strspn(text, " ");
    size_t size = strcspn(text, "/");
    if (size >= sizeof(name) || (text[size] != '\0' && strcasecmp(text + size, "/s") != 0))
        return false;
    memcpy(name, text, size);
    name[size] = '\0';
    int64_t unit = m->unit(name);
    if (unit == 0 || ckd_mul(&amount, amount, unit))
        return false;
    if (amount % divisor != 0 && (m->unit != cli_size_unit || amount < divisor))
        return false;
    *ret = amount / divisor;
    return true;
}

/* Converts a config value that has a unit into the plain number that brokers accept. Returns NULL
 * if the value stays as it is. */
static const char *plain_value(struct kb_arena *arena, const char *key, const char *value)
{
    const struct measure *m = measure_of(key);
    const char *known = value_of_word(key, value);
    int64_t amount = 0;
    double ratio = 0;
    if (known != NULL)
        return known;
    if (matches("*.ratio", key) && parse_percent(value, &ratio))
        return kb_arena_printf(arena, "%.15g", ratio);
    if (m == NULL || *value == '\0' || !isalpha((unsigned char)value[strlen(value) - 1]))
        return NULL;
    if (parse_amount(m, value, &amount))
        return kb_arena_printf(arena, "%" PRId64, amount);
    cli_error("%s takes a whole number, or %s", key,
              m->unit != cli_size_unit ? "a duration such as 30s, 10min, 12h or 7d"
                                       : "a size such as 512MiB or 1GB");
    return NULL;
}

const char *cli_config_without_unit(struct kb_arena *arena, const char *entry)
{
    const char *value = strchr(entry, '=');
    const char *key = value != NULL ? kb_arena_strndup(arena, entry, (size_t)(value - entry))
                                    : NULL;
    if (key == NULL)
        return entry;
    const char *number = plain_value(arena, key, value + 1);
    const char *plain = number != NULL ? kb_arena_printf(arena, "%s=%s", key, number) : NULL;
    return plain != NULL ? plain : entry;
}
