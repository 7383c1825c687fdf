#!/bin/bash
# users (user NAME PASSWORD_FILE | allow NAME OPERATIONS RESOURCE)... [apply CODE FILE [FLAG]...]: store users and their ACLs,
# and then apply a file.
set -u

# The pods may still be starting or restarting. Exit code 2 is bad input, which no retry cures.
retry() {
    local input=$1 status
    shift
    until "$@" <"$input"; do
        status=$?
        [ "$status" -ne 2 ] && [ "$SECONDS" -lt 600 ] || exit "$status"
        sleep 2
    done
}

# A healthy cluster's refusal is final, unless a topic needs brokers that have yet to join.
apply() {
    local healthy=false output status
    kvorum health --quiet && healthy=true
    output=$(kvorum apply --yes --timeout 60s "${@:2}" 2>&1)
    status=$?
    printf '%s\n' "$output"
    if [ "$status" -eq 1 ] && "$healthy" && [[ $output != *INVALID_REPLICATION_FACTOR* ]]; then
        [[ $output != *--accept-loss* ]] || echo "The chart's value for --accept-loss is applyAcceptLoss=$1"
        exit 1
    fi
    return "$status"
}

while [ $# -gt 0 ]; do
    if [ "$1" = apply ]; then
        retry /dev/null apply "${@:2}"
        break
    elif [ "$1" = user ]; then
        retry "$3" kvorum user set -- "$2"
        shift 3
    else
        retry /dev/null kvorum acl allow -- "User:$2" "$3" "$4"
        shift 4
    fi
done
