#!/usr/bin/env bash
# Checks with Kubernetes' real StatefulSet controller that no change of the Helm chart's values stops a second node.
# No FlareDB process runs: the script reports the pods' statuses itself.
#
#   scripts/verify-helm-rollouts.sh [GATES]
#
# GATES are feature gates, such as MaxUnavailableStatefulSet=true. The script requires root, the Git history and the
# programs listed below. It runs in its own network and PID namespaces, so it uses no port and leaves no process.
set -eu -o pipefail

fail() {
    echo "verify-helm-rollouts: $*" >&2
    exit 1
}

step() { echo "verify-helm-rollouts: $SECONDS s: $*"; }

if [ $$ != 1 ]; then
    [ $# -le 1 ] || fail "usage: $0 [GATES]"
    for program in helm kubectl kube-apiserver kube-controller-manager kube-scheduler etcd curl git ip jq openssl; do
        command -v $program >/dev/null || fail "$program is not on the path"
    done
    work=$(mktemp -d)
    trap 'rm -rf "$work"' EXIT
    # This commit has the last chart without admission policies.
    git -C "$(dirname "$(readlink -f "$0")")/.." archive ea00fd29 deploy/helm/flaredb | tar --extract --directory "$work"
    env -i PATH="$PATH" HOME="$work" setpriv --pdeathsig KILL \
        unshare --net --pid --mount-proc --kill-child "$0" "$work" "$@" || {
        tail -n 10 "$work"/*.log | cut -c 1-400 >&2
        fail "failed"
    }
    exit
fi

cd "$(dirname "$(readlink -f "$0")")/.."
work=$1 chart=deploy/helm/flaredb
. scripts/control-plane.sh
pods=namespaces/$namespace/pods

# Prints the name, UID, revision, image, readiness and termination of each node's pod, one pod per line.
list_pods() {
    api GET "$pods?labelSelector=app.kubernetes.io/component=node" | jq -r '.items[]
        | [(.metadata | .name, .uid, .labels."controller-revision-hash"), .spec.containers[0].image,
            (.status.conditions // [] | any(.type == "Ready" and .status == "True")),
            .metadata.deletionTimestamp != null] | join(" ")'
}

# A pod crashes if its image is "bad", or if crash has marked its name and revision.
runs() { [ "$3" != bad ] && [ ! -f "$work/crashes-$1-$2" ]; }

# Takes the kubelet's place. As with /readyz, a pod is ready only while two of the first three run.
report_statuses() {
    local list name uid revision image ready deleted voters status year
    while list=$(list_pods); do
        voters=0
        while read -r name uid revision image ready deleted; do
            if [[ $name = db-[012] && $deleted = false ]] && runs "$name" "$revision" "$image"; then
                voters=$((voters + 1))
            fi
        done <<<"$list"
        [ $voters -ge 2 ] || echo "$list" >>"$work/outage"
        while read -r name uid revision image ready deleted; do
            status=false
            if [ $voters -ge 2 ] && runs "$name" "$revision" "$image"; then status=true; fi
            if [ "$deleted" = true ]; then
                [ -f "$work/stops-slowly" ] ||
                    api DELETE "$pods/$name" "{\"gracePeriodSeconds\": 0, \"preconditions\": {\"uid\": \"$uid\"}}"
            elif [ -n "$name" ] && [ "$ready" != $status ]; then
                # A pod that became ready in the past has passed minReadySeconds. One of the future never does.
                year=2020
                [ ! -f "$work/starts-briefly" ] || year=2200
                api PATCH "$pods/$name/status" "{\"metadata\": {\"uid\": \"$uid\"}, \"status\": {\"phase\": \"Running\",
                    \"conditions\": [{\"type\": \"Ready\", \"status\": \"${status^}\",
                        \"lastTransitionTime\": \"$year-01-01T00:00:00Z\"}]}}"
            fi >/dev/null || true
        done <<<"$list"
        sleep 0.3
    done
}

# has KIND FILTER succeeds if the jq filter is true for the object db.
has() { kubectl get "$1" db --output json | jq --exit-status "$2"; }

await_ready() {
    await has statefulset ".metadata.generation == .status.observedGeneration and .status.readyReplicas == $1"
}

await_rollout() {
    await has statefulset '.spec.replicas as $nodes | .metadata.generation == .status.observedGeneration
        and all(.status | .replicas, .readyReplicas, .updatedReplicas; . == $nodes)'
    [ ! -f "$work/outage" ] || fail "the quorum was lost: $(head -n 5 "$work/outage")"
}

# Runs a command that starts all pods. They have no quorum at first.
start_all() {
    "$@" >/dev/null
    await_ready 3
    rm -f "$work/outage"
}

upgrade() { helm upgrade db $chart --reset-then-reuse-values "$@" >"$work/helm.log"; }

change_a_value() { upgrade --set "image=flaredb:$((++version))" "$@"; }

# Makes the pod $1 crash until it has another revision.
crash() {
    touch "$work/crashes-$1-$(list_pods | awk -v name="$1" '$1 == name { print $3 }')"
    await has statefulset '.status.readyReplicas < .spec.replicas'
    await has poddisruptionbudget '.status.disruptionsAllowed == 0'
}

# Leaves the pod $1 ready, but for less than minReadySeconds.
crash_and_start_briefly() {
    crash "$1"
    touch "$work/starts-briefly"
    rm "$work"/crashes-*
    await has poddisruptionbudget '.status.disruptionsAllowed == 1'
    await_ready 3
    rm "$work/starts-briefly"
}

# keeps_others POD COMMAND... fails if the controller deletes one of the first three pods, except POD, after the command.
keeps_others() {
    local down=$1 before after
    shift
    others() { list_pods | awk -v down="$down" '$1 ~ /^db-[012]$/ && $1 != down { print $1, $2, "deleted=" $6 }'; }
    before=$(others)
    "$@" >/dev/null
    # The controller reports the generation after it has deleted pods.
    await has statefulset '.metadata.generation == .status.observedGeneration'
    after=$(others)
    [ "$before" = "$after" ] || fail "a second pod was deleted while $down was down:"$'\n'"$before"$'\nbecame\n'"$after"
}

# The step that the guide gives. The controller may have replaced the pod already.
repair() {
    local name uid revision image ready deleted
    while read -r name uid revision image ready deleted; do
        runs "$name" "$revision" "$image" || kubectl delete pod "$name" --ignore-not-found >/dev/null
    done < <(list_pods)
}

has_no_pods() { [ -z "$(list_pods)" ]; }

uninstall() {
    helm uninstall db >/dev/null
    await has_no_pods
    rm -f "$work"/crashes-*
}

version=0
start_control_plane "${2:-}" >/dev/null
report_statuses >"$work/statuses.log" 2>&1 &

step "upgrade from the chart without admission policies while a crashing pod is briefly ready"
start_all helm install db "$work/$chart"
crash_and_start_briefly db-0
keeps_others db-0 change_a_value
crash db-0
repair
await_ready 3
upgrade
await_rollout

step "install after an uninstallation, and change a value of a healthy cluster"
uninstall
start_all helm install db $chart
change_a_value
await_rollout

for pod in db-0 db-1 db-2; do
    step "change a value to repair $pod"
    crash $pod
    keeps_others $pod change_a_value
    repair
    await_rollout
done

step "change a value while a crashing pod is briefly ready"
crash_and_start_briefly db-0
keeps_others db-0 change_a_value
crash db-0
repair
await_rollout

step "restart the pods while one is down"
crash db-1
keeps_others db-1 kubectl rollout restart statefulset/db
repair
await_rollout

step "roll out a bad image, and roll back"
keeps_others db-2 upgrade --set image=bad
await_ready 2
keeps_others db-2 helm rollback db
repair
await_rollout

step "change a value while an evicted pod stops"
touch "$work/stops-slowly"
await evict db-0
keeps_others db-0 change_a_value
rm "$work/stops-slowly"
await_rollout

step "add nodes, and remove one together with a change while a pod is down"
change_a_value --set nodes=5
await_rollout
upgrade --set nodes=4
await_rollout
crash db-0
keeps_others db-0 change_a_value --set nodes=3
repair
await_rollout

step "delete all pods during a rollout that waits, and start them with one still down"
crash db-0
keeps_others db-0 change_a_value
touch "$work/crashes-db-0-$(kubectl get statefulset db --output 'jsonpath={.status.updateRevision}')"
kubectl delete pods --selector app.kubernetes.io/component=node >/dev/null
await has statefulset '.status.updatedReplicas == 3 and .status.readyReplicas == 2'
start_all rm "$work"/crashes-*

step "scale to zero while a pod is down, and back"
crash db-0
kubectl scale statefulset db --replicas 0 >/dev/null
await has_no_pods
rm "$work"/crashes-*
start_all kubectl scale statefulset db --replicas 3

step "switch to OnDelete and back"
keeps_others none change_a_value --set updateStrategy=OnDelete
upgrade --set updateStrategy=RollingUpdate
await_rollout

step "leave the restarts to the operator on a Kubernetes without admission policies"
expect "type: OnDelete" helm template db $chart --kube-version 1.29.0 >/dev/null

step "uninstall while a pod is down"
crash db-0
uninstall

step passed
