/* kvorum log dump: which file is what, and how lines are printed. */
#include "broker/cli/dump/dump.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/cli/dump/verify.h"
#include "replication/log/journal/entry.h"

enum { TEXT_BYTES_MAX = 1024 };

/* ---- lines ------------------------------------------------------------------------------------
 */

static bool plain(const char *s)
{
    return *s != '\0' &&
           s[strspn(s, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.:/+-")] ==
               '\0';
}

static void print_value(FILE *out, const char *name, const json_t *v)
{
    size_t name_size = strlen(name);
    bool time = name_size >= 9 && strcmp(name + name_size - 9, "timestamp") == 0;
    if (json_is_integer(v) && time && json_integer_value(v) > 0) {
        char text[40];
        cli_time_text(json_integer_value(v), text);
        (void)fputs(text, out);
        return;
    }
    if (json_is_string(v) && plain(json_string_value(v))) {
        cli_print(out, "%s", json_string_value(v));
        return;
    }
    char *text = json_dumps(v, JSON_COMPACT | JSON_ENCODE_ANY);
    if (text != NULL && strlen(text) > TEXT_BYTES_MAX)
        cli_print(out, "%.*s…", TEXT_BYTES_MAX, text);
    else
        cli_print(out, "%s", text != NULL ? text : "?");
    free(text);
}

static void print_line(FILE *out, json_t *line)
{
    const char *name = NULL;
    json_t *v = NULL;
    (void)fputs(json_string_value(json_object_get(line, "type")), out);
    json_object_foreach(line, name, v)
    {
        if (strcmp(name, "type") == 0 || json_is_null(v))
            continue;
        cli_print(out, " %s=", name);
        print_value(out, name, v);
    }
    (void)fputc('\n', out);
}

void cli_dump_emit(struct cli_dump *d, json_t *line)
{
    const char *type = json_string_value(json_object_get(line, "type"));
    struct cli_args one_line = *d->args;
    bool wanted = !d->args->log.verify || strcmp(type, "problem") == 0 ||
                  (!d->terse && strcmp(type, "summary") == 0);
    one_line.json_lines = true;
    if (!wanted) {
        json_decref(line);
    } else if (d->args->json) {
        if (d->path != NULL && json_object_get(line, "path") == NULL)
            (void)json_object_set_new(line, "path", json_string(d->path));
        cli_json_print(&one_line, line);
    } else {
        print_line(d->args->out, line);
        json_decref(line);
    }
}

void cli_dump_problem_with(struct cli_dump *d, uint64_t position, json_t *what, json_t *fields)
{
    json_t *line = json_pack("{s:s, s:o, s:I}", "type", "problem", "path",
                             cli_str_json(kw_str_of(d->path)), "position", (json_int_t)position);
    (void)json_object_update(line, fields);
    (void)json_object_set_new(line, "what", what);
    json_decref(fields);
    d->problems++;
    cli_dump_emit(d, line);
}

void cli_dump_problem(struct cli_dump *d, uint64_t position, const char *format, ...)
{
    va_list list;
    va_start(list, format);
    json_t *what = json_vsprintf(format, list);
    va_end(list);
    cli_dump_problem_with(d, position, what, NULL);
}

/* ---- bytes ------------------------------------------------------------------------------------
 */

static void apply_patches(const struct cli_dump_context *c, uint64_t position, uint8_t *data,
                          size_t size)
{
    size_t low = 0, high = c->patches_count;
    while (low < high) { /* the first one that ends after position */
        size_t middle = low + (high - low) / 2;
        if (c->patches[middle].position + c->patches[middle].data.size <= position)
            low = middle + 1;
        else
            high = middle;
    }
    for (size_t i = low; i < c->patches_count && c->patches[i].position < position + size; i++) {
        const struct cli_dump_patch *p = &c->patches[i];
        uint64_t from = p->position > position ? p->position : position;
        uint64_t to = p->position + p->data.size;
        to = to < position + size ? to : position + size;
        if (from < to)
            memcpy(data + (from - position), p->data.data + (from - p->position), to - from);
    }
}

bool cli_dump_read(struct cli_dump *d, uint64_t position, void *data, size_t size)
{
    bool patched = d->context != NULL && d->context->patches_count > 0;
    size_t done = 0;
    while (done < size) {
        errno = 0;
        ssize_t n = pread(d->fd, (uint8_t *)data + done, size - done, (off_t)(position + done));
        if (n < 0 && errno == EINTR)
            continue;
        if (n == 0 && patched)
            break;
        if (n <= 0)
            return false;
        done += (size_t)n;
    }
    if (patched) {
        memset((uint8_t *)data + done, 0, size - done);
        apply_patches(d->context, position, data, size);
    }
    return true;
}

bool cli_dump_read_all(struct cli_dump *d, size_t size_max, struct kb_buf *ret)
{
    if (d->size > size_max) {
        cli_dump_problem(d, 0, "the file has %" PRIu64 " bytes, and the limit is %zu", d->size,
                         size_max);
        return false;
    }
    kb_buf_reserve(ret, (size_t)d->size + 1);
    if (!cli_dump_read(d, 0, ret->data, (size_t)d->size)) {
        cli_dump_problem(d, 0, "the file cannot be read: %s",
                         errno != 0 ? strerror(errno) : "it was truncated while it was read");
        return false;
    }
    ret->size = (size_t)d->size;
    ret->data[ret->size] = '\0';
    return true;
}

/* ---- files ------------------------------------------------------------------------------------
 */

static const struct {
    const char *ending;
    void (*run)(struct cli_dump *d);
} kinds[] = {
    {".log", cli_dump_segment},
    {".index", cli_dump_index},
    {".timeindex", cli_dump_time_index},
    {".snapshot", cli_dump_producers},
    {"leader-epoch-checkpoint", cli_dump_epochs},
    {"leader-epoch-copy", cli_dump_epochs},
    {"aborted-transactions", cli_dump_aborted},
    {".checkpoint", cli_dump_metadata_snapshot},
};
#define KINDS (sizeof(kinds) / sizeof(kinds[0]))

static size_t kind_of(const char *name)
{
    size_t i = 0;
    for (; i < KINDS; i++) {
        size_t size = strlen(name);
        size_t ending = strlen(kinds[i].ending);
        if (size >= ending && strcmp(name + size - ending, kinds[i].ending) == 0)
            break;
    }
    return i;
}

bool cli_dump_knows(const char *path)
{
    return kind_of(path) < KINDS;
}

/* 20 digits, as Kafka names its files; else -1. */
static int64_t base_of(const char *name)
{
    int64_t base = 0;
    size_t digits = strspn(name, "0123456789");
    char text[24] = {0};
    if (digits != 20 || name[digits] != '.')
        return -1;
    memcpy(text, name, digits);
    return cli_parse_number(text, 0, INT64_MAX, &base) ? base : -1;
}

bool cli_dump_open(struct cli_dump *d)
{
    struct stat st;
    d->fd = open(d->path, O_RDONLY | O_CLOEXEC | O_NONBLOCK); /* a FIFO would block */
    if (d->fd < 0 || fstat(d->fd, &st) < 0)
        return false;
    d->size = (uint64_t)st.st_size;
    for (size_t i = 0; d->context != NULL && i < d->context->patches_count; i++) {
        const struct cli_dump_patch *p = &d->context->patches[i];
        if (p->position + p->data.size > d->size)
            d->size = p->position + p->data.size;
    }
    errno = EISDIR;
    return S_ISREG(st.st_mode);
}

void cli_dump_close(struct cli_dump *d)
{
    if (d->fd >= 0)
        (void)close(d->fd);
    d->fd = -1;
}

static int open_file(struct cli_dump *d)
{
    if (cli_dump_open(d))
        return CLI_OK;
    int error = errno;
    cli_error("cannot open \"%s\": %s", d->path,
              error == EISDIR ? "it is not a file. To check a directory, add --verify"
                              : strerror(error));
    return error == ENOENT ? CLI_NOT_FOUND : CLI_FAILED;
}

int cli_dump_file(struct cli_dump *d)
{
    const char *path = d->path;
    char *whole = realpath(path, NULL);
    char *copy = kb_strdup(whole != NULL ? whole : path);
    const char *name = strrchr(path, '/') != NULL ? strrchr(path, '/') + 1 : path;
    size_t kind = kind_of(name);
    int r = open_file(d);
    d->directory = basename(dirname(copy));
    d->base_offset = base_of(name);
    if (r == CLI_OK && kind == KINDS) {
        cli_error("\"%s\" is not a .log, .index, .timeindex, .snapshot, .checkpoint, "
                  "aborted-transactions, leader-epoch-checkpoint or leader-epoch-copy file",
                  path);
        r = CLI_USAGE;
    } else if (r == CLI_OK) {
        cli_dump_emit(d, json_pack("{s:s, s:s, s:I}", "type", "file", "path", path, "size",
                                   (json_int_t)d->size));
        kinds[kind].run(d);
        r = d->problems > 0 ? CLI_FAILED : CLI_OK;
    }
    cli_dump_close(d);
    free(whole);
    (void)kb_free(copy);
    return r;
}

/* Is this segment in a data directory that has a journal but no running broker? */
static bool awaits_replay(const char *path)
{
    const char *suffix = strrchr(path, '.');
    if (suffix == NULL || strcmp(suffix, ".log") != 0)
        return false;
    char *copy = kb_strdup(path);
    const char *directory = dirname(copy);
    char *journal = kb_asprintf("%s/../" LOG_JOURNAL_FILE, directory);
    char *lock = kb_asprintf("%s/../.lock", directory);
    bool awaits = access(journal, F_OK) == 0;
    int fd = awaits ? open(lock, O_RDONLY | O_CLOEXEC) : -1;
    if (fd >= 0) {
        struct flock holder = {.l_type = F_RDLCK, .l_whence = SEEK_SET};
        awaits = fcntl(fd, F_GETLK, &holder) < 0 || holder.l_type == F_UNLCK;
        (void)close(fd);
    }
    (void)kb_free(lock);
    (void)kb_free(journal);
    (void)kb_free(copy);
    return awaits;
}

static bool is_directory(const char *path)
{
    struct stat st;
    return stat(path, &st) == 0 && S_ISDIR(st.st_mode);
}

/* With --verify, a shell pattern may also match files that have no checks. */
static bool skips_unknown_files(const struct cli_args *args)
{
    for (size_t i = 0; args->log.verify && i < args->paths_count; i++) {
        if (cli_dump_knows(args->paths[i]) || is_directory(args->paths[i]))
            return true;
    }
    return false;
}

int cli_log_dump(const struct cli_args *args)
{
    struct cli_verify verify = {.args = args};
    bool skips = skips_unknown_files(args);
    bool behind = false;
    int first = CLI_OK;
    for (size_t i = 0; i < args->paths_count; i++) {
        struct cli_dump d = {.args = args, .path = args->paths[i]};
        int r = CLI_OK;
        if (args->log.verify && is_directory(d.path)) {
            r = cli_verify_directory(&verify, d.path);
        } else if (!skips || cli_dump_knows(d.path) || access(d.path, F_OK) != 0) {
            r = cli_dump_file(&d);
            behind = behind || awaits_replay(d.path);
        }
        first = first == CLI_OK ? r : first;
    }
    cli_verify_finish(&verify);
    if (behind)
        cli_error("warning: the broker did not shut down cleanly. After a power loss, the latest "
                  "records may be only in " LOG_JOURNAL_FILE
                  " until it starts again. To check them "
                  "too, give --verify the data directory");
    return first;
}
