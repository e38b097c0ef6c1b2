#!/usr/bin/env bash
# Repeatedly kills servers of a three-node cluster under write load and verifies that all
# acknowledged writes survived. Then tests snapshot catch-up: one server misses many writes, and
# another loses all its data. This is the long version of LeaderKillIT and SnapshotCatchUpIT.
#
#   scripts/failover.sh [--rounds N] [--writes N] [--seed N]
#
#   --rounds N  number of kills, alternating between the leader and a follower (default 20)
#   --writes N  number of writes that the stopped server misses: at least 40, or 0 to skip the
#               snapshot tests (default 200000)
#   --seed N    random seed; pass the seed printed by an earlier run to reproduce it
#
# Prints one line per round, then the median and maximum time for which writes were unavailable
# after a kill. Exits with 0 if no acknowledged write was lost, all versions are correct and all
# replicas are consistent.
set -euo pipefail

rounds=20 writes=200000 seed=$(($(date +%s%N) / 1000))

usage() {
    sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' "$0"
}

while [ $# -gt 0 ]; do
    case $1 in
        -h | --help)
            usage
            exit 0
            ;;
        --rounds | --writes | --seed)
            [ "$1" = --seed ] && digits=18 || digits=9
            if ! [[ ${2-} =~ ^(0|[1-9][0-9]*)$ && ${#2} -le $digits ]]; then
                echo "failover: $1 requires a number of at most $digits digits" >&2
                exit 2
            fi
            case $1 in
                --rounds) rounds=$2 ;;
                --writes) writes=$2 ;;
                --seed) seed=$2 ;;
            esac
            shift 2
            ;;
        *)
            echo "failover: unknown option $1; see --help" >&2
            exit 2
            ;;
    esac
done

if [ "$writes" -gt 0 ] && [ "$writes" -lt 40 ]; then # 160 MiB in total, at most 4 MiB per value
    echo "failover: --writes is $writes; it must be 0 or at least 40" >&2
    exit 2
fi

tests=LeaderKillIT
[ "$writes" -eq 0 ] || tests=$tests,SnapshotCatchUpIT

cd "$(dirname "$(readlink -f "$0")")/.."
. scripts/java.sh
find_java || exit 2
# Builds the jar under test without running the other modules' tests.
maven . -pl :rdb-it -am verify \
    -Dtest=NoUnitTests -Dit.test="$tests" -Dflaredb.it.excludedTags=none \
    -Dsurefire.failIfNoSpecifiedTests=false -Dfailsafe.failIfNoSpecifiedTests=false \
    -Dflaredb.it.javaOptions= -Dflaredb.test.console \
    -Dflaredb.it.failovers="$rounds" -Dflaredb.it.missedWrites="$writes" -Dflaredb.seed="$seed"
