#!/usr/bin/env bash
# Repeatedly crashes the PD and the store under write load, then verifies that all acknowledged
# writes survived. This is the long version of CrashLoopIT. Requires a C compiler.
#
#   scripts/crash-loop.sh [--kill N] [--power N] [--seed N]
#
#   --kill N    number of rounds that kill the PD, the store or both with SIGKILL (default 50)
#   --power N   number of rounds that kill both and discard their unsynced data (default 20)
#   --seed N    random seed; pass the seed printed by an earlier run to reproduce it
#
# Prints one line per round and a summary. Exits with 0 if no acknowledged write was lost and no
# timestamp was issued twice.
set -euo pipefail

kills=50 power_losses=20 seed=$(($(date +%s%N) / 1000))

usage() {
    sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' "$0"
}

while [ $# -gt 0 ]; do
    case $1 in
        -h | --help)
            usage
            exit 0
            ;;
        --kill | --power | --seed)
            [ "$1" = --seed ] && digits=18 || digits=9
            if ! [[ ${2-} =~ ^(0|[1-9][0-9]*)$ && ${#2} -le $digits ]]; then
                echo "crash-loop: $1 requires a number of at most $digits digits" >&2
                exit 2
            fi
            case $1 in
                --kill) kills=$2 ;;
                --power) power_losses=$2 ;;
                --seed) seed=$2 ;;
            esac
            shift 2
            ;;
        *)
            echo "crash-loop: unknown option $1; see --help" >&2
            exit 2
            ;;
    esac
done

cd "$(dirname "$(readlink -f "$0")")/.."
. scripts/java.sh
find_java || exit 2
# Builds the jar under test without running the other modules' tests.
maven . -pl :rdb-it -am verify \
    -Dtest=NoUnitTests -Dit.test=CrashLoopIT -Dflaredb.it.excludedTags=none \
    -Dsurefire.failIfNoSpecifiedTests=false -Dfailsafe.failIfNoSpecifiedTests=false \
    -Dflaredb.it.javaOptions= -Dflaredb.test.console \
    -Dflaredb.it.strict=true \
    -Dflaredb.it.kills="$kills" -Dflaredb.it.powerLosses="$power_losses" -Dflaredb.seed="$seed"
