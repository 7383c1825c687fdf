#ifndef TESTS_SERVER_SETUP_H
#define TESTS_SERVER_SETUP_H

/* Runs the configuration pipeline on a temporary directory that stands for a container's root. */
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/server/config/config.h"
#include "broker/server/config/config_text.h"
#include "proto/base/mem.h"
#include "tests/unit/unit.h"

#define CONTAINER "KVORUM_CONTAINER=1|"
#define SETUP_WORDS_MAX 32

/* Lists are separated by |. */
struct setup {
    const char *env;
    const char *args;
    const char *mounts;
    const char *files;   /* path=content */
    const char *v1_data; /* directories that version 1 created as node 1 of cluster "old", alone */
    const char *expect;  /* parts of setup_summary; with ! in front, parts that must be absent */
    int cores;
};

static inline int setup_split(char *list, char **ret)
{
    int count = 0;
    while (list != NULL && *list != '\0') {
        ck_assert_int_lt(count, SETUP_WORDS_MAX - 1);
        ret[count++] = strsep(&list, "|");
    }
    ret[count] = NULL;
    return count;
}

static inline void setup_append(const char *root, const char *name, const char *text, size_t size)
{
    char *path = kb_asprintf("%s/%s", root, name);
    for (char *slash = strchr(path + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        (void)mkdir(path, 0755);
        *slash = '/';
    }
    FILE *f = fopen(path, "ae");
    ck_assert_ptr_nonnull(f);
    ck_assert_uint_eq(fwrite(text, 1, size, f), size);
    ck_assert_int_eq(fclose(f), 0);
    (void)kb_free(path);
}

static inline void setup_file(const char *root, char *item)
{
    const char *name = strsep(&item, "=");
    setup_append(root, name, item, strlen(item));
}

static inline void setup_mount(const char *root, char *item)
{
    char *line = kb_asprintf("proc/self/mountinfo=71 60 8:1 /kafka %s rw - ext4 /dev/sda1 rw\n",
                             item);
    setup_file(root, line);
    (void)kb_free(line);
}

static inline void setup_v1_data(const char *root, char *item)
{
    static const char *const files[] = {
        "kvorum.state=", "__cluster_metadata-0/quorum-state=",
        "kvorum.founding=1 fCOJBxFzQI6BOzGUcJJ4Cg\n",
        "meta.properties=#\ncluster.id=old\nnode.id=1\nversion=1\n"};
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        char *file = kb_asprintf("%s/%s", item, files[i]);
        setup_file(root, file);
        (void)kb_free(file);
    }
}

static inline void setup_each(const char *list, const char *arg, void (*fn)(const char *, char *))
{
    char *items[SETUP_WORDS_MAX];
    char *copy = kb_strdup(list != NULL ? list : "");
    for (int i = 0, count = setup_split(copy, items); i < count; i++)
        fn(arg, items[i]);
    (void)kb_free(copy);
}

static inline int setup_remove_one(const char *path, const struct stat *st, int type,
                                   struct FTW *ftw)
{
    return remove(path);
}

static inline void setup_remove(const char *root)
{
    ck_assert_int_eq(nftw(root, setup_remove_one, 16, FTW_DEPTH | FTW_PHYS), 0);
}

/* Only the errors, if there are any. */
static inline void setup_summary(const struct srv_config *c, struct kb_buf *to)
{
    for (size_t i = 0; i < c->errors_count; i++)
        kb_buf_printf(to, "error: %s;", c->errors[i]);
    if (c->errors_count > 0)
        return;
    kb_buf_printf(to, "%s %d; data %s;", c->observer ? "observer" : "node", c->node_id, c->log_dir);
    for (size_t i = 0; i < c->voters_count; i++)
        kb_buf_printf(to, " voter %d@%s:%u;", c->voters[i].id, c->voters[i].host,
                      c->voters[i].port);
    for (size_t i = 0; i < c->listeners_count; i++) {
        const struct srv_listener_setting *l = &c->listeners[i];
        kb_buf_printf(to, " %s %s:%u as %s:%u;", l->name, l->host, l->port, l->advertised_host,
                      l->advertised_port);
        if (l->inter_broker || l->unbound)
            kb_buf_printf(to, " %s %s;", l->unbound ? "unbound" : "inter-broker", l->name);
    }
    for (size_t i = 0; i < c->topics_count; i++) {
        const struct srv_topic_setting *t = &c->topics[i];
        kb_buf_printf(to, " topic %s %d %d %s;", t->name, t->partitions, t->replicas,
                      t->cleanup_policy != NULL ? t->cleanup_policy : "-");
    }
    for (size_t i = 0; i < meta_settings_count(); i++) {
        if (c->values[i].text != NULL)
            kb_buf_printf(to, " [%s=%s]", meta_setting_at(i).info.name, c->values[i].text);
    }
    for (size_t i = 0; i < c->warnings_count; i++)
        kb_buf_printf(to, " warning: %s;", c->warnings[i]);
}

static inline void setup_expect(const char *summary, char *part)
{
    bool absent = part[0] == '!';
    ck_assert_msg((strstr(summary, part + absent) == NULL) == absent, "expected \"%s\" in: %s",
                  part, summary);
}

static inline void setup_check(const struct setup *s)
{
    char root[] = "/tmp/kvorum-setup-XXXXXX";
    const struct srv_host host = {.root = root, .name = "pod.example", .cores = s->cores};
    char *environment[SETUP_WORDS_MAX];
    char *argv[SETUP_WORDS_MAX];
    char *env = kb_strdup(s->env != NULL ? s->env : "");
    char *args = kb_asprintf("server|%s", s->args != NULL ? s->args : "");
    struct kb_buf summary = {0};
    struct srv_config c;
    ck_assert_ptr_nonnull(mkdtemp(root));
    setup_each(s->mounts, root, setup_mount);
    setup_each(s->v1_data, root, setup_v1_data);
    setup_each(s->files, root, setup_file);
    (void)setup_split(env, environment);
    srv_config_init(&c);
    srv_config_load(&c, &host, setup_split(args, argv), argv, environment);
    srv_config_finish(&c);
    setup_remove(root);
    setup_summary(&c, &summary);
    ck_assert_msg((c.errors_count > 0) == (strncmp(s->expect, "error", 5) == 0),
                  "expected \"%s\", got: %s", s->expect, (const char *)summary.data);
    setup_each(s->expect, (const char *)summary.data, setup_expect);
    srv_config_release(&c);
    kb_buf_release(&summary);
    (void)kb_free(env);
    (void)kb_free(args);
}

#define CHECK_SETUP(...) setup_check(&(const struct setup){__VA_ARGS__})

static inline void check_env(const char *env, const char *expect)
{
    CHECK_SETUP(.env = env, .expect = expect);
}

static inline void check_file(const char *text, const char *expect)
{
    char *file = kb_asprintf("f=%s", text);
    CHECK_SETUP(.args = "f", .files = file, .expect = expect);
    (void)kb_free(file);
}

#endif
