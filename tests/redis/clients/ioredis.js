// ioredis with its default settings: node ioredis.js PORT PASSWORD. It prints "ready", and goes on when it gets a line.
// The test kills the primary in between.
"use strict";
const assert = require("assert");
const { once } = require("events");
const Redis = require("ioredis");

async function main() {
  const client = new Redis({ port: Number(process.argv[2]), host: "127.0.0.1", password: process.argv[3], db: 3 });
  const subscriber = client.duplicate();
  const worker = client.duplicate();
  for (const one of [client, subscriber, worker]) one.on("error", () => {});
  client.defineCommand("twice", { numberOfKeys: 1, lua: "return redis.call('INCRBY', KEYS[1], 2)" });
  await subscriber.subscribe("news");

  assert.deepStrictEqual(await client.pipeline().set("n", 1).incr("n").exec(), [[null, "OK"], [null, 2]]);
  assert.deepStrictEqual(await client.multi().incr("n").get("n").exec(), [[null, 3], [null, "3"]]);
  assert.strictEqual(await client.twice("n"), 5);
  const id = await client.xadd("stream", "*", "a", "1");
  const job = worker.blpop("jobs", 0);

  console.log("ready");
  await once(process.stdin, "data");

  assert.strictEqual(await client.get("n"), "5");
  assert.strictEqual(await client.twice("n"), 7);
  assert.deepStrictEqual(await client.xrange("stream", "-", "+"), [[id, ["a", "1"]]]);
  await client.rpush("jobs", "job");
  assert.deepStrictEqual(await job, ["jobs", "job"]);
  const message = new Promise((done) => subscriber.on("message", (_, text) => done(text)));
  while ((await client.publish("news", "hello")) === 0) await new Promise((done) => setTimeout(done, 20));
  assert.strictEqual(await message, "hello");
  console.log("done");
  process.exit(0);
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
