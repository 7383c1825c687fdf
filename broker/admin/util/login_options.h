#ifndef CLI_LOGIN_OPTIONS_H
#define CLI_LOGIN_OPTIONS_H

/* The TLS and SASL options. Every command that takes --bootstrap-server takes all of them. */

enum cli_login_option {
    CLI_LOGIN_CONFIG,
    CLI_LOGIN_TLS,
    CLI_LOGIN_CA,
    CLI_LOGIN_PREVIOUS_CA,
    CLI_LOGIN_CERT,
    CLI_LOGIN_KEY,
    CLI_LOGIN_USER,
    CLI_LOGIN_PASSWORD_FILE,
    CLI_LOGIN_TOKEN_FILE,
    CLI_LOGIN_MECHANISM,
    CLI_LOGIN_OPTIONS,
};

struct cli_login_option_info {
    const char *name;
    const char *value; /* placeholder; NULL: a switch */
    const char *variable;
    const char *doc;
};
extern const struct cli_login_option_info cli_login_options[CLI_LOGIN_OPTIONS];

#endif
