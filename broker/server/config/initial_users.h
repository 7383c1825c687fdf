#ifndef SRV_INITIAL_USERS_H
#define SRV_INITIAL_USERS_H

#include "proto/base/bytes.h"
#include "proto/sasl/scram.h"

/* The SCRAM users that `kvorum format` leaves in the data directory. The file has one credential
 * per line, in the syntax of Kafka's --add-scram, with the derived keys in place of a password.
 * Its first line is the checksum of blank_crc.h. */

#define SRV_INITIAL_USERS_FILE "kvorum.initial-users"
/* The credentials must fit into one batch of the metadata log. */
enum { SRV_INITIAL_CREDENTIALS_MAX = 10000 };

/* Parses MECHANISM=[name=…,…]. Returns NULL, or a static sentence that quotes nothing of text. It
 * takes milliseconds if text has a password. */
const char *srv_credential_parse(const char *text, struct ks_credential *ret);
/* Appends the line that srv_credential_parse reads back as c. */
void srv_credential_format(const struct ks_credential *c, struct kb_buf *to);

#endif
