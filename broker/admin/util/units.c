#include "broker/admin/util/units.h"

#include <ctype.h>
#include <fnmatch.h>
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

static int64_t unlimited_value(const char *key)
{
    key = after_prefix(after_prefix(key, "log."), "local.");
    return fnmatch("retention.*", key, 0) == 0 && strchr(key, '.') == strrchr(key, '.') ? -1
                                                                                        : INT64_MAX;
}

/* Appends the digits at *at to *number. False if there are none, or too many. */
static bool take_digits(const char **at, int64_t *number)
{
    const char *first = *at;
    for (; isdigit((unsigned char)**at); ++*at) {
        if (__builtin_mul_overflow(*number, 10, number) ||
            __builtin_add_overflow(*number, **at - '0', number))
            return false;
    }
    return *at > first;
}

/* "1.5 GiB" or "50M/s". The result must be a whole number. */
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
    if (unit == 0 || __builtin_mul_overflow(amount, unit, &amount) || amount % divisor != 0)
        return false;
    *ret = amount / divisor;
    return true;
}

const char *cli_config_without_unit(struct kb_arena *arena, const char *entry)
{
    const char *value = strchr(entry, '=');
    const char *key = value != NULL ? kb_arena_strndup(arena, entry, (size_t)(value - entry))
                                    : NULL;
    const struct measure *m = key != NULL ? measure_of(key) : NULL;
    if (m == NULL || !isalpha((unsigned char)value[strlen(value) - 1]))
        return entry;
    int64_t amount = unlimited_value(key);
    if (strcasecmp(value + 1, "unlimited") != 0 && !parse_amount(m, value + 1, &amount)) {
        cli_error("%s takes a whole number, or %s", key,
                  m->unit != cli_size_unit ? "a duration such as 30s, 10min, 12h or 7d"
                                           : "a size such as 512MiB or 1GB");
        return entry;
    }
    const char *plain = kb_arena_printf(arena, "%s=%" PRId64, key, amount);
    return plain != NULL ? plain : entry;
}
