#ifndef CLI_LOCAL_H
#define CLI_LOCAL_H

#include <jansson.h>
#include <stddef.h>
#include <stdint.h>

struct ks_credential;

/* As described for srv_recovery_run. */
typedef json_t *cli_recover_fn(const char *action, bool force, int argc, char *const *argv,
                               bool (*approve)(void *arg, const json_t *plan), void *arg);

/* As described for srv_backup_copy. */
typedef json_t *cli_copy_fn(json_t *request, void (*progress)(void *arg, const json_t *report),
                            void *arg);

/* What the admin command needs to know about the broker in the same program. main supplies it, so
 * that this folder does not depend on the server. Every result is new and owned by the caller. */
struct cli_local {
    char *(*address)(char **ret_note);           /* as described for srv_local_address */
    json_t *(*keys)(void);                       /* as described for srv_key_catalog */
    char *(*variable_key)(const char *variable); /* NULL = it sets no key */
    const char *(*probe)(const char *host, uint16_t port, int32_t *ret_node_id, bool *ret_in_sync,
                         bool *ret_awaits_keys); /* static */
    cli_recover_fn *recover;
    cli_copy_fn *copy;
    bool (*ignores)(int8_t resource_type, const char *key);
    char *(*settings_error)(const char *path); /* as described for srv_local_settings_error */
    char *(*other_default)(void);              /* as described for srv_local_other_default */
    /* Returns NULL, or a static error message. */
    const char *(*parse_credential)(const char *text, struct ks_credential *ret);
};
/* local must outlive all commands. Without it there is no address and no key. */
void cli_local_set(const struct cli_local *local);

/* args->bootstrap points to this if no flag, variable or profile has given an address. */
extern char cli_default_bootstrap[];
/* Changes the default bootstrap address from localhost:9092 to the address of the broker on this
 * machine, if that broker listens elsewhere. */
void cli_local_choose_default(void);

/* False if there is no address or it does not fit. With `tell`, it says on stderr which packaged
 * configuration it has read or could not read. */
bool cli_local_address(char *ret, size_t ret_size, bool tell);
/* The state of a secured broker on this machine at the first address of the list, without a login.
 * A static string, or NULL if there is no such broker. */
const char *cli_local_probe(const char *bootstrap, int32_t *ret_node_id, bool *ret_in_sync,
                            bool *ret_awaits_keys);
/* A new array. */
json_t *cli_local_keys(void);
/* A new string: the key that word sets if it is an environment variable, else word. */
char *cli_local_key_name(const char *word);
/* Whether the broker stores this dynamic config without using it. */
bool cli_local_ignores(int8_t resource_type, const char *key);
/* A new string if a broker would refuse a value in this file, else NULL. */
char *cli_local_settings_error(const char *path);
/* Whether a broker would take this line of kvorum.initial.users.file for a user. */
bool cli_local_parse_credential(const char *line, struct ks_credential *ret);
cli_recover_fn cli_local_recover;
cli_copy_fn cli_local_copy;

#endif
