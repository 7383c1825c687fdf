#include "broker/server/format.h"

#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "broker/server/config/config.h"
#include "broker/server/config/initial_users.h"
#include "proto/base/blank_crc.h"
#include "proto/base/mem.h"

static const char USAGE[] =
    "usage: kvorum format [--config FILE] [--data DIR] --add-scram USER...\n\n"
    "Stores the first SCRAM users of a cluster in a node's data directory. Run it on every\n"
    "controller before its first start. The users are created if the cluster has never had one.\n\n"
    "  -c, --config FILE     the node's server.properties; KAFKA_ variables apply too\n"
    "      --data DIR        the data directory (log.dirs)\n"
    "  -S, --add-scram USER  'SCRAM-SHA-512=[name=alice,password=secret]', or SCRAM-SHA-256.\n"
    "                        Further fields: iterations, salt, and saltedpassword in place\n"
    "                        of password. Repeat the flag for each user and mechanism\n"
    "      --dry-run         check the users and the config, but write nothing\n"
    "  -h, --help            this page\n\n"
    "The other flags of kafka-storage format are accepted and have no effect.\n\n"
    "Example:\n"
    "  kvorum format --config server.properties -S 'SCRAM-SHA-512=[name=admin,password=secret]'\n";

struct format {
    const char *file;
    const char *data;
    bool help, dry_run;
    struct kb_buf lines;
    size_t count;
};

static bool add_credential(struct format *f, const char *text)
{
    struct ks_credential credential;
    const char *why = ++f->count <= SRV_INITIAL_CREDENTIALS_MAX
                          ? srv_credential_parse(text, &credential)
                          : "the limit is 10000. Create the others with kvorum user set";
    if (why != NULL)
        (void)fprintf(stderr, "kvorum format: --add-scram number %zu: %s\n", f->count, why);
    else
        srv_credential_format(&credential, &f->lines);
    return why == NULL;
}

/* A word that is not understood is never printed: a missing quote can make it part of a password.
 */
static bool read_flags(struct format *f, int argc, char *const *argv)
{
    static const struct option options[] = {
        {"config", required_argument, NULL, 'c'},
        {"data", required_argument, NULL, 'D'},
        {"d", required_argument, NULL, 'D'}, /* a released abbreviation */
        {"dry-run", no_argument, NULL, 'n'},
        {"add-scram", required_argument, NULL, 'S'},
        {"help", no_argument, NULL, 'h'},
        {"cluster-id", required_argument, NULL, 't'},
        {"release-version", required_argument, NULL, 'r'},
        {"feature", required_argument, NULL, 'f'},
        {"initial-controllers", required_argument, NULL, 'I'},
        {"ignore-formatted", no_argument, NULL, 'g'},
        {"standalone", no_argument, NULL, 's'},
        {"no-initial-controllers", no_argument, NULL, 'N'},
        {0},
    };
    int flag = 0;
    optind = 0;
    while ((flag = getopt_long(argc, argv, "+:c:S:ht:r:f:I:gsN", options, NULL)) >= 0 &&
           flag != '?' && flag != ':') {
        f->file = flag == 'c' ? optarg : f->file;
        f->data = flag == 'D' ? optarg : f->data;
        f->help = f->help || flag == 'h';
        f->dry_run = f->dry_run || flag == 'n';
        if (flag == 'S' && !add_credential(f, optarg))
            return false;
    }
    if (flag < 0 && optind == argc)
        return true;
    (void)fprintf(stderr,
                  "kvorum format: argument %d is not a known flag or lacks its value. See: kvorum "
                  "format --help\n",
                  flag < 0 ? optind : optind - 1);
    return false;
}

/* ---- the file ---- */

static bool make_directories(const char *directory)
{
    char *path = kb_asprintf("%s/", directory);
    bool made = true;
    for (char *slash = strchr(path + 1, '/'); made && slash != NULL;
         slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        made = access(path, F_OK) == 0 || mkdir(path, 0755) == 0;
        *slash = '/';
    }
    int error = errno;
    (void)kb_free(path);
    errno = error;
    return made;
}

/* Only the owner may read it. If root runs this command, the owner is that of the directory. */
static bool write_private(int dir_fd, const char *name, const struct kb_buf *text)
{
    struct stat dir;
    (void)unlinkat(dir_fd, name, 0);
    int fd = openat(dir_fd, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return false;
    bool written = fstat(dir_fd, &dir) == 0 &&
                   (geteuid() != 0 || fchown(fd, dir.st_uid, dir.st_gid) == 0);
    for (size_t done = 0; written && done < text->size;) {
        ssize_t size = write(fd, text->data + done, text->size - done);
        written = size > 0;
        done += written ? (size_t)size : 0;
    }
    written = written && fsync(fd) == 0;
    return close(fd) == 0 && written;
}

static int store(const char *directory, const struct format *f)
{
    static const char temporary[] = SRV_INITIAL_USERS_FILE ".tmp";
    if (f->dry_run) {
        (void)printf("would store %zu SCRAM credential%s in %s\n", f->count,
                     f->count == 1 ? "" : "s", directory);
        return 0;
    }
    struct kb_buf text = {0};
    kb_blank_crc_format(kb_view_of(f->lines.data, f->lines.size), &text);
    int fd = make_directories(directory) ? open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    bool stored = fd >= 0 && write_private(fd, temporary, &text) &&
                  renameat(fd, temporary, fd, SRV_INITIAL_USERS_FILE) == 0 && fsync(fd) == 0;
    if (stored)
        (void)printf(
            "Stored %zu SCRAM credential%s in %s/" SRV_INITIAL_USERS_FILE
            ". The active controller creates its users if the cluster has never had one.\n",
            f->count, f->count == 1 ? "" : "s", directory);
    else
        (void)fprintf(stderr, "kvorum format: cannot write %s/" SRV_INITIAL_USERS_FILE ": %s\n",
                      directory, strerror(errno));
    if (fd >= 0)
        (void)close(fd);
    kb_buf_release(&text);
    return stored ? 0 : 1;
}

static int run(const struct format *f, char *const *environment)
{
    static const struct srv_host this_machine = {.root = ""};
    struct srv_config c;
    srv_config_init(&c);
    if (f->data != NULL)
        srv_config_set(&c, "log.dirs", f->data, SRV_FROM_FLAG, "--data");
    srv_config_find_directory(&c, &this_machine, f->file, environment);
    for (size_t i = 0; i < c.errors_count; i++)
        (void)fprintf(stderr, "kvorum format: %s\n", c.errors[i]);
    int status = c.errors_count > 0 ? 2 : store(c.log_dir, f);
    srv_config_release(&c);
    return status;
}

int srv_format_main(int argc, char *const *argv, char *const *environment)
{
    struct format f = {0};
    int status = 0;
    if (!read_flags(&f, argc, argv))
        status = 2;
    else if (f.help)
        (void)fputs(USAGE, stdout);
    else if (f.count == 0)
        (void)puts("Nothing written: Kvorum formats an empty data directory when it starts.");
    else
        status = run(&f, environment);
    kb_buf_release(&f.lines);
    return status;
}
