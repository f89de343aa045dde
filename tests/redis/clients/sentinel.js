// ioredis or node-redis, which get only the Sentinels and the password: node sentinel.js LIBRARY PASSWORD PORT...
// For each line, it sets that key. It prints how many keys exist that differ from it only in the last digit.
// With $TIMEOUT_MS, it has the settings of the page for a silent node.
"use strict";
const readline = require("readline");

const [library, password, ...ports] = process.argv.slice(2);
const sentinels = ports.map((port) => ({ host: "127.0.0.1", port: Number(port) }));
const timeout = Number(process.env.TIMEOUT_MS) || undefined;
const print = console.log;
console.log = console.error; // node-redis logs each failed discovery

function connect() {
  if (library.startsWith("ioredis")) {
    const failoverDetector = library === "ioredis-detector";
    const options = { sentinels, name: "mymaster", password, failoverDetector, sentinelCommandTimeout: timeout };
    return new (require("ioredis"))(options).on("error", () => {});
  }
  const RESP = library === "node-redis-resp3" ? 3 : undefined;
  const sentinelClientOptions = timeout && { pingInterval: 1000, socket: { socketTimeout: timeout } };
  return require("redis")
    .createSentinel({ sentinelRootNodes: sentinels, name: "mymaster", nodeClientOptions: { password }, sentinelClientOptions, RESP })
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
