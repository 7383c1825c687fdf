#include "broker/admin/util/abbreviations.h"

#include <string.h>

#include "proto/base/assert.h"

#define COMMANDS(...) ((const char *const[]){__VA_ARGS__, NULL})

static const struct {
    const char *prefixes[2];
    const char *option;
    const char *const *commands;
} kept[] = {
    {{"a"}, "as", COMMANDS("topic restore")},
    {{"a"}, "acks", COMMANDS("produce")},
    {{"c", "co"}, "codec", COMMANDS("produce")},
    {{"c", "co"}, "config", COMMANDS("topic create", "topic alter")},
    {{"c", "co"}, "count", COMMANDS("consume")},
    {{"d"}, "dry-run", COMMANDS("mirror create")},
    {{"d"}, "dry-run", COMMANDS("user rm")},
    {{"i"}, "isolation", COMMANDS("consume")},
    {{"d"}, "duration", COMMANDS("perf")},
    {{"k", "ke"}, "key-separator", COMMANDS("produce")}, /* cli_produce decides what --key means */
    {{"m"}, "mechanism", COMMANDS("consume")},
    {{"p", "pa"}, "partition", COMMANDS("produce", "consume")},
    {{"par", "part"}, "partition", COMMANDS("produce")},
    {{"parti", "partit"}, "partition", COMMANDS("produce")},
    {{"partiti", "partitio"}, "partition", COMMANDS("produce")},
    {{"p", "pa"}, "partitions", COMMANDS("topic create", "topic alter")},
    {{"pr"}, "profile", COMMANDS("apply")},
    {{"q", "qu"}, "quiet", COMMANDS("mirror verify")},
    {{"qui"}, "quiet", COMMANDS("mirror verify")},
    {{"r", "re"}, "region", COMMANDS("init")},
    {{"s"}, "source", COMMANDS("mirror create")},
    {{"t"},
     "timeout",
     COMMANDS("status", "health", "topic ls", "topic create", "topic describe", "topic alter",
              "topic rm", "config get", "config set", "config unset", "config explain", "group ls",
              "group describe", "group rm", "quorum status", "quorum replication", "leader elect",
              "produce", "consume")},
    {{"to"}, "token-file", COMMANDS("mirror alter", "mirror resume", "produce", "consume")},
    {{"u"}, "unclean", COMMANDS("leader elect")},
    {{"un"}, "unlimited-retention", COMMANDS("backup restore")},
};

static bool lists(const char *const *names, const char *name)
{
    while (*names != NULL && strcmp(*names, name) != 0)
        names++;
    return *names != NULL;
}

static struct option find(const struct option *longs, size_t count, const char *name)
{
    size_t i = 0;
    while (i < count && strcmp(longs[i].name, name) != 0)
        i++;
    KB_ASSERT(i < count);
    return longs[i];
}

void cli_abbreviations_add(const struct cli_command *command, struct option *longs, size_t count)
{
    struct cli_command_name name = cli_command_name(command);
    size_t end = count;
    for (size_t i = 0; i < sizeof(kept) / sizeof(kept[0]); i++) {
        if (!lists(kept[i].commands, name.text))
            continue;
        for (size_t k = 0; k < 2 && kept[i].prefixes[k] != NULL; k++) {
            KB_ASSERT(end < count + CLI_ABBREVIATIONS_MAX);
            longs[end] = find(longs, count, kept[i].option);
            longs[end++].name = kept[i].prefixes[k];
        }
    }
}
