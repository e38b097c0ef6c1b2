#!/usr/bin/env bash
# Runs the YCSB 0.17.0 core workloads against FlareDB's raw keys and CAS keys. The records are loaded
# before each workload.
#
#   scripts/ycsb.sh [--endpoints HOST:PORT] [--binding raw,cas] [--workload a,b,..] [--records N]
#                   [--operations N] [--threads N] [--out DIR] [--no-build]
#
# Options, with defaults in parentheses:
#
#   --endpoints HOST:PORT
#                    a node or a placement driver (a temporary `flaredb dev` cluster with its data
#                    under TMPDIR or /var/tmp)
#   --binding LIST   raw, cas (both)
#   --workload LIST  a to f (all)
#   --records N      number of records, each with ten 100-byte fields (10000)
#   --operations N   operations per workload (20000)
#   --threads N      client threads, each with one operation in flight (32)
#   --out DIR        directory for the full output of each run (ycsb-DATE)
#   --no-build       use the existing build
#
# Workloads:
#
#   a  50% reads, 50% updates     d  95% reads of recent records, 5% inserts
#   b  95% reads, 5% updates      e  95% scans of up to 100 records, 5% inserts
#   c  100% reads                 f  50% reads, 50% read-modify-writes
#
# Prints a table with the throughput, the p99 latency of reads (or scans) and of writes in microseconds,
# and the number of operations that failed or never started. The script stops immediately if the records
# cannot be loaded or the cluster is unavailable for 30 s.
#
# Exit codes: 0 if all operations succeeded, 1 on any failure, 2 for a usage error.
set -euo pipefail
export LC_ALL=C.UTF-8 # Use a decimal point in numbers.

pd='' bindings=raw,cas workloads=a,b,c,d,e,f records=10000 operations=20000 threads=32
out=ycsb-$(date +%Y%m%d-%H%M%S) build=yes

fail() {
    echo "ycsb: $*" >&2
    exit 1
}

usage_error() {
    echo "ycsb: $*" >&2
    exit 2
}

# Checks that the value $2 of option $1 is a comma-separated list of the names $3...
check_list() {
    local option=$1 list=$2 name
    shift 2
    [ -n "${list//,/}" ] || usage_error "$option needs a comma-separated list of: $*"
    for name in ${list//,/ }; do
        [[ " $* " == *" $name "* ]] || usage_error "$option: '$name' is not one of $*"
    done
}

while [ $# -gt 0 ]; do
    case $1 in
        -h | --help)
            sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' "$0"
            exit 0
            ;;
        --no-build)
            build=
            shift
            continue
            ;;
        --endpoints)
            [[ ${2-} =~ ^.+:[0-9]+$ ]] || usage_error "--endpoints needs HOST:PORT"
            pd=$2
            ;;
        --binding)
            check_list --binding "${2-}" raw cas
            bindings=$2
            ;;
        --workload)
            check_list --workload "${2-}" a b c d e f
            workloads=$2
            ;;
        --records | --operations | --threads)
            [[ ${2-} =~ ^[1-9][0-9]*$ ]] || usage_error "$1 needs a positive integer"
            declare "${1#--}=$2"
            ;;
        --out)
            [ -n "${2-}" ] || usage_error "--out needs a directory"
            out=$2
            ;;
        *) usage_error "unknown option $1; see --help" ;;
    esac
    shift 2
done
out=$(realpath -m "$out")

cd "$(dirname "$(readlink -f "$0")")/.."
. scripts/java.sh
export FLAREDB_REBUILD=no # an edit during the measurement must not start a build
find_java || exit 2
if [ -n "$build" ]; then
    (maven . -Pcompare -pl :rdb-compare -am package -Dmaven.test.skip=true)
fi
classpath=tools/compare/target/rdb-compare.jar
[ -f $classpath ] || fail "tools/compare is not built; run without --no-build"
mkdir -p "$out"

dev='' load='' data=''
cleanup() {
    trap '' INT TERM HUP # A second Ctrl-C must not interrupt the cleanup.
    local process
    for process in $load $dev; do
        kill "$process" 2>/dev/null && wait "$process" || true
    done
    [ -z "$data" ] || rm -rf "$data"
}
trap cleanup EXIT
trap 'exit 130' INT
trap 'exit 143' TERM HUP

if [ -z "$pd" ]; then
    data=$(mktemp -d "${TMPDIR:-/var/tmp}/flaredb-ycsb-XXXXXX")
    case $(stat -f -c %T "$data" 2>/dev/null) in
        tmpfs | ramfs) echo "ycsb: $data is in memory, where syncs cost nothing: set TMPDIR to a directory on a disk" >&2 ;;
    esac
    : >"$data/dev.out" # The loop below may read it before the background process creates it.
    bin/flaredb dev --data-dir "$data/dev" --pd-addr 127.0.0.1:0 --addr 127.0.0.1:0 \
        >"$data/dev.out" 2>"$out/dev.log" &
    dev=$!
    for ((i = 0; i < 600; i++)); do
        pd=$(sed -n 's/^flaredb dev ready: pd \([^ ]*\) .*/\1/p' "$data/dev.out")
        [ -z "$pd" ] && kill -0 "$dev" 2>/dev/null || break
        sleep 0.1
    done
    [ -n "$pd" ] || fail "flaredb dev did not start, see $out/dev.log"
fi
# Fail fast; otherwise each YCSB thread would wait for its own timeout.
bin/flaredb --endpoints "$pd" status >"$out/status" || fail "cannot reach the cluster at $pd"

# Prints the properties of workload $1.
properties() {
    echo workload=site.ycsb.workloads.CoreWorkload
    echo readallfields=true
    echo scanproportion=0
    case $1 in
        a) printf '%s\n' readproportion=0.5 updateproportion=0.5 insertproportion=0 requestdistribution=zipfian ;;
        b) printf '%s\n' readproportion=0.95 updateproportion=0.05 insertproportion=0 requestdistribution=zipfian ;;
        c) printf '%s\n' readproportion=1 updateproportion=0 insertproportion=0 requestdistribution=zipfian ;;
        d) printf '%s\n' readproportion=0.95 updateproportion=0 insertproportion=0.05 requestdistribution=latest ;;
        e) printf '%s\n' readproportion=0 updateproportion=0 scanproportion=0.95 insertproportion=0.05 \
            requestdistribution=zipfian maxscanlength=100 scanlengthdistribution=uniform ;;
        f) printf '%s\n' readproportion=0.5 updateproportion=0 readmodifywriteproportion=0.5 \
            insertproportion=0 requestdistribution=zipfian ;;
    esac
}

# Runs YCSB phase $1 (-load or -t) with binding $2 and workload $3, and writes the output to file $4.
# It runs in the background so that the script's signal handlers can stop it.
ycsb() {
    properties "$3" >"$out/workload$3"
    "$java_home/bin/java" --enable-native-access=ALL-UNNAMED -Dsun.misc.unsafe.memory.access=allow \
        -cp "$classpath" site.ycsb.Client "$1" -s \
        -db "io.flaredb.compare.ycsb.${2^}Binding" -P "$out/workload$3" \
        -p flaredb.pd="$pd" -p table="$2$round" -p recordcount="$records" \
        -p operationcount="$operations" -p threadcount="$threads" \
        -p measurementtype=hdrhistogram -p hdrhistogram.percentiles=50,99 \
        >"$4" 2>"$4.err" &
    load=$!
    wait "$load" || {
        tail -n 3 "$4.err" >&2
        fail "$2 $3 failed, see $4.err"
    }
    load=
}

# Prints the value of metric $2 of operation $1 in file $3, empty if there is none.
metric() {
    sed -n "s/^\[$1\], $2, //p" "$3" | head -n 1
}

# Prints the number of successful operations in file $1. YCSB exits with 0 even if there were none. It
# counts a read-modify-write as both a read and an update, so those are subtracted once.
succeeded() {
    sed -n -e 's/^\[[A-Z-]*\], Return=OK, //p' -e 's/^\[READ-MODIFY-WRITE\], Operations, /-/p' "$1" |
        awk '{ n += $1 } END { print n + 0 }'
}

status=0
round=0
printf '%-8s %-8s %12s %14s %14s %8s\n' BINDING WORKLOAD 'PER SECOND' 'READ P99 US' 'WRITE P99 US' FAILED
for binding in ${bindings//,/ }; do
    for workload in ${workloads//,/ }; do
        # Workloads d and e insert records, so each workload gets its own table.
        round=$((round + 1))
        file=$out/$binding-$workload.load
        ycsb -load "$binding" "$workload" "$file"
        loaded=$(succeeded "$file")
        [ "$loaded" = "$records" ] ||
            fail "$binding $workload: loaded $loaded of $records records, see $file.err"
        file=$out/$binding-$workload.run
        ycsb -t "$binding" "$workload" "$file"
        succeeded=$(succeeded "$file")
        failed=$((operations - succeeded))
        [ "$failed" = 0 ] || {
            echo "ycsb: $binding $workload: $failed of $operations operations failed, see $file.err" >&2
            status=1
        }
        read_us=$(metric READ '99thPercentileLatency(us)' "$file")
        for kind in UPDATE INSERT READ-MODIFY-WRITE; do
            write_us=$(metric "$kind" '99thPercentileLatency(us)' "$file")
            [ -z "$write_us" ] || break
        done
        [ "$workload" != e ] || read_us=$(metric SCAN '99thPercentileLatency(us)' "$file")
        [ "$workload" != f ] || write_us=$(metric READ-MODIFY-WRITE '99thPercentileLatency(us)' "$file")
        printf '%-8s %-8s %12.0f %14s %14s %8s\n' "$binding" "$workload" \
            "$((succeeded * 1000 / $(metric OVERALL 'RunTime(ms)' "$file")))" \
            "${read_us:--}" "${write_us:--}" "$failed"
    done
done
exit $status
