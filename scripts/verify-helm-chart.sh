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
work=$1 chart=deploy/helm/flaredb large_etcd=http://10.88.0.1:12379
. scripts/control-plane.sh
. scripts/pod-runner.sh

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

# Starts an etcd whose database has 300 MB. Most of it is history, which keeps the import short.
start_large_etcd() {
    etcd --data-dir "$work/source" --listen-peer-urls http://127.0.0.1:12380 --listen-client-urls $large_etcd \
        --advertise-client-urls $large_etcd >"$work/source.log" 2>&1 &
    await etcdctl --endpoints $large_etcd endpoint health
    openssl rand -hex -out "$work/value" 600000
    for _ in {1..250}; do etcdctl --endpoints $large_etcd put large <"$work/value" >/dev/null; done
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
start_control_plane PodTopologyLabelsAdmission=true
run_pods >"$work/runner.log" 2>&1 &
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

step "import a large etcd database"
start_large_etcd
expect "imported and verified revision 251" admin flaredb etcd import --from $large_etcd --key-space large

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
