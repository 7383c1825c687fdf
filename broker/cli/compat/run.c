/* How a front end uses the admin commands. */
#include <stdlib.h>

#include "broker/admin/util/capture.h"
#include "broker/cli/compat/private.h"
#include "proto/base/scoped.h"

/* Init containers rely on Kafka's tools to block until the broker is up. */
int compat_connect(struct cli_client *c, const struct cli_args *args)
{
    struct cli_request failed = {.node_id = CLI_ANY_NODE, .api_key = KW_API_METADATA};
    bool warned = false;
    int r = cli_client_init(c, args);
    if (r != CLI_OK)
        return r;
    do {
        CLI_GAPS_EXCUSED; /* only the last attempt counts */
        failed.result = cli_client_refresh(c, NULL, -1);
        if (failed.result == 0 && c->metadata->brokers_count > 0) {
            cli_client_renew(c);
            return CLI_OK;
        }
        if (!warned && !cli_wire_is_locked_out(c->wire))
            cli_error("waiting up to %g s for a broker at %s", (double)args->timeout_ms / 1000,
                      args->bootstrap);
        warned = true;
    } while (cli_client_pause(c));
    if (failed.result < 0)
        return cli_client_fail(c, "cannot connect", &failed);
    cli_error("the cluster has no running broker. See: kvorum status");
    return CLI_FAILED;
}

int compat_call(int (*command)(const struct cli_args *), const struct cli_args *args, json_t **ret)
{
    struct cli_args captured = *args;
    KB_SCOPED_BUF text = {0};
    captured.json = captured.json_lines = true;
    captured.out = cli_capture(&text);
    int r = command(&captured);
    (void)fclose(captured.out);
    *ret = json_loadb((const char *)text.data, text.size, JSON_ALLOW_NUL, NULL);
    return r;
}
