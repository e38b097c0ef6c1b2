#!/usr/bin/env bash
# Measures the timestamps, the expiry or the leases of a running cluster. --help lists the options.
#
#   scripts/bench-feature.sh [--no-build] tso|expiry|leases [OPTIONS]
set -euo pipefail

root=$(dirname "$(readlink -f "$0")")/..
# shellcheck source=scripts/java.sh
. "$root/scripts/java.sh"
find_java || exit 2
if [ "${1-}" = --no-build ]; then
    shift
else
    echo "bench-feature: building tools/compare" >&2
    (maven "$root" -Pcompare -pl :rdb-compare -am package -Dmaven.test.skip=true) >&2
fi
exec "$java_home/bin/java" --enable-native-access=ALL-UNNAMED -Dsun.misc.unsafe.memory.access=allow \
    -cp "$root/tools/compare/target/rdb-compare.jar" io.flaredb.compare.feature.BenchFeatureCommand "$@"
