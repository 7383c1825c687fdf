/* Reads back the messages that a command has written to stderr, which is a file in a query
 * process. */
#include <unistd.h>

#include "broker/http/query/private.h"

enum { MESSAGES_BYTES_MAX = 64 << 10 };

json_t *http_messages(bool warnings)
{
    static const char prefix[] = "kvorum: ";
    static const char warning[] = "warning: ";
    char *text = kb_alloc(MESSAGES_BYTES_MAX + 1);
    json_t *list = json_array();
    char *rest = pread(STDERR_FILENO, text, MESSAGES_BYTES_MAX, 0) > 0 ? text : NULL;
    while (rest != NULL) {
        const char *line = strsep(&rest, "\n");
        if (strncmp(line, prefix, strlen(prefix)) != 0)
            continue;
        line += strlen(prefix);
        if ((strncmp(line, warning, strlen(warning)) == 0) == warnings)
            (void)json_array_append_new(list,
                                        cli_text_json(line + (warnings ? strlen(warning) : 0)));
    }
    (void)kb_free(text);
    return list;
}

json_t *http_error_json(void)
{
    json_auto_t *errors = http_messages(false);
    const char *first = json_string_value(json_array_get(errors, 0));
    return json_pack("{s:s}", "error", first != NULL ? first : "the query failed");
}
