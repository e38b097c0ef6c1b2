# Starts a Kubernetes control plane for the tests of the Helm chart, and has their assertions.
#
# The caller runs in its own network and PID namespaces, sets work to a directory, and defines fail.
# shellcheck shell=bash disable=SC2154

server=https://127.0.0.1:6443 token=$(openssl rand -hex 16) namespace=databases

# api METHOD PATH [BODY] calls the core API. It starts ten times faster than kubectl.
api() {
    local type=application/json
    [ "$1" != PATCH ] || type=application/merge-patch+json
    curl --silent --fail --cacert "$work/apiserver.crt" --header "Authorization: Bearer $token" \
        --header "Content-Type: $type" --request "$1" ${3:+--data "$3"} "$server/api/v1/$2"
}

# Repeats a command until it succeeds.
await() {
    local deadline=$((SECONDS + 240))
    until "$@" >"$work/await.log" 2>&1; do
        [ $SECONDS -lt $deadline ] || fail "timed out: $*"
        sleep 1
    done
}

# expect PATTERN COMMAND... fails unless the command succeeds and prints the pattern.
expect() {
    local pattern=$1 output
    shift
    output=$("$@") && [[ $output =~ $pattern ]] || fail "expected '$pattern' from '$*', but got: $output"
    echo "$output"
}

# rejects PATTERN COMMAND... fails unless the command fails and prints the pattern.
rejects() {
    local pattern=$1 output
    shift
    ! output=$("$@" 2>&1) && [[ $output =~ $pattern ]] || fail "expected the error '$pattern' from '$*', but got: $output"
}

# start_control_plane [GATES] also sets the feature gates GATES, such as A=true,B=false.
start_control_plane() {
    ip link set lo up
    ip link add pods address 02:00:00:00:00:01 type bridge
    ip address add 10.88.0.1/24 dev pods
    ip link set pods up
    openssl genrsa -out "$work/signing.key" 2048 2>/dev/null
    echo "$token,admin,1,system:masters" >"$work/tokens.csv"
    etcd --data-dir "$work/etcd" --listen-peer-urls http://127.0.0.1:2380 --listen-client-urls http://127.0.0.1:2379 \
        --advertise-client-urls http://127.0.0.1:2379 >"$work/etcd.log" 2>&1 &
    kube-apiserver --etcd-servers http://127.0.0.1:2379 --bind-address 127.0.0.1 --advertise-address 10.88.0.1 \
        --cert-dir "$work" --token-auth-file "$work/tokens.csv" --service-cluster-ip-range 10.0.0.0/24 \
        --service-account-key-file "$work/signing.key" --service-account-signing-key-file "$work/signing.key" \
        --service-account-issuer https://kubernetes.invalid --disable-admission-plugins TaintNodesByCondition \
        --feature-gates "${1:-}" >"$work/apiserver.log" 2>&1 &
    await test -s "$work/apiserver.crt"
    export KUBECONFIG=$work/kubeconfig
    {
        kubectl config set-cluster test --server $server --certificate-authority "$work/apiserver.crt"
        kubectl config set-credentials admin --token "$token"
        kubectl config set-context test --cluster test --user admin --namespace $namespace
        kubectl config use-context test
    } >/dev/null
    await kubectl get --raw /readyz
    local options=(--kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0)
    # The node lifecycle controller would evict the pods of machines that send no heartbeats.
    kube-controller-manager "${options[@]}" --controllers '*,-node-lifecycle-controller' --feature-gates "${1:-}" \
        >"$work/controllers.log" 2>&1 &
    kube-scheduler "${options[@]}" >"$work/scheduler.log" 2>&1 &

    kubectl create namespace $namespace
    kubectl label namespace $namespace pod-security.kubernetes.io/{enforce,warn}=restricted
    # Most machines are in zone a, so that the pods do not reach all zones by chance.
    local machine
    for machine in a{1..8} b1 c1; do
        api POST nodes "$(jq -n --arg name "$machine" '{
            metadata: {$name, labels: {"kubernetes.io/hostname": $name, "topology.kubernetes.io/zone": $name[:1]}},
            status: {capacity: {cpu: "64", memory: "256Gi", pods: "100"}}}')" >/dev/null
        api POST persistentvolumes "$(jq -n --arg name "$machine" '{metadata: {$name}, spec: {
            capacity: {storage: "20Gi"}, accessModes: ["ReadWriteOnce"], hostPath: {path: "/unused"}}}')" >/dev/null
    done
    api POST namespaces/$namespace/persistentvolumeclaims '{"metadata": {"name": "backups"},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "20Gi"}}}}' >/dev/null
}

evict() {
    kubectl create --raw "/api/v1/namespaces/$namespace/pods/$1/eviction" --filename - \
        <<<"{\"apiVersion\": \"policy/v1\", \"kind\": \"Eviction\", \"metadata\": {\"name\": \"$1\"}}"
}
