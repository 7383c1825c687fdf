#ifndef SRV_BUCKET_SETTING_H
#define SRV_BUCKET_SETTING_H

#include "broker/server/config/aws_profile.h"
#include "broker/server/config/url.h"
#include "proto/base/arena.h"

struct srv_config;

struct srv_aws_keys {
    char *id; /* NULL = none */
    char *secret;
    char *session_token; /* may be NULL */
};

enum srv_aws_source {
    SRV_AWS_FIXED,
    SRV_AWS_KEY_FILE, /* in the format of Aiven's plug-in */
    SRV_AWS_PROFILE,
    SRV_AWS_WEB_IDENTITY, /* the web identity assumes the last of the roles */
    SRV_AWS_CONTAINER,
    SRV_AWS_INSTANCE,
};
enum { SRV_AWS_ROLES_MAX = 8 };
struct srv_aws_role {
    const char *arn;
    const char *session_name, *external_id, *duration_s; /* each may be NULL */
};
/* Where credentials come from. It is chosen once, so a file that is being rewritten cannot change
 * the identity. */
struct srv_aws_identity {
    enum srv_aws_source source;
    const char *name; /* for messages */
    struct srv_aws_keys keys;
    const char *profile;
    const char *files[SRV_AWS_FILES];             /* each may be NULL */
    const char *url;                              /* of a container's or an instance's service */
    const char *path;                             /* of the key file, or of a token */
    const char *token;                            /* of a container that has no such file */
    struct srv_aws_role roles[SRV_AWS_ROLES_MAX]; /* assumed from the last to the first */
    size_t roles_count;
    struct srv_url sts; /* with roles */
};

/* Where a bucket is. Its arena has all its strings, so a thread that outlives the configuration can
 * keep it. Exactly one of directory and s3_name is set. */
struct srv_bucket_setting {
    struct kb_arena arena;
    const char *name;   /* for people */
    const char *prefix; /* of every key; may be empty */
    uint32_t timeout_ms;
    uint32_t idle_ms; /* the idle time after which a thread ends, and closes its connection */

    const char *directory;
    const char *record_path; /* a local file that says which directory has held objects, or NULL */
    bool check_only;         /* the file at record_path is only read, never written */

    const char *s3_name;
    const char *region;
    struct srv_url endpoint;
    bool path_style;
    const char *ca_file;                          /* NULL = the system's */
    const char *sse, *kms_key_id, *storage_class; /* each may be NULL */
    struct srv_aws_identity identity;
};

/* From the settings, the AWS_* variables and the AWS profile. NULL if the node has no bucket, or if
 * the settings are invalid; *ret_why is then NULL or a new string without secrets. */
struct srv_bucket_setting *srv_bucket_setting_new(const struct srv_config *c, char **ret_why);
/* For a command. place is a directory, s3://NAME/PREFIX or a properties file, and NULL means the
 * bucket of this machine's broker. After a failure, *ret_why is a new string. Warnings go to
 * stderr. */
struct srv_bucket_setting *srv_bucket_setting_of(const char *place, char *const *environment,
                                                 char **ret_why);
/* NULL accepted; returns NULL. */
struct srv_bucket_setting *srv_bucket_setting_free(struct srv_bucket_setting *s);

#endif
