/* What the configuration takes from its container (volumes, mounted files, the memory limit), and
 * how it treats a data directory that version 1 created. */
#include "tests/unit/server/setup.h"

#define OURS "/var/lib/kvorum"
#define MOUNTED "/mnt/shared/config/server.properties="

static void check_upgrade(const char *env, const char *expect)
{
    char *all = kb_asprintf(CONTAINER "%s", env);
    CHECK_SETUP(.env = all, .v1_data = OURS, .expect = expect);
    (void)kb_free(all);
}

START_TEST(directory__is_the_mounted_volume)
{
    CHECK_SETUP(CONTAINER, .mounts = "/|" OURS, .expect = "data " OURS ";|!warning");
    CHECK_SETUP(CONTAINER, .mounts = OURS "|/var/lib/kafka/data",
                .expect = "data /var/lib/kafka/data;|!warning");
    CHECK_SETUP(CONTAINER, .mounts = "/var/lib/kafka|/var/lib/kafka/data",
                .expect = "data /var/lib/kafka/data;");
    CHECK_SETUP(CONTAINER, .mounts = "/bitnami", .expect = "data /bitnami/kafka/data;");
    CHECK_SETUP(CONTAINER, .mounts = "/var/lib/kafka",
                .files = "/var/lib/kafka/meta.properties=", .expect = "data /var/lib/kafka;");
    CHECK_SETUP(CONTAINER, .mounts = "/kafka|/tmp/kafka-logs",
                .expect = "error: both /kafka and /tmp/kafka-logs|KAFKA_LOG_DIRS");
    CHECK_SETUP(CONTAINER, .mounts = "/kafka|/tmp/kafka-logs", .v1_data = "/tmp/kafka-logs",
                .expect = "data /tmp/kafka-logs;");
    CHECK_SETUP(.mounts = "/kafka", .expect = "data kvorum-data;");
}
END_TEST

START_TEST(directory__any_setting_beats_the_image)
{
    check_env(CONTAINER "KAFKA_LOG_DIR=/data", "data /data;");
    CHECK_SETUP(CONTAINER, .args = "f", .files = "f=log.dirs=/data", .expect = "data /data;");
    CHECK_SETUP(CONTAINER "KAFKA_LOG_DIRS=/x", .mounts = "/kafka",
                .expect = "data /x;|/kafka gets no data");
}
END_TEST

START_TEST(directory__existing_data_is_never_abandoned)
{
    CHECK_SETUP(CONTAINER, .mounts = "/kafka|/bitnami", .v1_data = OURS,
                .expect = "data " OURS ";|stays there");
    CHECK_SETUP(CONTAINER, .args = "f", .files = "f=log.dirs=/data", .v1_data = OURS,
                .expect = "data " OURS ";|stays there");
    check_upgrade("KAFKA_LOG_DIR=/data", "data " OURS ";");
    check_upgrade("KAFKA_CFG_LOG_DIRS=/data", "data " OURS ";");
    check_upgrade("KAFKA_LOG_DIR=" OURS "/", "!warning");
    check_upgrade("KAFKA_LOG_DIRS=/data", "data /data;|is not served");
    CHECK_SETUP(CONTAINER, .mounts = "/kafka", .v1_data = OURS "|/kafka",
                .expect = "error|hold Kvorum data");
    CHECK_SETUP("KAFKA_LOG_DIRS=data ", .v1_data = "data ", .expect = "data data ;|stays there");
    CHECK_SETUP("KAFKA_CFG_LOG_DIRS=/data", .v1_data = "kvorum-data",
                .expect = "data kvorum-data;");
}
END_TEST

START_TEST(mounted_file__is_read_below_the_environment)
{
    CHECK_SETUP(CONTAINER "KAFKA_CFG_NODE_ID=3",
                .files = MOUNTED "node.id=2\nadvertised.listeners=A://a:1",
                .expect = "node 3;|as a:1;");
    CHECK_SETUP(CONTAINER, .files = MOUNTED "listeners=SASL_PLAINTEXT://:9092",
                .expect = "error|sasl.enabled.mechanisms");
    CHECK_SETUP(CONTAINER, .files = "/bitnami/kafka/config/server.properties=node.id=2",
                .expect = "node 2;");
    CHECK_SETUP(CONTAINER, .files = MOUNTED "node.id=2|/etc/kafka/server.properties=node.id=3",
                .expect = "error|--config");
    CHECK_SETUP(CONTAINER, .args = "f",
                .files = MOUNTED "node.id=2|f=", .expect = "node 1;|is not read");
    CHECK_SETUP(.files = MOUNTED "node.id=2", .expect = "node 1;|!warning");
}
END_TEST

START_TEST(advertised__is_localhost_for_a_single_broker_without_listeners)
{
    check_env(CONTAINER, "PLAINTEXT :9092 as localhost:9092;");
    check_env(CONTAINER "KAFKA_LISTENERS=PLAINTEXT://:9092", "as pod.example:9092;");
    check_env(CONTAINER "KAFKA_NODE_ID=1|KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:1,2@b:1,3@c:1",
              "as pod.example:9092;");
    check_upgrade("", "as pod.example:9092;");
}
END_TEST

START_TEST(memory__fits_the_cgroup)
{
    static const char v2[] = "proc/self/cgroup=0::/pod/app\n|sys/fs/cgroup/pod/app/"
                             "memory.max=max\n|sys/fs/cgroup/pod/memory.max=150994944\n";
    CHECK_SETUP(.files = v2, .expect = "[kvorum.memory.max.bytes=100663296]|warning");
    CHECK_SETUP("KAFKA_SOCKET_REQUEST_MAX_BYTES=104857600", .files = v2, .expect = "=100663296]");
    CHECK_SETUP("KAFKA_KVORUM_MEMORY_MAX_BYTES=268435456", .files = v2,
                .expect = "=268435456]|can be killed");
    CHECK_SETUP(.files = "proc/self/cgroup=0::/pod/app\n|sys/fs/cgroup/pod/memory.max=900000000\n|"
                         "sys/fs/cgroup/pod/app/memory.high=150994944\n",
                .expect = "=100663296]");
    CHECK_SETUP(.files = "proc/self/cgroup=4:memory:/docker/1\n|sys/fs/cgroup/memory/"
                         "memory.limit_in_bytes=150994944\n",
                .expect = "=100663296]");
    CHECK_SETUP(.files = "proc/self/cgroup=0::/\n|sys/fs/cgroup/memory.max=max\n|proc/"
                         "meminfo=MemTotal: 4000000 kB\n",
                .expect = "[kvorum.memory.max.bytes=1023410176]|!warning");
    CHECK_SETUP(.files = "proc/meminfo=MemTotal: 900000 kB\n", .expect = "!memory");
    static const char large[] = "proc/self/cgroup=0::/\n|sys/fs/cgroup/"
                                "memory.max=2147483648\n|proc/meminfo=MemTotal: 64000000 kB\n";
    CHECK_SETUP(.files = large, .expect = "[kvorum.memory.max.bytes=536870912]");
    CHECK_SETUP("KAFKA_KVORUM_MEMORY_MAX_BYTES=268435456", .files = large,
                .expect = "[kvorum.memory.max.bytes=268435456]");
}
END_TEST

START_TEST(memory__of_connections_follows_the_other_limits)
{
    static const char limit[] = "proc/self/cgroup=0::/\n|sys/fs/cgroup/memory.max=268435456\n";
    CHECK_SETUP("KAFKA_KVORUM_MEMORY_MAX_BYTES=67108864",
                .expect = "[kvorum.connections.memory.max.bytes=67108864]");
    CHECK_SETUP(.files = limit, .expect = "[kvorum.connections.memory.max.bytes=46137344]");
    CHECK_SETUP("KAFKA_MAX_CONNECTIONS=20000", .files = limit,
                .expect = "[kvorum.connections.memory.max.bytes=573440000]");
}
END_TEST

START_TEST(memory__leaves_room_for_the_console)
{
    static const char limit[] = "proc/self/cgroup=0::/\n|sys/fs/cgroup/memory.max=268435456\n";
    CHECK_SETUP(
        "KAFKA_KVORUM_HTTP_LISTENER=127.0.0.1:8080", .files = limit,
        .expect =
            "[kvorum.http.query.memory.max.bytes=67108864]|[kvorum.memory.max.bytes=138412032]");
    CHECK_SETUP(.files = limit, .expect = "!query.memory|[kvorum.memory.max.bytes=188743680]");
}
END_TEST

#define SAMPLE_PATH "/opt/kafka/config/server.properties"
#define SAMPLE(id)                                                                                 \
    SAMPLE_PATH "=node.id=" id                                                                     \
                "\nlog.dirs=/tmp/kraft-combined-logs\n# End of the sample. SHA-256: "              \
                "f98dee0d1dd5312b8fbca6810a01a30ad26bfbac9f59fcfbf1256a46ae0af036\n"

START_TEST(sample__counts_once_it_is_edited)
{
    CHECK_SETUP(CONTAINER, .files = SAMPLE("4"), .expect = "!node.id=4|data " OURS ";|!warning");
    CHECK_SETUP(CONTAINER, .args = SAMPLE_PATH, .files = SAMPLE("4") "|" MOUNTED "node.id=6",
                .expect = "[node.id=6]|!warning");
    CHECK_SETUP(CONTAINER, .files = SAMPLE("4") "num.partitions=9",
                .expect = "!node.id=4|[num.partitions=9]");
    CHECK_SETUP(CONTAINER, .args = SAMPLE_PATH, .files = SAMPLE("5"), .mounts = "/var/lib/kafka",
                .expect = "[node.id=5]|data /var/lib/kafka/data;");
    CHECK_SETUP(CONTAINER, .files = SAMPLE("5"), .mounts = "/tmp",
                .expect = "data /tmp/kraft-combined-logs;");
}
END_TEST

START_TEST(upgrade__never_shortens_retention)
{
    check_upgrade("KAFKA_CFG_LOG_RETENTION_HOURS=1", "![log.retention|is not applied");
    check_upgrade("KAFKA_CFG_LOG_RETENTION_MS=1|KAFKA_LOG_RETENTION_HOURS=-1",
                  "![log.retention.ms|[log.retention.hours=-1]");
    check_upgrade("KAFKA_CFG_LOG_RETENTION_BYTES=1000|KAFKA_CFG_LOG_CLEANUP_POLICY=compact|KAFKA_"
                  "CFG_OFFSETS_RETENTION_MINUTES=1",
                  "![log.retention|![log.cleanup|![offsets");
    check_upgrade("KAFKA_CFG_LOG_RETENTION_HOURS=999", "[log.retention.hours=999]|!warning");
    check_upgrade("KAFKA_LOG_RETENTION_HOURS=1", "[log.retention.hours=1]|!warning");
    CHECK_SETUP(CONTAINER, .files = MOUNTED "log.retention.ms=1", .v1_data = OURS,
                .expect = "![log.retention");
    CHECK_SETUP(CONTAINER "KAFKA_CFG_LOG_RETENTION_MS=1", .args = "f",
                .files = "f=log.retention.ms=-1", .v1_data = OURS,
                .expect = "[log.retention.ms=-1]");
    CHECK_SETUP(CONTAINER "KAFKA_CFG_LOG_RETENTION_MS=1",
                .files = OURS "/kvorum.settings=", .v1_data = OURS,
                .expect = "[log.retention.ms=1]");
}
END_TEST

START_TEST(upgrade__keeps_the_identity_of_the_directory)
{
    check_upgrade(
        "KAFKA_CFG_NODE_ID=0|KAFKA_KRAFT_CLUSTER_ID=new|KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@a:1",
        "node 1; data|voter 1@a:1;|![cluster.id|stays node 1|Change it to old");
    check_upgrade("KAFKA_NODE_ID=5|CLUSTER_ID=new", "node 5;|[cluster.id=new]");
    check_upgrade("KAFKA_CFG_NODE_ID=1|KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=1@a:1,2@b:1,3@c:1",
                  "error|cannot be merged");
    check_upgrade("KAFKA_ZOOKEEPER_CONNECT=zk|KAFKA_MIN_INSYNC_REPLICAS=2", "runs alone");
}
END_TEST

START_TEST(threads__follow_the_usable_cores)
{
    CHECK_SETUP(.cores = 2, .expect = "[num.network.threads=0]|[num.io.threads=0]");
    CHECK_SETUP(.cores = 8, .expect = "[num.network.threads=4]|[num.io.threads=4]");
    CHECK_SETUP(.cores = 64, .expect = "[num.network.threads=8]",
                .files = "proc/self/cgroup=0::/\n|sys/fs/cgroup/cpu.max=max 100000\n");
    CHECK_SETUP(.cores = 64, .expect = "[num.network.threads=2]",
                .files =
                    "proc/self/cgroup=0::/pod/app\n|sys/fs/cgroup/pod/cpu.max=350000 100000\n");
    CHECK_SETUP(.cores = 64, .expect = "[num.network.threads=0]",
                .files = "proc/self/cgroup=3:cpuacct,cpu:/docker/1\n|"
                         "sys/fs/cgroup/cpu/cpu.cfs_quota_us=50000\n|"
                         "sys/fs/cgroup/cpu/cpu.cfs_period_us=100000\n");
    CHECK_SETUP(.cores = 6, .expect = "[num.network.threads=3]",
                .files = "proc/self/cgroup=3:cpu:/\n|sys/fs/cgroup/cpu/cpu.cfs_quota_us=-1\n|"
                         "sys/fs/cgroup/cpu/cpu.cfs_period_us=100000\n");
}
END_TEST

START_TEST(threads__values_that_were_ignored_still_start)
{
    check_env("KAFKA_NUM_NETWORK_THREADS=3", "[num.network.threads=3]| localhost:9092 as|!warning");
    check_env("KAFKA_NUM_IO_THREADS=500", "[num.io.threads=16]|so 16 is used");
    check_file("num.io.threads=\nnum.network.threads=-1\n", "is not a number from 0 to 16");
    check_file("num.io.threads=${env:UNSET}\nnum.network.threads=3 # many\n", "is not a number");
}
END_TEST

UNIT_MAIN("config_container", threads__follow_the_usable_cores,
          threads__values_that_were_ignored_still_start, directory__is_the_mounted_volume,
          directory__any_setting_beats_the_image, directory__existing_data_is_never_abandoned,
          mounted_file__is_read_below_the_environment,
          advertised__is_localhost_for_a_single_broker_without_listeners, memory__fits_the_cgroup,
          memory__of_connections_follows_the_other_limits, memory__leaves_room_for_the_console,
          sample__counts_once_it_is_edited, upgrade__never_shortens_retention,
          upgrade__keeps_the_identity_of_the_directory)
