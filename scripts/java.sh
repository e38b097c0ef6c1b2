# Functions that locate a suitable JDK and run Maven with it. Sourced by bin/flaredb and by the
# scripts in this directory.
#
# This file must stay compatible with bash 3.2, the version that ships with macOS.

readonly MIN_JAVA_VERSION=25

# Prints the major version of the Java installation in directory $1, or nothing if there is none.
# Reads the release file, which is faster than starting a JVM.
java_version_in() {
    local line
    [ -x "$1/bin/java" ] && [ -r "$1/release" ] || return 0
    while IFS= read -r line; do
        case $line in
            JAVA_VERSION=*)
                line=${line#*\"}
                echo "${line%%[!0-9]*}"
                return 0
                ;;
        esac
    done <"$1/release"
}

# Sets java_home to directory $1 if it contains a recent enough Java. If is_to_build is set, the
# installation must also include javac.
use_if_suitable() {
    [ -n "$1" ] || return 1
    local version
    version=$(java_version_in "$1")
    [ -n "$version" ] && [ "$version" -ge "$MIN_JAVA_VERSION" ] &&
        { [ -z "${is_to_build:-}" ] || [ -x "$1/bin/javac" ]; } && java_home=$1
}

# Describes, for an error message, the directory $2 that the environment variable $1 points to.
describe_java_home() {
    local version
    [ -n "$2" ] || return 0
    version=$(java_version_in "$2")
    if [ -n "$version" ] && [ -n "${is_to_build:-}" ] && [ ! -x "$2/bin/javac" ]; then
        echo " $1=$2 is Java $version without a compiler."
    elif [ -n "$version" ]; then
        echo " $1=$2 is Java $version."
    else
        echo " $1=$2 is not a Java installation."
    fi
}

# Prints the home directory of the java executable $1. Runs the executable, because its path may be
# a link or a wrapper script.
home_of() {
    "$1" -XshowSettings:properties -version 2>&1 | sed -n 's/^ *java\.home = //p'
}

# Sets java_home. If no suitable Java is installed, prints an error and returns 1.
find_java() {
    local dir version newest=0 path_java home=${HOME:-/nonexistent} script=${0##*/}
    if [ -n "${FLAREDB_JAVA_HOME:-}" ]; then # an explicit choice has no fallback
        use_if_suitable "$FLAREDB_JAVA_HOME" && return
        [ -x "$FLAREDB_JAVA_HOME/bin/java" ] && # may be a directory of symlinks (Homebrew)
            use_if_suitable "$(home_of "$FLAREDB_JAVA_HOME/bin/java")" && return
        echo "${script%.sh}: requires Java $MIN_JAVA_VERSION or newer:$(describe_java_home FLAREDB_JAVA_HOME "$FLAREDB_JAVA_HOME")" >&2
        return 1
    fi
    use_if_suitable "${JAVA_HOME:-}" && return
    for dir in /usr/lib/jvm/* /opt/* /opt/java/* \
        "$home"/.sdkman/candidates/java/* "$home"/.jdks/* \
        /Library/Java/JavaVirtualMachines/*/Contents/Home \
        "$home"/Library/Java/JavaVirtualMachines/*/Contents/Home \
        /opt/homebrew/opt/openjdk*/libexec/openjdk.jdk/Contents/Home \
        /usr/local/opt/openjdk*/libexec/openjdk.jdk/Contents/Home; do
        # Take the newest, which starts and runs fastest.
        version=$(java_version_in "$dir")
        [ "${version:-0}" -le "$newest" ] || ! use_if_suitable "$dir" || newest=$version
    done
    [ "$newest" = 0 ] || return 0
    if path_java=$(command -v java); then
        use_if_suitable "$(home_of "$path_java")" && return
    fi
    echo "${script%.sh}: requires JDK $MIN_JAVA_VERSION or newer, but none was found in FLAREDB_JAVA_HOME, JAVA_HOME," \
        "the standard directories (such as /usr/lib/jvm) or PATH." \
        "Install JDK $MIN_JAVA_VERSION, or set FLAREDB_JAVA_HOME to its home directory." \
        "$(describe_java_home JAVA_HOME "${JAVA_HOME:-}")" >&2
    return 1
}

# Replaces the current shell with Maven, run in directory $1 with the remaining arguments. Call it
# in a subshell, after find_java.
maven() {
    local default_home=${JAVA_HOME:-} certificates
    cd "$1" || exit
    shift
    # Maven runs on the JDK that was found. It keeps the certificates
    # of its default JVM, which is the one that is configured for the local network.
    [ -x "${default_home:-/nonexistent}/bin/java" ] || default_home=$(home_of "$(command -v java)") || default_home=
    certificates=$default_home/lib/security/jssecacerts
    [ -r "$certificates" ] || certificates=$default_home/lib/security/cacerts
    case $certificates,${JAVA_TOOL_OPTIONS:-}${JDK_JAVA_OPTIONS:-} in
        *' '*cacerts,* | *trustStore*) ;; # mvn splits MAVEN_OPTS at spaces
        *) [ ! -r "$certificates" ] || export MAVEN_OPTS="-Djavax.net.ssl.trustStore=$certificates ${MAVEN_OPTS:-}" ;;
    esac
    export JAVA_HOME=$java_home
    # .mvn/jvm.config would print the compiler's warnings despite -q.
    exec mvn -q -B -Dstyle.color=never -Dorg.slf4j.simpleLogger.log.org.apache.maven.plugin.compiler=error "$@"
}
