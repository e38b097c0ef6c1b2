#!/usr/bin/env bash
# Looks for resources that grow without bound. Three TLS nodes from a release archive serve a steady
# load on a fixed set of keys: both APIs, transactions, locks, watches, short-lived clients and
# backups. Each node restarts after a third of the time. Watch and etcd histories last 5 minutes.
#
#   scripts/soak.sh ARCHIVE REPORT_DIRECTORY [MINUTES]        default: 60 minutes
#
# With FLAREDB_MEMORY, such as 512MiB, the nodes size themselves for that figure, and the plot shows it.
#
# The load needs most of 2 cores, so run nothing beside it.
# Writes soak.png, samples.csv and the logs. Exits with 1 if an operation fails or stalls, a lock is lost,
# or a node's resident memory ever exceeds FLAREDB_MEMORY.
set -eu -o pipefail

[[ $# -ge 2 && $# -le 3 && ${3:-60} =~ ^[1-9][0-9]{0,4}$ ]] ||
    { echo "usage: $0 ARCHIVE REPORT_DIRECTORY [MINUTES]" >&2 && exit 2; }
[ ! -e "$2/samples.csv" ] || { echo "$0: $2 has the report of another run; name a new directory" >&2 && exit 2; }
scripts=$(dirname "$(readlink -f "$0")")
# shellcheck source=scripts/java.sh
. "$scripts/java.sh"
is_to_build=yes java_home=
find_java || exit 2

work=$(mktemp -d)
trap 'set +e; { pkill -KILL -P $!; kill -KILL $!; wait; rm -rf "$work"; } 2>/dev/null' EXIT
trap 'exit 2' INT TERM HUP
mkdir -p "$work/flaredb" "$2"
tar --extract --file "$1" --directory "$work/flaredb" --strip-components=1
# shellcheck disable=SC2016
(maven "$scripts/.." --non-recursive dependency:copy '-Dartifact=org.knowm.xchart:xchart:${xchart.version}' \
    "-DoutputDirectory=$work/plot") >&2

"$java_home/bin/java" -XX:+UseSerialGC -Xmx512m --enable-native-access=ALL-UNNAMED \
    -Dsun.misc.unsafe.memory.access=allow -Dslf4j.internal.verbosity=ERROR -Djava.awt.headless=true \
    -Djava.library.path="$work/flaredb/native" -cp "$work/flaredb/lib/*:$work/plot/*" \
    "$scripts/Soak.java" "$work" "$2" "${3:-60}" &
wait $!
