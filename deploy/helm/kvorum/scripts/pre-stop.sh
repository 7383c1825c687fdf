#!/bin/bash
# pre-stop SECONDS SERVICE CLUSTER_DOMAIN: delay this pod's stop until the cluster is known not to depend on it.
# A StatefulSet's update waits for the pod that it replaced last, but not for another one that has failed.
SERVICE=$2 SERVICE_DOMAIN=$NODES_NAMESPACE.svc.$3 # kubelet expands no variable in the arguments
# The pod's own name is in /etc/hosts, so its node responds without DNS.
KVORUM_BOOTSTRAP=$POD_NAME.$SERVICE-nodes.$SERVICE_DOMAIN:${KVORUM_BOOTSTRAP##*:},$KVORUM_BOOTSTRAP

# A node that says that it is not running leads no partition, but a working quorum may need its vote.
serves_nobody() {
    kvorum health --local --quiet
    [ $? -eq 10 ] && ! kvorum status -o json --timeout 5s | has_controller
}

may_stop() {
    # A healthy cluster gains nothing by waiting, even if a topic has a single replica.
    uninstalled || kvorum node can-stop "$KAFKA_NODE_ID" --timeout 5s || kvorum health --quiet --timeout 5s || serves_nobody
}

until reasons=$(may_stop 2>&1) || [ "$SECONDS" -ge "$1" ]; do
    [ "$reasons" = "${logged:-}" ] || echo "The stop of this pod waits for up to $1 s: $reasons" >/proc/1/fd/2
    logged=$reasons
    sleep 2
done
exit 0
