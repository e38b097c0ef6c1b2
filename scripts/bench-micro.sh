#!/usr/bin/env bash
# Runs the JMH microbenchmarks: CAS, put and get on the storage engine and on plain RocksDB, timestamp
# allocation, and command encoding.
#
#   scripts/bench-micro.sh [JMH OPTIONS] [REGEXP...]
#
# A full run takes about three minutes. Examples:
#
#   scripts/bench-micro.sh 'StorageBench|RocksDbBench'        storage only
#   scripts/bench-micro.sh -prof gc EncodingBench             also report allocation per operation
#   scripts/bench-micro.sh -wi 1 -i 1 -r 1 -w 1               smoke test
#   scripts/bench-micro.sh -rf json -rff micro.json           also write the results as JSON
#
# Data is written under TMPDIR (default: /var/tmp) and deleted on exit, including after Ctrl-C. These
# benchmarks do not measure the disk, so a tmpfs is suitable.
#
# Exits with JMH's exit code, or with 2 if Java 25 is not found.
set -euo pipefail

case ${1-} in
    --help)
        sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' "$0"
        exit 0
        ;;
esac

here=$PWD
cd "$(dirname "$(readlink -f "$0")")/.."
. scripts/java.sh
find_java || exit 2
(maven . -Pcompare -pl :rdb-compare -am package -DskipTests)
root=$PWD
cd "$here"

data=$(mktemp -d "${TMPDIR:-/var/tmp}/flaredb-micro-XXXXXX")
jmh=
# JMH forks a JVM for each benchmark, so signal the whole process group.
cleanup() {
    trap '' INT TERM HUP # A second Ctrl-C must not interrupt the cleanup.
    if [ -n "$jmh" ]; then
        kill -- "-$jmh" 2>/dev/null || true
        while kill -0 -- "-$jmh" 2>/dev/null; do
            sleep 0.1
        done
    fi
    rm -rf "$data"
}
trap cleanup EXIT
trap 'exit 130' INT
trap 'exit 143' TERM HUP
set -m # Start JMH in its own process group.
"$java_home/bin/java" --enable-native-access=ALL-UNNAMED \
    -Dsun.misc.unsafe.memory.access=allow -Djava.io.tmpdir="$data" \
    -cp "$root/tools/compare/target/test-classes:$root/tools/compare/target/classes:$(cat "$root/tools/compare/target/classpath")" \
    org.openjdk.jmh.Main "$@" &
jmh=$!
set +m
wait "$jmh"
