// Usage: node demo.js HOST:PORT[,HOST:PORT...]
// For a cluster with TLS, set FLAREDB_TLS_CA, and FLAREDB_TOKEN or FLAREDB_TLS_CERT and FLAREDB_TLS_KEY.
import { readFileSync } from "node:fs";
import { FlareDb } from "./flaredb.js";

const file = (variable) => (process.env[variable] ? readFileSync(process.env[variable]) : undefined);
const db = new FlareDb(process.argv[2] ?? "127.0.0.1:2379", 15000, {
  ca: file("FLAREDB_TLS_CA"),
  cert: file("FLAREDB_TLS_CERT"),
  key: file("FLAREDB_TLS_KEY"),
  token: process.env.FLAREDB_TOKEN,
});
await db.put("user/1", "Ada");
console.log(`get: ${await db.get("user/1")}`);

const lock = await db.lock("locks/visits");
try {
  console.log(`locked with token ${lock.token}`);
  console.log(`visits: ${await db.increment("visits")}`);
} finally {
  await lock.release();
}

for await (const event of db.watch("user/", "user0")) {
  if (event.type === "WATCH_EVENT_TYPE_SYNCED") break; // Changes would follow.
  console.log(`watch: ${event.key} = ${event.value}`);
}
db.close();
