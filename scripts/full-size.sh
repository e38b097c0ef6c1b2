#!/usr/bin/env bash
# Runs a cluster with regions of the default size. Three nodes with default settings and heaps of
# 1 GiB take a bulk load. Then a fourth node joins, each node restarts, and a backup is created and
# verified. Throughout, another client runs transfers, audits them in snapshots, and holds a lock.
# With 4 GiB, it needs 40 GiB of disk space and about 20 minutes on 2 cores.
#
#   scripts/full-size.sh [--mib N] [--checkout DIR] [--logs DIR]
#
#   --mib N         size of the bulk load in MiB (default 4096)
#   --checkout DIR  the checkout to test (default: this one)
#   --logs DIR      keep the logs in this directory
#
# Exit codes:
#   0  no operation failed, the lock was kept, and the backup is complete
#   1  one of these checks failed
#   2  invalid option, or the run could not be set up
set -uo pipefail

mib=4096 logs=
scripts=$(dirname "$(readlink -f "$0")")
checkout=$scripts/..
# shellcheck source=scripts/load-runner.sh
. "$scripts/load-runner.sh"
while [ $# -gt 0 ]; do
    case $1 in
        -h | --help) print_help ;;
        --mib)
            [[ ${2-} =~ ^[1-9][0-9]{0,5}$ ]] || fail "$1 requires a positive number"
            mib=$2
            shift
            ;;
        --checkout | --logs)
            [ -n "${2-}" ] || fail "$1 requires a path"
            declare "${1#--}=$2"
            shift
            ;;
        *) fail "unknown option $1; see --help" ;;
    esac
    shift
done
run_load FullSize.java 1024 "$mib"
