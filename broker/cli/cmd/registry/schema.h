#ifndef CLI_CMD_SCHEMA_H
#define CLI_CMD_SCHEMA_H

#include "broker/admin/report/client_text.h"

cli_client_fn cli_schema_ls, cli_schema_get, cli_schema_rm, cli_schema_config;
/* schema_file.c */
cli_client_fn cli_schema_add, cli_schema_check;
/* schema_verify.c */
cli_client_fn cli_schema_verify;

#endif
