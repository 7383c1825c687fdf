/* Parsers for numbers, addresses, times and partition lists. */
#include <ctype.h>
#include <errno.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <strings.h>
#include <time.h>

#include "broker/admin/util/units.h"
#include "broker/admin/util/util.h"
#include "proto/base/address.h"

enum { DEFAULT_PORT = 9092, RANGE_END_MAX = 999999 };

bool cli_parse_number(const char *text, int64_t min, int64_t max, int64_t *ret)
{
    char *end = NULL;
    long long v = strtoll(text, &end, 10);
    bool written = (text[0] >= '0' && text[0] <= '9') ||
                   ((text[0] == '-' || text[0] == '+') && text[1] >= '0' && text[1] <= '9');
    /* The outermost numbers are what strtoll gives for anything that is too large. */
    if (!written || *end != '\0' || v < min || v > max || v == INT64_MAX || v == INT64_MIN)
        return false;
    *ret = v;
    return true;
}

bool cli_parse_millis(const char *text, int64_t *ret)
{
    size_t digits = strspn(text, "0123456789");
    char number[16] = {0};
    int64_t v = 0;
    if (digits == 0 || digits > 9)
        return false;
    memcpy(number, text, digits);
    const char *name = text + digits;
    int64_t unit = cli_time_unit(*name == '\0' ? "s" : strcmp(name, "m") == 0 ? "min" : name);
    /* Callers convert to microseconds. */
    if (unit == 0 || !cli_parse_number(number, 1, INT64_MAX / 2000 / unit, &v))
        return false;
    *ret = v * unit;
    return true;
}

int cli_address_parse(const char *text, size_t size, char **ret_host, uint16_t *ret_port)
{
    struct kw_bytes scheme;
    struct kb_address a;
    for (; size > 0 && isspace((unsigned char)*text); size--)
        text++;
    while (size > 0 && isspace((unsigned char)text[size - 1]))
        size--;
    struct kw_bytes rest = kw_bytes_of(text, size);
    if (cli_split_field(&rest, KW_STR("://"), &scheme) &&
        ((scheme.size == 3 && strncasecmp(text, "SSL", 3) == 0) ||
         (scheme.size > 5 && strncasecmp(text, "SASL_", 5) == 0)))
        return -EPROTONOSUPPORT;
    if (!kb_address_parse(kw_bytes_view(rest), &a) || a.host.size == 0 || a.port == 0)
        return -KB_EINVAL;
    *ret_host = kb_strndup((const char *)a.host.data, a.host.size);
    *ret_port = (uint16_t)(a.port != KB_NO_PORT ? a.port : DEFAULT_PORT);
    return 0;
}

int cli_address_next(const char **list, char **ret_host, uint16_t *ret_port)
{
    size_t size = strcspn(*list, ",");
    int r = cli_address_parse(*list, size, ret_host, ret_port);
    if (r == 0)
        *list += size + ((*list)[size] == ',');
    return r;
}

bool cli_name_matches(const struct cli_args *args, struct kw_str name)
{
    char *text = kb_asprintf("%.*s", CLI_STR(name));
    bool found = args->operands_count == 0;
    for (size_t i = 0; !found && i < args->operands_count; i++)
        found = fnmatch(args->operands[i], text, 0) == 0;
    (void)kb_free(text);
    return found;
}

bool cli_split_field(struct kw_bytes *rest, struct kw_str separator, struct kw_bytes *ret_field)
{
    const uint8_t *at = memmem(rest->data, (size_t)rest->size, separator.data,
                               (size_t)separator.size);
    if (at == NULL)
        return false;
    *ret_field = kw_bytes_of(rest->data, (size_t)(at - rest->data));
    *rest = kw_bytes_of(at + separator.size,
                        (size_t)(rest->size - ret_field->size - separator.size));
    return true;
}

/* Digits at *at as a number; moves on. */
static bool take_digits(const char **at, int count, int *ret)
{
    int v = 0;
    for (int i = 0; i < count; i++) {
        if ((*at)[i] < '0' || (*at)[i] > '9')
            return false;
        v = v * 10 + ((*at)[i] - '0');
    }
    *at += count;
    *ret = v;
    return true;
}

static bool take_char(const char **at, char c)
{
    if (**at != c)
        return false;
    (*at)++;
    return true;
}

/* "", "Z", "+01:00", "-0530" */
static bool take_zone(const char **at, int64_t *ret_ms)
{
    int hours = 0;
    int minutes = 0;
    char sign = **at;
    *ret_ms = 0;
    if (sign == '\0')
        return true;
    (*at)++;
    if (sign == 'Z')
        return **at == '\0';
    if ((sign != '+' && sign != '-') || !take_digits(at, 2, &hours))
        return false;
    (void)take_char(at, ':');
    if (!take_digits(at, 2, &minutes) || **at != '\0' || hours > 14 || minutes > 59)
        return false;
    *ret_ms = (sign == '-' ? -1 : 1) * (hours * 3600000LL + minutes * 60000LL);
    return true;
}

bool cli_parse_datetime(const char *text, int64_t *ret_ms)
{
    struct tm tm = {0};
    struct tm again;
    int millis = 0;
    int64_t zone_ms = 0;
    int digit = 0;
    const char *at = text;
    if (!take_digits(&at, 4, &tm.tm_year) || !take_char(&at, '-') ||
        !take_digits(&at, 2, &tm.tm_mon) || !take_char(&at, '-') ||
        !take_digits(&at, 2, &tm.tm_mday))
        return false;
    if (take_char(&at, 'T') || take_char(&at, ' ')) {
        if (!take_digits(&at, 2, &tm.tm_hour) || !take_char(&at, ':') ||
            !take_digits(&at, 2, &tm.tm_min))
            return false;
        if (take_char(&at, ':') && !take_digits(&at, 2, &tm.tm_sec))
            return false;
        for (int scale = 100;
             (scale == 100 ? take_char(&at, '.') : scale > 0) && take_digits(&at, 1, &digit);
             scale /= 10)
            millis += digit * scale;
    }
    if (!take_zone(&at, &zone_ms))
        return false;
    tm.tm_year -= 1900;
    tm.tm_mon -= 1;
    again = tm;
    time_t seconds = timegm(&again);
    /* timegm makes the 31st of June the 1st of July. */
    if (again.tm_mday != tm.tm_mday || again.tm_mon != tm.tm_mon || again.tm_hour != tm.tm_hour ||
        again.tm_min != tm.tm_min || again.tm_sec != tm.tm_sec)
        return false;
    *ret_ms = (int64_t)seconds * 1000 + millis - zone_ms;
    return true;
}

bool cli_parse_time(const char *text, int64_t now_ms, int64_t *ret_ms)
{
    int64_t ago_ms = 0;
    int64_t ms = 0;
    /* "-10" could mean records or seconds, so a duration needs its unit. */
    bool is_relative = text[0] == '-' && !isdigit((unsigned char)text[strlen(text) - 1]);
    if (strcmp(text, "now") == 0 || (is_relative && cli_parse_millis(text + 1, &ago_ms)))
        ms = now_ms - ago_ms;
    else if (!cli_parse_number(text, 0, INT64_MAX, &ms) && !cli_parse_datetime(text, &ms))
        return false;
    *ret_ms = ms > 0 ? ms : 0; /* in a request, negative times mean "latest" and the like */
    return true;
}

bool cli_read_time(const char *option, const char *text, int64_t *ret_ms)
{
    int64_t number = 0;
    if (!cli_parse_time(text, cli_wall_ms(), ret_ms)) {
        cli_error("%s: \"%s\" is not a time such as 2026-01-31T12:00:00Z, -1h, now, or "
                  "milliseconds since 1970",
                  option, text);
        return false;
    }
    /* From 2001 to 2286, milliseconds have 13 digits. Others are probably seconds, or 20260131. */
    if (!cli_parse_number(text, 1, INT64_MAX, &number) || strlen(text) == 13)
        return true;
    /* These two were released with any number. */
    bool accepted = strcmp(option, "--from-timestamp") == 0 || strcmp(option, "--before-time") == 0;
    cli_error(
        "%s%s takes a number as milliseconds, so %s is %s. Write a date as 2026-01-31T12:00:00Z",
        accepted ? "warning: " : "", option, text,
        strlen(text) < 13 ? CLI_TIME_TEXT(number) : "centuries from now");
    return accepted;
}

static bool take_partition(const char **at, int64_t max, int64_t *ret)
{
    char *end = NULL;
    (void)take_char(at, '+');
    if (!isdigit((unsigned char)**at))
        return false;
    *ret = strtoll(*at, &end, 10);
    *at = end;
    return *ret <= max;
}

bool cli_parse_partitions(struct kw_str topic, const char *list, cli_partition_fn *fn, void *arg)
{
    if (list == NULL) {
        if (fn != NULL)
            fn(arg, topic, -1);
        return true;
    }
    do {
        int64_t first = 0;
        if (!take_partition(&list, INT32_MAX, &first))
            return false;
        int64_t last = first;
        if (take_char(&list, '-') && (!take_partition(&list, RANGE_END_MAX, &last) || last < first))
            return false;
        for (int64_t p = first; fn != NULL && p <= last; p++)
            fn(arg, topic, (int32_t)p);
    } while (take_char(&list, ','));
    return *list == '\0';
}

bool cli_parse_topic(const char *text, cli_partition_fn *fn, void *arg)
{
    const struct kw_str topic = {text, (int32_t)strcspn(text, ":")};
    const char *list = text[topic.size] == ':' ? text + topic.size + 1 : NULL;
    return topic.size > 0 && cli_parse_partitions(topic, list, fn, arg);
}

int cli_topic_syntax_fail(const char *text)
{
    cli_error("\"%s\" is not TOPIC or TOPIC:PARTITIONS, as in orders:0,2,5-7", text);
    return CLI_USAGE;
}

char *cli_split_topic(const struct cli_args *args, const char *operand, const char **ret_list)
{
    const char *colon = strchr(operand, ':');
    if (colon != NULL && !cli_parse_topic(operand, NULL, NULL)) {
        (void)cli_topic_syntax_fail(operand);
        return NULL;
    }
    if (colon != NULL && args->records.partitions != NULL) {
        cli_error("give either %s or --partition, not both", operand);
        return NULL;
    }
    *ret_list = colon != NULL ? colon + 1 : args->records.partitions;
    return kb_strndup(operand, strcspn(operand, ":"));
}
