"""A minimal FlareDB client for CAS keys, watches and locks. It uses one node, and fails over to the next.

Generate the messages first:
    python3 -m grpc_tools.protoc -I ../../protocol/rdb-proto/src/main/protobuf --python_out=. \\
        metapb.proto kvrpc.proto watchpb.proto lockpb.proto
"""

import contextlib
import math
import os
import random
import secrets
import threading
import time

import grpc

import kvrpc_pb2 as kv
import lockpb_pb2 as locks
import watchpb_pb2 as watches

ATTEMPT_TIMEOUT = 3
CHANNEL_OPTIONS = [
    ("grpc.max_receive_message_length", 5 << 20),
    ("grpc.max_reconnect_backoff_ms", 1000),
    ("grpc.keepalive_time_ms", 10000),  # Watches and waits for locks have no deadline, so pings detect a frozen node.
    ("grpc.keepalive_timeout_ms", 5000),
    ("grpc.http2.ping_timeout_ms", 5000),
    ("grpc.http2.max_pings_without_data", 0),
]
RETRYABLE = {"UNAVAILABLE", "UNKNOWN", "DEADLINE_EXCEEDED", "RESOURCE_EXHAUSTED", "CANCELLED", "INTERNAL"}


class FlareDb:
    """Thread-safe. Keys and values are bytes, and times are seconds."""

    def __init__(self, endpoints, timeout=15, credentials=None):
        """endpoints is a comma-separated list of host:port. timeout covers all attempts of a request."""
        self._nodes = [
            grpc.secure_channel(address, credentials, CHANNEL_OPTIONS)
            if credentials
            else grpc.insecure_channel(address, CHANNEL_OPTIONS)
            for address in endpoints.split(",")
        ]
        self._current = 0
        self._timeout = timeout
        self._threads = threading.local()

    def put(self, key, value):
        self._write("FlareKv/CasPut", kv.CasPutRequest(key=key, value=value), kv.CasPutResponse)

    def get(self, key):
        """Returns None if the key does not exist."""
        response = self._call("FlareKv/CasGet", kv.CasGetRequest(key=key), kv.CasGetResponse)
        return response.value if response.version else None

    def increment(self, key, delta=1):
        """Adds to a counter, and returns its new value."""
        request = kv.CasIncrementRequest(key=key, delta=delta)
        response = self._write("FlareKv/CasIncrement", request, kv.CasIncrementResponse)
        if not response.HasField("incremented"):
            raise ValueError(f"cannot increment {key}: {response.WhichOneof('result')}")
        return response.incremented.value

    def watch(self, start, end):
        """Yields the existing keys from start (inclusive) to end (exclusive), a SYNCED event, and then every change."""
        request = watches.WatchRequest(start_key=start, end_key=end, initial_state=True)
        while True:
            node = self._current
            stream = self._nodes[node].unary_stream("/flaredb.kv.v1.FlareWatch/Watch")(request.SerializeToString())
            try:
                for response in map(watches.WatchResponse.FromString, stream):
                    yield from response.events
                    request.cursor = response.cursor
            except grpc.RpcError as error:
                self._fail_over(node, error)
            finally:
                stream.cancel()

    @contextlib.contextmanager
    def lock(self, name, ttl=10, value=None):
        """Waits for a lock, and renews it until the block ends. With a value, it campaigns in an election."""
        request = locks.AcquireLockRequest(name=name, ttl_ms=int(ttl * 1000), value=value)
        while True:
            grant = self._call("FlareLock/Acquire", request, locks.AcquireLockResponse, timeout=math.inf)
            lock = HeldLock(self, grant, ttl)
            if lock.renew() and lock.is_held():
                break
        threading.Thread(target=lock.keep_renewing, daemon=True).start()
        try:
            yield lock
        finally:
            lock.released.set()
            self._call("FlareLock/Release", grant.lock, locks.ReleaseLockResponse)

    def close(self):
        for node in self._nodes:
            node.close()

    def _write(self, method, request, response_type):
        """Every attempt has the same request ID, so the cluster applies the write once. A thread has one session."""
        if getattr(self._threads, "pid", None) != os.getpid():  # After a fork, the session is still the parent's.
            self._threads.pid, self._threads.session = os.getpid(), new_session()
        session = self._threads.session
        session.sequence += 1
        session.lowest_in_flight = session.sequence
        request.request_id.CopyFrom(session)
        try:
            return self._call(method, request, response_type)
        except grpc.RpcError as error:
            if error.code() != grpc.StatusCode.ABORTED:
                raise
            self._threads.session = new_session(int(dict(error.trailing_metadata())["flaredb-min-session-start-ms"]))
            if error.is_retry:  # An earlier attempt may have been applied.
                raise
            return self._write(method, request, response_type)

    def _call(self, method, request, response_type, timeout=None):
        end = time.monotonic() + (timeout or self._timeout)
        is_retry = False
        while True:
            node = self._current
            call = self._nodes[node].unary_unary("/flaredb.kv.v1." + method)
            try:
                response = call(request.SerializeToString(), timeout=None if end == math.inf else ATTEMPT_TIMEOUT)
                return response_type.FromString(response)
            except grpc.RpcError as error:
                error.is_retry, is_retry = is_retry, True
                self._fail_over(node, error)
                if time.monotonic() >= end:
                    raise

    def _fail_over(self, node, error):
        if error.code().name not in RETRYABLE:
            raise error
        if self._current == node:
            self._current = (node + 1) % len(self._nodes)
        time.sleep(random.uniform(0.05, 0.25))


class HeldLock:
    """A lock with its fencing token."""

    def __init__(self, db, grant, ttl):
        self.token = grant.token
        self.released = threading.Event()
        self._db, self._handle, self._ttl = db, grant.lock, ttl
        self._sent = self._held_until = 0

    def is_held(self):
        return not self.released.is_set() and time.monotonic() < self._held_until

    def renew(self):
        self._sent = time.monotonic()
        held = self._db._call("FlareLock/Renew", self._handle, locks.RenewLockResponse).held
        self._held_until = self._sent + self._ttl if held else 0
        return held

    def keep_renewing(self):
        while not self.released.wait(self._sent + self._ttl / 3 - time.monotonic()):
            with contextlib.suppress(grpc.RpcError):  # After failures, is_held() becomes false.
                if not self.renew():
                    return


def new_session(min_start_ms=0):
    return kv.RequestId(client_id=secrets.randbits(64), session_start_ms=max(int(time.time() * 1000), min_start_ms))
