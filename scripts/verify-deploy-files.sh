#!/usr/bin/env bash
# Validates the files in deploy/ without a container engine or a Kubernetes cluster.
#
#   scripts/verify-deploy-files.sh [systemd] [compose] [kubernetes]     (default: all)
#
# systemd requires systemd-analyze. compose requires docker-compose or `docker compose`. kubernetes
# requires etcd, kube-apiserver, kubectl and openssl, and uses the loopback ports from $PORT (default
# 36443) to $PORT + 2.
set -eu -o pipefail

cd "$(dirname "$(readlink -f "$0")")/.."
work=$(mktemp -d)
servers=()
trap '{ kill -9 "${servers[@]}"; wait; } 2>/dev/null || true; rm -rf "$work"' EXIT
trap 'exit 130' INT TERM

fail() {
    echo "verify-deploy-files: $*" >&2
    exit 1
}

verify_systemd() {
    # The program must exist, so the copy names this checkout's launcher. Warnings count as errors.
    ln -s "$PWD/bin/flaredb" "$work/flaredb"
    sed "s|/opt/flaredb/bin|$work|" deploy/systemd/flaredb.service >"$work/flaredb.service"
    local output
    output=$(systemd-analyze verify "$work/flaredb.service" 2>&1) && [ -z "$output" ] || fail "$output"
    systemd-analyze security --offline=true "$work/flaredb.service" | tail -n 1
}

verify_compose() {
    local compose=(docker compose)
    ! command -v docker-compose >/dev/null || compose=(docker-compose)
    "${compose[@]}" --file deploy/docker/compose.yaml --profile '*' config --quiet
}

kube() {
    kubectl --kubeconfig /dev/null --cache-dir "$work/cache" --server "https://127.0.0.1:$port" \
        --certificate-authority "$work/apiserver.crt" --token "$token" --namespace flaredb "$@"
}

verify_kubernetes() {
    port=${PORT:-36443}
    token=$(openssl rand -hex 16)
    local etcd=http://127.0.0.1:$((port + 1)) deadline=$((SECONDS + 180))
    openssl genrsa -out "$work/signing.key" 2048 2>/dev/null
    echo "$token,admin,1,system:masters" >"$work/tokens.csv"
    etcd --data-dir "$work/etcd" --listen-client-urls "$etcd" --advertise-client-urls "$etcd" \
        --listen-peer-urls "http://127.0.0.1:$((port + 2))" >"$work/etcd.log" 2>&1 &
    servers+=($!)
    kube-apiserver --etcd-servers "$etcd" --bind-address 127.0.0.1 --secure-port "$port" \
        --advertise-address 192.0.2.1 --cert-dir "$work" --token-auth-file "$work/tokens.csv" \
        --service-account-key-file "$work/signing.key" --service-account-signing-key-file "$work/signing.key" \
        --service-account-issuer https://kubernetes.invalid --service-cluster-ip-range 10.0.0.0/24 \
        >"$work/apiserver.log" 2>&1 &
    servers+=($!)
    until kube get --raw /readyz >/dev/null 2>&1; do
        kill -0 "${servers[0]}" && kill -0 "${servers[1]}" && [ $SECONDS -lt $deadline ] ||
            fail "the API server did not start: $(tail -n 5 "$work"/*.log)"
        sleep 1
    done
    # The pods must satisfy the strictest Pod Security Standard.
    kube create namespace flaredb
    kube label namespace flaredb pod-security.kubernetes.io/{enforce,warn}=restricted
    kube create serviceaccount default
    kube apply --dry-run=server --validate=strict --warnings-as-errors --filename deploy/kubernetes
}

[ $# -gt 0 ] || set -- systemd compose kubernetes
for check; do
    declare -F "verify_$check" >/dev/null || fail "'$check' is not one of systemd, compose, kubernetes"
    "verify_$check"
    echo "verify-deploy-files: $check passed"
done
