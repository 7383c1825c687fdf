/* Explains why krb5.conf does not load. The library does not say which included path it misses. */
#include <errno.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "broker/kerberos/library_private.h"

enum { DEPTH_MAX = 3 };

/* The following checks return NULL or a new error message. */
static char *check_includes(const char *path, int depth);

static char *check_directory(const char *path, int depth)
{
    glob_t files = {0};
    char *why = NULL;
    char *pattern = kb_asprintf("%s/*", path);
    (void)glob(pattern, 0, NULL, &files);
    for (size_t i = 0; why == NULL && i < files.gl_pathc; i++)
        why = check_includes(files.gl_pathv[i], depth);
    globfree(&files);
    (void)kb_free(pattern);
    return why;
}

static char *check_includes(const char *path, int depth)
{
    char line[2048];
    char *why = NULL;
    FILE *file = depth < DEPTH_MAX ? fopen(path, "re") : NULL;
    if (file == NULL)
        return NULL;
    while (why == NULL && fgets(line, sizeof(line), file) != NULL) {
        line[strcspn(line, "\r\n")] = '\0';
        struct kb_view word = kb_view_of(line, strcspn(line, " \t"));
        const char *included = line + word.size + strspn(line + word.size, " \t");
        bool directory = kb_view_equal(word, kb_view_str("includedir"));
        if (!directory && !kb_view_equal(word, kb_view_str("include")))
            continue;
        if (access(included, R_OK) != 0)
            why = kb_asprintf(
                "cannot read %s, which %s includes: %s. Provide it, or remove that line", included,
                path, strerror(errno));
        else
            why = (directory ? check_directory : check_includes)(included, depth + 1);
    }
    (void)fclose(file);
    return why;
}

char *kerb_check_configuration(const struct kerb_library *k)
{
    krb5_context context = NULL;
    krb5_error_code code = k->krb5_init_context(&context);
    if (code == 0) {
        k->krb5_free_context(context);
        return NULL;
    }
    const char *variable = getenv("KRB5_CONFIG");
    const char *paths = variable != NULL ? variable : "/etc/krb5.conf";
    char *list = kb_strdup(paths);
    char *why = NULL;
    for (char *rest = list; why == NULL && rest != NULL;)
        why = check_includes(strsep(&rest, ":"), 0);
    (void)kb_free(list);
    if (why != NULL)
        return why;
    const char *cause = k->krb5_get_error_message(NULL, code);
    why = kb_asprintf("cannot load the Kerberos configuration %s: %s", paths, cause);
    k->krb5_free_error_message(NULL, cause);
    return why;
}
