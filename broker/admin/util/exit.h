#ifndef CLI_EXIT_H
#define CLI_EXIT_H

/* Exit codes, stable for scripts. */
enum cli_exit {
    CLI_OK = 0,
    CLI_FAILED = 1, /* the operation failed, for some item at least */
    CLI_USAGE = 2,
    CLI_NOT_FOUND = 3,
    CLI_NO_NODE = 4, /* not one node could be reached */
    CLI_UNAUTHORIZED = 5,
    CLI_TIMEOUT = 6,
    CLI_UNHEALTHY = 10,
    CLI_INTERRUPTED = 130,
};

#endif
