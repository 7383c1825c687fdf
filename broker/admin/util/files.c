#include "broker/admin/util/files.h"

#include <errno.h>
#include <unistd.h>

#include "broker/admin/util/util.h"

enum { PASSWORD_BYTES_MAX = 4096 };

static const char *name_of(const char *path)
{
    return strcmp(path, "-") == 0 ? "standard input" : path;
}

char *cli_read_text(const char *path)
{
    char *result = NULL;
    char *text = kb_new_array(char, KB_PROPERTIES_BYTES_MAX + 2);
    FILE *f = strcmp(path, "-") == 0 ? stdin : fopen(path, "re");
    size_t size = f != NULL ? fread(text, 1, KB_PROPERTIES_BYTES_MAX + 1, f) : 0;
    if (f == NULL || ferror(f))
        cli_error("cannot read %s: %s", name_of(path), strerror(errno));
    else if (size > KB_PROPERTIES_BYTES_MAX)
        cli_error("%s is larger than %zu bytes", name_of(path), KB_PROPERTIES_BYTES_MAX);
    else if (strlen(text) != size)
        cli_error("%s is UTF-16 or binary. Save it as text in UTF-8", name_of(path));
    else
        result = kb_strdup(strncmp(text, "\xef\xbb\xbf", 3) == 0 ? text + 3 : text);
    if (f != NULL && f != stdin)
        (void)fclose(f);
    (void)kb_free(text);
    return result;
}

bool cli_read_properties(const char *path, kb_property_fn *fn, void *arg)
{
    unsigned line = 0;
    char *text = cli_read_text(path);
    if (text == NULL)
        return false;
    int r = kb_properties_parse(text, strlen(text), fn, arg, &line);
    if (r < 0)
        cli_error("%s:%u: not a properties file in UTF-8", name_of(path), line);
    (void)kb_free(text);
    return r == 0;
}

char *cli_read_password(const char *path)
{
    char *text = cli_read_text(path);
    if (text == NULL)
        return NULL;
    size_t size = strcspn(text, "\r\n");
    if (size == 0 || size > PASSWORD_BYTES_MAX ||
        text[size + strspn(text + size, " \t\r\n")] != '\0') {
        cli_error("%s must hold a password of 1 to %d bytes on its first and only line",
                  name_of(path), PASSWORD_BYTES_MAX);
        return kb_free(text);
    }
    if (text[size - 1] == ' ' || text[size - 1] == '\t') {
        cli_error("the password in %s ends with white space. Remove it or, if it is meant, type "
                  "the password at the prompt",
                  name_of(path));
        return kb_free(text);
    }
    text[size] = '\0';
    return text;
}

char *cli_ask_password(const char *prompt)
{
    const char *typed = getpass(prompt);
    if (typed != NULL && *typed != '\0' && strpbrk(typed, "\3\32\34") == NULL) /* Ctrl-C is input */
        return kb_strdup(typed);
    cli_error("no password was entered");
    return NULL;
}
