#!/usr/bin/env bash
# Recovers a group on Kubernetes. It stops the nodes, runs concordatd on each volume, and starts them again.
# It stops nothing unless Kubernetes can place those jobs.
# It needs only kubectl, deletes no data, makes no Helm revision, and can be repeated.
#
#   recover.sh [OPTIONS] NAME disk NODE [--force]            from that node's volume
#   recover.sh [OPTIONS] NAME backup NODE [FILE] [--force]   from the newest backup or FILE, on that node
#   recover.sh [OPTIONS] NAME set-aside NODE...              these nodes join the others with empty logs
#
# NAME is the StatefulSet. The flags --force, --replace, --accept-age, --point and --set go to concordatd --restore.
#
#   --namespace NAMESPACE   default: that of kubectl
#   --replicas N            how many nodes start afterwards; default: as many as before
set -euo pipefail

usage() {
    sed -n '2,13s/^# \{0,1\}//p' "${BASH_SOURCE[0]}" >&2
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

of_job_pod() {
    kube get pods --selector "job-name=$name-recovery" --output "jsonpath={.items[*].$1}" || true
}

# Waits until the job has ended, and sets `said` to its output. Kubernetes ends it after its deadline.
await_job() {
    local state obstacle told=""
    until state=$(kube get job "$name-recovery" --output 'jsonpath={.status.conditions[?(@.status=="True")].type}') ||
        fail "the job cannot be read"; [[ $state =~ Complete|Failed ]]; do
        obstacle=$(of_job_pod 'status.conditions[?(@.reason=="Unschedulable")].message')
        if [[ -n $obstacle && -z $told ]]; then
            told=yes
            echo "The job waits: $obstacle"
        fi
        sleep 1
    done
    said=$(kube logs "job/$name-recovery" --container restore) || true
    echo "$said"
    [[ $state == *Complete* ]]
}

# create_job NODE BACKUPS POD CONTAINER: NODE or the claim BACKUPS may be empty. POD and CONTAINER are more members in JSON.
create_job() {
    local volumes mounts=""
    volumes="{\"name\": \"data\", \"persistentVolumeClaim\": {\"claimName\": \"data-$name-$1\"}}"
    [[ -n $1 ]] || volumes='{"name": "data", "persistentVolumeClaim": null, "emptyDir": {}}'
    if [[ -n $2 ]]; then
        volumes+=", {\"name\": \"backups\", \"persistentVolumeClaim\": {\"claimName\": \"$2\"}}"
        mounts=', "volumeMounts": [{"name": "backups", "mountPath": "/backups", "readOnly": true}]'
    fi
    create job "{\"kind\": \"Job\", \"spec\": {\"template\": {\"spec\":
        {\"volumes\": [$volumes], ${3:+$3,} \"containers\": [{\"name\": \"restore\", $4$mounts}]}}}}"
}

# on_node NODE BACKUPS ARGUMENT...: runs concordatd on the node's volume.
on_node() {
    local word arguments="\"--node-id\", \"$1\""
    for word in "${@:3}"; do
        word=${word//\\/\\\\}
        arguments+=", \"${word//\"/\\\"}\""
    done
    echo "Node $1: concordatd ${*:3}"
    create_job "$1" "$2" "" "\"args\": [$arguments]"
    await_job || fail "the job of node $1 has failed, and the nodes stay stopped. Correct the cause and repeat"
    delete_job
}

# can_place NODE BACKUPS: whether Kubernetes finds a machine for such a job. If not, `obstacle` says why.
# The nodes still run, so this job needs little room, may run beside them, and need not get the volume.
can_place() {
    local machine seconds=15 little='{"cpu": "100m", "memory": "64Mi"}'
    create_job "$1" "$2" '"affinity": {"podAntiAffinity": null}' \
        "\"args\": [\"--version\"], \"resources\": {\"requests\": $little, \"limits\": $little}" || fail "the job cannot be created"
    until machine=$(of_job_pod spec.nodeName); [[ -n $machine ]] || ((--seconds == 0)); do
        sleep 1
    done
    obstacle=$(of_job_pod 'status.conditions[?(@.type=="PodScheduled")].message')
    [[ -n $machine$obstacle ]] ||
        fail "Kubernetes creates no pod for a job, so nothing was stopped. Its events say why. If a quota is full, scale $name to 0, and repeat with --replicas"
    delete_job
    [[ -n $machine ]]
}

# check_volumes NODE...
check_volumes() {
    local node
    for node in "$@"; do
        if has_claim "$node" && ! can_place "$node" ""; then
            fail "no job can run on the volume of node $node, so nothing was stopped. If that volume is gone for good, delete the claim data-$name-$node and the pod $name-$node, and repeat. Kubernetes says: $obstacle"
        fi
    done
}

# check_backups NODE BACKUPS: a new volume is created beside the backups, but an existing one may be on another machine.
check_backups() {
    local other why way="Restore on a new node, such as 5 with --replicas 5"
    can_place "" "$2" ||
        fail "no job can mount the backups, so nothing was stopped. Restore from a node's disk, or name a claim with a copy of them in backup.existingClaim. Kubernetes says: $obstacle"
    if ! has_claim "$1" || can_place "$1" "$2"; then return; fi
    why=$obstacle
    for other in {1..5}; do
        if ((other != $1 && other <= replicas)) && has_claim "$other" && can_place "$other" "$2"; then
            way="Name node $other instead"
            break
        fi
    done
    fail "no machine can mount the backups and the volume of node $1, so nothing was stopped. $way. Kubernetes says: $why"
}

stop_nodes() {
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
    local other state cluster
    check_volumes {1..5}
    [[ -z $2 ]] || check_backups "$1" "$2"
    stop_nodes
    sleep 10 # Calls of the old nodes may still be on their way, and could contradict the restored group.
    has_claim "$1" || create claim "{\"kind\": \"PersistentVolumeClaim\", \"metadata\": {\"name\": \"data-$name-$1\"}}"
    on_node "$@"
    state=$(sed -n 's/^before any node starts.* --set-aside //p' <<<"$said")
    [[ -n $state ]] || fail "the job's log names no restored state, and the nodes stay stopped. Repeat the command"
    cluster=$(sed -n 's/^source: .* of group \([0-9a-f]\{16\}\).*/\1/p' <<<"$said")
    if [[ -n $cluster && -n $(kube get configmap "$name-cluster" --ignore-not-found --output name) ]]; then
        kube annotate configmap "$name-cluster" --overwrite "concordat/cluster-id=$cluster" >/dev/null
    fi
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
    check_volumes "$@"
    stop_nodes
    for node in "$@"; do
        on_node "$node" "" --set-aside any
    done
}

namespace="" replicas="" words=() flags=()
while (($# > 0)); do
    case $1 in
    --namespace | -n) namespace=${2-} && shift ;;
    --replicas) replicas=${2-} && shift ;;
    --point | --set) flags+=("$1" "${2-}") && shift ;;
    --force | --replace | --accept-age | --point=* | --set=*) flags+=("$1") ;;
    --help) usage ;;
    -*) fail "$1 is no option of this script, so nothing was stopped. See --help" ;;
    *) words+=("$1") ;;
    esac
    shift || usage
done
set -- "${words[@]}"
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

echo "Checking the volumes of $name in the namespace $(kube get statefulset "$name" --output 'jsonpath={.metadata.namespace}')"
delete_job
trap delete_job EXIT
case $action in
disk)
    (($# == 0)) || usage
    has_claim "$first" || fail "node $first has no volume"
    restore "$first" "" --restore /var/lib/concordat "${flags[@]}"
    ;;
backup)
    (($# <= 1)) || usage
    file=${1-}
    claim=$(from_chart backups)
    kube get pvc "$claim" >/dev/null || fail "name the claim of the backups in backup.existingClaim"
    restore "$first" "$claim" --restore "/backups/${file#/backups/}" --replace "${flags[@]}"
    ;;
set-aside) set_aside "$first" "$@" ;;
esac
start_nodes
if [[ $action != set-aside ]]; then
    echo "The cluster calls no external HTTP API until you run: concordat participant resume NAME. For their names, see: concordat txn waits"
fi
