#!/usr/bin/env bash
# Checks whether histories are linearizable. Accepts histories saved by a torture run (*.history)
# and Jepsen register logs (lines of "process :invoke|:ok|:fail|:info :read|:write|:cas value").
#
#   scripts/check-history.sh [--timeout SECONDS] FILE...
#
#   --timeout SECONDS  time limit per file (default 60)
#
# Prints the result for each file and explains any violation.
#
# Exit codes, in order of precedence:
#   2  invalid option
#   3  a file cannot be read or parsed
#   1  a history is not linearizable
#   4  a check timed out without a result
#   0  all histories are linearizable
set -euo pipefail

timeout=60
while [ $# -gt 0 ]; do
    case $1 in
        -h | --help)
            sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' "$0"
            exit 0
            ;;
        --timeout)
            timeout=${2-}
            shift $(($# > 1 ? 2 : 1))
            ;;
        --)
            shift
            break
            ;;
        -*)
            echo "check-history: unknown option $1; see --help" >&2
            exit 2
            ;;
        *) break ;;
    esac
done
files=()
for file in "$@"; do
    files+=("$(realpath -m -- "$file")")
done

cd "$(dirname "$(readlink -f "$0")")/.."
. scripts/java.sh
find_java || exit 3
mkdir -p tests/rdb-torture/target || exit 3
classpath=tests/rdb-torture/target/torture.classpath
# Build only if no other run holds the lock, as scripts/torture.sh does.
exec 9>tests/rdb-torture/target/.torture.lock || exit 3
if flock -n 9; then
    (maven . -pl :rdb-torture -am package dependency:build-classpath \
        -Dmdep.outputFile=target/torture.classpath -DskipTests) || exit 3
fi
flock -s 9

exec "$java_home/bin/java" -Xmx1g -cp "tests/rdb-torture/target/classes:$(cat $classpath)" \
    io.flaredb.it.history.file.CheckHistory "$timeout" ${files[@]+"${files[@]}"}
