/* Settings from environment variables, named as in the common Kafka images. */
#include <ctype.h>
#include <fnmatch.h>
#include <string.h>

#include "broker/server/config/config_steps.h"
#include "proto/base/assert.h"
#include "proto/base/mem.h"

/* Variables of Kafka's start scripts and image that are no configuration keys. */
static const char *const not_keys[] = {
    "KAFKA_VERSION",
    "KAFKA_OPTS",
    "KAFKA_HOME",
    "KAFKA_HEAP_OPTS",
    "KAFKA_HEAP_OPT",
    "KAFKA_JMX_OPTS",
    "KAFKA_JMX_PORT",
    "KAFKA_JMX_HOSTNAME",
    "KAFKA_GC_LOG_OPTS",
    "KAFKA_JVM_PERFORMANCE_OPTS",
    "KAFKA_LOG4J_OPTS",
    "KAFKA_LOG4J_ROOT_LOGLEVEL",
    "KAFKA_LOG4J_LOGGERS",
    "KAFKA_LOG4J_CONFIG_FILE",
    "KAFKA_LOG4J_CMD_OPTS",
    "KAFKA_TOOLS_LOG4J_LOGLEVEL",
    "KAFKA_DEBUG",
    "KAFKA_CLASSPATH",
    "KAFKA_SKIP_CLUSTER_ID",
    "KAFKA_ENABLE_KRAFT",
    "KAFKA_SKIP_KRAFT_STORAGE_INIT",
    "KAFKA_MOUNTED_CONF_DIR",
    /* Kubernetes defines these for every service whose name starts with "kafka". */
    "KAFKA*_SERVICE_HOST",
    "KAFKA*_SERVICE_PORT*",
    "KAFKA*_PORT_[0-9]*_TCP*",
};

/* Variables of the Bitnami and wurstmeister images that do not follow the naming rule. */
static const struct {
    const char *variable;
    const char *key;
} aliases[] = {
    {"KAFKA_KRAFT_CLUSTER_ID", "cluster.id"},
    {"KAFKA_INITIAL_CONTROLLERS", "kvorum.initial.controllers"},
    {"KAFKA_CREATE_TOPICS", "kvorum.create.topics"},
    {"KAFKA_CREATE_TOPICS_SEPARATOR", "kvorum.create.topics.separator"},
};

static const char *alias_of(const char *variable)
{
    for (size_t i = 0; i < sizeof(aliases) / sizeof(aliases[0]); i++) {
        if (strcmp(variable, aliases[i].variable) == 0)
            return aliases[i].key;
    }
    return NULL;
}

char *srv_config_env_key(const char *variable)
{
    const char *prefix = srv_starts_with(variable, "KAFKA_CFG_") ? "KAFKA_CFG_" : "KAFKA_";
    const char *alias = strcmp(variable, "CLUSTER_ID") == 0 ? "cluster.id" : alias_of(variable);
    if (alias != NULL)
        return kb_strdup(alias);
    if (isupper((unsigned char)variable[0]) && srv_refused_key_find(variable) != NULL)
        return kb_strdup(variable);
    if (!srv_starts_with(variable, prefix) || variable[strlen(prefix)] == '\0')
        return NULL;
    for (size_t i = 0; i < sizeof(not_keys) / sizeof(not_keys[0]); i++) {
        if (fnmatch(not_keys[i], variable, 0) == 0)
            return NULL;
    }
    char *key = kb_alloc(strlen(variable) + 1);
    size_t size = 0;
    for (const char *at = variable + strlen(prefix); *at != '\0';) {
        size_t run = strspn(at, "_");
        if (run == 0) {
            key[size++] = (char)tolower((unsigned char)*at++);
            continue;
        }
        if (run <= 3) {
            key[size++] = run == 1 ? '.' : run == 2 ? '_' : '-';
        } else {
            memset(key + size, '_', run);
            size += run;
        }
        at += run;
    }
    return key;
}

const char *srv_config_variable(char *const *environment, const char *name)
{
    for (; *environment != NULL; environment++) {
        if (srv_starts_with(*environment, name) && (*environment)[strlen(name)] == '=')
            return *environment + strlen(name) + 1;
    }
    return NULL;
}

bool srv_config_in_container(char *const *environment)
{
    const char *container = srv_config_variable(environment, "KVORUM_CONTAINER");
    return container != NULL && strcmp(container, "1") == 0;
}

/* An empty variable is usually an unfilled template and counts as not set. The exceptions are keys
 * for which empty has a meaning, and log.dirs, where falling back would misplace the data. */
static bool is_unset(const char *key, const char *value)
{
    if (strcmp(key, "kvorum.create.topics.separator") == 0)
        return *value == '\0';
    if (fnmatch("*ssl.endpoint.identification.algorithm", key, 0) == 0)
        return false;
    return value[strspn(value, " \t\r\n")] == '\0' &&
           !srv_is_choice("log.cleanup.policy|log.dirs|authorizer.class.name|broker.rack|"
                          "process.roles|controller.quorum.voters",
                          key, strlen(key));
}

static void set_variable(struct srv_config *c, const char *variable, const char *key,
                         const char *value)
{
    bool service_link = fnmatch("*_PORT", variable, 0) == 0 && srv_starts_with(value, "tcp://");
    /* Outside a container, a name such as PORT_COMMAND may belong to any program. */
    bool foreign = !c->container && !srv_starts_with(variable, "KAFKA_") &&
                   strcmp(variable, key) == 0;
    if (service_link || foreign || is_unset(key, value))
        return;
    if (srv_starts_with(variable, "KAFKA_CFG_") || alias_of(variable) != NULL)
        srv_config_set_v2(c, key, value, SRV_FROM_ENVIRONMENT, variable);
    else
        srv_config_set(c, key, value, SRV_FROM_ENVIRONMENT, variable);
}

char **srv_config_copy_environment(char *const *environment)
{
    size_t count = 0;
    while (environment[count] != NULL)
        count++;
    char **copy = kb_new_array(char *, count + 1);
    for (size_t i = 0; i < count; i++)
        copy[i] = kb_strdup(environment[i]);
    return copy;
}

void srv_config_load_env(struct srv_config *c, char *const *environment)
{
    KB_ASSERT(c->environment == NULL);
    c->environment = srv_config_copy_environment(environment);
    c->container = srv_config_in_container(environment);
    srv_config_load_jaas_path(c, environment);
    for (; *environment != NULL; environment++) {
        const char *equals = strchr(*environment, '=');
        if (equals == NULL)
            continue;
        char *variable = kb_strndup(*environment, (size_t)(equals - *environment));
        char *key = srv_config_env_key(variable);
        if (key != NULL)
            set_variable(c, variable, key, equals + 1);
        (void)kb_free(key);
        (void)kb_free(variable);
    }
}
