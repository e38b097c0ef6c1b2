#!/usr/bin/env bash
# Runs coverage-guided fuzzing (Jazzer) of the RPCs and the on-disk formats. See
# docs/development/fuzzing.md.
#
#   scripts/fuzz.sh [--minutes N | --seconds N] [--jobs J] [--output DIR] [TARGET...]
#   scripts/fuzz.sh --list
#
#   --minutes N   total fuzzing time, divided equally among the targets (default 10)
#   --seconds N   the same in seconds
#   --jobs J      number of targets that run concurrently (default 1); this shortens the run but
#                 does not change the time per target
#   --output DIR  directory for logs, reproducers and the generated corpus, which a later run
#                 extends (default tests/rdb-fuzz/target/fuzz)
#   --list        prints the names of the targets; the default is to run all of them
#
# If FLAREDB_FUZZ_CLASSPATH is set, the script skips the build and uses that class path.
#
# Exit codes:
#   0  no finding
#   1  at least one finding
#   2  invalid option
#   3  the build failed, or a target could not start
set -euo pipefail

minutes=10 seconds= jobs=1 output= list= targets=()

usage_error() {
    echo "fuzz: $*" >&2
    exit 2
}

while [ $# -gt 0 ]; do
    case $1 in
        -h | --help)
            sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' "$0"
            exit 0
            ;;
        --minutes | --seconds | --jobs)
            [[ ${2-} =~ ^[1-9][0-9]{0,6}$ ]] || usage_error "$1 requires a positive number"
            declare "${1#--}=$2"
            shift 2
            ;;
        --output)
            [[ -n ${2-} && $2 != -* ]] || usage_error "--output requires a directory"
            output=$(realpath -m "$2")
            shift 2
            ;;
        --list) list=1 && shift ;;
        -*) usage_error "unknown option $1; see --help" ;;
        *) targets+=("$1") && shift ;;
    esac
done

cd "$(dirname "$(readlink -f "$0")")/.."
. scripts/java.sh
find_java || exit 3
module=$PWD/tests/rdb-fuzz
output=${output:-$module/target/fuzz}
classpath=${FLAREDB_FUZZ_CLASSPATH:-}
if [ -z "$classpath" ]; then
    (maven . -Pfuzz -pl :rdb-fuzz -am package dependency:build-classpath \
        -Dmdep.outputFile=target/fuzz.classpath -DskipTests) >&2 || exit 3
    classpath=$module/target/test-classes:$(cat "$module/target/fuzz.classpath")
fi
java=("$java_home/bin/java" -ea -Xmx1g -XX:+UseSerialGC -XX:-OmitStackTraceInFastThrow
    -XX:+EnableDynamicAgentLoading --enable-native-access=ALL-UNNAMED
    -Dsun.misc.unsafe.memory.access=allow -cp "$classpath")
entry_point=io.flaredb.fuzz.JazzerEntryPoint

known=$("${java[@]}" $entry_point | xargs) || exit 3
if [ -n "$list" ]; then
    tr ' ' '\n' <<<"$known"
    exit 0
fi
[ ${#targets[@]} -gt 0 ] || read -ra targets <<<"$known"
for target in "${targets[@]}"; do
    [[ " $known " == *" $target "* ]] || usage_error "unknown target '$target'; valid targets: $known"
done
seconds_per_target=$(((${seconds:-minutes * 60} + ${#targets[@]} - 1) / ${#targets[@]}))

# Most targets sync files for every input, which is much faster in memory.
data=$(mktemp -d -p /dev/shm flaredb-fuzz.XXXXXX 2>/dev/null || mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$data"' EXIT

# Jazzer's sanitizers look for injection flaws. They would report the targets' own sockets and files.
sanitizers=
for name in BigDecimal ClojureLangHooks Deserialization ExpressionLanguageInjection \
    FilePathTraversal LdapInjection NamingContextLookup OsCommandInjection ReflectiveCall \
    RegexInjection RegexRoadblocks ScriptEngineInjection ServerSideRequestForgery SqlInjection \
    TemplateInjection UnsafeSanitizer XPathInjection XmlParserSsrfGuidance; do
    sanitizers+=${sanitizers:+:}com.code_intelligence.jazzer.sanitizers.$name
done

# Fuzzes one target. Jazzer continues after an exception, but a hang or a JVM crash ends its process.
# The loop then starts another process for the remaining time. The generated protobuf classes are
# not instrumented, because they would triple the startup time.
fuzz() {
    local target=$1 dir=$output/$1 left=$seconds_per_target started log saved=()
    mkdir -p "$dir/corpus" "$dir/findings"
    rm -f "$dir"/run-*.log
    [ ! -d "$module/src/test/corpus/$target" ] || saved=("$module/src/test/corpus/$target")
    trap 'kill $(jobs -p) 2>/dev/null; exit' TERM
    cd "$dir"
    while [ "$left" -gt 0 ]; do
        started=$SECONDS log=run-$SECONDS.log
        rm -rf "${data:?}/$target"
        "${java[@]}" "-Dflaredb.fuzz.data=$data/$target" -Dflaredb.fuzz.corpus=corpus \
            com.code_intelligence.jazzer.Jazzer --target_class=$entry_point "--target_args=$target" \
            '--instrumentation_includes=io.flaredb.**' \
            '--instrumentation_excludes=io.flaredb.fuzz.**:io.flaredb.proto.**:io.flaredb.etcd.proto.**' \
            --custom_hook_includes=$entry_point \
            "--disabled_hooks=$sanitizers" --keep_going=0 "--reproducer_path=$data" \
            -artifact_prefix=findings/ "-max_total_time=$left" -max_len=65536 -timeout=90 \
            -report_slow_units=90 -rss_limit_mb=4096 -print_final_stats=1 \
            corpus "${saved[@]}" >"$log" 2>&1 &
        wait $! || true
        ! grep -aq '^Done [0-9]* runs' "$log" && grep -aq '^INFO: Seed:' "$log" || break
        echo "== The fuzzer process ended early" >>"$log"
        left=$((left - (SECONDS - started) - 1))
    done
}

for target in "${targets[@]}"; do
    while [ "$(jobs -pr | wc -l)" -ge "$jobs" ]; do wait -n || true; done
    echo "fuzz: running $target for $seconds_per_target s" >&2
    fuzz "$target" &
done
wait

status=0
printf '%-16s %8s %11s %9s %9s\n' TARGET SECONDS EXECUTIONS COVERAGE FINDINGS
for target in "${targets[@]}"; do
    read -r executions coverage findings < <(awk '
        /^stat::number_of_executed_units:/ { executions += $2 }
        /^#[0-9]+.* cov: / { for (i = 1; i < NF; i++) if ($i == "cov:" && $(i + 1) > edges) edges = $(i + 1) }
        /^== (Java Exception|The fuzzer process ended early)/ { findings++ }
        END { print executions + 0, edges + 0, findings + 0 }' "$output/$target"/run-*.log)
    printf '%-16s %8d %11d %9d %9d\n' "$target" "$seconds_per_target" "$executions" "$coverage" "$findings"
    if [ "$findings" -gt 0 ]; then
        status=$((status > 1 ? status : 1))
    elif [ "$executions" -eq 0 ]; then
        echo "fuzz: $target did not start; see its log" >&2
        status=3
    fi
done
echo "Logs and reproducers are in $output/TARGET."
exit $status
