/* The source of the S3 credentials. Each from_ function returns whether its source is configured,
 * even if wrongly: the next source would be another identity. */
#include "broker/server/config/bucket_private.h"

#define AIVEN "rsm.config.storage.aws."
#define METADATA "kvorum.bucket.metadata.url"
#define ECS_HOST "169.254.170.2"

static bool take(struct srv_choice *x, enum srv_aws_source source, struct srv_found by)
{
    if (by.text == NULL)
        return false;
    x->s->identity.source = source;
    x->s->identity.name = by.where;
    return true;
}

/* ---- keys ---- */

static bool from_keys(struct srv_choice *x, struct srv_found id, struct srv_found secret,
                      struct srv_found token)
{
    struct srv_aws_identity *who = &x->s->identity;
    if (!take(x, SRV_AWS_FIXED, srv_either(id, secret)))
        return false;
    who->keys = (struct srv_aws_keys){id.text, secret.text, token.text};
    who->name = kb_arena_printf(&x->s->arena, "%s and %s", id.where, secret.where);
    if (id.text == NULL || secret.text == NULL)
        SRV_REFUSE(x, "only one of %s is set. Set both", who->name);
    return true;
}

static bool from_settings(struct srv_choice *x)
{
    struct srv_found token = srv_choice_setting(x, AIVEN "session.token");
    struct srv_found file = srv_choice_setting(x, AIVEN "credentials.file");
    bool fixed = from_keys(x, srv_choice_setting(x, AIVEN "access.key.id"),
                           srv_choice_setting(x, AIVEN "secret.access.key"), token);
    if (!fixed && token.text != NULL)
        SRV_REFUSE(x, "%s needs " AIVEN "access.key.id and its secret", token.where);
    if (fixed && file.text != NULL)
        SRV_REFUSE(x, "both %s and " AIVEN "access.key.id are set. Remove one of them", file.where);
    x->s->identity.path = file.text;
    return fixed || take(x, SRV_AWS_KEY_FILE, file);
}

static bool from_environment(struct srv_choice *x)
{
    return from_keys(x, srv_choice_variable(x, "AWS_ACCESS_KEY_ID"),
                     srv_choice_variable(x, "AWS_SECRET_ACCESS_KEY"),
                     srv_either(srv_choice_variable(x, "AWS_SECURITY_TOKEN"),
                                srv_choice_variable(x, "AWS_SESSION_TOKEN")));
}

/* ---- services of the machine ---- */

/* The token must not cross a network in plaintext. */
static void check_container_url(struct srv_choice *x, struct srv_found url)
{
    const char *host = strstr(url.text, "://");
    size_t size = host != NULL ? (size_t)(strchrnul(host + strlen("://"), '/') - url.text)
                               : strlen(url.text);
    struct srv_url u = srv_choice_origin(x,
                                         srv_choice_keep(x, kb_strndup(url.text, size), url.where));
    if (!u.tls && !srv_is_loopback(u.host) &&
        !srv_is_choice(ECS_HOST "|169.254.170.23|fd00:ec2::23", u.host, strlen(u.host)))
        SRV_REFUSE(x, "%s must use https, or name loopback or the agent of ECS or EKS", url.where);
}

static bool from_container(struct srv_choice *x)
{
    struct srv_aws_identity *who = &x->s->identity;
    struct srv_found url = srv_choice_variable(x, "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
    if (url.text != NULL)
        url.text = kb_arena_printf(&x->s->arena, "http://" ECS_HOST "%s", url.text);
    else
        url = srv_choice_variable(x, "AWS_CONTAINER_CREDENTIALS_FULL_URI");
    if (!take(x, SRV_AWS_CONTAINER, url))
        return false;
    check_container_url(x, url);
    who->url = url.text;
    who->path = srv_choice_variable(x, "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE").text;
    who->token = srv_choice_variable(x, "AWS_CONTAINER_AUTHORIZATION_TOKEN").text;
    return true;
}

/* Unlike the SDKs, it has no default address. */
static bool from_instance(struct srv_choice *x)
{
    struct srv_found url = srv_choice_setting(x, METADATA);
    if (!srv_found_is(srv_choice_variable(x, "AWS_EC2_METADATA_DISABLED"), "true"))
        url = srv_either(url, srv_choice_shared(x, "AWS_EC2_METADATA_SERVICE_ENDPOINT",
                                                "ec2_metadata_service_endpoint"));
    if (!take(x, SRV_AWS_INSTANCE, url))
        return false;
    const struct srv_url service = srv_choice_origin(x, url);
    x->s->identity.url = srv_choice_keep(x, srv_url_format(&service), NULL).text;
    x->s->identity.name = "the instance's role";
    return true;
}

/* ---- profiles ---- */

static bool has(struct srv_choice *x, const char *profile, const char *key)
{
    return srv_choice_profile(x, profile, key).text != NULL;
}

static bool refuses(struct srv_choice *x, const char *profile, const char *key)
{
    struct srv_found f = srv_choice_profile(x, profile, key);
    if (f.text != NULL)
        SRV_REFUSE(x,
                   "%s is not supported. Use a role without it, or let another program write "
                   "keys to a profile of the credentials file",
                   f.where);
    return f.text != NULL;
}

static void add_role(struct srv_choice *x, struct srv_aws_role role)
{
    struct srv_aws_identity *who = &x->s->identity;
    if (who->roles_count < SRV_AWS_ROLES_MAX)
        who->roles[who->roles_count++] = role;
    else
        SRV_REFUSE(x,
                   "source_profile of the AWS profile %s leads to a loop, or to more than %d roles",
                   x->profile, SRV_AWS_ROLES_MAX);
}

static bool from_web_identity(struct srv_choice *x, const char *profile, bool with_variables)
{
    struct srv_found file = srv_choice_profile(x, profile, "web_identity_token_file");
    struct srv_found arn = srv_choice_profile(x, profile, "role_arn");
    struct srv_found session = srv_choice_profile(x, profile, "role_session_name");
    if (with_variables) {
        file = srv_either(srv_choice_variable(x, "AWS_WEB_IDENTITY_TOKEN_FILE"), file);
        arn = srv_either(srv_choice_variable(x, "AWS_ROLE_ARN"), arn);
        session = srv_either(srv_choice_variable(x, "AWS_ROLE_SESSION_NAME"), session);
    }
    if (!take(x, SRV_AWS_WEB_IDENTITY, file))
        return false;
    x->s->identity.path = file.text;
    if (arn.text == NULL)
        SRV_REFUSE(x, "%s needs a role. Set AWS_ROLE_ARN, or role_arn in the profile", file.where);
    else
        add_role(x, (struct srv_aws_role){.arn = arn.text, .session_name = session.text});
    return true;
}

static void use_profile_keys(struct srv_choice *x, const char *profile)
{
    x->s->identity.source = SRV_AWS_PROFILE;
    x->s->identity.profile = profile;
    x->s->identity.name = kb_arena_printf(&x->s->arena, "the AWS profile %s", profile);
}

static bool from_profile(struct srv_choice *x, const char *profile, bool with_variables)
{
    if (from_web_identity(x, profile, with_variables) || refuses(x, profile, "sso_role_name") ||
        refuses(x, profile, "sso_account_id"))
        return true;
    char *id = srv_aws_profile_value(x->texts[SRV_AWS_CREDENTIALS], SRV_AWS_CREDENTIALS, profile,
                                     "aws_access_key_id");
    bool refused = id == NULL && (refuses(x, profile, "login_session") ||
                                  refuses(x, profile, "credential_process"));
    (void)kb_free(id);
    use_profile_keys(x, profile);
    return refused || has(x, profile, "aws_access_key_id");
}

static bool assumes_role(struct srv_choice *x, const char *profile)
{
    return has(x, profile, "role_arn") && !has(x, profile, "web_identity_token_file");
}

static void use_credential_source(struct srv_choice *x, struct srv_found source)
{
    if (!(srv_found_is(source, "Environment") && from_environment(x)) &&
        !(srv_found_is(source, "EcsContainer") && from_container(x)) &&
        !(srv_found_is(source, "Ec2InstanceMetadata") && from_instance(x)))
        SRV_REFUSE(x,
                   "%s must be Environment or EcsContainer with their variables, or "
                   "Ec2InstanceMetadata with " METADATA,
                   source.where);
}

/* Returns the profile of the next role in the chain, or NULL. */
static const char *follow_role(struct srv_choice *x, const char *profile)
{
    struct srv_found arn = srv_choice_profile(x, profile, "role_arn");
    struct srv_found parent = srv_choice_profile(x, profile, "source_profile");
    struct srv_found source = srv_choice_profile(x, profile, "credential_source");
    add_role(x, (struct srv_aws_role){arn.text,
                                      srv_choice_profile(x, profile, "role_session_name").text,
                                      srv_choice_profile(x, profile, "external_id").text,
                                      srv_choice_profile(x, profile, "duration_seconds").text});
    (void)refuses(x, profile, "mfa_serial");
    if ((parent.text == NULL) == (source.text == NULL))
        SRV_REFUSE(x, "%s needs either source_profile or credential_source", arn.where);
    else if (source.text != NULL)
        use_credential_source(x, source);
    else if (assumes_role(x, parent.text) && !has(x, parent.text, "aws_access_key_id"))
        return parent.text;
    else if (!from_profile(x, parent.text, false))
        SRV_REFUSE(x, "%s names a profile that has no credentials", parent.where);
    return NULL;
}

static bool from_role(struct srv_choice *x)
{
    if (!assumes_role(x, x->profile))
        return false;
    for (const char *profile = x->profile; profile != NULL && x->why == NULL;)
        profile = follow_role(x, profile);
    return true;
}

/* ---- the chain ---- */

static bool is_class(const char *class, const char *name)
{
    static const char package[] = "software.amazon.awssdk.auth.credentials.";
    return srv_starts_with(class, package) && strcmp(class + strlen(package), name) == 0;
}

/* Aiven's plug-in selects a part of the chain by a class of the Java SDK. */
static bool from_class(struct srv_choice *x)
{
    const struct srv_config_value *v = srv_config_use_other(x->c,
                                                            AIVEN "credentials.provider.class");
    if (v == NULL || v->text[0] == '\0' || is_class(v->text, "DefaultCredentialsProvider"))
        return false;
    if (!(is_class(v->text, "EnvironmentVariableCredentialsProvider") && from_environment(x)) &&
        !(is_class(v->text, "ProfileCredentialsProvider") &&
          (from_role(x) || from_profile(x, x->profile, false))) &&
        !(is_class(v->text, "WebIdentityTokenFileCredentialsProvider") &&
          from_web_identity(x, x->profile, true)) &&
        !(is_class(v->text, "ContainerCredentialsProvider") && from_container(x)) &&
        !(is_class(v->text, "InstanceProfileCredentialsProvider") && from_instance(x)))
        SRV_REFUSE(x,
                   "%s: " AIVEN "credentials.provider.class names a source of credentials that is "
                   "not supported or not configured. Remove the setting",
                   v->where);
    return true;
}

void srv_choose_identity(struct srv_choice *x)
{
    struct srv_aws_identity *who = &x->s->identity;
    bool with_variables = !srv_config_has(x->c, SRV_AWS_PROFILE_KEY);
    bool found = from_settings(x) || from_class(x) || (with_variables && from_environment(x));
    if (!found && x->missing_profile == NULL)
        found = from_role(x) || from_profile(x, x->profile, with_variables) || from_container(x) ||
                from_instance(x);
    if (!found) /* another program may still write them */
        use_profile_keys(x, x->profile);
    if (who->roles_count > 0)
        who->name = kb_arena_printf(&x->s->arena, "the role %s", who->roles[0].arn);
}
