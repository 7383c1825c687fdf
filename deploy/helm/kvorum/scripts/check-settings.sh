#!/bin/bash
# check-settings [may-lack-secrets] [no-role]: refuse settings that the brokers cannot use. The environment is that of the first broker, and:
#   NEEDS    a line "KIND NAME PLACE" for each Secret or ConfigMap. PLACE is its mount point or variable.
set -u

refuse() {
    echo "Nothing was changed, because $*"
    exit 1
}

arrived() {
    if [[ $1 == /* ]]; then [ -n "$(ls "$1")" ]; else env | cut -d= -f1 | grep -qxF -- "$1"; fi
}

while read -r kind name place; do
    if [ -z "$kind" ] || arrived "$place"; then continue; fi
    [[ $* == *may-lack-secrets* ]] ||
        refuse "$place needs the $kind $name, which is missing or lacks the key. Create it first. If this release does, set checks.secrets=false."
    echo "The settings are not checked, because the $kind $name does not exist yet."
    exit 0
done <<<"${NEEDS:-}"

if [[ $* == *no-role* ]]; then
    echo "The bucket is not listed, because the release has yet to set up the service account."
    # A closed port of this pod, so that the bucket's other settings are still checked.
    export KAFKA_RSM_CONFIG_STORAGE_S3_ENDPOINT_URL=https://127.0.0.1:9 AWS_ACCESS_KEY_ID=none AWS_SECRET_ACCESS_KEY=none
    unset AWS_ROLE_ARN AWS_WEB_IDENTITY_TOKEN_FILE
fi

output=$(kvorum server --check-config 2>&1)
# Exit code 1 is a passing fault, such as a bucket that does not respond. All nodes have the same stores, so links that may fail will.
if [ $? -gt 1 ] || [[ $output == *"unknown key"* || $output == *"Links between nodes may fail"* ]]; then
    refuse "the brokers cannot use these settings. Correct the values or the Secrets:"$'\n'"$output"
fi
