#!/usr/bin/env bash
# Verifies the core features end to end, with a PD and a server running as separate processes:
# timestamps, raw put and get, compare-and-swap, a CAS conflict, and durability after kill -9 of
# both processes.
#
#   scripts/verify-core.sh
#
# Exits with 0 on success, with 1 after printing the step that failed, or with 2 if it is given
# arguments. Removes its processes and temporary files on exit.
set -eu -o pipefail

case ${1-} in
    '') ;;
    -h | --help)
        sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' "$0"
        exit 0
        ;;
    *)
        echo "verify-core: unexpected arguments: $*; see --help" >&2
        exit 2
        ;;
esac

root=$(CDPATH='' cd -P "$(dirname "$(readlink -f "$0")")/.." && pwd)
flaredb=$root/bin/flaredb
readonly READY_SECONDS=60

"$flaredb" --version >/dev/null # builds the project if necessary

work=$(mktemp -d "${TMPDIR:-/tmp}/flaredb-verify.XXXXXX")
pd_pid=
server_pid=
step="start"

# Kills both processes with SIGKILL and suppresses bash's "Killed" job messages.
kill_both() {
    local pids="$pd_pid $server_pid"
    pd_pid=
    server_pid=
    # shellcheck disable=SC2086
    { kill -9 $pids && wait $pids; } 2>/dev/null || true
}

# Runs on every exit. Kills both processes and prints their logs if a step failed.
clean_up() {
    local status=$?
    trap - EXIT
    kill_both
    if [ "$status" -ne 0 ]; then
        {
            echo "FAILED  $step"
            for log in "$work"/*.err; do
                [ -s "$log" ] && sed "s|^|        $(basename "$log" .err): |" "$log"
            done
        } >&2
        status=1
    fi
    rm -rf "$work"
    exit "$status"
}
trap clean_up EXIT
trap 'exit 1' INT TERM HUP

begin() { step=$*; }

passed() { echo "ok      $step${1:+: $1}"; }

fail() {
    step="$step: $*"
    exit 1
}

# Runs a client command. Stores its standard output in $output and its exit code in $code.
client() {
    code=0
    output=$("$flaredb" --endpoints "$pd_addr" --timeout 20s "$@" 2>"$work/client.err") || code=$?
}

# Runs a client command and fails unless it succeeds with the output $1.
expect() {
    local expected=$1
    shift
    client "$@"
    if [ "$code" -ne 0 ]; then
        fail "flaredb $* exited with $code: $(cat "$work/client.err")"
    fi
    [ "$output" = "$expected" ] || fail "flaredb $* printed '$output'; expected '$expected'"
}

# Waits until the process with name $1 and PID $2 prints its ready line. Stores the line in $ready.
await_ready() {
    local name=$1 pid=$2 deadline=$((SECONDS + READY_SECONDS))
    while ! ready=$(grep -s -m 1 "^flaredb $name ready: " "$work/$name.out"); do
        kill -0 "$pid" 2>/dev/null || fail "the $name process exited before it was ready"
        [ "$SECONDS" -lt "$deadline" ] || fail "the $name is not ready after $READY_SECONDS s"
        sleep 0.1
    done
}

start_pd() {
    "$flaredb" pd --data-dir "$work/pd" --addr "$1" >"$work/pd.out" 2>"$work/pd.err" &
    pd_pid=$!
    await_ready pd "$pd_pid"
    pd_addr=$(address_in "$ready")
}

start_server() {
    "$flaredb" server --data-dir "$work/server" --addr "$1" --endpoints "$pd_addr" \
        >"$work/server.out" 2>"$work/server.err" &
    server_pid=$!
    await_ready server "$server_pid"
    server_addr=$(address_in "$ready")
}

# Prints the first address in the ready line $1.
address_in() {
    local rest=${1#*ready: }
    echo "${rest%% *}"
}

to_base64() { base64 | tr -d '\n'; }

# Prints an unused port below the ephemeral port range. An outgoing connection therefore cannot take
# the port before a killed process restarts on it.
free_port() {
    local port
    while true; do
        port=$((10240 + RANDOM % 20000))
        if ! (exec 3<>"/dev/tcp/127.0.0.1/$port") 2>/dev/null; then
            echo "$port"
            return
        fi
    done
}

# Compares unsigned 64-bit integers, which overflow shell arithmetic, by length and then as text.
is_greater() {
    [ ${#1} -gt ${#2} ] || { [ ${#1} -eq ${#2} ] && [[ $1 > $2 ]]; }
}

# Requests 100 timestamps and checks that they strictly increase, including across calls.
check_timestamps() {
    local timestamp
    client tso --count 100
    [ "$code" -eq 0 ] || fail "flaredb tso exited with $code: $(cat "$work/client.err")"
    [ "$(wc -l <<<"$output")" -eq 100 ] || fail "requested 100 timestamps, got '$output'"
    while read -r timestamp; do
        is_greater "$timestamp" "$last_timestamp" ||
            fail "timestamp $timestamp is not greater than the preceding $last_timestamp"
        last_timestamp=$timestamp
    done <<<"$output"
}

begin "PD and a server start with fresh data"
start_pd "127.0.0.1:$(free_port)"
start_server "127.0.0.1:$(free_port)"
passed "PD at $pd_addr, server at $server_addr"

begin "timestamps increase"
last_timestamp=0
check_timestamps
check_timestamps
passed "200 timestamps, up to $last_timestamp"

begin "raw put and get"
expect "" raw put greeting "hello, wörld"
expect "hello, wörld" raw get greeting
head -c 100000 /dev/urandom >"$work/random"
expect "" raw put random --value-file "$work/random"
expect "$(to_base64 <"$work/random")" raw get "$(printf random | to_base64)" --encoding base64
passed "values match"

begin "compare-and-swap succeeds"
for version in {1..3}; do
    expect "$version" cas put counter "value $version" --expect "$((version - 1))"
done
expect $'3\nvalue 3' cas get counter
passed "3 updates, counter is at version 3"

begin "compare-and-swap conflicts"
client cas put counter "too late" --expect 2
[ "$code" -eq 3 ] || fail "exit code $code instead of 3: $(cat "$work/client.err")"
grep -q "is at version 3, expected 2" "$work/client.err" ||
    fail "the current version is not reported: $(cat "$work/client.err")"
client -o json cas put counter "too late" --expect 2
[ "$output" = '{"swapped":false,"current_version":"3","current_value":"value 3"}' ] ||
    fail "unexpected JSON output: '$output'"
expect $'3\nvalue 3' cas get counter
passed "expected version 2, the conflict reports version 3"

begin "kill -9 of both processes"
kill_both
client raw get greeting --timeout 500ms
[ "$code" -eq 5 ] || fail "with nothing running, flaredb raw get exited with $code instead of 5"
passed

begin "both processes restart"
start_pd "$pd_addr"
start_server "$server_addr"
passed

begin "data survives the restart"
expect "hello, wörld" raw get greeting
expect "$(to_base64 <"$work/random")" raw get "$(printf random | to_base64)" --encoding base64
expect $'3\nvalue 3' cas get counter
expect 4 cas put counter "value 4" --expect 3
check_timestamps
passed "values and versions match, timestamps still increase"

echo "all passed"
