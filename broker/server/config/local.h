#ifndef SRV_LOCAL_H
#define SRV_LOCAL_H

/* The host:port at which a health check reaches the broker on this machine: its first client
 * listener with a fixed port. The configuration is loaded as the broker loads it, from environment
 * or, in a container, from the command line and environment of the running `kvorum server`.
 * root is as in srv_host. Returns a new string, or NULL if no setting determines the address. */
char *srv_local_address(const char *root, char *const *environment);

#endif
