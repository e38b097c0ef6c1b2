#!/usr/bin/env bash
# Writes the sample data directories of a release, which ReleasedDirectoryIT opens. The nodes flush
# half of the data, and then crash during a transaction and a large etcd write. Needs the ports 12371
# to 12373 and 23791 to 23793.
#
# Usage: scripts/write-directory-sample.sh CHECKOUT NODES ZIP
#
#   CHECKOUT  a built checkout of the release
#   NODES     1 or 3
#   ZIP       tests/rdb-it/src/test/resources/released/directories/format-FORMAT-nodes-NODES.zip
set -euo pipefail

[ $# = 3 ] || { echo "usage: $0 CHECKOUT NODES ZIP" >&2; exit 2; }
checkout=$(readlink -f "$1") nodes=$2 zip=$(readlink -f "$3")
cd "$(dirname "$(readlink -f "$0")")/.."
. scripts/java.sh
find_java

export FLAREDB_REBUILD=no
endpoints=$(seq -s, -f '127.0.0.1:1237%g' "$nodes")
work=$(mktemp -d) servers=()
trap 'stop KILL; rm -rf "$work"' EXIT

# Starts the nodes with their data directories in $1.
start() {
    local i
    for i in $(seq "$nodes"); do
        "$checkout/bin/flaredb" node --data-dir "$1/node-$i" --addr "127.0.0.1:1237$i" --join "$endpoints" \
            --etcd-addr "127.0.0.1:2379$i" >"$work/$i.out" 2>>"$work/log" &
        servers+=($!)
    done
}

await_ready() {
    until [ "$(grep -sl ' ready: ' "$work"/*.out | wc -l)" = "$nodes" ]; do
        kill -0 "${servers[@]}" || { cat "$work/log" >&2; exit 1; }
        sleep 0.1
    done
}

stop() {
    [ ${#servers[@]} = 0 ] || { kill "-$1" "${servers[@]}" || true; wait "${servers[@]}" || true; } 2>/dev/null
    servers=()
    rm -f "$work"/*.out
}

phase() {
    "$java_home/bin/java" -XX:TieredStopAtLevel=1 --enable-native-access=ALL-UNNAMED \
        --sun-misc-unsafe-memory-access=allow -cp "$checkout/cli/rdb-cli/target/lib/*" \
        tests/rdb-it/src/test/java/io/flaredb/it/released/SampleWriter.java \
        "$endpoints" 127.0.0.1:23791 "$1" "$work/sample"
}

start "$work/sample"
"$checkout/bin/flaredb" init --endpoints "$endpoints" --replicas "$nodes" --pd-members "$nodes" --timeout 2m
await_ready
phase flushed
stop TERM

FLAREDB_JAVA_OPTS="${FLAREDB_JAVA_OPTS:-} -Dflaredb.crash=TRANSACTION_DECIDED:3" start "$work/sample"
await_ready
phase logged &
writer=$!
wait -n || true
stop KILL
wait $writer

# The release itself recovers a copy, to record what the sample holds.
cp -a "$work/sample" "$work/copy"
start "$work/copy"
await_ready
phase describe

find "$work/sample" \( -name 'LOG*' -o -name RESERVE -o -name audit \) -prune -exec rm -r {} +
rm -f "$zip"
"$java_home/bin/jar" --create --no-manifest --file "$zip" -C "$work/sample" .
