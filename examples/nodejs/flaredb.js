// A minimal FlareDB client for CAS keys, watches and locks. It uses one node, and fails over to the next.
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import grpc from "@grpc/grpc-js";
import protoLoader from "@grpc/proto-loader";

const PROTO_DIR = fileURLToPath(new URL("../../protocol/rdb-proto/src/main/protobuf", import.meta.url));
const LOADING = { includeDirs: [PROTO_DIR], longs: String, enums: String, oneofs: true, defaults: true };
const api = grpc.loadPackageDefinition(protoLoader.loadSync(["watchpb.proto", "lockpb.proto"], LOADING)).flaredb.kv.v1;

const ATTEMPT_TIMEOUT_MS = 3000;
const CHANNEL_OPTIONS = {
  "grpc.max_receive_message_length": 5 << 20,
  "grpc.max_reconnect_backoff_ms": 1000,
  "grpc.keepalive_time_ms": 10000, // Watches and waits for locks have no deadline, so pings detect a frozen node.
  "grpc.keepalive_timeout_ms": 5000,
};
const RETRYABLE = ["UNAVAILABLE", "UNKNOWN", "DEADLINE_EXCEEDED", "RESOURCE_EXHAUSTED", "CANCELLED", "INTERNAL"]
  .map((name) => grpc.status[name]);

export class FlareDb {
  #nodes;
  #timeoutMs;
  #session = newSession();

  /**
   * endpoints is a comma-separated list of host:port. timeoutMs covers all attempts of a request. For a cluster with
   * TLS, security is { ca, token } or { ca, cert, key }; ca, cert and key are Buffers in PEM format.
   */
  constructor(endpoints, timeoutMs = 15000, security = {}) {
    const credentials = newCredentials(security);
    this.#timeoutMs = timeoutMs;
    this.#nodes = endpoints.split(",").map((address) => ({
      kv: new api.FlareKv(address, credentials, CHANNEL_OPTIONS),
      watch: new api.FlareWatch(address, credentials, CHANNEL_OPTIONS),
      lock: new api.FlareLock(address, credentials, CHANNEL_OPTIONS),
    }));
  }

  async put(key, value) {
    await this.#write("CasPut", { key: Buffer.from(key), value: Buffer.from(value) });
  }

  /** Returns a Buffer, or undefined if the key does not exist. */
  async get(key) {
    const { version, value } = await this.#call("kv", "CasGet", { key: Buffer.from(key) });
    return version === "0" ? undefined : value;
  }

  /** Adds to a counter, and returns its new value as a BigInt. */
  async increment(key, delta = 1) {
    const response = await this.#write("CasIncrement", { key: Buffer.from(key), delta: String(delta) });
    if (!response.incremented) throw new Error(`cannot increment ${key}: ${response.result}`);
    return BigInt(response.incremented.value);
  }

  /** Yields the existing keys from start (inclusive) to end (exclusive), a SYNCED event, and then every change. */
  async *watch(start, end) {
    const request = { startKey: Buffer.from(start), endKey: Buffer.from(end), initialState: true };
    for (;;) {
      const [node] = this.#nodes;
      const stream = node.watch.Watch(request);
      try {
        for await (const { events, cursor } of stream) {
          yield* events;
          request.cursor = cursor;
        }
      } catch (error) {
        await this.#failOver(node, error);
      } finally {
        stream.on("error", () => {}).cancel();
      }
    }
  }

  /** Waits for a lock, and renews it until release(). With a value, it campaigns in an election. */
  async lock(name, { ttlMs = 10000, value } = {}) {
    const request = { name: Buffer.from(name), ttlMs, value: value === undefined ? undefined : Buffer.from(value) };
    const { lock, token } = await this.#call("lock", "Acquire", request, Infinity);
    let heldUntil = 0;
    let sent;
    const released = new AbortController();
    const isHeld = () => !released.signal.aborted && performance.now() < heldUntil;
    const renew = async () => {
      sent = performance.now();
      const { held } = await this.#call("lock", "Renew", lock);
      heldUntil = held ? sent + ttlMs : 0;
      return held;
    };
    // One renewal at a time, so that a delayed response cannot revive a lost lock.
    const keepRenewing = async () => {
      do {
        await sleep(Math.max(0, sent + ttlMs / 3 - performance.now()), undefined, { signal: released.signal });
      } while (await renew().catch(() => true)); // After failures, isHeld() becomes false.
    };
    await renew();
    if (!isHeld()) return this.lock(name, { ttlMs, value });
    keepRenewing().catch(() => {}); // release() aborts it.
    const release = async () => {
      released.abort();
      await this.#call("lock", "Release", lock);
    };
    return { token: BigInt(token), isHeld, release };
  }

  close() {
    this.#nodes.forEach((node) => Object.values(node).forEach((stub) => stub.close()));
  }

  // Every attempt has the same request ID, so the cluster applies the write once.
  async #write(method, request) {
    const session = this.#session;
    const sequence = ++session.sequence;
    const [lowestInFlight] = session.inFlight.add(sequence); // A Set iterates in insertion order.
    const requestId = { clientId: session.clientId, sessionStartMs: session.startMs, sequence, lowestInFlight };
    try {
      return await this.#call("kv", method, { ...request, requestId });
    } catch (error) {
      if (error.code !== grpc.status.ABORTED) throw error;
      if (session === this.#session) {
        this.#session = newSession(error.metadata.get("flaredb-min-session-start-ms")[0]);
      }
      if (error.attempts > 1) throw error; // An earlier attempt may have been applied.
      return this.#write(method, request);
    } finally {
      session.inFlight.delete(sequence);
    }
  }

  async #call(service, method, request, timeoutMs = this.#timeoutMs) {
    const end = Date.now() + timeoutMs;
    for (let attempts = 1; ; attempts++) {
      const [node] = this.#nodes;
      const deadline = end === Infinity ? end : Math.min(end, Date.now() + ATTEMPT_TIMEOUT_MS);
      try {
        return await new Promise((resolve, reject) =>
          node[service][method](request, { deadline }, (error, response) =>
            error ? reject(error) : resolve(response)));
      } catch (error) {
        await this.#failOver(node, Object.assign(error, { attempts }));
        if (Date.now() >= end) throw error;
      }
    }
  }

  async #failOver(node, error) {
    if (!RETRYABLE.includes(error.code)) throw error;
    if (this.#nodes[0] === node) this.#nodes.push(this.#nodes.shift());
    await sleep(50 + Math.random() * 200);
  }
}

function newCredentials({ ca, cert, key, token }) {
  if (!ca) {
    if (token || cert) throw new Error("a token or a certificate requires ca");
    return grpc.credentials.createInsecure();
  }
  const tls = grpc.credentials.createSsl(ca, key, cert);
  if (!token) return tls;
  const bearer = grpc.credentials.createFromMetadataGenerator((_, callback) => {
    const headers = new grpc.Metadata();
    headers.set("authorization", `Bearer ${token}`);
    callback(null, headers);
  });
  return grpc.credentials.combineChannelCredentials(tls, bearer);
}

function newSession(minStartMs = 0) {
  const clientId = randomBytes(8).readBigUInt64BE().toString();
  return { clientId, startMs: Math.max(Date.now(), Number(minStartMs)), sequence: 0, inFlight: new Set() };
}
