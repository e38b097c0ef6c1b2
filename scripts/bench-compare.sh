#!/usr/bin/env bash
# Measures FlareDB and its peers (etcd, ZooKeeper, Redis, RheaKV) on this machine, one after the other
# and again and again: the same load, the same keys, every write synced before its answer. See
# docs/performance/peers.md.
#
#   scripts/bench-compare.sh [OPTION...]
#
#   --rounds N         turns of each system (5)
#   --seconds N        how long each load is measured (20)
#   --warm-up N        least seconds of load before the first is measured (20)
#   --warm-up-limit N  most seconds of it, while Java still compiles (180, or --warm-up if that is more)
#   --settle N         seconds that each load runs before it is measured (2)
#   --in-flight LIST   operations under way at any time (1,64,256)
#   --nodes N          servers of each system (1)
#   --workloads LIST   put, get, cas, in the order given (get,put,cas)
#   --systems LIST       which systems, in their order in odd rounds: flaredb, etcd, zookeeper, redis,
#                      redis-merged, rheakv, bare-raft (all)
#   --regions LIST     also FlareDB with the same keys in so many regions, say 4,16,64 (only one)
#   --value-size N     bytes of each value (128)
#   --keys N           raw keys, and versioned ones (100000, or as many as have 1 GiB of values)
#   --report FOLDER    where the report and all logs go (a new one in the present folder)
#   --data FOLDER      on the disk to use (TMPDIR, or else /var/tmp)
#   --quick            one round of a second each with few keys, to show that everything works
#   --no-build         takes what is built already
#
# etcd and Redis are taken from the PATH, or else fetched as Debian packages into
# tools/compare/target/programs, where nothing is installed; the others come from Maven Central. A peer
# that cannot be had is skipped by name.
#
# Exits 0 if everything was measured that was not skipped; 1 if not, or if all was; 2 if an option is wrong.
set -euo pipefail

fail() {
    echo "bench-compare: $*" >&2
    exit 1
}

wrong() {
    echo "bench-compare: $*" >&2
    exit 2
}

root=$(CDPATH='' cd -P "$(dirname "$(readlink -f "$0")")/.." && pwd)
programs=$root/tools/compare/target/programs
build=yes
peers=flaredb,etcd,zookeeper,redis,redis-merged,rheakv,bare-raft
data=${TMPDIR:-/var/tmp}
options=()
while [ $# -gt 0 ]; do
    case $1 in
        --*=*) # as --OPTION VALUE
            set -- "${1%%=*}" "${1#*=}" "${@:2}"
            continue
            ;;
        -h | --help)
            sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' "$0"
            exit 0
            ;;
        --no-build) build= ;;
        --rounds | --seconds | --warm-up | --warm-up-limit | --settle | --nodes | --value-size | --keys)
            [[ ${2-} =~ ^[0-9]+(\.[0-9]+)?$ ]] || wrong "$1 needs a number"
            options+=("$1" "$2")
            shift
            ;;
        --data)
            [ -n "${2-}" ] || wrong "$1 needs a folder"
            data=$2
            shift
            ;;
        --systems | --regions | --in-flight | --workloads | --report)
            [ -n "${2-}" ] || wrong "$1 needs a value"
            [ "$1" != --systems ] || peers=$2
            options+=("$1" "$2")
            shift
            ;;
        --quick) options+=("$1") ;;
        *) wrong "unknown option $1; see --help" ;;
    esac
    shift
done

# Unpacks Debian packages $2... into the folder of programs, under $1. Fails if it cannot.
unpack() {
    local folder=$programs/$1
    shift
    [ ! -e "$folder/complete" ] || return 0
    command -v apt-get >/dev/null && command -v dpkg >/dev/null || return 1
    echo "bench-compare: fetching $*" >&2
    rm -rf "$folder"
    mkdir -p "$folder/packages"
    # Its complaint that it works as root where its own user may not is none.
    (cd "$folder/packages" && apt-get download -q "$@") >"$folder/apt.log" 2>&1 || {
        tail -n 3 "$folder/apt.log" >&2
        return 1
    }
    local package
    for package in "$folder"/packages/*.deb; do
        dpkg -x "$package" "$folder" || return 1
    done
    touch "$folder/complete"
}

# Whether one of these peers is to be measured.
wanted() {
    local name
    for name in "$@"; do
        [[ ,$peers, != *,$name,* ]] || return 0
    done
    return 1
}

# Prints the path of a program, if it is there or can be fetched.
etcd_program() {
    command -v etcd && return
    unpack etcd etcd-server && echo "$programs/etcd/usr/bin/etcd"
}

redis_program() {
    command -v redis-server && return
    unpack redis redis-server redis-tools libatomic1 libjemalloc2 liblzf1 || return
    # Finds its libraries beside it, and becomes Redis, so that ending it ends Redis.
    local start=$programs/redis/start libraries
    libraries=$(dirname "$(find "$programs/redis/usr/lib" -name 'libjemalloc.so*' | head -n 1)")
    printf '#!/bin/sh\nLD_LIBRARY_PATH="%s" exec "%s" "$@"\n' \
        "$libraries" "$programs/redis/usr/bin/redis-server" >"$start"
    chmod +x "$start"
    "$start" --version >/dev/null && echo "$start"
}

. "$root/scripts/java.sh"
find_java || exit 1

# Builds modules $1 and what they need.
build() (
    maven "$root" -Pcompare -Dmaven.test.skip=true -pl "$1" -am package >&2
)

# Maven ends with an exit code of its own, after which the script would go on.
trap 'exit 130' INT
trap 'exit 143' TERM HUP
if [ -n "$build" ]; then
    build rdb-cli,tools/compare || fail "the build failed, see above"
    # What was built before may be of another commit.
    ! commit=$(git -C "$root" describe --always --dirty 2>/dev/null) || options+=(--commit "$commit")
    if wanted rheakv && ! build tools/compare-rheakv; then
        rm -f "$root"/tools/compare-rheakv/target/*.jar # skipped by name
    fi
fi
[ -f "$root/tools/compare/target/rdb-compare.jar" ] || fail "rdb-compare is not built"

if wanted etcd && etcd=$(etcd_program); then
    options+=(--etcd "$etcd")
fi
if wanted redis redis-merged && redis=$(redis_program); then
    options+=(--redis "$redis")
fi

exec "$java_home/bin/java" -Xmx256m -cp "$root/tools/compare/target/rdb-compare.jar" \
    io.flaredb.compare.BenchCompare --root "$root" --data "$data" "${options[@]}"
