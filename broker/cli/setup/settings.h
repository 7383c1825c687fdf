#ifndef CLI_SETUP_SETTINGS_H
#define CLI_SETUP_SETTINGS_H

/* Changes single keys in the text of a properties file. Comments, order and line endings stay. */

#include <jansson.h>
#include <stdint.h>

#define SETUP_SETTINGS "server.properties"
/* The keys that kvorum init keeps current in a host's folder. */
#define SETUP_VOTERS_KEY "controller.quorum.voters"
#define SETUP_REPLICAS_KEY "default.replication.factor"
#define SETUP_USERS_KEY "kvorum.initial.users.file"

/* Returns a new object with the last value of each key. Parsing stops at a malformed line. */
json_t *setup_settings_parse(const char *text);
/* The ports at which others reach a node with these settings, or else the generated ones. Of
 * several client listeners, the first counts. settings may be NULL. */
struct setup_ports {
    uint16_t client, controller, http;
};
struct setup_ports setup_settings_ports(const json_t *settings);
/* Sets a key in *text, which is freed and replaced by a new string. The value is written without
 * escaping, and NULL removes the key. */
void setup_settings_set(char **text, const char *key, const char *value);
/* A three-way merge: `edited` and `next` are both changed versions of `base`. If `next` has changed
 * only the SETUP_*_KEY settings, and `edited` does not contradict it, returns a new text with both
 * changes. Otherwise returns NULL. */
char *setup_settings_merge(const char *base, const char *edited, const char *next);

#endif
