#ifndef CLI_SETUP_MEMBERS_H
#define CLI_SETUP_MEMBERS_H

/* The hosts before and after a run of kvorum init, and the lists of them that its files hold. A
 * host is a member while it has a folder. Functions that return a bool print why it is false. */

#include "broker/cli/setup/cluster.h"
#include "broker/cli/setup/output.h"

enum { SETUP_REPLICAS = 3, SETUP_VOTERS_MAX = 5 };

struct setup_member {
    bool is_new;      /* the host gets a folder */
    bool stays;       /* the host has a folder, and keeps it */
    bool leaves;      /* --remove names the host, whether or not it still has a folder */
    char *text;       /* the server.properties of a host that stays; may be NULL */
    json_t *settings; /* parsed from that text */
    struct setup_ports ports;
};

/* Owns everything but the cluster. Zero-initialise, and release also after a failure. */
struct setup_members {
    const struct setup_cluster *cluster;
    struct setup_member *at; /* parallel to the cluster's hosts */
    size_t count;
    size_t before, after; /* the number of hosts with a folder */
    size_t added, removed;
    char *voters, *bootstrap; /* the lists of voters and bootstrap servers after the change */
};

/* Appends the operands to the cluster's hosts, applies --remove, and reads the folders. */
bool setup_members_plan(struct setup_members *m, struct setup_cluster *s,
                        const struct cli_args *args);
void setup_members_release(struct setup_members *m);
/* Whether a value of controller.quorum.voters has this node. */
bool setup_voters_name(const char *voters, int32_t node_id);

/* ---- members_files.c ---- */

/* Adds to the output each changed file of the hosts that stay and of the clients. `users` is the
 * content of first-users, or empty. Appends the names of the changed folders to `folders`, and to
 * `outdated` the names of the clients' files whose list of hosts cannot be updated. */
bool setup_members_update(const struct setup_members *m, const struct kb_buf *users,
                          struct setup_output *o, json_t *folders, json_t *outdated);
/* Replaces a new host's settings by those that all other hosts share. `unedited` has the settings
 * of the first host that stays, as they were generated. Each key that cannot be copied is set in
 * the object `uncopied`. */
void setup_members_inherit(const struct setup_members *m, const char *unedited, bool has_users,
                           struct kb_buf *settings, json_t *uncopied);
/* Gives a new host the other hosts' version of a file, if the file is the same in all folders that
 * have it, apart from its first line. Otherwise sets the file's name in the object `uncopied`. */
void setup_members_inherit_file(const struct setup_members *m, const char *name,
                                struct kb_buf *text, json_t *uncopied);
/* Sets in the object `uncopied` the name of each file that another folder has and this new host
 * does not get. */
void setup_members_list_missing(const struct setup_members *m, size_t index,
                                const struct setup_output *o, json_t *uncopied);
/* A new string with the labels for Prometheus: those of the other hosts, or else the directory's
 * name as env. */
char *setup_members_labels(const struct setup_members *m);
/* Moves the folders of hosts that leave to removed/, and deletes their targets. */
bool setup_members_retire(const struct setup_members *m);
/* Returns the line as a new string, with the current bootstrap list in place of a list of known
 * hosts. Returns NULL if the line has no such list, or several. */
char *setup_members_relist(const struct setup_members *m, const char *line);
/* Whether the text has the address of a present or former host, but not the current list. */
bool setup_members_list_is_outdated(const struct setup_members *m, const char *text);

#endif
