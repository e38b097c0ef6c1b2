# The part that full-size.sh and peak-memory.sh share: runs a Java program that starts its own nodes.
# They set scripts, checkout and logs, and then call run_load.
# shellcheck shell=bash disable=SC2154

fail() {
    echo "$(basename "$0" .sh): $*" >&2
    exit 2
}

print_help() {
    sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' "$0"
    exit 0
}

# Usage: run_load PROGRAM HEAP_MIB ARGUMENT...
# The program's first arguments are the launcher, a temporary directory and the log directory.
run_load() {
    local program=$1 heap_mib=$2 launcher=$checkout/bin/flaredb
    shift 2
    "$launcher" --version >/dev/null || fail "cannot run $launcher"
    export FLAREDB_REBUILD=no # an edit during the run must not start a build
    # shellcheck source=scripts/java.sh
    . "$checkout/scripts/java.sh"
    find_java || exit 2

    work=$(mktemp -d) || exit 2
    trap '{ pkill -KILL -P $!; kill -KILL $!; wait; rm -rf "$work"; } 2>/dev/null' EXIT
    trap 'exit 2' INT TERM HUP
    logs=${logs:-$work}
    mkdir -p "$logs" || exit 2

    "$java_home/bin/java" -XX:TieredStopAtLevel=1 -XX:+UseSerialGC "-Xms$((heap_mib / 2))m" "-Xmx${heap_mib}m" \
        --enable-native-access=ALL-UNNAMED -Dsun.misc.unsafe.memory.access=allow \
        -Djava.util.logging.config.file=/dev/null -cp "$checkout/cli/rdb-cli/target/flaredb.jar" \
        "$scripts/$program" "$launcher" "$work" "$logs" "$@" &
    wait $!
}
