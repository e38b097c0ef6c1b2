#!/usr/bin/env bash
# Measures how fast the simulation finds known bugs; see docs/development/simulation.md.
#
# Usage: scripts/mutate.sh [--seed N] [--minutes M] [MUTATION...]
#        scripts/mutate.sh --seed N --replay [MUTATION...]
#
#   MUTATION     the name of a patch in tests/rdb-simulation/mutations, or the path of another patch (default: all in that
#                directory). The patch is applied to copies of the sources, which must not contain its changes.
#   --seed N     the first seed (default: a new seed)
#   --minutes M  the limit for each mutation (default: 10)
#   --replay     instead replays seed N with each mutation, and prints its trace
#
# Exit status:
#   0  every mutation was found
#   1  a mutation was missed, or its seed also fails without it
#   2  invalid arguments
#   3  the build failed, or a patch does not apply or compile
set -euo pipefail

script=$(readlink -f "$0")
caller=$PWD
cd "${script%/*}/.."
. scripts/simulation-jvm.sh

readonly mutations=$PWD/tests/rdb-simulation/mutations
seed='' minutes='' is_replay='' patches=()

while [ $# -gt 0 ]; do
    case $1 in
        -h | --help) print_usage "$script" && exit ;;
        --seed) check_seed "${2-}" && seed=$2 && shift ;;
        --minutes) check_minutes "${2-}" && minutes=$2 && shift ;;
        --replay) is_replay=1 ;;
        -*) usage_error "unknown option '$1'; use --seed, --minutes or --replay" ;;
        *)
            case $1 in
                /*) file=$1 ;;
                */* | *.patch) file=$caller/$1 ;;
                *) file=$mutations/$1.patch ;;
            esac
            [ -s "$file" ] ||
                usage_error "$file is missing or empty; give the path of a patch, or a mutation's name without .patch"
            patches+=("$file")
            ;;
    esac
    shift
done
if [ -n "$is_replay" ] && { [ -z "$seed" ] || [ -n "$minutes" ]; }; then
    usage_error "--replay needs --seed, and takes no --minutes"
fi
: "${seed:=$(($(date +%s) * 1000))}" "${minutes:=10}"
[ ${#patches[@]} -gt 0 ] || patches=("$mutations"/*.patch)

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Applies patch $1 to copies of its files, and compiles them into $work/classes.
compile_mutation() {
    local files file
    rm -rf "$work/sources" "$work/classes"
    mapfile -t files < <(git apply --numstat "$1" | cut -f 3)
    for file in "${files[@]}"; do
        mkdir -p "$work/sources/${file%/*}" && cp "$file" "$work/sources/$file" || return
    done
    GIT_CEILING_DIRECTORIES=$work git -C "$work/sources" apply "$1" &&
        "$java_home/bin/javac" -proc:none -nowarn -cp "$classpath" -d "$work/classes" "${files[@]/#/$work/sources/}"
}

# Searches for a violation with the compiled mutation, prints the result, and fails unless the mutation has caused one.
search() {
    local result
    result=$(exec_simulation "$work/classes:$classpath" find "$seed" $((minutes * 60))) || true
    if ! [[ $result =~ ^seed\ ([0-9]+)\ failed ]]; then
        echo "MISSED: $result"
        return 1
    elif ! (exec_simulation "$classpath" replay "${BASH_REMATCH[1]}" >/dev/null); then
        echo "FAILS WITHOUT THE MUTATION: $result"
        return 1
    fi
    echo "$result"
}

build_simulation || exit 3
status=0
for patch in "${patches[@]}"; do
    name=$(basename "$patch" .patch)
    if ! compile_mutation "$patch" >&2; then
        echo "$name: the patch does not apply or compile; update it, or revert its changes in the sources"
        status=3
    elif [ -n "$is_replay" ]; then
        if (exec_simulation "$work/classes:$classpath" replay "$seed"); then
            echo "$name: MISSED by seed $seed"
            status=$((status ? status : 1))
        fi
    else
        printf '%s: ' "$name"
        search || status=$((status ? status : 1))
    fi
done
exit $status
