#ifndef CLI_SECRET_H
#define CLI_SECRET_H

#include <string.h>

/* Whether a config's value is a password or PEM text, which must not be printed. */
static inline bool cli_config_is_secret(const char *name)
{
    return strstr(name, ".password") != NULL || strstr(name, ".ssl.keystore.key") != NULL ||
           strstr(name, ".certificate") != NULL || strstr(name, ".jaas.config") != NULL;
}

#endif
