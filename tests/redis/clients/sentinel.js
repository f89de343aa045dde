// ioredis or node-redis, which get only the Sentinels and the password: node sentinel.js LIBRARY PASSWORD PORT...
// For each line, it sets that key. It prints how many keys exist that differ from it only in the last digit.
"use strict";
const readline = require("readline");

const [library, password, ...ports] = process.argv.slice(2);
const sentinels = ports.map((port) => ({ host: "127.0.0.1", port: Number(port) }));
const print = console.log;
console.log = console.error; // node-redis logs each failed discovery

function connect() {
  if (library.startsWith("ioredis")) {
    const failoverDetector = library === "ioredis-detector";
    return new (require("ioredis"))({ sentinels, name: "mymaster", password, failoverDetector }).on("error", () => {});
  }
  const RESP = library === "node-redis-resp3" ? 3 : undefined;
  return require("redis")
    .createSentinel({ sentinelRootNodes: sentinels, name: "mymaster", nodeClientOptions: { password }, RESP })
    .on("error", () => {})
    .connect();
}

async function main() {
  const client = await connect();
  for await (const key of readline.createInterface({ input: process.stdin })) {
    await client.set(key, "1");
    print(await client.exists(["0", "1", "2", "3"].map((round) => key.slice(0, -1) + round)));
  }
  process.exit(0);
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
