#ifndef SRV_BUCKET_PRIVATE_H
#define SRV_BUCKET_PRIVATE_H

#include "broker/server/config/bucket_setting.h"
#include "broker/server/config/config_steps.h"

/* Shared by the files that fill a srv_bucket_setting. They choose as botocore does, and refuse what
 * they cannot follow. */

#define SRV_S3_ENDPOINT "rsm.config.storage.s3.endpoint.url"
#define SRV_AWS_PROFILE_KEY "kvorum.bucket.aws.profile"
#define SRV_NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_."

/* Both are in the setting's arena, or static. */
struct srv_found {
    char *text; /* NULL: missing or blank */
    const char *where;
};
static inline struct srv_found srv_either(struct srv_found first, struct srv_found second)
{
    return first.text != NULL ? first : second;
}

struct srv_choice {
    const struct srv_config *c;
    struct srv_bucket_setting *s;
    char *texts[SRV_AWS_FILES]; /* owned, like why */
    char *why;                  /* the first refusal; the steps go on after it */
    const char *profile;
    const char *missing_profile; /* what has named it, if it does not exist */
};
#define SRV_REFUSE(x, ...) srv_choice_refuse((x), kb_asprintf(__VA_ARGS__))

/* ---- aws_sources.c ---- */

/* Takes why. */
void srv_choice_refuse(struct srv_choice *x, char *why);
/* Also chooses the profile. */
void srv_choice_read_files(struct srv_choice *x);
/* Moves text, which may be NULL, into the arena. */
struct srv_found srv_choice_keep(struct srv_choice *x, char *text, const char *where);
struct srv_found srv_choice_setting(struct srv_choice *x, const char *key);
struct srv_found srv_choice_variable(struct srv_choice *x, const char *name);
/* The credentials file overrides the config file. key is as for srv_aws_profile_value. */
struct srv_found srv_choice_profile(struct srv_choice *x, const char *profile, const char *key);
/* The variable, or else the key of the chosen profile. */
struct srv_found srv_choice_shared(struct srv_choice *x, const char *variable, const char *key);
bool srv_found_is(struct srv_found f, const char *word);
bool srv_choice_is_name(const char *text);
/* Refuses anything but a URL without a user and a path. */
struct srv_url srv_choice_origin(struct srv_choice *x, struct srv_found url);

/* ---- aws_identity.c, and then aws_endpoint.c ---- */

void srv_choose_identity(struct srv_choice *x);
void srv_choose_endpoints(struct srv_choice *x);

#endif
