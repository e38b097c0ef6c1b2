#!/usr/bin/env bash
# Runs a randomized fault-injection test against a multi-process cluster. Several clients generate
# load while faults are injected, one or two at a time. The responses that the clients recorded are
# then checked for consistency. This is the long version of TortureIT; see docs/development/torture.md.
#
#   scripts/torture.sh [--seed N] [--minutes M] [--faults all|NAME,NAME,..] [--servers N]
#                      [--regions N] [--clients N] [--rate N] [--read-mode MODE] [--tls] [--report DIR]
#
#   --seed N         random seed; pass the seed printed by an earlier run to repeat its faults
#                    and operations
#   --minutes M      duration of the load and faults (default 6); M times --rate must not exceed 41,666.
#                    The start and the final checks add about a minute
#   --faults LIST    faults to inject (default all): FAULTS
#   --servers N      number of replicas per region: 3 to 5 (default 3); the cluster has one more node
#   --regions N      number of regions: 1 to 9 (default 4)
#   --clients N      number of clients, each with its own connections and four threads: 1 to 16
#                    (default 4)
#   --rate N         maximum total operations per second: 10 to 20000 (default 400)
#   --read-mode MODE     the servers' read mode: read-index or lease (default: derived from the seed)
#   --tls            use TLS, certificates and tokens; the fault rotate needs this option
#   --report DIR     directory for report.md, availability.png and logs (default torture-SEED)
#
# Prints each fault and a final summary line. Several runs can execute concurrently.
#
# Exit codes:
#   0  all checks passed
#   1  a check failed
#   2  invalid option
#   3  the run could not be set up
#   4  no violation was found, but the check of some keys was inconclusive
set -euo pipefail

known_faults="kill pause power partition closed-port client-partition clock disk-full io-error flip transfer membership snapshot compact split pd lose decommission flood rotate"
seed=$(($(date +%s%N) / 1000)) minutes=6 faults=all servers=3 regions=4 clients=4 rate=400 reads= tls= report=

usage() {
    sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' "$0" | sed "s/FAULTS$/$known_faults/"
}

usage_error() {
    echo "torture: $*" >&2
    exit 2
}

while [ $# -gt 0 ]; do
    case $1 in
        -h | --help)
            usage
            exit 0
            ;;
        --seed | --minutes | --servers | --regions | --clients | --rate)
            [[ ${2-} =~ ^[0-9]{1,18}$ ]] || usage_error "$1 requires a number"
            declare "${1#--}=$2"
            shift 2
            ;;
        --faults)
            [ -n "${2-}" ] || usage_error "--faults requires 'all' or a comma-separated list of fault names"
            faults=$2
            IFS=, read -ra names <<<"$faults"
            [ "$faults" = all ] || for name in "${names[@]}"; do
                [[ " $known_faults " == *" $name "* ]] ||
                    usage_error "unknown fault '$name'; valid faults: $known_faults"
            done
            shift 2
            ;;
        --read-mode)
            [[ ${2-} =~ ^(read-index|lease)$ ]] || usage_error "--read-mode must be read-index or lease"
            reads=$2
            shift 2
            ;;
        --tls)
            tls=1
            shift
            ;;
        --report)
            [[ -n ${2-} && $2 != -* ]] || usage_error "--report requires a directory"
            [[ -d $2 || ! -e $2 ]] || usage_error "--report requires a directory, but $2 is a file"
            report=$(realpath -m "$2")
            shift 2
            ;;
        *) usage_error "unknown option $1; see --help" ;;
    esac
done
report=${report:-$PWD/torture-$seed}

cd "$(dirname "$(readlink -f "$0")")/.."
. scripts/java.sh
find_java || exit 3
mkdir -p tests/rdb-torture/target || exit 3
classpath=tests/rdb-torture/target/torture.classpath
# Build only if no other run holds the lock, so that the jars of a running test are never replaced.
exec 9>tests/rdb-torture/target/.torture.lock || exit 3
if flock -n 9; then
    (maven . -pl :rdb-torture -am package dependency:build-classpath \
        -Dmdep.outputFile=target/torture.classpath -DskipTests) || exit 3
else
    echo "torture: another run is in progress; skipping the build" >&2
fi
flock -s 9

run=("$java_home/bin/java"
    -Xmx1g -Djava.awt.headless=true --enable-native-access=ALL-UNNAMED
    -Dsun.misc.unsafe.memory.access=allow
    -cp "tests/rdb-torture/target/classes:$(cat $classpath)" io.flaredb.it.torture.Torture
    --seed "$seed" --minutes "$minutes" --faults "$faults" --servers "$servers"
    --regions "$regions" --clients "$clients" --rate "$rate" --report "$report"
    ${reads:+--read-mode "$reads"} ${tls:+--tls})
# Use private PID, mount and network namespaces, so that a killed run leaves nothing behind.
network_setup=()
isolate=(unshare --mount --pid --fork --kill-child --mount-proc)
# A new network namespace is empty, and its loopback interface is down.
if [[ ,$faults, =~ ,(all|partition|closed-port|client-partition), ]] && command -v ip >/dev/null && command -v nft >/dev/null; then
    isolate+=(--net)
    network_setup=(sh -c 'ip link set lo up && exec "$@"' sh)
fi
if ! "${isolate[@]}" -- true 2>/dev/null; then
    exec "${run[@]}"
fi
# unshare ignores SIGTERM and SIGINT, so send it SIGKILL when this script is signalled or dies.
setpriv --pdeathsig KILL "${isolate[@]}" -- \
    env "FLAREDB_OUTER_NETWORK=$(readlink /proc/self/ns/net)" "${network_setup[@]}" "${run[@]}" &
trap 'kill -KILL $!' INT TERM HUP
wait $!
