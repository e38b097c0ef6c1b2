// A minimal FlareDB client. It sends each request to one node, and fails over to the next node.
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import grpc from "@grpc/grpc-js";
import protoLoader from "@grpc/proto-loader";

const PROTO_DIR = fileURLToPath(new URL("../../protocol/rdb-proto/src/main/protobuf", import.meta.url));
const { kv, pd } = grpc.loadPackageDefinition(
  protoLoader.loadSync(["kvrpc.proto", "pdpb.proto"], { includeDirs: [PROTO_DIR], longs: String, defaults: true }),
).flaredb;

const ATTEMPT_TIMEOUT_MS = 3000;
const BACKOFF_MS = 50;
const CHANNEL_OPTIONS = { "grpc.max_receive_message_length": 5 << 20, "grpc.max_reconnect_backoff_ms": 1000 };
const RETRYABLE = ["UNAVAILABLE", "UNKNOWN", "DEADLINE_EXCEEDED", "RESOURCE_EXHAUSTED", "CANCELLED", "INTERNAL"]
  .map((name) => grpc.status[name]);

export class FlareDb {
  #nodes;
  #timeoutMs;
  #current = 0;
  #session = newSession();

  /**
   * endpoints is a comma-separated list of host:port. timeoutMs covers all attempts of a request. For a cluster with
   * TLS, security is { ca, token } or { ca, cert, key }; ca, cert and key are Buffers in PEM format.
   */
  constructor(endpoints, timeoutMs = 15000, security = {}) {
    const credentials = newCredentials(security);
    this.#timeoutMs = timeoutMs;
    this.#nodes = endpoints.split(",").map((address) => ({
      kv: new kv.v1.FlareKv(address, credentials, CHANNEL_OPTIONS),
      pd: new pd.v1.PlacementDriver(address, credentials, CHANNEL_OPTIONS),
    }));
  }

  async put(key, value) {
    await this.#write("RawPut", { key: Buffer.from(key), value: Buffer.from(value) });
  }

  /** Returns a Buffer, or undefined if the key does not exist. */
  async get(key) {
    return (await this.#call("kv", "RawGet", { key: Buffer.from(key) })).value;
  }

  /** Yields the raw entries from start (inclusive) to end (exclusive). An empty bound is open. */
  async *scan(start = "", end = "") {
    for (let startKey = Buffer.from(start); startKey !== undefined; ) {
      const page = await this.#call("kv", "RawScan", { startKey, endKey: Buffer.from(end), limit: 1000 });
      yield* page.entries;
      startKey = page.resumeKey;
    }
  }

  /** Adds to the counter at a CAS key, and returns its new value as a BigInt. */
  async increment(key, delta = 1) {
    const response = await this.#write("CasIncrement", { key: Buffer.from(key), delta: String(delta) });
    if (!response.incremented) {
      throw new Error(`cannot increment ${key}: ${response.overflow ? "overflow" : "the value is not an integer"}`);
    }
    return BigInt(response.incremented.value);
  }

  async timestamp() {
    return BigInt((await this.#call("pd", "GetTso", { count: 1 })).first);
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

  async #call(service, method, request) {
    const end = Date.now() + this.#timeoutMs;
    for (let attempts = 1; ; attempts++) {
      const index = this.#current;
      const deadline = Math.min(end, Date.now() + ATTEMPT_TIMEOUT_MS);
      try {
        return await new Promise((resolve, reject) =>
          this.#nodes[index][service][method](request, { deadline }, (error, response) =>
            error ? reject(error) : resolve(response)));
      } catch (error) {
        if (!RETRYABLE.includes(error.code) || Date.now() + BACKOFF_MS >= end) {
          throw Object.assign(error, { attempts });
        }
        if (this.#current === index) this.#current = (index + 1) % this.#nodes.length;
        await sleep(BACKOFF_MS);
      }
    }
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
