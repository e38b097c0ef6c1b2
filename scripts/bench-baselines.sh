#!/usr/bin/env bash
# Measures this machine's disk, RocksDB and gRPC without FlareDB. --help lists the options.
#
#   scripts/bench-baselines.sh [--no-build] [OPTIONS]
set -euo pipefail

root=$(dirname "$(readlink -f "$0")")/..
# shellcheck source=scripts/java.sh
. "$root/scripts/java.sh"
find_java || exit 2
if [ "${1-}" = --no-build ]; then
    shift
else
    echo "bench-baselines: building tools/compare" >&2
    (maven "$root" -Pcompare -pl :rdb-compare -am package -Dmaven.test.skip=true) >&2
fi
exec "$java_home/bin/java" --enable-native-access=ALL-UNNAMED -Dsun.misc.unsafe.memory.access=allow \
    -cp "$root/tools/compare/target/rdb-compare.jar" io.flaredb.compare.baseline.BaselinesCommand "$@"
