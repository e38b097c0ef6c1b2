#!/usr/bin/env bash
# Runs the deterministic simulation of a cluster; see docs/development/simulation.md.
#
# Usage: scripts/simulate.sh [--seed N] [--minutes M]
#
#   --seed N     replays this seed and prints its trace (default: a new seed)
#   --minutes M  instead runs the seeds from N on for M minutes, and prints those that fail
#
# Exit status:
#   0  no violation
#   1  a violation, or a run of several seeds that never reached a required state
#   2  invalid arguments
#   3  the build failed
set -euo pipefail

seed=$(($(date +%s) * 1000)) minutes=

usage_error() {
    echo "simulate: $*" >&2
    exit 2
}

while [ $# -gt 0 ]; do
    case $1 in
        -h | --help)
            sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' "$0"
            exit 0
            ;;
        --seed)
            [[ ${2-} =~ ^[0-9]{1,18}$ ]] || usage_error "--seed is '${2-}'; it must be a number of up to 18 digits"
            seed=$2
            ;;
        --minutes)
            [[ ${2-} =~ ^[1-9][0-9]{0,4}$ ]] || usage_error "--minutes is '${2-}'; it must be between 1 and 99999"
            minutes=$2
            ;;
        *) usage_error "unknown option '$1'; use --seed or --minutes" ;;
    esac
    shift 2
done

cd "$(dirname "$(readlink -f "$0")")/.."
. scripts/java.sh
find_java || exit 3
target=tests/rdb-it/target
mkdir -p $target || exit 3

# Concurrent runs build one at a time. Only the trace goes to standard output.
(
    flock 9
    maven . -pl :rdb-it -am test-compile dependency:build-classpath -Dmdep.outputFile=target/simulate.classpath
) 9>$target/.simulate.lock >&2 || exit 3

# Half of the time is spent in RocksDB, so the C2 compiler would cost more than it saves.
exec "$java_home/bin/java" -Xms512m -Xmx1g -XX:+UseSerialGC -XX:TieredStopAtLevel=1 \
    --enable-native-access=ALL-UNNAMED -Dsun.misc.unsafe.memory.access=allow \
    -cp "$target/test-classes:$(cat $target/simulate.classpath)" io.flaredb.it.simulation.Simulate \
    "$seed" ${minutes:+$((minutes * 60))}
