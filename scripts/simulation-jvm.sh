# Functions that build and run the simulation. Sourced by simulate.sh and mutate.sh, in the project's root directory.

. scripts/java.sh

readonly target=tests/rdb-simulation/target

usage_error() {
    local script=${0##*/}
    echo "${script%.sh}: $*" >&2
    exit 2
}

print_usage() {
    sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' "$1"
}

check_seed() {
    [[ $1 =~ ^[0-9]{1,18}$ ]] || usage_error "--seed is '$1'; it must be a number of up to 18 digits"
}

check_minutes() {
    [[ $1 =~ ^[1-9][0-9]{0,4}$ ]] || usage_error "--minutes is '$1'; it must be between 1 and 99999"
}

# Compiles the simulation, and sets classpath. Concurrent runs build one at a time.
build_simulation() {
    is_to_build=1 find_java && mkdir -p $target || return
    (
        flock 9
        maven . -pl :rdb-simulation -am test-compile dependency:build-classpath -Dmdep.outputFile=target/simulate.classpath
    ) 9>$target/.simulate.lock >&2 || return
    classpath=$target/test-classes:$(cat $target/simulate.classpath)
}

# Replaces the current shell with the program Simulate. $1 is the class path, and its arguments follow.
exec_simulation() {
    # The C2 compiler pays off only after about a minute.
    local level=4
    [ "$2" != replay ] || level=1
    exec "$java_home/bin/java" -Xms512m -Xmx1g -XX:+UseSerialGC -XX:TieredStopAtLevel=$level \
        --enable-native-access=ALL-UNNAMED -Dsun.misc.unsafe.memory.access=allow \
        -cp "$1" io.flaredb.it.simulation.Simulate "${@:2}"
}
