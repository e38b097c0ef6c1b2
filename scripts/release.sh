#!/usr/bin/env bash
# Builds a release into a new local directory. Publishes nothing and runs no tests.
#
#   scripts/release.sh [DIRECTORY]        default: target/release
#
#   FLAREDB_RELEASE_URL        the web address of the repository, for the POMs
#   FLAREDB_RELEASE_OWNER      the repository's owner, whom the POMs name as the developer
#   FLAREDB_RELEASE_GPG_KEY    the ID of a key in the GnuPG keyring; if set, it signs SHA256SUMS and the Maven artifacts
#
# A version that is not a snapshot requires all three.
set -eu -o pipefail

fail() {
    echo "release: $*" >&2
    exit 1
}

root=$(cd "$(dirname "$(readlink -f "$0")")/.." && pwd)
[[ $# -le 1 && ${1:-} != -* ]] || fail "usage: $0 [DIRECTORY]"
release=$(readlink -m "${1:-$root/target/release}")
[ ! -e "$release" ] || fail "$release exists; remove it or name another directory"
cd "$root"
# shellcheck source=scripts/java.sh
. scripts/java.sh
is_to_build=yes java_home=
find_java

version=$(sed -n 's|^  <version>\(.*\)</version>|\1|p' pom.xml)
url=${FLAREDB_RELEASE_URL:-} owner=${FLAREDB_RELEASE_OWNER:-} key=${FLAREDB_RELEASE_GPG_KEY:-}
[[ $version == *-SNAPSHOT || -n $url && -n $key ]] ||
    fail "version $version requires FLAREDB_RELEASE_URL, FLAREDB_RELEASE_OWNER and FLAREDB_RELEASE_GPG_KEY"
if [ -n "$url$owner" ]; then
    [[ $url =~ ^https://[A-Za-z0-9._/:~-]+$ ]] || fail "FLAREDB_RELEASE_URL is \"$url\"; it must be an https:// address"
    [[ $owner =~ ^[A-Za-z0-9._-]+$ ]] ||
        fail "FLAREDB_RELEASE_OWNER is \"$owner\"; it must consist of letters, digits, dots, underscores and hyphens"
fi
[ -z "$key" ] || gpg --batch --list-secret-keys "$key" >/dev/null || fail "GnuPG has no secret key \"$key\""

# Build a copy, which has no output of earlier builds and whose POMs may be changed.
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
sources=$work/sources output=$work/release
mkdir "$sources" "$output"
git ls-files -z | tar --null --files-from - --create | tar --extract --directory "$sources"
cd "$sources"

# Maven Central requires these elements. A POM inherits all of them except the name.
for pom in */*/pom.xml; do
    grep -q '^  <name>' "$pom" || sed -i 's|^  <artifactId>\(.*\)</artifactId>|&\n  <name>\1</name>|' "$pom"
done
if [ -n "$url" ]; then
    inherit='inherit.append.path="false"'
    sed -i -e "s|^<project |&child.project.url.$inherit |" -e "/^  <\/licenses>/a\\
  <url>$url</url>\\
  <developers><developer><name>$owner</name></developer></developers>\\
  <scm child.scm.url.$inherit child.scm.connection.$inherit>\\
    <url>$url</url>\\
    <connection>scm:git:$url.git</connection>\\
  </scm>" pom.xml integrations/flaredb-bom/pom.xml
fi

echo "release: building FlareDB $version; this takes several minutes" >&2
(maven "$sources" -Prelease,dist deploy -Dmaven.test.skip -Dmaven.install.skip \
    -DaltDeploymentRepository="release::file://$output/maven" \
    -am -pl :rdb-cli,:rdb-client-shaded,:flaredb-junit,:flaredb-spring-boot-starter,:flaredb-bom)

archive=$(basename target/flaredb-*.tar.gz .tar.gz)
cp "target/$archive.tar.gz" "$output"
cp cli/rdb-cli/target/bom.json "$output/$archive.cdx.json"
cd "$output"
sha256sum flaredb-* >SHA256SUMS
if [ -n "$key" ]; then
    find SHA256SUMS maven -type f \( -name SHA256SUMS -o -name '*.jar' -o -name '*.pom' -o -name '*.json' \) \
        -print0 | xargs -0 -n 1 gpg --batch --local-user "$key" --armor --detach-sign
fi
mkdir -p "$(dirname "$release")"
mv "$output" "$release"
echo "release: $release"
