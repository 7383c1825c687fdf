/* The region, and the servers of S3 and STS. */
#include "broker/server/config/bucket_private.h"

#define PATH_STYLE "rsm.config.storage.s3.path.style.access.enabled"

struct partition {
    const char *region_prefix, *domain, *dual_stack_domain;
};

static const struct partition *partition_of(const char *region)
{
    static const struct partition all[] = {
        {"cn-", "amazonaws.com.cn", "api.amazonwebservices.com.cn"},
        {"eusc-", "amazonaws.eu", "api.amazonwebservices.eu"},
        {"us-iso-", "c2s.ic.gov", "api.aws.ic.gov"},
        {"us-isob-", "sc2s.sgov.gov", "api.aws.scloud"},
        {"us-isof-", "csp.hci.ic.gov", "api.aws.hci.ic.gov"},
        {"eu-isoe-", "cloud.adc-e.uk", "api.cloud-aws.adc-e.uk"},
        {"", "amazonaws.com", "api.aws"},
    };
    const struct partition *p = all;
    while (!srv_starts_with(region, p->region_prefix))
        p++;
    return p;
}

static struct srv_found from_services(struct srv_choice *x, const char *key)
{
    const char *text = x->texts[SRV_AWS_CONFIG];
    struct srv_found name = srv_choice_profile(x, x->profile, "services");
    if (name.text == NULL)
        return name;
    if (srv_choice_keep(x, srv_aws_services_value(text, name.text, NULL), NULL).text == NULL) {
        SRV_REFUSE(x, "%s names the section [services %s], which does not exist", name.where,
                   name.text);
        return (struct srv_found){0};
    }
    return srv_choice_keep(x, srv_aws_services_value(text, name.text, key),
                           kb_arena_printf(&x->s->arena, "%s in [services %s] of %s", key,
                                           name.text, x->s->identity.files[SRV_AWS_CONFIG]));
}

static struct srv_found configured_url(struct srv_choice *x, const char *variable, const char *key)
{
    if (srv_found_is(srv_choice_shared(x, "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS",
                                       "ignore_configured_endpoint_urls"),
                     "true"))
        return (struct srv_found){0};
    struct srv_found url = srv_either(srv_choice_variable(x, variable),
                                      srv_choice_variable(x, "AWS_ENDPOINT_URL"));
    if (url.text == NULL)
        url = srv_either(from_services(x, key), srv_choice_profile(x, x->profile, "endpoint_url"));
    /* The form of a plug-in for AWS's command, which the SDKs pass over in favour of Amazon. */
    struct srv_found nested = srv_choice_profile(x, x->profile, key);
    if (url.text == NULL && nested.text != NULL)
        SRV_REFUSE(x, "%s has no effect there. Move it to a services section", nested.where);
    return url;
}

static void choose_style(struct srv_choice *x, bool is_amazon)
{
    struct srv_bucket_setting *s = x->s;
    struct srv_found style = srv_choice_profile(x, x->profile, "s3.addressing_style");
    const char *host = s->endpoint.host;
    bool is_address = strchr(host, ':') != NULL || host[strspn(host, "0123456789.")] == '\0';
    /* Amazon's certificate does not cover a bucket name with dots. */
    bool fits_host = !is_address && strpbrk(s->s3_name, "._ABCDEFGHIJKLMNOPQRSTUVWXYZ") == NULL;
    is_amazon |= strstr(host, ".amazonaws.com") != NULL;
    s->path_style = srv_config_has(x->c, PATH_STYLE)
                        ? srv_config_bool(x->c, PATH_STYLE)
                        : !fits_host || srv_found_is(style, "path") ||
                              !(is_amazon || srv_found_is(style, "virtual"));
}

static void choose_s3(struct srv_choice *x, struct srv_found fips_flag, struct srv_found dual_flag)
{
    struct srv_bucket_setting *s = x->s;
    struct srv_found url = srv_choice_setting(x, SRV_S3_ENDPOINT);
    struct srv_found accelerate = srv_choice_profile(x, x->profile, "s3.use_accelerate_endpoint");
    if (url.text == NULL)
        url = configured_url(x, "AWS_ENDPOINT_URL_S3", "s3.endpoint_url");
    bool is_amazon = url.text == NULL;
    bool fips = is_amazon && srv_found_is(fips_flag, "true");
    bool dual = srv_found_is(srv_choice_profile(x, x->profile, "s3.use_dualstack_endpoint"),
                             "true") ||
                srv_found_is(dual_flag, "true");
    if (is_amazon && srv_found_is(accelerate, "true"))
        SRV_REFUSE(x, "%s is not supported. Name that endpoint in " SRV_S3_ENDPOINT,
                   accelerate.where);
    if (fips && srv_starts_with(s->region, "cn-"))
        SRV_REFUSE(x, "%s is set, but the region has no FIPS endpoint", fips_flag.where);
    /* Another program may still write a profile's keys, and no request is sent until then. */
    if (is_amazon && x->missing_profile != NULL && s->identity.source != SRV_AWS_PROFILE)
        SRV_REFUSE(x, "%s names the AWS profile %s, which does not exist", x->missing_profile,
                   x->profile);
    if (is_amazon)
        url = srv_choice_keep(x,
                              kb_asprintf("https://s3%s%s.%s.%s", fips ? "-fips" : "",
                                          dual ? ".dualstack" : "", s->region,
                                          partition_of(s->region)->domain),
                              "the region's endpoint");
    s->endpoint = srv_choice_origin(x, url);
    choose_style(x, is_amazon);
}

static void choose_sts(struct srv_choice *x, struct srv_found fips_flag, struct srv_found dual_flag)
{
    const char *region = x->s->region;
    const struct partition *p = partition_of(region);
    struct srv_found url = configured_url(x, "AWS_ENDPOINT_URL_STS", "sts.endpoint_url");
    struct srv_found scope = srv_choice_shared(x, "AWS_STS_REGIONAL_ENDPOINTS",
                                               "sts_regional_endpoints");
    bool dual = srv_found_is(dual_flag, "true");
    /* GovCloud's ordinary endpoints are its FIPS endpoints. */
    bool fips = srv_found_is(fips_flag, "true") && (dual || !srv_starts_with(region, "us-gov-"));
    if (url.text == NULL && scope.text != NULL && !srv_found_is(scope, "regional"))
        SRV_REFUSE(x, "%s must be regional. The global STS endpoint is not supported", scope.where);
    if (url.text == NULL)
        url = srv_choice_keep(x,
                              kb_asprintf("https://sts%s.%s.%s", fips ? "-fips" : "", region,
                                          dual ? p->dual_stack_domain : p->domain),
                              "the region's endpoint");
    x->s->identity.sts = srv_choice_origin(x, url);
}

void srv_choose_endpoints(struct srv_choice *x)
{
    struct srv_found fips = srv_choice_shared(x, "AWS_USE_FIPS_ENDPOINT", "use_fips_endpoint");
    struct srv_found dual = srv_choice_shared(x, "AWS_USE_DUALSTACK_ENDPOINT",
                                              "use_dualstack_endpoint");
    struct srv_found region = srv_either(srv_choice_setting(x, "rsm.config.storage.s3.region"),
                                         srv_choice_variable(x, "AWS_REGION"));
    region = srv_either(region, srv_choice_shared(x, "AWS_DEFAULT_REGION", "region"));
    x->s->region = region.text != NULL ? region.text : "us-east-1";
    x->s->ca_file = srv_choice_shared(x, "AWS_CA_BUNDLE", "ca_bundle").text;
    if (!srv_choice_is_name(x->s->region))
        SRV_REFUSE(x, "%s must be a name such as eu-west-1, without quotes", region.where);
    choose_s3(x, fips, dual);
    if (x->s->identity.roles_count > 0)
        choose_sts(x, fips, dual);
}
