/* `kvorum server` without any optional feature. It links only the libraries of the core. */
#include <unistd.h>

#include "broker/api/api.h"
#include "broker/node/base/feature.h"
#include "broker/server/server.h"
#include "coordinator/metadata/extension.h"

const struct node_feature *const node_features[] = {NULL};
const struct meta_extension *const meta_extensions[] = {NULL};

int main(int argc, char **argv)
{
    struct srv_node_apis apis;
    apis.apis = api_table(&apis.count);
    return srv_main(argc - 1, argv + 1, environ, &srv_node_service, &apis);
}
