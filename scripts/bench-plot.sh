#!/usr/bin/env bash
# Plots the report of `flaredb bench run --json REPORT`. Of a load that ran several times, it shows the median run.
#
#   scripts/bench-plot.sh REPORT PNG_FILE
set -euo pipefail

[ $# = 2 ] || { echo "usage: $0 REPORT PNG_FILE" >&2 && exit 2; }
root=$(dirname "$(readlink -f "$0")")/..
# shellcheck source=scripts/java.sh
. "$root/scripts/java.sh"
find_java || exit 2
echo "bench-plot: building tools/compare" >&2
(maven "$root" -Pcompare -pl :rdb-compare -am package -Dmaven.test.skip=true) >&2
exec "$java_home/bin/java" -cp "$root/tools/compare/target/rdb-compare.jar" io.flaredb.compare.report.BenchPlot "$@"
