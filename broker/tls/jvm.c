#include "broker/tls/jvm.h"

#include <ctype.h>
#include <stdlib.h>

#include "proto/base/bytes.h"

#define SPACE " \t\r\n"
#define LOOPBACK_HOSTS "localhost|127.*|[::1]|0.0.0.0"

char *tls_jvm_options(void)
{
    static const char *const variables[] = {"JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "KAFKA_OPTS",
                                            "EXTRA_ARGS"};
    struct kb_buf options = {0};
    for (size_t i = 0; i < sizeof(variables) / sizeof(variables[0]); i++) {
        const char *value = getenv(variables[i]);
        kb_buf_printf(&options, "%s ", value != NULL ? value : "");
    }
    return (char *)options.data;
}

char *tls_jvm_property(const char *options, const char *name)
{
    char *flag = kb_asprintf("-D%s=", name);
    char *value = NULL;
    for (const char *at = options; *(at += strspn(at, SPACE "\"'")) != '\0';
         at += strcspn(at, SPACE)) {
        if (strncmp(at, flag, strlen(flag)) != 0)
            continue;
        const char *start = at + strlen(flag);
        const char quote[] = {*start, '\0'};
        bool quoted = *start == '"' || *start == '\'';
        size_t size = strcspn(start + quoted, quoted ? quote : SPACE);
        if (!quoted && size > 0 && at > options && start[size - 1] == at[-1])
            size--; /* the whole option is in quotes */
        (void)kb_free(value);
        value = kb_strndup(start + quoted, size);
    }
    (void)kb_free(flag);
    return value;
}

/* A pattern may begin or end with a star. */
static bool host_matches(const char *pattern, size_t size, const char *host)
{
    bool any_start = size > 0 && pattern[0] == '*';
    bool any_end = size > 1 && pattern[size - 1] == '*';
    size_t fixed = size - any_start - any_end;
    size_t length = strlen(host);
    for (size_t i = 0; i + fixed <= length && (i == 0 || any_start); i++) {
        if (strncasecmp(host + i, pattern + any_start, fixed) == 0 &&
            (any_end || i + fixed == length))
            return true;
    }
    return false;
}

static bool is_listed(const char *list, const char *host)
{
    for (const char *at = list; *(at += strspn(at, "|")) != '\0'; at += strcspn(at, "|")) {
        if (host_matches(at, strcspn(at, "|"), host))
            return true;
    }
    return false;
}

/* The proxy in the properties PREFIXHost and PREFIXPort, or NULL. */
static char *proxy_of(const char *options, const char *prefix, const char *scheme,
                      const char *default_port)
{
    char *host_name = kb_asprintf("%sHost", prefix);
    char *port_name = kb_asprintf("%sPort", prefix);
    char *host = tls_jvm_property(options, host_name);
    char *port = tls_jvm_property(options, port_name);
    char *url = NULL;
    if (host != NULL && *host != '\0') {
        bool ipv6 = strchr(host, ':') != NULL && *host != '[';
        url = kb_asprintf(ipv6 ? "%s://[%s]:%s" : "%s://%s:%s", scheme, host,
                          port != NULL && isdigit((unsigned char)*port) ? port : default_port);
    }
    (void)kb_free(host_name);
    (void)kb_free(port_name);
    (void)kb_free(host);
    (void)kb_free(port);
    return url;
}

char *tls_jvm_proxy(const char *options, const char *scheme, const char *host)
{
    bool https = strcmp(scheme, "https") == 0;
    char *exempt = tls_jvm_property(options, "http.nonProxyHosts");
    /* As in Java, only an empty list sends loopback traffic to a proxy. */
    bool direct = (exempt != NULL && is_listed(exempt, host)) ||
                  ((exempt == NULL || *exempt != '\0') && is_listed(LOOPBACK_HOSTS, host));
    (void)kb_free(exempt);
    if (direct)
        return kb_strdup("");
    char *url = proxy_of(options, https ? "https.proxy" : "http.proxy", "http",
                         https ? "443" : "80");
    if (url == NULL)
        url = proxy_of(options, "proxy", "http", https ? "443" : "80");
    return url != NULL ? url : proxy_of(options, "socksProxy", "socks5h", "1080");
}
