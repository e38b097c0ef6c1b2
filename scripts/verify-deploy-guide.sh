#!/usr/bin/env bash
# Follows docs/how-to/deploy.md literally: runs each of its blocks that begins with "# On your
# workstation" or "# On each node", in order. Then kills a node and checks that systemd restarts it.
#
#   scripts/verify-deploy-guide.sh ARCHIVE [ROOT]
#
# The workstation and the three nodes are Debian containers without Java, on a private network. The
# nodes boot systemd. ROOT keeps the Debian system between runs; it is created if it does not exist.
# Requires root, iproute2, debootstrap and systemd-nspawn (package systemd-container).
set -eu -o pipefail

readonly NODES="db1 db2 db3"

fail() {
    echo "verify-deploy-guide: $*" >&2
    exit 1
}

[ -f "${1:-}" ] || fail "usage: $0 ARCHIVE [ROOT]"
archive=$(readlink -f "$1")
checkout=$(dirname "$(readlink -f "$0")")/..
root=$(readlink -m "${2:-$checkout/target/debian}")

if [ -z "${IN_PRIVATE_NETWORK:-}" ]; then
    for tool in ip debootstrap systemd-nspawn; do
        command -v $tool >/dev/null || fail "$tool is not installed"
    done
    [ -d "$root" ] ||
        debootstrap --variant=minbase --include=systemd,dbus,sudo,openssh-server,curl,procps bookworm "$root"
    IN_PRIVATE_NETWORK=yes exec unshare --net --mount "$0" "$archive" "$root"
fi

work=$(mktemp -d)
mount -t tmpfs tmpfs "$work"
mount -t tmpfs tmpfs /run
containers=()
cgroups=()

clean_up() {
    local status=$? node
    set +e
    for node in $NODES; do
        [ $status = 0 ] || on "$node" sudo journalctl --unit flaredb --lines 30 --no-pager >&2 ||
            tail "$work/$node.console" >&2
    done
    kill "${containers[@]}" 2>/dev/null # systemd-nspawn shuts the container down
    wait
    find "${cgroups[@]}" /dev/null -depth -type d -delete
    umount --lazy "$work" && rmdir "$work"
}
trap clean_up EXIT
trap 'exit 130' INT TERM

# Creates the file system of machine $1 as a writable layer over the Debian system.
create_machine() {
    local machine=$work/$1 node
    mkdir "$machine" "$machine.upper" "$machine.work"
    mount -t overlay overlay -o "lowerdir=$root,upperdir=$machine.upper,workdir=$machine.work" "$machine"
    echo "$1" >"$machine/etc/hostname"
    : >"$machine/etc/machine-id"
    # As on an installed Debian system, a machine's own name resolves to a loopback address.
    printf '127.0.0.1 localhost\n127.0.1.1 %s.example.com %s\n' "$1" "$1" >"$machine/etc/hosts"
    for node in $NODES; do
        [ "$node" = "$1" ] || echo "10.0.0.${node#db} $node.example.com $node"
    done >>"$machine/etc/hosts"
    chroot "$machine" useradd --create-home --shell /bin/bash --password '*' admin
    echo 'admin ALL=(ALL) NOPASSWD: ALL' >"$machine/etc/sudoers.d/admin"
}

# Boots node $1. Each systemd needs its own control group.
boot() {
    local hierarchy own=()
    ip netns add "$1"
    ip link add "$1" type veth peer name eth0 netns "$1"
    ip link set "$1" master lan up
    ip -n "$1" addr add "10.0.0.${1#db}/24" dev eth0
    ip -n "$1" link set eth0 up
    ip -n "$1" link set lo up
    for hierarchy in /sys/fs/cgroup /sys/fs/cgroup/systemd /sys/fs/cgroup/unified; do
        [ ! -f $hierarchy/cgroup.procs ] || own+=("$hierarchy/flaredb-$$-$1")
    done
    mkdir "${own[@]}"
    cgroups+=("${own[@]}")
    (
        for hierarchy in "${own[@]}"; do echo 0 >"$hierarchy/cgroup.procs"; done
        exec systemd-nspawn --quiet --boot --register=no --keep-unit --console=passive --resolv-conf=off \
            --directory="$work/$1" --network-namespace-path="/run/netns/$1"
    ) </dev/null >"$work/$1.console" 2>&1 &
    containers+=($!)
}

on_workstation() {
    chroot --userspec=admin:admin "$work/workstation" env -i -C /home/admin HOME=/home/admin \
        PATH=/usr/bin:/bin "$@"
}

on() {
    on_workstation ssh -n "$1.example.com" "${@:2}"
}

await() {
    local deadline=$((SECONDS + 120))
    until "$@" >/dev/null 2>&1; do
        [ $SECONDS -lt $deadline ] || fail "timed out waiting for: $*"
        sleep 1
    done
}

ip link set lo up
ip link add lan type bridge
ip addr add 10.0.0.100/24 dev lan
ip link set lan up

create_machine workstation
mount --rbind /dev "$work/workstation/dev"
mount -t proc proc "$work/workstation/proc"
home=$work/workstation/home/admin
cp "$archive" "$home"
on_workstation mkdir -m 700 .ssh
on_workstation ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519
printf 'StrictHostKeyChecking accept-new\nLogLevel error\n' >"$home/.ssh/config"
for node in $NODES; do
    create_machine "$node"
    install -D -m 644 "$home/.ssh/id_ed25519.pub" "$work/$node/home/admin/.ssh/authorized_keys"
    boot "$node"
done
for node in $NODES; do
    await on "$node" true
done

# Joins the blocks into one script for the workstation, which runs the nodes' blocks through ssh.
awk -v nodes="$NODES" '
    /^# On your workstation/ { block = "workstation" }
    /^# On each node/ {
        block = "node"
        print "for node in " nodes "; do ssh $node.example.com bash -e -o pipefail <<\"END_OF_BLOCK\""
    }
    /^```/ { if (block == "node") print "END_OF_BLOCK\ndone"; block = "" }
    block { print }
' "$checkout/docs/how-to/deploy.md" >"$home/guide.sh"
grep -q 'flaredb init' "$home/guide.sh" || fail "the guide has no block that initializes the cluster"
on_workstation bash -e -v -o pipefail guide.sh || fail "a command of the guide failed"

is_ready() {
    on "$1" curl --fail --insecure https://localhost:20180/readyz
}

for node in $NODES; do
    await is_ready "$node"
    ! on "$node" sudo journalctl --unit flaredb | grep -E ' (WARN|ERROR) ' || fail "$node has logged a warning"
done
! on_workstation flaredb/bin/flaredb --endpoints db1.example.com:2379 raw get app/greeting ||
    fail "the cluster has served a client without TLS"
on db1 sudo systemctl kill --signal KILL flaredb
await is_ready db1
on db2 sudo systemctl stop flaredb
[ "$(on db2 systemctl show --value --property Result flaredb)" = success ] || fail "db2 did not stop cleanly"
echo "verify-deploy-guide: passed"
