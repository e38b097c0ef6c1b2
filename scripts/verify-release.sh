#!/usr/bin/env bash
# Checks the directory that scripts/release.sh has built, and tests a Spring Boot application that
# takes FlareDB only from there. FLAREDB_JAVA_HOME selects the application's JDK.
#
#   scripts/verify-release.sh [DIRECTORY]        default: target/release
set -eu -o pipefail

fail() {
    echo "verify-release: $*" >&2
    exit 1
}

root=$(cd "$(dirname "$(readlink -f "$0")")/.." && pwd)
release=$(readlink -m "${1:-$root/target/release}")
[ -d "$release/maven" ] || fail "$release is not a release directory; run scripts/release.sh"
# shellcheck source=scripts/java.sh
. "$root/scripts/java.sh"
is_to_build=yes java_home=
find_java

cd "$release"
sha256sum --check SHA256SUMS
while read -r signature; do
    gpg --batch --verify "$signature" "${signature%.asc}" 2>/dev/null ||
        fail "$signature is invalid, or its key is not in the keyring"
done < <(find . -name '*.asc')
for pom in maven/io/flaredb/*/*/*.pom; do
    grep -q '<packaging>pom' "$pom" && continue
    for suffix in .jar -sources.jar -javadoc.jar; do
        [ -s "${pom%.pom}$suffix" ] || fail "${pom%.pom}$suffix is missing"
    done
done

# A local repository that shares the downloaded libraries, but not an installed FlareDB.
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work/repository/io" "$work/application"
shopt -s nullglob
cached=$HOME/.m2/repository
for group in "$cached"/* "$cached"/io/*; do
    case ${group#"$cached"/} in
        io | io/flaredb) ;;
        *) ln -s "$group" "$work/repository/${group#"$cached"/}" ;;
    esac
done
cp -R "$root/tests/spring-boot-application/src" "$work/application"
repository="<repository><id>flaredb</id><url>file://$release/maven</url></repository>"
pom=$(<"$root/tests/spring-boot-application/pom.xml")
echo "${pom%</project>}<repositories>$repository</repositories></project>" >"$work/application/pom.xml"
(maven "$work/application" -Dmaven.repo.local="$work/repository" test)
grep -h '^Tests run' "$work"/application/target/surefire-reports/*.txt || fail "no test has run"
echo "verify-release: passed on Java $(java_version_in "$java_home")"
