#include "broker/cli/setup/settings.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "proto/base/bytes.h"
#include "proto/base/mem.h"
#include "proto/base/properties.h"
#include "proto/base/scoped.h"

static int on_setting(void *arg, const char *key, const char *value, unsigned line)
{
    (void)json_object_set_new_nocheck(arg, key, json_string_nocheck(value));
    return 0;
}

static json_t *parse(const char *text, size_t size)
{
    json_t *settings = json_object();
    unsigned line = 0;
    (void)kb_properties_parse(text, size, on_setting, settings, &line);
    return settings;
}

json_t *setup_settings_parse(const char *text)
{
    return parse(text, strlen(text));
}

/* Returns the length of the line at `at` with its continuation lines, without the last line
 * break. */
static size_t logical_line_size(const char *at)
{
    const char first = at[strspn(at, " \t\f")];
    size_t size = 0;
    for (;;) {
        size_t start = size, backslashes = 0;
        size += strcspn(at + size, "\r\n");
        while (size - backslashes > start && at[size - backslashes - 1] == '\\')
            backslashes++;
        if (backslashes % 2 == 0 || at[size] == '\0' || first == '#' || first == '!')
            return size;
        size += strncmp(at + size, "\r\n", 2) == 0 ? 2 : 1;
    }
}

void setup_settings_set(char **text, const char *key, const char *value)
{
    const char *newline = strstr(*text, "\r\n") != NULL ? "\r\n" : "\n";
    KB_SCOPED_BUF to = {0};
    bool is_due = value != NULL;
    for (const char *at = *text; *at != '\0';) {
        size_t size = logical_line_size(at);
        size_t whole = size + (strncmp(at + size, "\r\n", 2) == 0 ? 2 : at[size] != '\0');
        json_auto_t *line = parse(at, size);
        if (json_object_get(line, key) == NULL) {
            kb_buf_append(&to, at, whole);
        } else if (is_due) {
            kb_buf_printf(&to, "%s=%s%s", key, value, newline);
            is_due = false;
        }
        at += whole;
    }
    if (is_due) {
        bool is_open = to.size > 0 && strchr("\r\n", to.data[to.size - 1]) == NULL;
        kb_buf_printf(&to, "%s%s=%s%s", is_open ? newline : "", key, value, newline);
    }
    (void)kb_free(*text);
    *text = kb_strndup(to.size > 0 ? (const char *)to.data : "", to.size);
}

static bool same_value(const json_t *a, const json_t *b, const char *key)
{
    const json_t *x = json_object_get(a, key);
    const json_t *y = json_object_get(b, key);
    return x == y || json_equal(x, y);
}

char *setup_settings_merge(const char *base, const char *edited, const char *next)
{
    static const char *const keys[] = {SETUP_VOTERS_KEY, SETUP_REPLICAS_KEY, SETUP_USERS_KEY};
    json_auto_t *before = setup_settings_parse(base);
    json_auto_t *mine = setup_settings_parse(edited);
    json_auto_t *theirs = setup_settings_parse(next);
    char *merged = kb_strdup(edited);
    bool agree = true;
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        if (!same_value(before, theirs, keys[i]) && !same_value(mine, theirs, keys[i])) {
            agree = agree && same_value(before, mine, keys[i]);
            setup_settings_set(&merged, keys[i],
                               json_string_value(json_object_get(theirs, keys[i])));
        }
        (void)json_object_del(before, keys[i]);
        (void)json_object_del(theirs, keys[i]);
    }
    agree = agree && json_equal(before, theirs);
    return agree ? merged : kb_free(merged);
}

/* ---- ports ---- */

static const char *text_of(const json_t *settings, const char *key, const char *otherwise)
{
    const char *text = json_string_value(json_object_get(settings, key));
    return text != NULL ? text : otherwise;
}

/* Sets *port if the address ends with a port, and otherwise leaves it unchanged. */
static void take_port(const char *address, size_t size, uint16_t *port)
{
    const char *colon = memrchr(address, ':', size);
    long number = colon != NULL ? strtol(colon + 1, NULL, 10) : 0;
    if (number > 0 && number <= UINT16_MAX)
        *port = (uint16_t)number;
}

static void take_listeners(const char *list, const char *controller, struct setup_ports *ports)
{
    const size_t name_size = strcspn(controller, ", ");
    bool has_client = false;
    for (const char *at = list; *(at += strspn(at, ", ")) != '\0'; at += strcspn(at, ", ")) {
        bool is_controller = strncasecmp(at, controller, name_size) == 0 && at[name_size] == ':';
        if (is_controller || !has_client)
            take_port(at, strcspn(at, ", "), is_controller ? &ports->controller : &ports->client);
        has_client |= !is_controller;
    }
}

struct setup_ports setup_settings_ports(const json_t *settings)
{
    struct setup_ports ports = {.client = 9092, .controller = 9093, .http = 8080};
    const char *controller = text_of(settings, "controller.listener.names", "CONTROLLER");
    const char *http = text_of(settings, "kvorum.http.listener", "");
    take_listeners(text_of(settings, "listeners", ""), controller, &ports);
    take_listeners(text_of(settings, "advertised.listeners", ""), controller, &ports);
    take_port(http, strlen(http), &ports.http);
    return ports;
}
