#ifndef CLI_CLIENT_CONTROLLERS_H
#define CLI_CLIENT_CONTROLLERS_H

struct cli_wire;

/* A controller listener has no Metadata, so a wire refuses it as a wrong address. A command that
 * means to ask controllers calls this before its first request. */
void cli_wire_accept_controllers(struct cli_wire *w);

#endif
