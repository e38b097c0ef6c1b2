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
#   1  a violation, or a run of 200 seeds or more that never reached a required state
#   2  invalid arguments
#   3  the build failed
set -euo pipefail

script=$(readlink -f "$0")
cd "${script%/*}/.."
. scripts/simulation-jvm.sh

seed=$(($(date +%s) * 1000)) minutes=

while [ $# -gt 0 ]; do
    case $1 in
        -h | --help) print_usage "$script" && exit ;;
        --seed) check_seed "${2-}" && seed=$2 ;;
        --minutes) check_minutes "${2-}" && minutes=$2 ;;
        *) usage_error "unknown option '$1'; use --seed or --minutes" ;;
    esac
    shift 2
done

build_simulation || exit 3
if [ -z "$minutes" ]; then
    exec_simulation "$classpath" replay "$seed"
fi
exec_simulation "$classpath" run "$seed" $((minutes * 60))
