#ifndef SRV_CONFIG_H
#define SRV_CONFIG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "broker/node/base/config.h"
#include "broker/server/config/config_keys.h"
#include "broker/server/config/host.h"
#include "broker/server/config/url.h"
#include "broker/tls/context.h"
#include "broker/tls/principal.h"
#include "proto/base/bytes.h"

/* The configuration of one broker: every key's value with the place it came from, and what follows
 * from them (listeners, voters, …), checked. Precedence: flag > environment > file >
 * default, whatever the order of loading. One thread owns it.
 *
 *   struct srv_config c;
 *   srv_config_init(&c);
 *   srv_config_load(&c, &host, argc, argv, environ);
 *   srv_config_finish(&c);                  // fills the typed part, runs all checks
 *   if (c.errors_count > 0) … exit 2 */

enum srv_config_source {
    SRV_FROM_DEFAULT,
    SRV_FROM_FILE,
    SRV_FROM_ENVIRONMENT,
    SRV_FROM_FLAG,
};
const char *srv_config_source_name(enum srv_config_source source);

struct srv_config_value {
    char *text; /* NULL = the default */
    enum srv_config_source source;
    char *where;   /* "server.properties:12", "KAFKA_NODE_ID", "--set"; NULL for the default */
    bool v2;       /* from a source that version 1 did not read, see config_upgrade.c */
    char *written; /* the text with its placeholders, if a config provider replaced one; or NULL */
    bool has_placeholder; /* text still has a ${...} that the user wrote */
    char *provider_error; /* why a listed provider did not replace it; or NULL */
};
/* A key that is set but is no setting: it is ignored, refused or specific to a listener. */
struct srv_other_setting {
    char *key;
    struct srv_config_value value;
    bool used; /* a listener has looked this setting up */
};

struct srv_listener_setting {
    char *name;
    char *host; /* to bind; "" = all addresses */
    uint16_t port;
    bool controller;
    bool implicit;     /* a controller listener that `listeners` does not name */
    bool inter_broker; /* these three as in node_listener_config */
    bool unbound;
    bool advertises_default;
    char *advertised_host;
    uint16_t advertised_port; /* 0 = the port that was bound */
    enum node_protocol protocol;
    bool exposed; /* a controller listener that admits anyone, although clients are secured */
    /* With TLS. The context and the digests describe the stores at the start. */
    struct tls_settings tls;
    SSL_CTX *tls_context;
    struct tls_digests tls_digests;
    bool tls_for_links;                /* other nodes connect to it, here or in Kafka */
    char *tls_warnings;                /* sentences; NULL = none */
    struct tls_rules *principal_rules; /* NULL unless certificates identify clients */
};
/* An entry of kvorum.peer.certificate.names. */
struct srv_peer_name {
    int32_t node_id; /* -1 = any */
    char *name;
};
struct srv_voter_setting {
    int32_t id; /* -1 = a bootstrap server whose id is not known yet */
    char *host;
    uint16_t port;
};
struct srv_topic_setting {
    char *name;
    int32_t partitions;   /* -1 = the cluster's default */
    int32_t replicas;     /* -1 = the cluster's default */
    char *cleanup_policy; /* NULL = the cluster's default */
};
#define SRV_HTTP_URLS_MAX 16
struct srv_http_setting {
    const struct srv_listener_setting *client; /* which queries connect to; NULL = no HTTP */
    struct srv_url listener;                   /* of the console; port 0 = off */
    struct srv_url registry;                   /* of the schema registry; port 0 = off */
    struct srv_url urls[SRV_HTTP_URLS_MAX];    /* peers learn the first */
    size_t urls_count;
    struct tls_settings tls;                 /* if listener.tls or registry.tls */
    const char *mechanisms;                  /* of SASL; NULL = no login */
    const char *host_check;                  /* ssl.endpoint.identification.algorithm, or NULL */
    const struct ks_jwt_policy *tokens;      /* of the client listener; NULL = no OAUTHBEARER */
    const char *oidc_client_id, *oidc_scope; /* NULL = no single sign-on */
};
#define SRV_LISTENERS_MAX 16
#define SRV_VOTERS_MAX 15

struct srv_config {
    /* What the flags asked for besides keys. */
    char *file;       /* --config; NULL = none */
    char *files_read; /* "A and B", for people; NULL = none */
    bool check_only;
    bool help;

    const struct srv_host *host; /* borrowed; may be NULL */
    bool container;              /* KVORUM_CONTAINER=1 */
    char **environment;          /* a copy for the config providers; NULL if none was loaded */

    struct srv_config_value *values;    /* by meta_setting_index */
    struct srv_config_value *v1_values; /* the same as version 1 read them: not trimmed */
    struct srv_other_setting *others;
    size_t others_count;
    size_t others_capacity;
    size_t unknown_count;
    bool anything_set; /* any key, from anywhere */

    /* Filled by srv_config_finish. */
    int32_t node_id;
    bool observer;
    bool controller_only;
    struct srv_listener_setting *listeners;
    size_t listeners_count;
    struct node_sasl *sasl;           /* a reference */
    struct srv_voter_setting *voters; /* empty = a cluster of this node alone */
    size_t voters_count;
    struct srv_voter_setting *witnesses; /* kvorum.bootstrap.wait.for; their ids are -1 */
    size_t witnesses_count;
    struct srv_peer_name *peer_names;
    size_t peer_names_count;
    char **log_dirs; /* the entries of log.dirs */
    size_t log_dirs_count;
    const char *log_dir; /* the metadata directory: one of those, or metadata.log.dir */
    bool v1_directory;   /* version 1 created log_dir */
    struct srv_topic_setting *topics; /* to create at start */
    size_t topics_count;
    size_t topics_capacity;
    struct srv_http_setting http;

    char **errors; /* one sentence each, without the program's name */
    size_t errors_count;
    size_t errors_capacity;
    char **warnings;
    size_t warnings_count;
    size_t warnings_capacity;
    char **notices; /* the warnings that `status` shows too */
    size_t notices_count;
    size_t notices_capacity;
    struct srv_hidden *hidden; /* secrets that these messages must not contain */
    size_t hidden_count;
    size_t hidden_capacity;
};

void srv_config_init(struct srv_config *c);
void srv_config_release(struct srv_config *c);

/* Read all sources: flags, environment, and the named or mounted file. argv[0] is skipped, and the
 * rest may be reordered. host must outlive c. */
void srv_config_load(struct srv_config *c, const struct srv_host *host, int argc, char *const *argv,
                     char *const *environment);
/* After srv_config_load, for a command that inspects or repairs the broker of this machine: if
 * nothing is configured, load the files that the packaged service starts with. True if it has. */
bool srv_config_load_packaged(struct srv_config *c);
/* Each adds to errors and warnings what it does not understand; nothing else fails. */
void srv_config_load_args(struct srv_config *c, int argc, char *const *argv);
void srv_config_load_env(struct srv_config *c, char *const *environment);
void srv_config_load_file(struct srv_config *c, const char *path);
void srv_config_load_text(struct srv_config *c, const char *name, const char *text, size_t size);
void srv_config_finish(struct srv_config *c);
/* In place of srv_config_load and srv_config_finish, for a command that only needs log_dir. It is
 * valid if there are no errors. file may be NULL. */
void srv_config_find_directory(struct srv_config *c, const struct srv_host *host, const char *file,
                               char *const *environment);
/* Record in a new data directory that all sources apply to it. Call it once the node has accepted
 * and locked the directory. A failure is logged. */
void srv_config_mark_directory(const struct srv_config *c);
/* The text of `kvorum server --help`. */
void srv_config_usage(struct kb_buf *to);

/* The value that counts, as text; NULL when there is none. key must be a setting. */
const char *srv_config_text(const struct srv_config *c, const char *key);
bool srv_config_is_set(const struct srv_config *c, const char *key);
/* Only after srv_config_finish without errors. A key without value gives 0 or false. */
int64_t srv_config_int(const struct srv_config *c, const char *key);
bool srv_config_bool(const struct srv_config *c, const char *key);
/* Whether replica.selector.class names Kafka's rack-aware selector. */
bool srv_config_rack_aware_fetch(const struct srv_config *c);
/* The place a value came from, for people: "default", "file server.properties:12", … */
void srv_config_explain_source(const struct srv_config *c, const char *key, struct kb_buf *to);

/* The setting listener.name.LISTENER.KEY, or NULL. Its type has not been checked. */
const struct srv_config_value *srv_config_listener_value(const struct srv_config *c,
                                                         const char *listener, const char *key);
/* The text of that setting, else that of the plain key, else NULL. key need not be a setting. */
const char *srv_config_listener_text(const struct srv_config *c, const char *listener,
                                     const char *key);

/* The ssl.* settings for a listener of that name, which need not exist. They borrow from c. */
struct tls_settings srv_config_tls(const struct srv_config *c, const char *listener);
/* Reads the listener's stores, on any thread. The results are those of tls_context_new. With a
 * context, *ret_warnings becomes a new string or NULL. */
SSL_CTX *srv_listener_load_tls(const struct srv_listener_setting *l, int32_t node_id,
                               char **ret_warnings, char **ret_why);

/* Set a key by name: known ones by precedence, ignored and unknown ones are noted. */
void srv_config_set(struct srv_config *c, const char *key, const char *value,
                    enum srv_config_source source, const char *where);
/* The environment variable's key in a new string, or NULL when it names none (KAFKA_OPTS, …). */
char *srv_config_env_key(const char *variable);

#endif
