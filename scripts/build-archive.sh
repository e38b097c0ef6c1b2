#!/usr/bin/env bash
# Builds target/flaredb-VERSION-linux-ARCH.tar.gz from the jars in cli/rdb-cli/target, for the platform
# of this machine. `mvn package -Pdist` calls it.
#
#   scripts/build-archive.sh VERSION
set -eu -o pipefail

fail() {
    echo "build-archive: $*" >&2
    exit 1
}

[ $# = 1 ] || fail "usage: $0 VERSION"
arch=$(uname -m)
case $(uname -s)-$arch in
    Linux-x86_64) netty_arch=x86_64 ;;
    Linux-aarch64) netty_arch=aarch_64 ;;
    *) fail "this machine is $(uname -s) $arch; the archive requires Linux on x86_64 or aarch64" ;;
esac

cd "$(dirname "$(readlink -f "$0")")/.."
# shellcheck source=scripts/java.sh
. scripts/java.sh
is_to_build=yes java_home=
find_java
java_version=$(java_version_in "$java_home")
tools=$java_home/bin
umask 022

name=flaredb-$1-linux-$arch
built=$PWD/cli/rdb-cli/target
work=$PWD/target/dist
stage=$work/$name
rm -rf "$work" target/flaredb-*.tar.gz target/flaredb-*.tar.gz.sha256
mkdir -p "$stage/lib/logging"
cp -R bin deploy docs README.md CHANGELOG.md SECURITY.md LICENSE NOTICE licenses \
    "$built/flaredb.jar" "$built/native" "$stage"
# The documents link to the examples' sources.
find examples \( -name target -o -name node_modules \) -prune -o -type f -exec cp --parents -t "$stage" {} +
# The documents and the clients for other languages find the .proto files at the same path as in a checkout.
cp -R --parents protocol/rdb-proto/src/main/protobuf "$stage"

# Copy only the libraries that the manifest names: target/lib also keeps those of earlier builds.
(cd "$work" && "$tools/jar" --extract --file "$built/flaredb.jar" META-INF/MANIFEST.MF)
libraries=$(tr -d '\r' <"$work/META-INF/MANIFEST.MF" | sed -z 's/\n //g' | sed -n 's/^Class-Path: //p')
for library in $libraries; do
    cp "$built/$library" "$stage/$library"
done

# Remove the native libraries of all platforms from the jars. This platform's libraries are loaded
# from native/, so FlareDB needs no writable or executable temporary directory for them.
"$tools/java" scripts/RepackJars.java "$stage/native" "$netty_arch" "$stage"/lib/*.jar

# jdeps finds the modules that classes refer to. java.desktop is omitted: only unused JavaBeans support in
# libraries needs it. The added modules provide the diagnostic tools for operators: jcmd, Flight Recorder,
# remote JMX, and Java agents that export metrics.
modules=$("$tools/jdeps" --list-deps --ignore-missing-deps --multi-release "$java_version" \
    --class-path "$stage/lib/*:$stage/lib/logging/*" "$stage/flaredb.jar") || fail "jdeps failed: $modules"
modules=$(grep -Eo '^ *(java|jdk)\.[a-z.]+' <<<"$modules" | grep -v java.desktop | tr -d ' ' | tr '\n' ,)
modules+=jdk.jcmd,jdk.jfr,jdk.management.agent,java.instrument,jdk.httpserver,java.net.http
"$tools/jlink" --add-modules "$modules" --strip-java-debug-attributes --no-header-files --no-man-pages \
    --output "$stage/runtime"

# The ahead-of-time cache is valid only for this runtime, and for jars with these sizes and
# modification times, which tar preserves. It must not contain machine code (adapters), because the
# archive runs on other CPU models. It has the method profiles of a cluster under load. With little inlining,
# more methods reach the optimizing compiler during the training.
find "$stage" -name '*.jar' -exec touch -d '1 minute ago' {} +
(
    cd "$stage"
    FLAREDB_LOG_LEVEL=off FLAREDB_CLI_JAVA_OPTS="-XX:AOTCacheOutput=flaredb.aot \
        -XX:+UnlockDiagnosticVMOptions -XX:-AOTAdapterCaching -XX:TieredStopAtLevel=4 -XX:+UseG1GC \
        -XX:InlineSmallCode=500 -XX:FreqInlineSize=60 -XX:MaxInlineLevel=4 \
        -Dio.grpc.netty.shaded.io.netty.leakDetection.level=disabled" \
        bin/flaredb aot-train --rounds 15 >"$work/training.log" 2>&1
) || fail "the packaged program does not run; see $work/training.log"

cd target
tar --create --use-compress-program "gzip -9" --file "$work/archive" --directory "$work" --sort=name \
    --owner=0 --group=0 --numeric-owner --mode=u+w,go-w,a+rX "$name"
mv "$work/archive" "$name.tar.gz"
sha256sum "$name.tar.gz" >"$name.tar.gz.sha256"
rm -rf "$work"
echo "build-archive: $PWD/$name.tar.gz ($(($(stat -c %s "$name.tar.gz") / 1000000)) MB)"
