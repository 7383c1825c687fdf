#!/bin/bash
# The start of check-cluster.sh and pre-stop.sh. It reads:
#   SERVICE, SERVICE_DOMAIN    the release's name for its Services, and NAMESPACE.svc.CLUSTER_DOMAIN

# Opening a UDP socket sends nothing. Unlike getent, it says why a name does not resolve.
resolve() {
    LC_ALL=C RES_OPTIONS="timeout:2 attempts:1" bash -c ': <"/dev/udp/$0./9"' "$1" 2>&1
}

# True only if DNS says that the name does not exist, and does know the cluster's Services.
absent() {
    [[ $(resolve "$1.$SERVICE_DOMAIN") =~ "not known"|"No address" ]] && resolve "kubernetes.default.${SERVICE_DOMAIN#*.}" >/dev/null
}

# The first name needs a pod with an address. The second does not, but charts before 0.6.0 lack it.
uninstalled() {
    absent "$SERVICE-nodes" && absent "$SERVICE-console"
}

# Reads the JSON of "kvorum status".
has_controller() {
    grep -q '^  "controller_id": [0-9]'
}
