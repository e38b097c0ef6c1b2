#!/usr/bin/env bash
# Overloads a three-node cluster with puts through the native API, while ten Java clients in another
# process hold locks with a TTL of 10 s. The nodes run with their default JVM flags. Needs curl and jq.
#
#   scripts/flood.sh unary|batch [--connections N] [--depth N] [--warm-up N] [--seconds N]
#                    [--checkout DIR] [--logs DIR]
#
#   unary            h2load sends unary calls without a region context to all nodes; the rate
#                    counts committed writes
#   batch            Java clients send batch streams to the leader; the rate counts writes that are
#                    acknowledged within the timeout of 5 s
#   --connections N  connections during the flood, a multiple of 3 (default 300)
#   --depth N        requests in flight per connection during the flood (default 64)
#   --warm-up N      seconds with 255 requests in flight before the flood, at least 9 (default 90).
#                    The first 2/9 show the cold rate, and the last 1/9 the normal rate
#   --seconds N      duration of the flood (default 30)
#   --checkout DIR   the checkout to test (default: this one)
#   --logs DIR       keep the logs in this directory
#
# Exit codes:
#   0  the flood caused no election in a region or the PD, no lock was lost, and the rate was at
#      least 70% of the normal rate
#   1  one of these checks failed
#   2  invalid option, or the run could not be set up
set -uo pipefail

fail() {
    echo "flood: $*" >&2
    exit 2
}

transport= connections=300 depth=64 warm_up=90 seconds=30 logs=
checkout=$(dirname "$(readlink -f "$0")")/..
while [ $# -gt 0 ]; do
    case $1 in
        -h | --help)
            sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' "$0"
            exit 0
            ;;
        unary | batch) transport=$1 ;;
        --connections | --depth | --warm-up | --seconds)
            [[ ${2-} =~ ^[1-9][0-9]{0,5}$ ]] || fail "$1 requires a positive number"
            name=${1#--}
            declare "${name//-/_}=$2"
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
[ -n "$transport" ] || fail "choose unary or batch; see --help"
((connections % 3 == 0)) || fail "--connections is $connections; it must be a multiple of 3"
((warm_up >= 9)) || fail "--warm-up is $warm_up; the minimum is 9"
for program in curl jq $([ "$transport" = batch ] || echo h2load); do
    command -v "$program" >/dev/null || fail "$program is not installed"
done
launcher=$checkout/bin/flaredb
"$launcher" --version >/dev/null || fail "cannot run $launcher"
export FLAREDB_REBUILD=no # an edit during the measurement must not start a build
. "$checkout/scripts/java.sh"
find_java || exit 2

work=$(mktemp -d) || exit 2
trap '{ kill -KILL $(jobs -p); wait; rm -rf "$work"; } 2>/dev/null' EXIT
trap 'exit 2' INT TERM HUP
logs=${logs:-$work}
mkdir -p "$logs" || exit 2

# Prints six unused addresses below the ephemeral port range.
free_addresses() {
    local port
    for port in $(shuf -i 10240-30000 -n 30); do
        (exec 3<>"/dev/tcp/127.0.0.1/$port") 2>/dev/null || echo "127.0.0.1:$port"
    done | sed -n 1,6p
}

# Repeats a command until it succeeds, for up to two minutes.
retry() {
    local deadline=$((SECONDS + 120))
    until "$@" 2>>"$logs/retries.log"; do
        ((SECONDS < deadline)) || return 1
        sleep 0.2
    done
}

# Writes the key of the unary load, and prints its version, which counts the committed writes.
probe() {
    "$launcher" -o json cas put k x --expect any | jq -er '.version // empty'
}

# Prints the number of elections that the regions and the PD have held.
elections() {
    local address metrics=
    for address in "${consoles[@]}"; do
        metrics+=$(curl -fsS --noproxy '*' -m 30 "http://$address/metrics")$'\n' || return
    done
    awk '/^flaredb_raft_elections_won_total/ { won[/component="pd"/] += $NF }
        END { if (!won[0] || !won[1]) exit 1; print won[0], won[1] }' <<<"$metrics"
}

# The next three functions take the connections, the requests in flight on each, and the seconds.
send_unary() {
    local address loaders=()
    for address in "${nodes[@]}"; do
        h2load -c $(($1 / 3)) -m "$2" -D "$3" -d "$work/request" \
            -H content-type:application/grpc -H te:trailers -H grpc-timeout:5S \
            "http://$address/flaredb.kv.v1.FlareKv/CasPut" >>"$logs/load.log" 2>&1 &
        loaders+=($!)
    done
    wait "${loaders[@]}"
}

# Each phase starts a new JVM. With only the C1 compiler, it is warm once its clients have connected.
send_batch() {
    rm -f "$work/result.json"
    FLAREDB_CLI_JAVA_OPTS="-XX:TieredStopAtLevel=1 -XX:+UseParallelGC -Xms1g" "$launcher" bench run \
        --workload put --clients "$1" --in-flight $(($1 * $2)) --keys $((connections * depth + 255)) \
        --warm-up 5s --warm-up-limit 5s --seconds "$3" --json "$work/result.json" >>"$logs/load.log" 2>&1 &
    wait $!
}

# Runs one phase, prints its result, and sets rate and terms.
measure() {
    local first last before after began ended
    first=$(retry probe) && read -ra before < <(retry elections) || fail "the cluster does not respond"
    began=$(date +%s%3N)
    "send_$transport" "$@"
    ended=$(date +%s%3N)
    if ! last=$(retry probe); then
        echo "no write succeeds after the load"
        exit 1
    fi
    local recovery=$(($(date +%s%3N) - ended))
    if ! read -ra after < <(retry elections); then
        echo "a node does not respond after the load"
        exit 1
    fi
    if [ "$transport" = unary ]; then
        # Queued writes commit until the probe returns. Its first second is the startup of its JVM.
        rate=$((1000 * (last - first) / (ended - began + (recovery > 1000 ? recovery - 1000 : 0))))
    elif ! rate=$(jq -e '.results[0].per_second | floor' "$work/result.json" 2>/dev/null); then
        echo "the load generator failed: $(tail -n 1 "$logs/load.log")"
        rate=0
    fi
    local pd_terms=$((after[1] - before[1]))
    terms=$((after[0] - before[0] + pd_terms))
    echo "$(($1 * $2)) in flight: $rate commits/s, $terms new terms ($pd_terms of the PD)," \
        "serving $((recovery / 1000)) s after the load"
}

mapfile -t addresses < <(free_addresses)
nodes=("${addresses[@]:0:3}") consoles=("${addresses[@]:3}")
export FLAREDB_ENDPOINTS=${nodes[0]},${nodes[1]},${nodes[2]}
for i in 0 1 2; do
    "$launcher" node --data-dir "$work/node-$i" --addr "${nodes[i]}" --join "$FLAREDB_ENDPOINTS" \
        --http-addr "${consoles[i]}" >"$logs/node-$i.log" 2>&1 &
done
"$launcher" init --timeout 90s >"$logs/init.log" 2>&1 || fail "init failed: $(tail -n 1 "$logs/init.log")"
for i in 0 1 2; do
    retry grep -q ' ready: ' "$logs/node-$i.log" || fail "node $i did not start: $(tail -n 3 "$logs/node-$i.log")"
done
# A gRPC frame with a CasPutRequest: the key "k" and a value of 127 bytes.
printf '\0\0\0\0\204\32\1k\42\177%0127d' 0 >"$work/request"

for ninths in 2 6 1; do
    measure 255 1 $((warm_up * ninths / 9))
done
normal_rate=$rate
((normal_rate > 0)) || fail "no writes succeed under normal load"

cat >"$work/LockHolders.java" <<'END'
import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;

void main(String[] endpoints) throws InterruptedException {
    for (int i = 0; i < 10; i++) {
        var lock = FlareDb.connect(endpoints[0]).recipes().lock(Bytes.utf8("held/" + i), Duration.ofSeconds(10));
        lock.acquire().onLost(() -> IO.println("lost"));
    }
    IO.println("acquired");
    Thread.currentThread().join();
}
END
"$java_home/bin/java" -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp "$checkout/cli/rdb-cli/target/flaredb.jar" \
    "$work/LockHolders.java" "$FLAREDB_ENDPOINTS" >"$logs/locks.log" 2>&1 &
holders=$!
retry grep -qx acquired "$logs/locks.log" || fail "cannot acquire the locks: $(cat "$logs/locks.log")"
measure "$connections" "$depth" "$seconds"
sleep 12 # longer than the TTL
kill -0 $holders || fail "the lock holders have exited: $(cat "$logs/locks.log")"
lost=$(grep -cx lost "$logs/locks.log")

percent=$((100 * rate / normal_rate))
echo "under the flood: $percent% of the rate, $terms new terms, $lost of 10 locks lost"
((percent >= 70 && terms == 0 && lost == 0))
