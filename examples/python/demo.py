"""Usage: python3 demo.py HOST:PORT[,HOST:PORT...]"""

import sys

from flaredb import FlareDb
from watchpb_pb2 import WATCH_EVENT_TYPE_SYNCED

db = FlareDb(sys.argv[1] if len(sys.argv) > 1 else "127.0.0.1:2379")
db.put(b"user/1", b"Ada")
print("get:", db.get(b"user/1").decode())

with db.lock(b"locks/visits") as lock:
    print("locked with token", lock.token)
    print("visits:", db.increment(b"visits"))

for event in db.watch(b"user/", b"user0"):
    if event.type == WATCH_EVENT_TYPE_SYNCED:
        break  # Changes would follow.
    print("watch:", event.key.decode(), "=", event.value.decode())
db.close()
