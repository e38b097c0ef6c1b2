# The part of bin/flaredb that only a checkout needs: finds a JDK and keeps the build up to date.
# bin/flaredb and examples/run set root, target and jar, define fail, and call prepare_checkout.
#
# This file must stay compatible with bash 3.2, the version that ships with macOS.
# shellcheck shell=bash disable=SC2034,SC2154

# shellcheck source=scripts/java.sh
. "$root/scripts/java.sh"

# During a build by this script, the lock file is not empty and the jar may be incomplete.
lock=$target/.build.lock

# Succeeds if the jar exists and was built from the current sources.
is_up_to_date() {
    [ -f "$jar" ] || return 1
    # A build that was copied without its sources cannot be outdated.
    [ "${FLAREDB_REBUILD:-}" != no ] && [ -f "$root/pom.xml" ] || return 0
    local recorded
    { read -r recorded <"$target/sources.checksum"; } 2>/dev/null &&
        [ "$recorded" = "$("$root/scripts/source-checksum.sh")" ]
}

# Fails with the reason $1 why this script cannot start a build.
cannot_build() {
    [ -f "$jar" ] || fail "$root is not built yet, and $1"
    fail "the sources in $root have changed, but $1; set FLAREDB_REBUILD=no to run the previous build"
}

# Stops the build after a signal and exits with status $1.
interrupted() {
    # shellcheck disable=SC2046
    kill $(jobs -p) 2>/dev/null # the first process of the pipeline is Maven
    wait "$build" 2>/dev/null
    discard_build
    trap - INT
    [ "$1" != 130 ] || kill -INT $$ # die of SIGINT, so that a calling script also stops
    exit "$1"
}

# Deletes the possibly incomplete jar and clears the build marker in the lock file.
discard_build() {
    rm -f "$jar"
    : >"$lock"
}

# Reduces Maven's output to one line per module, and its errors.
show_progress() {
    local line module='Building ([^ ]+) .*(\[[0-9]+/[0-9]+\])'
    SECONDS=0
    while IFS= read -r line || [ -n "$line" ]; do
        if [[ $line =~ $module ]]; then
            printf 'flaredb: %3d s %7s %s\n' $SECONDS "${BASH_REMATCH[2]}" "${BASH_REMATCH[1]}"
        elif [[ $line == *INFO*'(aot-cache)'* ]]; then
            printf 'flaredb: %3d s %7s %s\n' $SECONDS '' 'the startup cache'
        elif [[ $line != *'[INFO]'* ]]; then
            printf '%s\n' "$line"
        fi
    done
}

# Runs Maven without tests and static checks. The caller holds the lock.
run_build() {
    if [ -f "$jar" ]; then
        echo "flaredb: the sources have changed, rebuilding $root" >&2
    else
        echo "flaredb: building $root; the first build also downloads its libraries" >&2
    fi
    echo building >&9
    # Maven would overwrite these files in place. A running server keeps reading a deleted file, but
    # fails if an open file changes.
    rm -rf "$jar" "${target:?}/lib" "$target/flaredb.aot"
    # Maven inherits the lock, so no second build can start if this script is killed. It must not
    # consume the command's standard input.
    set -o pipefail
    (maven "$root" '-Plauncher,!format,!test-output' -pl :rdb-cli -am package \
        -Dorg.slf4j.simpleLogger.log.org.apache.maven.cli.event=info) </dev/null | show_progress >&2 9>&- &
    build=$!
    trap 'interrupted 130' INT
    trap 'interrupted 143' TERM HUP
    wait "$build" || { discard_build && fail "the build failed; see the output above"; }
    trap - INT TERM HUP
    set +o pipefail
    [ -f "$jar" ] || fail "the build did not produce $jar"
}

# Waits for a concurrent build, and builds the jar if it is still missing or outdated.
build_with_lock() {
    local previous_umask
    previous_umask=$(umask)
    umask 022
    { mkdir -p "$target" && : >>"$lock"; } 2>/dev/null || cannot_build "$target is not writable"
    exec 9>>"$lock"
    # Allow one build at a time. Without flock (macOS), a concurrent build may fail.
    if command -v flock >/dev/null && ! flock -n 9; then
        echo "flaredb: waiting for another process to build $root" >&2
        flock 9
    fi
    # A marker in a lock file that was not locked means that the previous build was killed.
    ! command -v flock >/dev/null || [ ! -s "$lock" ] || discard_build
    if ! is_up_to_date; then
        command -v mvn >/dev/null || cannot_build "building requires Maven (mvn) on the PATH"
        run_build
    fi
    : >"$lock" # the file stays, so that all processes lock the same file
    exec 9>&-
    umask "$previous_umask"
}

# Sets java_home, and builds the jar if it is missing or outdated.
prepare_checkout() {
    is_to_build=
    if [ -n "${FLAREDB_IN_BUILD:-}" ]; then # called by Maven, after the jar is complete
        # Clear the marker of a killed build, unless this Maven run holds the lock.
        [ ! -s "$lock" ] || ! command -v flock >/dev/null || flock -n "$lock" cp /dev/null "$lock"
    elif [ -s "$lock" ] || ! is_up_to_date; then
        is_to_build=yes
    fi
    java_home=
    find_java || exit 1
    [ -z "$is_to_build" ] || build_with_lock
}
