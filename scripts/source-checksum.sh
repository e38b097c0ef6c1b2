#!/bin/sh
# Prints a checksum of the names and contents of the files that the flaredb program is built from.
# The build records it, and bin/flaredb compares it at every start. Modification times would miss
# deleted files, and would differ in a copy of the checkout.
cd "$(dirname "$0")/.." || exit
export LC_ALL=C
set -- pom.xml
for module in protocol/* client/* engine/* server/* cli/*; do
    [ ! -f "$module/pom.xml" ] || set -- "$@" "$module/pom.xml"
    [ ! -d "$module/src/main" ] || set -- "$@" "$module/src/main"
done
# Hidden files and backup files belong to editors.
find "$@" -type f ! -name '.*' ! -name '*~' -exec cksum {} + | sort | cksum
