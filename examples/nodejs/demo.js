// Usage: node demo.js HOST:PORT[,HOST:PORT...]
import { FlareDb } from "./flaredb.js";

const db = new FlareDb(process.argv[2] ?? "127.0.0.1:2379");
await db.put("user/1", "Ada");
await db.put("user/2", "Grace");
console.log(`get: ${await db.get("user/1")}`);
for await (const { key, value } of db.scan("user/", "user0")) {
  console.log(`scan: ${key} = ${value}`);
}
console.log(`visits: ${await db.increment("visits")}`);
console.log(`timestamp: ${await db.timestamp()}`);
db.close();
