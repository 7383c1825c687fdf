#ifndef HTTP_SERVICE_H
#define HTTP_SERVICE_H

#include "broker/server/server.h"

/* srv_node_service, plus the listeners of the console and the schema registry that are set. */
extern const struct srv_service http_node_service;

#endif
