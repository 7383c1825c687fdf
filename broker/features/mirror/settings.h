#ifndef FEATURES_MIRROR_SETTINGS_H
#define FEATURES_MIRROR_SETTINGS_H

/* How to connect to a mirror's source: its bootstrap list, and its client properties file. */

#include "broker/node/base/state.h"
#include "proto/base/address.h"
#include "proto/client/settings.h"

enum { MIRROR_BOOTSTRAP_MAX = 256 };

struct mirror_address {
    char host[KB_HOST_BYTES_MAX + 1];
    uint16_t port;
};
/* False if the host or the port cannot be one. */
bool mirror_address_set(struct mirror_address *a, struct kb_view host, int32_t port);
bool mirror_address_equal(const struct mirror_address *a, const struct mirror_address *b);
bool mirror_addresses_have(const struct mirror_address *list, size_t count,
                           const struct mirror_address *a);
/* "HOST:PORT,[IPV6]:PORT,…" as a new array. NULL if it is empty or malformed. */
struct mirror_address *mirror_addresses_parse(const char *list, size_t *ret_count);

/* Counted, and constant but for the cache of SCRAM keys once it is loaded. */
struct mirror_settings {
    uint32_t refs;
    char *error; /* why they cannot be used, without secrets; NULL = they can */
    struct kcl_settings client;
    struct kb_tls *tls;
    const char *token_path; /* with OAUTHBEARER; borrowed from client */
};
/* From the text of a file, which may be empty. Reads no other file. Never NULL; see error. */
struct mirror_settings *mirror_settings_parse(struct kb_view text, const char *bootstrap);
struct mirror_settings *mirror_settings_ref(struct mirror_settings *s);
/* NULL accepted; returns NULL. */
struct mirror_settings *mirror_settings_unref(struct mirror_settings *s);

/* ---- settings_load.c ---- */

struct mirror_load;
/* Takes settings, which are NULL if the fingerprint is still the one that was passed. */
typedef void mirror_loaded_fn(void *arg, struct mirror_settings *settings, uint64_t fingerprint);
/* The mirror's file, as a new string. NULL if the node has no kvorum.mirror.config.dir. */
char *mirror_settings_path(const struct node *n, const char *mirror_name);
/* Read the file and the stores that it names, in a job. fingerprint 0 = none. Strings are copied.
 */
struct mirror_load *mirror_load_start(struct node *n, const char *path, const char *bootstrap,
                                      uint64_t fingerprint, mirror_loaded_fn *fn, void *arg);
/* fn will not run. NULL accepted; returns NULL. */
struct mirror_load *mirror_load_cancel(struct mirror_load *l);
/* From node_free: the jobs that will never be reported. */
void mirror_loads_free(struct node *n);

#endif
