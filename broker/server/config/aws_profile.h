#ifndef SRV_AWS_PROFILE_H
#define SRV_AWS_PROFILE_H

#include "broker/server/config/host.h"

/* The shared files of the AWS tools. Any thread may call these functions. */

enum srv_aws_file { SRV_AWS_CREDENTIALS, SRV_AWS_CONFIG, SRV_AWS_FILES };

/* The text of a file in a new string, which is empty if path is NULL or the file cannot be read.
 * *ret_error becomes 0 or an errno value. */
char *srv_aws_file_read(const struct srv_host *host, const char *path, int *ret_error);
/* A key's last value in the profile, as a new string. NULL if it is missing or empty. "s3.KEY" is a
 * key that is nested under s3. With key NULL, the result says whether the profile exists. */
char *srv_aws_profile_value(const char *text, enum srv_aws_file file, const char *profile,
                            const char *key);
/* The same for the section [services NAME] of the config file. */
char *srv_aws_services_value(const char *text, const char *name, const char *key);

#endif
