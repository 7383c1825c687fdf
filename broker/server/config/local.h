#ifndef SRV_LOCAL_H
#define SRV_LOCAL_H

/* The host:port at which a health check reaches the broker on this machine: its first client
 * listener with a fixed port. The configuration is loaded as the broker loads it, from environment
 * or, in a container, from the command line and environment of the running `kvorum server`.
 * Without either, it is that of the packaged service. root is as in srv_host. Returns a new string,
 * or NULL if no setting determines the address. *ret_note is a new sentence on the packaged
 * configuration, or NULL if there is none. */
char *srv_local_address(const char *root, char *const *environment, char **ret_note);
/* Like srv_local_address, but returns NULL outside a container, or if the broker has a client
 * listener at localhost:9092. */
char *srv_local_other_default(const char *root, char *const *environment);

/* The first error in the syntax or in a single value of this file, as a new string, or NULL. It
 * opens no other file, so it suits settings that are not installed yet. */
char *srv_local_settings_error(const char *path);

#endif
