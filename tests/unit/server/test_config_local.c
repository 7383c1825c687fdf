/* A health check finds the listener of the broker next to it, however that was configured. */
#include "broker/server/config/local.h"
#include "tests/unit/server/setup.h"

/* A space in a file stands for a NUL, as /proc has them between words. */
static void proc_file(const char *root, char *item)
{
    const char *name = strsep(&item, "=");
    size_t size = strlen(item);
    while (strrchr(item, ' ') != NULL)
        *strrchr(item, ' ') = '\0';
    setup_append(root, name, item, size);
}

static void check_address(const char *env, const char *files, const char *expected)
{
    char root[] = "/tmp/kvorum-local-XXXXXX";
    char *environment[SETUP_WORDS_MAX];
    char *copy = kb_strdup(env);
    ck_assert_ptr_nonnull(mkdtemp(root));
    setup_each(files, root, proc_file);
    (void)setup_split(copy, environment);
    char *note = NULL;
    char *address = srv_local_address(root, environment, &note);
    (void)kb_free(note);
    setup_remove(root);
    ck_assert_pstr_eq(address, expected);
    (void)kb_free(address);
    (void)kb_free(copy);
}

START_TEST(address__is_the_first_client_listener_with_a_fixed_port)
{
    check_address("KAFKA_LISTENERS=CONTROLLER://:9093, Clients://0.0.0.0:7", NULL, "127.0.0.1:7");
    check_address("KAFKA_LISTENERS=A://[::]:1,B://:2|KAFKA_CONTROLLER_LISTENER_NAMES=a", NULL,
                  "127.0.0.1:2");
    check_address("KAFKA_LISTENERS=A://[fe80::1]:1|KAFKA_ADVERTISED_LISTENERS=A://h:2", NULL,
                  "[fe80::1]:1");
    check_address("KAFKA_LISTENERS=|KAFKA_ADVERTISED_LISTENERS=A://h:2", NULL, "127.0.0.1:2");
    check_address("KAFKA_LISTENERS=A://:0,B://b:2", NULL, "b:2");
    check_address("KAFKA_LISTENERS=A://:0", NULL, NULL);
    check_address("KAFKA_LISTENERS=9092", NULL, NULL);
    check_address("KAFKA_LISTENERS=A://:3|KAFKA_ADVERTISED_LISTENERS=A://${POD}:3", NULL,
                  "127.0.0.1:3");
    check_address("KAFKA_LISTENERS=A://:3|KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:1,2@b:1,3@c:1", NULL,
                  "127.0.0.1:3");
    check_address(CONTAINER, NULL, NULL);
}
END_TEST

START_TEST(address__comes_from_any_source)
{
    check_address("KAFKA_CFG_LISTENERS=A://:4", NULL, "127.0.0.1:4");
    check_address("KAFKA_PORT=5", NULL, "127.0.0.1:5");
    check_address(CONTAINER, "mnt/shared/config/server.properties=listeners=A://:6", "127.0.0.1:6");
}
END_TEST

#define PACKAGED "etc/kvorum/server.properties=listeners=A://:6"

START_TEST(address__is_that_of_the_package_if_nothing_else_is_configured)
{
    check_address("", PACKAGED, "127.0.0.1:6");
    check_address("", PACKAGED "|etc/default/kvorum=KAFKA_LISTENERS=\"A://:7\"", "127.0.0.1:7");
    check_address("KAFKA_LISTENERS=A://:4", PACKAGED, "127.0.0.1:4");
    check_address("KAFKA_NODE_ID=4", PACKAGED, NULL);
    check_address(CONTAINER, PACKAGED, "127.0.0.1:6"); /* as in a Compose setup after kvorum init */
}
END_TEST

START_TEST(address__in_a_container_follows_the_running_server)
{
    check_address(CONTAINER,
                  "proc/1/cmdline=sh -c start |proc/7/cmdline=/usr/bin/kvorum server |"
                  "proc/7/environ=KVORUM_CONTAINER=1 KAFKA_LISTENERS=A://:7 ",
                  "127.0.0.1:7");
    check_address(CONTAINER,
                  "proc/1/cmdline=kvorum server --config f |"
                  "proc/1/environ=KVORUM_CONTAINER=1 |proc/1/cwd/f=listeners=A://:8",
                  "127.0.0.1:8");
    check_address(CONTAINER, "proc/1/cmdline=kvorum server --listeners A://:9 ", "127.0.0.1:9");
    check_address(CONTAINER,
                  "proc/1/cmdline=kvorum server --listeners A://:9 |proc/1/environ=", NULL);
    check_address("", "proc/1/cmdline=kvorum server --listeners A://:9 ", NULL);
}
END_TEST

UNIT_MAIN("config_local", address__is_the_first_client_listener_with_a_fixed_port,
          address__is_that_of_the_package_if_nothing_else_is_configured,
          address__comes_from_any_source, address__in_a_container_follows_the_running_server)
