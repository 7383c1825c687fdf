# Turns on the built-in schema registry:
#   docker compose -f deploy/docker-compose.yml -f deploy/docker-compose.registry.yml up -d
# From this machine it is at http://localhost:8081, :8082 and :8083 (KVORUM_REGISTRY_PORT_1, _2, _3),
# from containers of the same network at http://kvorum-1:8081 and so on.
# The brokers then refuse the writes of any other registry to _schemas. See deploy/docs/schema-registry.md.
services:
  kvorum-1:
    ports: ["127.0.0.1:${KVORUM_REGISTRY_PORT_1:-8081}:8081"]
    environment: &env
      KAFKA_KVORUM_REGISTRY_LISTENER: ${KVORUM_REGISTRY_SCHEME:-http}://0.0.0.0:8081 # secure-cluster sets https
  kvorum-2:
    ports: ["127.0.0.1:${KVORUM_REGISTRY_PORT_2:-8082}:8081"]
    environment: *env
  kvorum-3:
    ports: ["127.0.0.1:${KVORUM_REGISTRY_PORT_3:-8083}:8081"]
    environment: *env
