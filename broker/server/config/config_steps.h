#ifndef SRV_CONFIG_STEPS_H
#define SRV_CONFIG_STEPS_H

#include "broker/server/config/config.h"
#include "broker/server/config/config_text.h"

/* Private to this folder: the steps of the pipeline and what they share. Steps report problems
 * through srv_config_error and srv_config_warn. */

void srv_config_error(struct srv_config *c, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void srv_config_warn(struct srv_config *c, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* A warning that also stays in `status`, for a setup that starts although it is unsafe or Kafka
 * would refuse it. */
void srv_config_notice(struct srv_config *c, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Whether the key's value is never shown. It need not be a known key. */
bool srv_key_is_secret(const char *key);
/* Whether the key holds rules that turn a certificate or a Kerberos principal into a user name. */
bool srv_key_has_principal_rules(const char *key);
/* Whether an unknown word at the start of a line is safe to print. */
bool srv_looks_like_key(const char *text);
/* Later messages show mask in place of text. Texts of fewer than 6 bytes are not replaced. */
void srv_config_hide(struct srv_config *c, const char *text, const char *mask);
/* Hides a password's setting that a stray backslash or a missing line break joined to value. */
void srv_config_hide_joined_secret(struct srv_config *c, const char *value);
/* The message that was made from format, without hidden texts, in a new string. */
char *srv_config_redact(const struct srv_config *c, const char *format, const char *message);
void srv_config_release_hidden(struct srv_config *c);

/* Adds the path to c->files_read. */
void srv_config_note_file(struct srv_config *c, const char *path);

/* The value of a variable, borrowed from environment, or NULL. */
const char *srv_config_variable(char *const *environment, const char *name);
/* For srv_config.environment. */
char **srv_config_copy_environment(char *const *environment);
bool srv_config_in_container(char *const *environment);
/* Set kvorum.sasl.jaas.file from the JVM's options. */
void srv_config_load_jaas_path(struct srv_config *c, char *const *environment);

/* srv_config_set for a source that version 1 did not read (see config_upgrade.c). */
void srv_config_set_v2(struct srv_config *c, const char *key, const char *value,
                       enum srv_config_source source, const char *where);
/* Whether the key is a setting, or is ignored or refused. */
bool srv_key_is_known(const char *key);
/* Warns of an unknown key. With may_be_secret, it is named only if it resembles a known key. */
void srv_config_note_unknown(struct srv_config *c, const char *key, const char *value,
                             const char *where, bool may_be_secret);
/* Replace the value regardless of precedence, as a default. NULL restores the table's default. */
void srv_config_derive(struct srv_config *c, const char *key, const char *value);
void srv_config_derive_int(struct srv_config *c, const char *key, int64_t value);
/* The key must be a setting. */
const struct srv_config_value *srv_config_value(const struct srv_config *c, const char *key);
/* Whether the key is set and not empty. */
bool srv_config_has(const struct srv_config *c, const char *key);
/* The value of a key that is no setting, or NULL if it is not set. */
const struct srv_config_value *srv_config_other(const struct srv_config *c, const char *key);
/* The same, but case and the separators . _ - do not matter, and the key counts as used. */
const struct srv_config_value *srv_config_use_other(const struct srv_config *c, const char *key);
/* Whether the key is listener.name.NAME.KEY, and this node has no listener NAME. */
bool srv_config_lacks_listener_of(const struct srv_config *c, const char *key);
/* Retention by time in ms according to values (c->values or c->v1_values); -1 = unlimited.
 * *ret_key is the key that decides. */
int64_t srv_config_retention_ms(const struct srv_config_value *values, const char **ret_key);
/* The key that names the voters, or NULL for a single broker. */
const char *srv_config_quorum_key(const struct srv_config *c);
struct srv_voter_setting *srv_config_voter(const struct srv_config *c, int32_t id);

/* The SASL mechanisms of a listener, separated by commas. Never NULL. */
const char *srv_config_mechanisms(const struct srv_config *c, const char *listener);
/* Adds the users that `kvorum format` stored to c->sasl. */
void srv_config_load_initial_users(struct srv_config *c);
/* The password in the file that key names, as a new string. NULL after reporting an error. */
char *srv_config_read_secret(struct srv_config *c, const char *key, const char *path);

/* Decides how to read backslashes in variables, by running the steps on copies of c. */
void srv_config_choose_escapes(struct srv_config *c);
/* Reads them as escapes. */
void srv_config_apply_escapes(struct srv_config *c);
/* Runs the steps below, in their order. */
void srv_config_run_steps(struct srv_config *c);
void srv_config_expand(struct srv_config *c);
void srv_config_check_values(struct srv_config *c);
void srv_config_finish_directory(struct srv_config *c);
void srv_config_keep_literal_cluster_id(struct srv_config *c);
void srv_config_keep_v1_retention(struct srv_config *c);
void srv_config_finish_limits(struct srv_config *c);
/* Before the values are checked. */
void srv_config_finish_threads(struct srv_config *c);
bool srv_key_counts_threads(const char *key);
void srv_config_check_combinations(struct srv_config *c);
void srv_config_finish_topics(struct srv_config *c);
void srv_config_check_refused(struct srv_config *c);
void srv_config_check_authorizer(struct srv_config *c);
void srv_config_finish_node(struct srv_config *c);
void srv_config_finish_listeners(struct srv_config *c);
void srv_config_check_bucket(struct srv_config *c);
void srv_config_check_protocols(struct srv_config *c);
/* After the protocols are known. */
void srv_config_choose_inter_broker(struct srv_config *c);
void srv_config_finish_tls(struct srv_config *c);
void srv_config_finish_sasl(struct srv_config *c);
void srv_config_finish_http(struct srv_config *c);
void srv_config_check_topology(struct srv_config *c);
void srv_config_keep_v1_identity(struct srv_config *c);
void srv_config_report_placeholders(struct srv_config *c);

/* Derives the locations and passwords of stores from the conventions of Kafka's images. */
void srv_config_find_stores(struct srv_config *c);
void srv_config_release_tls(struct srv_config *c);

/* config_peers.c: how the links between nodes are protected. The first two are part of
 * srv_config_finish_tls, and the last of srv_config_finish_sasl. */
void srv_config_parse_peer_names(struct srv_config *c);
void srv_config_choose_peer_tls(struct srv_config *c, struct srv_listener_setting *controller);
void srv_config_finish_peers(struct srv_config *c);

/* Whether Kvorum has used the directory, and whether version 1 created it. */
bool srv_directory_has_data(const struct srv_host *h, const char *path);
bool srv_directory_is_v1(const struct srv_host *h, const char *path);

#endif
