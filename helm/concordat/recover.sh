#!/usr/bin/env bash
# Recovers a group on Kubernetes. It stops the nodes, runs concordatd on each volume, and starts them again.
# It needs only kubectl, deletes no data, makes no Helm revision, and can be repeated.
#
#   recover.sh [OPTIONS] NAME disk NODE [--force]            from that node's volume
#   recover.sh [OPTIONS] NAME backup NODE [FILE] [--force]   from the newest backup or FILE, on that node
#   recover.sh [OPTIONS] NAME set-aside NODE...              these nodes join the others with empty logs
#
# NAME is the StatefulSet. Flags at the end go to concordatd --restore.
#
#   --namespace NAMESPACE   default: that of kubectl
#   --replicas N            how many nodes start afterwards; default: as many as before
set -euo pipefail

usage() {
    sed -n '2,12s/^# \{0,1\}//p' "${BASH_SOURCE[0]}" >&2
    exit 2
}

fail() {
    echo "recover.sh: $1" >&2
    exit 1
}

kube() {
    kubectl ${namespace:+--namespace "$namespace"} "$@"
}

# A key of the ConfigMap that templates/restore.yaml makes.
from_chart() {
    kube get configmap "$name-recovery" --output "jsonpath={.data.$1}"
}

# Creates the chart's object $1 with the patch $2.
create() {
    from_chart "$1" | kube patch --local --filename - --patch "$2" --output json | kube create --filename - >/dev/null
}

has_claim() {
    local found
    found=$(kube get pvc "data-$name-$1" --ignore-not-found --output 'jsonpath={.kind}{.metadata.deletionTimestamp}') ||
        fail "the claims cannot be read"
    [[ $found == PersistentVolumeClaim ]]
}

# A job that still waits must not run after the nodes have started.
delete_job() {
    kube delete job "$name-recovery" --ignore-not-found --cascade=foreground >/dev/null
}

# Waits until the job has ended, and sets `said` to its output. Kubernetes ends it after its deadline.
await_job() {
    local state obstacle told=""
    until state=$(kube get job "$name-recovery" --output 'jsonpath={.status.conditions[?(@.status=="True")].type}') ||
        fail "the job cannot be read"; [[ $state =~ Complete|Failed ]]; do
        obstacle=$(kube get pods --selector "job-name=$name-recovery" \
            --output 'jsonpath={.items[*].status.conditions[?(@.reason=="Unschedulable")].message}') || true
        if [[ -n $obstacle && -z $told ]]; then
            told=yes
            echo "The job waits: $obstacle"
            echo "If no machine can mount this volume and the backups, name another node, if need be a new one with --replicas 5."
            echo "If the volume is gone for good, remove its claim, which blocks its node too."
        fi
        sleep 1
    done
    said=$(kube logs "job/$name-recovery" --container restore) || true
    echo "$said"
    [[ $state == *Complete* ]]
}

# on_node NODE BACKUPS ARGUMENT...: runs concordatd on the node's volume. BACKUPS is a claim, or empty.
on_node() {
    local node=$1 backups=$2 word arguments volumes mounts=""
    arguments="\"--node-id\", \"$node\""
    for word in "${@:3}"; do
        word=${word//\\/\\\\}
        arguments+=", \"${word//\"/\\\"}\""
    done
    volumes="{\"name\": \"data\", \"persistentVolumeClaim\": {\"claimName\": \"data-$name-$node\"}}"
    if [[ -n $backups ]]; then
        volumes+=", {\"name\": \"backups\", \"persistentVolumeClaim\": {\"claimName\": \"$backups\"}}"
        mounts=', "volumeMounts": [{"name": "backups", "mountPath": "/backups", "readOnly": true}]'
    fi
    echo "Node $node: concordatd ${*:3}"
    create job "{\"kind\": \"Job\", \"spec\": {\"template\": {\"spec\":
        {\"volumes\": [$volumes], \"containers\": [{\"name\": \"restore\", \"args\": [$arguments]$mounts}]}}}}"
    await_job || fail "the job of node $node has failed, and the nodes stay stopped. Correct the cause and repeat"
    delete_job
}

stop_nodes() {
    delete_job
    trap delete_job EXIT
    kube annotate statefulset "$name" --overwrite "concordat/resume=$replicas" >/dev/null # for a repetition
    kube scale statefulset "$name" --replicas=0
    kube wait pod "$name"-{1..5} --for=delete --timeout=10m
}

start_nodes() {
    kube scale statefulset "$name" --replicas="$replicas"
    kube annotate statefulset "$name" concordat/resume- >/dev/null
    if [[ $resize == jobs ]]; then
        echo "Run helm upgrade now. Its job adds the other nodes to the group."
    else
        kube wait statefulset "$name" --for="jsonpath={.status.readyReplicas}=$replicas" --timeout=10m
    fi
}

# restore NODE BACKUPS ARGUMENT...: the other logs are set aside only when one node has verified and restored the source.
restore() {
    local other state
    stop_nodes
    sleep 10 # Calls of the old nodes may still be on their way, and could contradict the restored group.
    has_claim "$1" || create claim "{\"kind\": \"PersistentVolumeClaim\", \"metadata\": {\"name\": \"data-$name-$1\"}}"
    on_node "$@"
    state=$(sed -n 's/^before any node starts.* --set-aside //p' <<<"$said")
    [[ -n $state ]] || fail "the job's log names no restored state, and the nodes stay stopped. Repeat the command"
    for other in {1..5}; do
        if ((other != $1)) && has_claim "$other"; then
            on_node "$other" "" --set-aside "$state"
        fi
    done
}

set_aside() {
    local node has_kept=""
    for node in "$@"; do
        [[ $node == [1-5] ]] || usage
        has_claim "$node" || fail "node $node has no volume"
    done
    for ((node = 1; node <= replicas; ++node)); do
        if [[ " $* " != *" $node "* ]] && has_claim "$node"; then has_kept=yes; fi
    done
    [[ -n $has_kept ]] || fail "no node would keep its log, so an empty group would begin"
    stop_nodes
    for node in "$@"; do
        on_node "$node" "" --set-aside any
    done
}

namespace="" replicas=""
while (($# > 1)); do
    case $1 in
    --namespace) namespace=$2 ;;
    --replicas) replicas=$2 ;;
    *) break ;;
    esac
    shift 2
done
[[ $# -ge 3 && $2 =~ ^(disk|backup|set-aside)$ && $3 == [1-5] && $replicas =~ ^[1-5]?$ ]] || usage
name=$1 action=$2 first=$3
shift 3

resize=$(from_chart resize) || fail "$name is no cluster of this chart. Check the namespace, or upgrade the chart"
[[ -n $replicas ]] || replicas=$(kube get statefulset "$name" --output 'jsonpath={.spec.replicas}')
((replicas > 0)) || replicas=$(kube get statefulset "$name" --output 'jsonpath={.metadata.annotations.concordat/resume}')
[[ $replicas == [1-5] ]] || fail "the group is paused. Say with --replicas how many nodes shall start"
# Without the restored node, the others would found an empty group.
if [[ $action != set-aside ]] && ((first > replicas)); then
    fail "node $first would not start with $replicas replicas. Give a larger number with --replicas"
fi

case $action in
disk)
    has_claim "$first" || fail "node $first has no volume"
    restore "$first" "" --restore /var/lib/concordat "$@"
    ;;
backup)
    file=""
    if [[ $# -gt 0 && $1 != -* ]]; then
        file=${1#/backups/}
        shift
    fi
    claim=$(from_chart backups)
    kube get pvc "$claim" >/dev/null || fail "name the claim of the backups in backup.existingClaim"
    restore "$first" "$claim" --restore "/backups/$file" --replace "$@"
    ;;
set-aside) set_aside "$first" "$@" ;;
esac
start_nodes
if [[ $action != set-aside ]]; then
    echo "The cluster calls no external HTTP API until you run: concordat participant resume NAME. For their names, see: concordat txn waits"
fi
