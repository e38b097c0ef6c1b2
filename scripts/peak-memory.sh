#!/usr/bin/env bash
# Checks that a node stays inside --memory. Runs each load against new nodes, and prints their peak
# resident memory (VmHWM) and the reasons of the requests that failed. Needs Linux and 10 GiB of disk.
#
#   scripts/peak-memory.sh [--mib N] [--nodes N] [--seconds N] [--checkout DIR] [--logs DIR] [LOAD...]
#
#   --mib N         --memory of each node in MiB (default 512)
#   --nodes N       number of nodes (default 1)
#   --seconds N     duration of a load; leases ignores it (default 40)
#   --checkout DIR  the checkout to test (default: this one)
#   --logs DIR      keep the logs in this directory
#
# Loads (default: all):
#   values     8 clients write and read the largest values and batches
#   scans      4 clients write the largest values to random keys, and 4 scan them
#   revisions  8 etcd clients watch revisions of 1.4 to 34 MiB, with previous values
#   leases     100,000 leases, each with a key
#   regions    writes and reads in 300 regions, before and after the nodes are killed and restarted
#
# Exit codes:
#   0  all nodes stayed inside their memory
#   1  a node exceeded its memory or exited, or a load made no progress
#   2  invalid option, or the run could not be set up
set -uo pipefail

fail() {
    echo "peak-memory: $*" >&2
    exit 2
}

mib=512 nodes=1 seconds=40 logs= loads=()
scripts=$(dirname "$(readlink -f "$0")")
checkout=$scripts/..
while [ $# -gt 0 ]; do
    case $1 in
        -h | --help)
            sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' "$0"
            exit 0
            ;;
        --mib | --nodes | --seconds)
            [[ ${2-} =~ ^[1-9][0-9]{0,5}$ ]] || fail "$1 requires a positive number"
            declare "${1#--}=$2"
            shift
            ;;
        --checkout | --logs)
            [ -n "${2-}" ] || fail "$1 requires a path"
            declare "${1#--}=$2"
            shift
            ;;
        values | scans | revisions | leases | regions) loads+=("$1") ;;
        *) fail "unknown option $1; see --help" ;;
    esac
    shift
done
[ ${#loads[@]} -gt 0 ] || loads=(values scans revisions leases regions)
launcher=$checkout/bin/flaredb
"$launcher" --version >/dev/null || fail "cannot run $launcher"
export FLAREDB_REBUILD=no # an edit during the run must not start a build
. "$checkout/scripts/java.sh"
find_java || exit 2

work=$(mktemp -d) || exit 2
trap '{ pkill -KILL -P $!; kill -KILL $!; wait; rm -rf "$work"; } 2>/dev/null' EXIT
trap 'exit 2' INT TERM HUP
logs=${logs:-$work}
mkdir -p "$logs" || exit 2

"$java_home/bin/java" -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Xms1g -Xmx2g \
    --enable-native-access=ALL-UNNAMED -Dsun.misc.unsafe.memory.access=allow \
    -Djava.util.logging.config.file=/dev/null -cp "$checkout/cli/rdb-cli/target/flaredb.jar" \
    "$scripts/PeakMemory.java" "$launcher" "$work" "$logs" "$mib" "$nodes" "$seconds" "${loads[@]}" &
wait $!
