#!/usr/bin/env bash
# Installs the Helm chart into a real Kubernetes control plane, and runs its pods as local processes.
# No kubelet takes part; see pod-runner.sh.
#
#   scripts/verify-helm-chart.sh ARCHIVE
#
# ARCHIVE is the release archive, which stands for the image. The script requires root and the programs
# listed below. It runs in its own network and PID namespaces, so it uses no port and leaves no process.
set -eu -o pipefail

fail() {
    echo "verify-helm-chart: $*" >&2
    exit 1
}

step() { echo "verify-helm-chart: $SECONDS s: $*"; }

if [ $$ != 1 ]; then
    [ $# = 1 ] && [ -f "$1" ] || fail "usage: $0 ARCHIVE; \`mvn package -Pdist\` builds the archive"
    for program in helm kubectl kube-apiserver kube-controller-manager kube-scheduler etcd etcdctl weed \
        curl ip jq openssl; do
        command -v $program >/dev/null || fail "$program is not on the path"
    done
    work=$(mktemp -d)
    trap 'rm -rf "$work"' EXIT
    mkdir "$work"/{image,pods,dns,s3}
    tar --extract --file "$1" --strip-components 1 --directory "$work/image"
    env -i PATH="$work/image/bin:$PATH" HOME="$work" setpriv --pdeathsig KILL \
        unshare --net --pid --mount-proc --kill-child "$0" "$work" || {
        tail -n 25 "$work"/*.log | cut -c 1-400 >&2
        fail "failed"
    }
    exit
fi

cd "$(dirname "$(readlink -f "$0")")/.."
work=$1 server=https://127.0.0.1:6443 token=$(openssl rand -hex 16) namespace=databases
chart=deploy/helm/flaredb
. scripts/pod-runner.sh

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
        --feature-gates PodTopologyLabelsAdmission=true >"$work/apiserver.log" 2>&1 &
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
    kube-controller-manager "${options[@]}" --controllers '*,-node-lifecycle-controller' >"$work/controllers.log" 2>&1 &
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
    run_pods >"$work/runner.log" 2>&1 &
}

start_s3() {
    local key=verify secret
    secret=$(openssl rand -hex 16)
    openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=s3 -addext subjectAltName=IP:10.88.0.1 \
        -keyout "$work/s3.key" -out "$work/s3.crt" 2>/dev/null
    AWS_ACCESS_KEY_ID=$key AWS_SECRET_ACCESS_KEY=$secret weed server -s3 -ip 10.88.0.1 -dir "$work/s3" \
        -s3.port.https 8443 -s3.cert.file "$work/s3.crt" -s3.key.file "$work/s3.key" \
        -master.volumeSizeLimitMB 64 >"$work/s3.log" 2>&1 &
    await curl --silent --show-error --fail --max-time 10 --aws-sigv4 aws:amz:us-east-1:s3 --user "$key:$secret" \
        --header "x-amz-content-sha256: UNSIGNED-PAYLOAD" --request PUT http://10.88.0.1:8333/backups
    kubectl create secret generic s3 --from-literal AWS_ACCESS_KEY_ID=$key --from-literal "AWS_SECRET_ACCESS_KEY=$secret" \
        --from-literal AWS_REGION=us-east-1 --from-literal AWS_ENDPOINT_URL=https://10.88.0.1:8443
    kubectl create secret generic s3-ca --from-file "ca.crt=$work/s3.crt"
}

# deploy install|upgrade RELEASE OPTION... validates the objects strictly, deploys them and waits for the pods.
deploy() {
    local action=$1
    release=$2
    shift 2
    helm template "$release" $chart --set admin.enabled=true "$@" |
        kubectl apply --server-side --field-manager helm --dry-run=server --validate=strict --warnings-as-errors \
            --filename - >/dev/null
    helm "$action" "$release" $chart --set admin.enabled=true --wait --wait-for-jobs --timeout 6m "$@" | grep -E '^(STATUS|REVISION)'
    await_nodes
}

await_nodes() {
    kubectl rollout status "statefulset/$release" --timeout 6m | tail -n 1
    await admin flaredb health
    ! grep -hs . "$work"/pods/*/problem || fail "a pod has failed"
}

admin() {
    pod_exec "$(kubectl get pods --output 'jsonpath={.items[0].metadata.name}' \
        --selector "app.kubernetes.io/instance=$release,app.kubernetes.io/component=admin")" "$@"
}

# Runs etcdctl in the admin pod, against the client Service.
etcd_client() {
    admin /opt/flaredb/etcdctl --endpoints "https://$release-client.$namespace.svc:23790" --command-timeout 30s \
        --cacert /etc/flaredb/admin/ca.crt --cert /etc/flaredb/admin/tls.crt --key /etc/flaredb/admin/tls.key "$@"
}

has_data() {
    expect hello admin flaredb raw get greeting --timeout 1m --endpoints "$release-client.$namespace.svc:2379"
    expect world etcd_client get greeting --print-value-only
}

# Runs the CronJob's template as the Job $1, and sets backup to the place that it wrote to.
back_up() {
    kubectl create job "$1" --from "cronjob/$release-backup"
    kubectl wait --for condition=Complete "job/$1" --timeout 4m
    expect "verified backup" cat "$work/pod-$1"-*.log
    backup=$(head -n 1 "$work/pod-$1"-*.log)
}

evict() {
    kubectl create --raw "/api/v1/namespaces/$namespace/pods/$1/eviction" --filename - \
        <<<"{\"apiVersion\": \"policy/v1\", \"kind\": \"Eviction\", \"metadata\": {\"name\": \"$1\"}}"
}

uninstall() {
    helm uninstall "$release"
    await test_no_pods
}

test_no_pods() { [ -z "$(kubectl get pods --output name --field-selector status.phase=Running)" ]; }

step "lint, and reject bad values"
helm lint --strict $chart | tail -n 1
for value in nodes=2 node=3 storage.size=20 updateStrategy=Never etcd.enabled=yes tls.nodeSecret=A_B \
    backup.schedule=daily backup.s3.url=bucket backup.s3.url=s3://bucket backup.keySecret=A_B backup.s3.caSecret=a \
    resources.limits.memory=4GB; do
    key=${value%%=*}
    rejects "${key##*.}" helm template db $chart --set "$value"
done
rejects "only one" helm template db $chart --set backup.volumeClaim=a,backup.s3.url=s3://bucket,backup.s3.secret=b
rejects "release name" helm template 1.db $chart
[ "$(helm template db $chart --set backup.s3.url=s3://bucket,backup.s3.serviceAccount=a | grep -c serviceAccountName)" = 1 ] ||
    fail "the backup pod, and no other, must get backup.s3.serviceAccount"

step "install"
start_control_plane
cp "$(command -v etcdctl)" "$work/image"
deploy/helm/create-secrets.sh $namespace db "$work/certs"
rejects "has no ca.crt" deploy/helm/create-secrets.sh $namespace db "$work/other"
# The schedule is rare, so that only back_up starts a Job.
volume=(--set backup.volumeClaim=backups --set "backup.schedule=0 0 29 2 *")
deploy install db "${volume[@]}"
expect "initialized cluster" cat "$work"/pod-db-init-*.log
status=$(admin flaredb status)
echo "$status"
[[ $status = *zone=a* && $status = *zone=b* && $status = *zone=c* ]] || fail "the stores are not in three zones"

step "write, and back up to a volume"
admin flaredb raw put greeting hello --timeout 1m
etcd_client put greeting world
back_up first
back_up second
expect "verified backup" admin flaredb backup verify "$backup"

step "evict a pod; the disruption budget protects the others"
await evict db-0
rejects "disruption budget" evict db-1
kubectl wait --for jsonpath='{.status.availableReplicas}=2' statefulset/db --timeout 2m
await_nodes
has_data

step "renew the certificates, and upgrade with a rolling restart"
deploy/helm/create-secrets.sh $namespace db "$work/certs"
start_s3
kubectl create secret generic backup-keys --from-literal "backup.key=$(openssl rand -hex 32)"
s3=(--set backup.s3.url=s3://backups/db/ --set backup.s3.secret=s3 --set backup.s3.caSecret=s3-ca
    --set backup.keySecret=backup-keys)
deploy upgrade db "${s3[@]}" --set "backup.schedule=0 0 29 2 *" --set requireZoneSpread=true \
    --set 'extraArgs={--log-format=text}'
rejects NotFound kubectl get job db-init
has_data

step "back up to S3, with a key and a private CA"
back_up third
expect "^s3://backups/db/[0-9]" echo "$backup"

step "stop all nodes, and install again on their volumes"
uninstall
deploy install db "${volume[@]}"
has_data

step "restore from S3 into a new release, on machines without zones"
uninstall
kubectl label nodes --all topology.kubernetes.io/zone- >/dev/null
deploy/helm/create-secrets.sh $namespace restored "$work/certs"
deploy install restored "${s3[@]}" --set backup.schedule=
rejects "is encrypted" admin flaredb backup restore "$backup"
expect "restored backup" admin flaredb backup restore "$backup" --key-file /etc/flaredb/backup-keys/backup.key
has_data

step passed
