#ifndef CLI_CMD_DIRECTORIES_H
#define CLI_CMD_DIRECTORIES_H

/* kvorum dir ls, remove and replace. The verbs that move or cordon are in scale/. */

#include "broker/admin/util/args.h"

int cli_dir_ls(const struct cli_args *args);
int cli_dir_remove(const struct cli_args *args);
int cli_dir_replace(const struct cli_args *args);

#endif
