/* Reads the INI dialect of ~/.aws/credentials and ~/.aws/config. */
#include "broker/server/config/aws_profile.h"

#include <errno.h>

#include "broker/server/config/config_text.h"

constexpr size_t FILE_BYTES_MAX = (size_t)1 << 20;
#define BLANKS " \t"

char *srv_aws_file_read(const struct srv_host *host, const char *path, int *ret_error)
{
    struct kb_buf text = {0};
    *ret_error = path != NULL ? srv_host_read(host, path, FILE_BYTES_MAX, &text) : ENOENT;
    if (*ret_error == 0)
        return (char *)text.data;
    kb_buf_release(&text);
    return kb_strdup("");
}

/* header is what follows the '['. It has the kind before the name, unless kind is NULL or this is
 * the default profile. */
static bool is_section_of(const char *header, const char *kind, const char *wanted)
{
    char *name = srv_trimmed(header, strcspn(header, "]"));
    char *rest = name;
    bool named = kind == NULL || (strcmp(kind, "profile") == 0 && strcmp(name, "default") == 0);
    if (!named && srv_starts_with(name, kind) && strcspn(name, BLANKS) == strlen(kind)) {
        rest += strlen(kind);
        rest += strspn(rest, BLANKS);
        rest += strspn(rest, "\"'");
        rest[strcspn(rest, "\"'")] = '\0';
        named = true;
    }
    bool same = named && strcmp(rest, wanted) == 0;
    (void)kb_free(name);
    return same;
}

/* A comment after a value needs a blank in front of it. */
static char *value_of(const char *text)
{
    size_t size = 0;
    while (text[size] != '\0' && !(size > 0 && strchr("#;", text[size]) != NULL &&
                                   strchr(BLANKS, text[size - 1]) != NULL))
        size++;
    char *value = srv_trimmed(text, size);
    return value[0] != '\0' ? value : kb_free(value);
}

/* Compares the key up to its first dot. */
static bool sets(const char *line, const char *key)
{
    size_t size = strcspn(key, ".");
    return strcspn(line, BLANKS "=:") == size && strncasecmp(line, key, size) == 0;
}

static char *find(const char *text, const char *kind, const char *name, const char *key)
{
    char *copy = kb_strdup(srv_starts_with(text, "\xef\xbb\xbf") ? text + 3 : text);
    const char *dot = key != NULL ? strchr(key, '.') : NULL;
    char *found = NULL;
    bool in_section = false;
    bool in_key = false;
    size_t key_indent = SIZE_MAX; /* lines that are indented further belong to that key */
    for (char *rest = copy; rest != NULL;) {
        const char *line = strsep(&rest, "\r\n");
        size_t indent = strspn(line, BLANKS);
        const char *equals = strpbrk(line, "=:");
        line += indent;
        if (line[0] == '[') {
            in_section = is_section_of(line + 1, kind, name);
            key_indent = SIZE_MAX;
            if (in_section && key == NULL && found == NULL)
                found = kb_strdup(name);
            continue;
        }
        if (!in_section || key == NULL || equals == NULL || line[0] == '#' || line[0] == ';')
            continue;
        bool nested = indent > key_indent;
        if (!nested) {
            key_indent = indent;
            in_key = sets(line, key);
        }
        if (in_key && (dot != NULL ? nested && sets(line, dot + 1) : !nested)) {
            (void)kb_free(found);
            found = value_of(equals + 1);
        }
    }
    (void)kb_free(copy);
    return found;
}

char *srv_aws_profile_value(const char *text, enum srv_aws_file file, const char *profile,
                            const char *key)
{
    return find(text, file == SRV_AWS_CONFIG ? "profile" : NULL, profile, key);
}

char *srv_aws_services_value(const char *text, const char *name, const char *key)
{
    return find(text, "services", name, key);
}
