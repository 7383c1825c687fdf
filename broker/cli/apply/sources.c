/* Reads the operands' files and folders, and the password files that they name. */
#include <errno.h>
#include <fts.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/cli/apply/file.h"
#include "broker/cli/apply/private.h"
#include "broker/admin/util/files.h"

struct sources {
    struct apply_state *state;
    uint8_t *buffer;
    size_t bytes_left;
    json_t *seen; /* a set of devices and inodes, because operands and links may overlap */
};

static bool fail_to_read(const char *path, int error)
{
    cli_error("cannot read %s: %s", path, strerror(error));
    return false;
}

static bool report(const struct apply_error *e)
{
    cli_error("%s:%u: %s", e->path, e->line, e->text);
    return false;
}

static bool read_stream(struct sources *s, FILE *f, const char *path)
{
    struct apply_error error;
    size_t size = fread(s->buffer, 1, s->bytes_left + 1, f);
    if (ferror(f))
        return fail_to_read(path, errno);
    if (size > s->bytes_left) {
        cli_error("with %s, the input is larger than %d MiB", path, APPLY_FILE_BYTES_MAX >> 20);
        return false;
    }
    s->bytes_left -= size;
    s->state->path = apply_copy(&s->state->arena, kw_str_of(path));
    return apply_file_parse(kb_view_of(s->buffer, size), s->state, &error) || report(&error);
}

static bool read_file(struct sources *s, const FTSENT *e)
{
    const char *id = APPLY_TEXT(&s->state->arena, "%ju %ju", (uintmax_t)e->fts_statp->st_dev,
                                (uintmax_t)e->fts_statp->st_ino);
    if (json_object_get(s->seen, id) != NULL)
        return true;
    (void)json_object_set_new(s->seen, id, json_true());
    FILE *f = fopen(e->fts_path, "re");
    if (f == NULL)
        return fail_to_read(e->fts_path, errno);
    bool ok = read_stream(s, f, e->fts_path);
    (void)fclose(f);
    return ok;
}

static bool has_known_suffix(const char *name)
{
    const char *dot = strrchr(name, '.');
    return dot != NULL && (strcasecmp(dot, ".yaml") == 0 || strcasecmp(dot, ".yml") == 0 ||
                           strcasecmp(dot, ".json") == 0);
}

static int by_name(const FTSENT **a, const FTSENT **b)
{
    return strcmp((*a)->fts_name, (*b)->fts_name);
}

/* Whatever cannot be read is an error, because the plan would revoke the grants in it. */
static bool read_tree(struct sources *s, FTS *tree, const char *path)
{
    bool found = false;
    for (FTSENT *e = NULL; (e = fts_read(tree)) != NULL;) {
        bool is_operand = e->fts_level == FTS_ROOTLEVEL;
        if (!is_operand && e->fts_name[0] == '.') {
            (void)fts_set(tree, e, FTS_SKIP);
        } else if (e->fts_info == FTS_F || e->fts_info == FTS_DEFAULT) {
            bool wanted = is_operand || has_known_suffix(e->fts_name);
            if (wanted && !read_file(s, e))
                return false;
            found |= wanted;
        } else if (e->fts_info != FTS_D && e->fts_info != FTS_DP && e->fts_info != FTS_DC) {
            return fail_to_read(e->fts_path, e->fts_info == FTS_SLNONE ? ENOENT : e->fts_errno);
        }
    }
    if (errno != 0)
        return fail_to_read(path, errno);
    if (!found)
        cli_error("the folder %s has no .yaml, .yml or .json file", path);
    return found;
}

static bool read_operand(struct sources *s, const char *path)
{
    if (strcmp(path, "-") == 0)
        return read_stream(s, stdin, "standard input");
    char *roots[] = {kb_strdup(path), NULL};
    FTS *tree = fts_open(roots, FTS_LOGICAL | FTS_NOCHDIR, by_name);
    bool ok = tree != NULL ? read_tree(s, tree, path) : fail_to_read(path, errno);
    if (tree != NULL)
        (void)fts_close(tree);
    (void)kb_free(roots[0]);
    return ok;
}

static bool read_password(struct kb_arena *arena, struct apply_item *u, bool is_needed)
{
    const char *file = u->user.password_file;
    const char *slash = strrchr(u->path, '/');
    const struct kw_str folder = slash != NULL
                                     ? (struct kw_str){u->path, (int32_t)(slash - u->path)}
                                     : KW_STR(".");
    const char *path = *file == '/' ? file : APPLY_TEXT(arena, "%.*s/%s", CLI_STR(folder), file);
    if (!is_needed && access(path, R_OK) != 0)
        return true;
    char *password = cli_read_password(path);
    if (password == NULL) {
        cli_error("%s:%u: %s: cannot use the password-file", u->path, u->line, u->name);
        return false;
    }
    u->user.password = apply_copy(arena, kw_str_of(password));
    (void)kb_free(password);
    return true;
}

int apply_read_sources(const struct cli_args *args, struct apply_state *state)
{
    struct sources s = {state, kb_new_array(uint8_t, APPLY_FILE_BYTES_MAX + 1),
                        APPLY_FILE_BYTES_MAX, json_object()};
    const struct apply_list *users = &state->lists[APPLY_USERS];
    struct apply_error error;
    bool ok = true;
    for (size_t i = 0; ok && i < args->paths_count; i++)
        ok = read_operand(&s, args->paths[i]);
    ok = ok && (apply_files_finish(state, &error) || report(&error));
    for (size_t i = 0; ok && i < users->count; i++)
        ok = users->items[i].user.password_file == NULL ||
             read_password(&state->arena, &users->items[i], !args->check && !args->dry_run);
    (void)kb_free(s.buffer);
    json_decref(s.seen);
    return ok ? CLI_OK : CLI_USAGE;
}
