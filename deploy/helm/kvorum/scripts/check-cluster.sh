#!/bin/bash
# check-cluster CHECK...: refuse a release unless the running cluster is known to survive it. The environment has:
#   BROKERS                              the release's brokers have the node ids below this
#   FIRST_CONTROLLER, LAST_CONTROLLER    the ids of its nodes that can vote
set -u
FLOOR=13 FLOOR_RELEASE=0.10.0 # the oldest kvorum.version that newer releases can join, and the release that added it

refuse() {
    echo "Nothing was changed, because $*${note:+$'\n'$note}"
    exit 1
}

check_health() {
    local output
    output=$(kvorum health --wait --timeout 10s 2>&1) ||
        refuse "a restart could stop a cluster that is not healthy. If this upgrade is the repair, set" \
            "updates.requireHealthy=false."$'\n'"$output"
}

# The hook runs the new image, which may be the release on the way. If no node responds, the other checks decide.
check_level() {
    local version level
    read -r _ version _ < <(kvorum --version)
    ! printf '%s\n' "$version" "$FLOOR_RELEASE" | sort -CV || return 0
    level=$(kvorum feature ls -o json --timeout 10s 2>/dev/null |
        awk -F '[":, ]+' '$2 == "name" { name = $3 } $2 == "finalized" && name == "kvorum.version" { print $3 }')
    [ "${level:-$FLOOR}" -ge "$FLOOR" ] || refuse "the cluster is at kvorum.version $level, and pods of $version cannot join one below $FLOOR." \
        "Without downtime: upgrade to $FLOOR_RELEASE, and run kvorum feature upgrade. Or stop all nodes with helm uninstall," \
        "which keeps the volumes, wait until the pods are gone, and run helm install. That cannot be rolled back."
}

check_ca() {
    [ -s "$KVORUM_TLS_CA" ] || refuse "the Secret of the generated certificate is missing. Only \"helm upgrade\" can issue it again:" \
        "\"helm template\" would use a new CA, which the running nodes do not trust. Restore the Secret, or set tls.secret."
}

# Prints "ID UP VOTER CORDONED REPLICAS" for each node in the JSON of "kvorum status".
list_nodes() {
    awk -F '[":, ]+' '
        /^  "node_list": / { listed = 1 }
        /^  \]/ { listed = 0 }
        listed && /^      "/ { node[$2] = $3 }
        listed && /^    \}/ {
            print node["node_id"], node["up"], node["voter"], (node["cordoned"] == "true" || node["controller_only"] == "true"), node["assigned"]
            split("", node)
        }'
}

unknown_members() {
    [ -n "${keeps_pods:-}" ] || refuse "$1, so it is unknown whether this release removes a node that is in use." \
        "If it has no fewer replicas and voters, add --no-hooks, or under Argo CD set checks.cluster=false."
}

check_members() {
    local status nodes id up voter cordoned replicas
    status=$(kvorum status -o json)
    nodes=$(list_nodes <<<"$status")
    if [ -z "$nodes" ]; then
        unknown_members "no node responds"
        return
    fi
    while read -r id up voter cordoned replicas; do
        if [ "$id" -ge "$BROKERS" ] && [[ $replicas != 0 || ($up == true && $cordoned == 0) ]]; then
            refuse "this release has no pod for broker $id, which is not drained. First run: kvorum node drain $id"
        fi
        if [ "$voter" != false ] && ((id < FIRST_CONTROLLER || id > LAST_CONTROLLER)); then
            refuse "this release has no controller for node $id, which is a voter. First run: kvorum quorum remove $id"
        fi
    done <<<"$nodes"
    # Without a controller, the list may be out of date.
    has_controller <<<"$status" || absent "$SERVICE-$BROKERS.$SERVICE-nodes" || unknown_members "no controller is active"
}

for check; do
    case $check in
    keeps-pods) keeps_pods=1 ;;
    keeps-ca) check_ca ;;
    health) check_health ;;
    level) check_level ;;
    members) check_members ;;
    rollback) note="Helm now refuses upgrades until a rollback succeeds. To cancel this one, roll back to the deployed revision." ;;
    if-running) if uninstalled; then exit 0; fi ;;
    esac
done
