#ifndef CLI_SETUP_CLUSTER_H
#define CLI_SETUP_CLUSTER_H

/* What `kvorum init` was told. It keeps that in cluster.properties, for the later commands.
 * Functions that return a bool print why it is false. */

#include "broker/admin/util/util.h"
#include "broker/cli/setup/settings.h"

#define SETUP_CLUSTER_FILE "cluster.properties"

/* Owns everything. Zero-initialise, and release also after a failure. */
struct setup_cluster {
    char *dir;
    json_t *hosts;     /* strings; node 1 comes first */
    json_t *alt_names; /* strings, which every node's certificate has too */
    int64_t voters;    /* the number of voters that the cluster began with */
    bool secrets_only;
    char *image;
    char *bucket, *region; /* may be NULL */
};
/* Sets the directory from --dir, and empty lists. */
void setup_cluster_init(struct setup_cluster *s, const struct cli_args *args);
/* Reads the file into an initialized struct. */
bool setup_cluster_load(struct setup_cluster *s);
void setup_cluster_format(const struct setup_cluster *s, struct kb_buf *to);
void setup_cluster_release(struct setup_cluster *s);

/* Returns the cluster's name as a new string: the name of its directory, also if --dir is ".", with
 * '_' for each character that would need quoting. */
char *setup_cluster_name(const struct setup_cluster *s);

/* Appends the names and addresses of a list with commas, in their normal form. A repeated one is an
 * error if unique is set, and otherwise skipped. */
bool setup_names_add(json_t *names, const char *list, bool unique);

static inline size_t setup_hosts_count(const struct setup_cluster *s)
{
    return json_array_size(s->hosts);
}
static inline const char *setup_host(const struct setup_cluster *s, size_t index)
{
    return json_string_value(json_array_get(s->hosts, index));
}
/* The name of a host's folder in hosts/. */
struct setup_folder {
    char text[256];
};
struct setup_folder setup_folder_of(const struct setup_cluster *s, size_t index);
/* A new path of a file in that folder. */
char *setup_host_path(const struct setup_cluster *s, size_t index, const char *name);
/* Returns the text of a file in the host's folder as a new string. Returns NULL if the file does
 * not exist, or after printing why it cannot be read. */
char *setup_host_read(const struct setup_cluster *s, size_t index, const char *name);
/* Returns the settings in the host's folder as a new object, which is empty if there are none. */
json_t *setup_host_settings(const struct setup_cluster *s, size_t index);
/* Returns the ports in the host's settings. A host without settings gets the ports of the first
 * host that has some. */
struct setup_ports setup_host_ports(const struct setup_cluster *s, size_t index);
/* Whether the host has a folder. A host that has left the cluster has none, even if Git has left
 * the folder's ignored keys behind. */
bool setup_has_folder(const struct setup_cluster *s, size_t index);
bool setup_has_any_folder(const struct setup_cluster *s);

#endif
