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
#   ranges     4 etcd clients write the largest values, and 12 read ranges of them and their history
#   revisions  8 etcd clients watch revisions of 1.4 to 34 MiB, with previous values
#   leases     100,000 leases, each with a key
#   regions    writes and reads in 300 regions, before and after the nodes are killed and restarted
#
# Exit codes:
#   0  all nodes stayed inside their memory
#   1  a node exceeded its memory or exited, or a load made no progress
#   2  invalid option, or the run could not be set up
set -uo pipefail

mib=512 nodes=1 seconds=40 logs= loads=()
scripts=$(dirname "$(readlink -f "$0")")
checkout=$scripts/..
# shellcheck source=scripts/load-runner.sh
. "$scripts/load-runner.sh"
while [ $# -gt 0 ]; do
    case $1 in
        -h | --help) print_help ;;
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
        values | scans | ranges | revisions | leases | regions) loads+=("$1") ;;
        *) fail "unknown option $1; see --help" ;;
    esac
    shift
done
[ ${#loads[@]} -gt 0 ] || loads=(values scans ranges revisions leases regions)
run_load PeakMemory.java 2048 "$mib" "$nodes" "$seconds" "${loads[@]}"
