#!/usr/bin/env bash
# Writes the sample backups and the sample export of a release, which ReleasedBackupTest restores.
# Needs etcdctl, and the ports 12379, 12380 and 23790.
#
# Usage: scripts/write-backup-samples.sh CHECKOUT DIR
#
#   CHECKOUT  a built checkout of the release
#   DIR       receives backups/ and export.jsonl; tests/rdb-it/src/test/resources/released/COMMIT
set -euo pipefail

[ $# = 2 ] || { echo "usage: $0 CHECKOUT DIR" >&2; exit 2; }
launcher=$(readlink -f "$1")/bin/flaredb
mkdir -p "$2"
cd "$2"
mkdir backups
export FLAREDB_REBUILD=no FLAREDB_ENDPOINTS=127.0.0.1:12379 ETCDCTL_ENDPOINTS=127.0.0.1:23790

flaredb() { "$launcher" "$@"; }
repeat() { head -c "$2" /dev/zero | tr '\0' "$1"; }

work=$(mktemp -d)
"$launcher" dev --data-dir "$work/data" --pd-addr "$FLAREDB_ENDPOINTS" --addr 127.0.0.1:12380 \
    --etcd-addr "$ETCDCTL_ENDPOINTS" >"$work/out" 2>"$work/log" &
server=$!
trap 'kill $server; wait; rm -rf "$work"' EXIT
until grep -q ' ready: ' "$work/out"; do
    kill -0 $server || { cat "$work/log" >&2; exit 1; }
    sleep 0.1
done

flaredb import <<END
{"space":"raw","key":"changed","value":"old"}
{"space":"raw","key":"deleted","value":"old"}
{"space":"raw","key":"empty","value":""}
{"space":"raw","key_base64":"/wA=","value_base64":"AP8="}
{"space":"cas","key":"changed","value":"old"}
{"space":"cas","key":"expiring","value":"grüß \"x\"\n","ttl_ms":86400000}
{"space":"cas","key":"large","value":"$(repeat x 17000)"}
{"space":"cas","key_base64":"/wA=","value_base64":"AP8="}
END
if flaredb config --help | grep protect-prefix >/dev/null; then
    flaredb config protect-prefix app/
fi
flaredb role create app
flaredb role grant app --permission read --prefix app/
flaredb user create alice --role app
flaredb user token create alice >/dev/null

# Revisions 2 to 10. The history after the compaction has superseded small and large values.
etcdctl put changed swept
etcdctl put changed compacted
etcdctl put changed superseded
etcdctl compact --physical 3
etcdctl put changed old
etcdctl put large "$(repeat y 4100)"
etcdctl put large "$(repeat z 4200)"
etcdctl put deleted old
etcdctl del deleted
etcdctl put leased kept --lease "$(etcdctl lease grant 86400 | cut -d' ' -f2)"
if etcdctl role add reader 2>/dev/null; then
    etcdctl role grant-permission reader read changed
    etcdctl user add bob:secret
    etcdctl user grant-role bob reader
fi

encrypts=$(flaredb backup create --help | grep -c -e --key-file || true)
flaredb backup create backups/full
if [ "$encrypts" != 0 ]; then
    repeat 7 64 >backups/key
    flaredb backup create backups/encrypted-full --key-file backups/key
fi

flaredb raw put changed new
flaredb raw delete deleted
flaredb cas put changed new --expect any
etcdctl put changed new

flaredb backup create backups/incremental --base backups/full
if [ "$encrypts" != 0 ]; then
    flaredb backup create backups/encrypted-incremental --base backups/encrypted-full --key-file backups/key
fi
flaredb export export.jsonl
