#include "broker/admin/util/login_options.h"

#include <stddef.h>

const struct cli_login_option_info cli_login_options[CLI_LOGIN_OPTIONS] = {
    [CLI_LOGIN_CONFIG] = {"command-config", "FILE", "KVORUM_COMMAND_CONFIG",
                          "Kafka client properties"},
    [CLI_LOGIN_TLS] = {"tls", NULL, "KVORUM_TLS", "use TLS with the system's CAs"},
    [CLI_LOGIN_CA] = {"tls-ca", "FILE", "KVORUM_TLS_CA", "use TLS with these CAs"},
    [CLI_LOGIN_PREVIOUS_CA] = {"tls-previous-ca", "FILE", "KVORUM_TLS_PREVIOUS_CA",
                               "trust these as well; both files must be PEM"},
    [CLI_LOGIN_CERT] = {"tls-cert", "FILE", "KVORUM_TLS_CERT", "client certificate"},
    [CLI_LOGIN_KEY] = {"tls-key", "FILE", "KVORUM_TLS_KEY", "its private key"},
    [CLI_LOGIN_USER] = {"user", "NAME", "KVORUM_USER", "log in as this user"},
    [CLI_LOGIN_PASSWORD_FILE] = {"password-file", "FILE", "KVORUM_PASSWORD_FILE",
                                 "that user's password"},
    [CLI_LOGIN_TOKEN_FILE] = {"token-file", "FILE", "KVORUM_TOKEN_FILE",
                              "log in with this OAuth token"},
    [CLI_LOGIN_MECHANISM] = {"mechanism", "NAME", "KVORUM_MECHANISM",
                             "SASL mechanism; by default the strongest that the broker offers"},
};
