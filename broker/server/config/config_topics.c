/* Parses kvorum.create.topics (KAFKA_CREATE_TOPICS): name[:partitions[:replicas[:policy]]], ... */
#include <ctype.h>
#include <string.h>

#include "broker/server/config/config_steps.h"
#include "coordinator/metadata/image.h"
#include "proto/base/mem.h"

#define TOPICS "kvorum.create.topics"
#define SEPARATOR "kvorum.create.topics.separator"

_Static_assert(META_PARTITIONS_MAX == 10000, "named in a message");
_Static_assert(META_REPLICAS_MAX == 64, "named in a message");

static bool parse_count(const char *text, int64_t max, int32_t *ret)
{
    int64_t value = -1;
    if (text != NULL && *text != '\0' &&
        (!srv_parse_int(text, &value) || value == 0 || value < -1 || value > max))
        return false;
    *ret = (int32_t)value;
    return true;
}

/* Returns why the entry is invalid, or NULL. Overwrites the colons in it. */
static const char *add_topic(struct srv_config *c, char *entry)
{
    struct srv_topic_setting t = {0};
    const char *why = NULL;
    const char *name = strsep(&entry, ":");
    if (meta_topic_name_check(name, strlen(name), &why) < 0)
        return why;
    if (entry == NULL && srv_is_choice("compact|delete", name, strlen(name)))
        return "a cleanup policy with a comma needs another KAFKA_CREATE_TOPICS_SEPARATOR";
    if (!parse_count(strsep(&entry, ":"), META_PARTITIONS_MAX, &t.partitions))
        return "the partition count must be from 1 to 10000";
    if (!parse_count(strsep(&entry, ":"), META_REPLICAS_MAX, &t.replicas))
        return "the replication factor must be from 1 to 64";
    bool has_policy = entry != NULL && *entry != '\0';
    if (has_policy &&
        !srv_is_choice("compact|delete|compact,delete|delete,compact", entry, strlen(entry)))
        return "the cleanup policy must be compact, delete or compact,delete";
    t.name = kb_strdup(name);
    t.cleanup_policy = has_policy ? kb_strdup(entry) : NULL;
    kb_array_reserve(c->topics, c->topics_count, c->topics_capacity);
    c->topics[c->topics_count++] = t;
    return NULL;
}

/* Each character separates, as in a shell's IFS, and so does white space. Compose files write a
 * line break as $'\n'. NULL if a character could be part of an entry. */
static char *separators(const char *setting)
{
    char *set = kb_asprintf("%s \t\r\n", setting);
    for (char *at = set; *at != '\0'; at++) {
        if (at[0] == '\\' && at[1] == 'n')
            at[0] = at[1] = '\n';
        if (isalnum((unsigned char)*at) || *at == ':')
            return kb_free(set);
    }
    return set;
}

void srv_config_finish_topics(struct srv_config *c)
{
    if (!srv_config_has(c, TOPICS))
        return;
    const struct srv_config_value *v = srv_config_value(c, TOPICS);
    char *set = separators(srv_config_text(c, SEPARATOR));
    if (set == NULL) {
        srv_config_error(c,
                         "%s: " SEPARATOR
                         " must not contain letters, digits or a colon. Use a character such as ;",
                         srv_config_value(c, SEPARATOR)->where);
        return;
    }
    const char *why = NULL;
    for (const char *at = v->text + strspn(v->text, set); *at != '\0' && why == NULL;) {
        size_t size = strcspn(at, set);
        char *entry = kb_strndup(at, size);
        /* "jobs: 3: 1" must not create the topics "3" and "1". */
        bool split = at[size - 1] == ':' && at[size] == ' ';
        why = split ? "an entry must not contain spaces" : add_topic(c, entry);
        if (why != NULL)
            srv_config_error(c, "%s: \"%.*s\" is not name:partitions:replicas[:cleanup.policy]: %s",
                             v->where, (int)size, at, why);
        (void)kb_free(entry);
        at += size + strspn(at + size, set);
    }
    (void)kb_free(set);
}
