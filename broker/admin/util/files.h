#ifndef CLI_FILES_H
#define CLI_FILES_H

/* Small text files and passwords. Problems are printed, without the contents. */

#include "proto/base/properties.h"

/* A file of up to 1 MiB without its byte order mark, as a new string, or NULL. "-" is stdin. */
char *cli_read_text(const char *path);
/* False also if fn returns a positive number. */
bool cli_read_properties(const char *path, kb_property_fn *fn, void *arg);
/* The file's only line, as a new string, or NULL. */
char *cli_read_password(const char *path);
/* Ask on the terminal, without echo. A new string, or NULL if the input is empty. */
char *cli_ask_password(const char *prompt);

#endif
