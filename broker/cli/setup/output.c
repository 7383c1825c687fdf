#include "broker/cli/setup/output.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/tls/store.h"

struct kb_buf *setup_output_add(struct setup_output *o, unsigned flags, const char *path_format,
                                ...)
{
    char *name = NULL;
    va_list list;
    va_start(list, path_format);
    if (vasprintf(&name, path_format, list) < 0)
        abort();
    va_end(list);
    kb_array_reserve(o->files, o->count, o->capacity);
    struct setup_file *file = &o->files[o->count++];
    *file = (struct setup_file){.path = kb_asprintf("%s/%s", o->dir, name), .flags = flags};
    free(name);
    return &file->content;
}

bool setup_exists(const char *dir, const char *name)
{
    struct stat st;
    char *path = kb_asprintf("%s/%s", dir, name);
    bool exists = lstat(path, &st) == 0;
    (void)kb_free(path);
    return exists;
}

/* Errors show when the file is created. */
static void make_parents(const struct setup_file *file)
{
    for (char *slash = file->path; (slash = strchr(slash + 1, '/')) != NULL;) {
        *slash = '\0';
        (void)mkdir(file->path, 0755);
        *slash = '/';
    }
}

static bool fill(int fd, const struct setup_output *o, const struct setup_file *file)
{
    errno = ENOSPC; /* a short write sets none */
    return write(fd, file->content.data, file->content.size) == (ssize_t)file->content.size &&
           fchmod(fd, (file->flags & SETUP_SECRET) != 0 ? 0600 : 0644) == 0 &&
           (!o->changes_owner || fchown(fd, o->owner, o->group) == 0) && fsync(fd) == 0;
}

static bool write_file(const struct setup_output *o, struct setup_file *file)
{
    char *temporary = kb_asprintf("%s.XXXXXX", file->path);
    make_parents(file);
    int fd = mkstemp(temporary);
    file->written = fd >= 0 && fill(fd, o, file) && rename(temporary, file->path) == 0;
    if (!file->written)
        cli_error("cannot write %s: %s", file->path, strerror(errno));
    if (!file->written && fd >= 0)
        (void)unlink(temporary);
    if (fd >= 0)
        (void)close(fd);
    (void)kb_free(temporary);
    return file->written;
}

int setup_output_write(struct setup_output *o, const struct cli_args *args)
{
    struct stat st;
    bool ok = true;
    for (size_t i = 0; i < o->count; i++) {
        if ((o->files[i].flags & SETUP_REPLACE) == 0 && lstat(o->files[i].path, &st) == 0) {
            cli_error("%s already exists, so nothing was written", o->files[i].path);
            return CLI_FAILED;
        }
    }
    for (size_t i = 0; ok && !args->dry_run && i < o->count; i++)
        ok = write_file(o, &o->files[i]);
    for (size_t i = 0; !ok && i < o->count; i++) {
        if (o->files[i].written && (o->files[i].flags & SETUP_REPLACE) == 0)
            (void)unlink(o->files[i].path);
    }
    return ok ? CLI_OK : CLI_FAILED;
}

bool setup_output_report(const struct setup_output *o, const struct cli_args *args,
                         const char *infinitive, const char *verb, const char *text)
{
    json_auto_t *paths = json_array();
    for (size_t i = 0; i < o->count; i++)
        (void)json_array_append_new(paths, cli_text_json(o->files[i].path));
    if (args->dry_run) {
        (void)cli_would(args, json_pack("{s:O}", "files", paths), "%s %s", infinitive, text);
        for (size_t i = 0; !args->json && i < o->count; i++)
            cli_say(args, "  %s", o->files[i].path);
    } else if (args->json) {
        cli_json_print(args, json_pack("{s:s, s:O}", "status", "written", "files", paths));
    } else {
        cli_say(args, "%s %s", verb, text);
    }
    return !args->dry_run && !args->json;
}

void setup_output_release(struct setup_output *o)
{
    for (size_t i = 0; i < o->count; i++) {
        (void)kb_free(o->files[i].path);
        tls_wipe(&o->files[i].content);
    }
    o->files = kb_free(o->files);
    o->count = o->capacity = 0;
}
