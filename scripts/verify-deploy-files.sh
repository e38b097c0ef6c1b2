#!/usr/bin/env bash
# Validates the systemd unit and the Compose file without running them. verify-helm-chart.sh checks the chart.
#
#   scripts/verify-deploy-files.sh [systemd] [compose]     (default: both)
#
# systemd requires systemd-analyze. compose requires docker-compose or `docker compose`.
set -eu -o pipefail

cd "$(dirname "$(readlink -f "$0")")/.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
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

[ $# -gt 0 ] || set -- systemd compose
for check; do
    declare -F "verify_$check" >/dev/null || fail "'$check' is not systemd or compose"
    "verify_$check"
    echo "verify-deploy-files: $check passed"
done
