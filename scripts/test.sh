#!/usr/bin/env bash
# Runs the tests of some modules, repeatedly and under a disturbance if requested, and lists each
# test that failed with its count. Builds the modules' dependencies without running their tests.
#
# Usage: scripts/test.sh [--disturb KIND] [--runs N] [--only REGEX] [MODULE...] [-MAVEN_OPTION...]
#
#   MODULE          a directory such as server/rdb-server, or its last part (default: all modules)
#   --disturb KIND  one-core: the tests and their servers share one CPU core
#                   busy:     one busy loop per core runs beside them
#                   pauses:   the test JVMs are stopped for up to 2 s, about every 4 s
#   --runs N        repeats the tests N times (default: 1)
#   --only REGEX    runs only the test classes whose names match
#
# The output of each run, and the logs of its failed tests, are kept in target/test-runs.
#
# Exit status:
#   0  all tests passed
#   1  a test failed
#   2  invalid arguments
#   3  the build failed, or a test JVM crashed
set -euo pipefail

disturbance=none runs=1 only=. modules=() options=()

usage_error() {
    echo "test: $*" >&2
    exit 2
}

cd "$(dirname "$(readlink -f "$0")")/.."
mapfile -t all_modules < <(sed -n '1,/<\/modules>/s/.*<module>\(.*\)<\/module>/\1/p' pom.xml)

add_module() {
    local module
    for module in "${all_modules[@]}"; do
        if [[ /$module == */"${1%/}" ]]; then
            modules+=("$module")
            return
        fi
    done
    usage_error "unknown module '$1'; use one of: ${all_modules[*]}"
}

while [ $# -gt 0 ]; do
    case $1 in
        -h | --help)
            sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' scripts/test.sh
            exit 0
            ;;
        --disturb)
            [[ ${2-} =~ ^(one-core|busy|pauses)$ ]] || usage_error "--disturb is '${2-}'; it must be one-core, busy or pauses"
            disturbance=$2
            shift
            ;;
        --runs)
            [[ ${2-} =~ ^[1-9][0-9]{0,3}$ ]] || usage_error "--runs is '${2-}'; it must be between 1 and 9999"
            runs=$2
            shift
            ;;
        --only)
            only=${2-}
            [ -n "$only" ] || usage_error "--only needs a regular expression"
            shift
            ;;
        --*) usage_error "unknown option '$1'; use --disturb, --runs or --only" ;;
        -*) options+=("$1") ;;
        *) add_module "$1" ;;
    esac
    shift
done
[ ${#modules[@]} -gt 0 ] || modules=("${all_modules[@]}")

# Prints the selected classes whose names end with $1, as a pattern for Surefire or Failsafe.
classes() {
    local module
    for module in "${modules[@]}"; do
        [ ! -d "$module/src/test/java" ] || find "$module/src/test/java" -name "*$1.java" -printf '%P\n'
    done | ONLY=$only awk -F '[/.]' '$(NF - 1) ~ ENVIRON["ONLY"]' | paste -sd ,
}

tests=$(classes Test) process_tests=$(classes IT)
[ -n "$tests$process_tests" ] || usage_error "no test class of ${modules[*]} matches '$only'"
# Without a test to run, Failsafe would report the result of an earlier build.
[ -n "$process_tests" ] || options+=(-DskipITs)

. scripts/java.sh
find_java || exit 3
build=(-pl "$(IFS=,; echo "${modules[*]}")" -am "${options[@]}")
mkdir -p target/test-runs
output=$(mktemp -d "target/test-runs/$disturbance.XXXX")

# Prints the IDs of the processes below process $1, parents first.
descendants() {
    local child
    for child in $(pgrep -P "$1"); do
        echo "$child"
        descendants "$child"
    done
}

# Prints the JVMs that the Maven process $1 has forked for tests. Their own child processes keep
# running, because some tests stop and resume those themselves.
test_jvms() {
    grep -Fx -f <(descendants "$1") <(pgrep -f '^[^ ]*/java .*surefirebooter') || true
}

# Sleeps for a random time of up to $1 milliseconds.
sleep_up_to() {
    local millis=$((RANDOM % $1))
    sleep "$((millis / 1000)).$(printf %03d $((millis % 1000)))"
}

# Each of these loops ends with the process $1, even if this script is killed.
spin() {
    while kill -0 "$1" 2>/dev/null; do :; done
}

pause_test_jvms() {
    local jvms
    while kill -0 "$1" 2>/dev/null; do
        sleep_up_to 6000
        mapfile -t jvms < <(test_jvms "$1")
        [ ${#jvms[@]} -gt 0 ] || continue
        kill -STOP "${jvms[@]}" 2>/dev/null || true
        sleep_up_to 2000
        kill -CONT "${jvms[@]}" 2>/dev/null || true
    done
}

# Runs the tests once, with Maven's output in file $1.
run_tests() {
    local maven status=0
    touch "$1" # tail may start before Maven
    (
        if [ "$disturbance" = one-core ]; then
            taskset -cp "$(taskset -cp $BASHPID | sed 's/.*[ ,-]//')" $BASHPID >/dev/null
        fi
        maven . "${build[@]}" verify -Dmaven.test.failure.ignore \
            -Dtest="${tests:-none}" -Dsurefire.failIfNoSpecifiedTests=false \
            -Dit.test="${process_tests:-none}" -Dfailsafe.failIfNoSpecifiedTests=false
    ) >"$1" 2>&1 &
    maven=$!
    case $disturbance in
        busy) for _ in $(seq "$(nproc)"); do spin $maven & done ;;
        pauses) pause_test_jvms $maven & ;;
    esac
    tail -n +1 -f --pid=$maven "$1" |
        sed -unE 's/\x1b\[0m//g; /^[^ ]+: Tests run|^  (skipped|FAILED) |^    (log|seed|repeat): /p' &
    wait $maven || status=$?
    wait
    return $status
}

# A stopped JVM would not react to any other signal. After Ctrl-C it may no longer be a descendant,
# because its parent has exited. It then handles that signal when it resumes.
# shellcheck disable=SC2046
trap 'kill -KILL $(descendants $$) 2>/dev/null || true; kill -CONT 0; exit 130' INT TERM HUP

# The compilation needs no disturbance.
if [ "$disturbance" != none ] && ! (maven . "${build[@]}" package -DskipTests) >"$output/build.log" 2>&1; then
    tail -n 40 "$output/build.log"
    exit 3
fi

status=0
for run in $(seq "$runs"); do
    echo "run $run of $runs: $output/$run.log"
    if ! run_tests "$output/$run.log"; then
        tail -n 40 "$output/$run.log"
        status=3
    fi
    # The next run overwrites the logs of the classes.
    sed -n 's/^    log: *\//\//p' "$output/$run.log" | sort -u | while read -r log; do
        cp "$log" "$output/$run.${log##*/}"
    done
    [ $status = 0 ] || break
done

failures=$(sed -n 's/^  FAILED //p' "$output"/*[0-9].log | sort | uniq -c | sort -k1,1nr -k2)
if [ -n "$failures" ]; then
    printf 'failures in %d run(s) with disturbance %s:\n%s\n' "$run" "$disturbance" "$failures"
    [ $status != 0 ] || status=1
elif [ $status = 0 ]; then
    grep -q ': Tests run: ' "$output/1.log" || usage_error "no test ran; tests with a tag need -Pci or -Pfull"
    echo "no failures in $runs run(s) with disturbance $disturbance"
fi
exit $status
