// The load of libraries.go for Node.js. Usage: library.mjs write|work|lock COUNT
import { randomBytes } from "node:crypto";
import { once } from "node:events";

import { Client } from "../../clients/node/src/index.js";

const client = new Client();
const inputEnded = once(process.stdin.resume(), "end");
const count = Number(process.argv[3]);

/** Sets a node until standard input ends, and prints the number of successful calls. */
async function write() {
  let done = 0;
  const writer = async () => {
    while (!process.stdin.readableEnded) {
      await client.set("/written", randomBytes(100));
      done++;
    }
  };

  await Promise.all(Array.from({ length: count }, writer));
  console.log(done);
}

async function work() {
  const worker = () => client.work("idle", () => console.log("working"));
  await Promise.race([inputEnded, ...Array.from({ length: count }, worker)]);
}

/** The block ignores its signal, which is the slowest case for close. */
async function lock() {
  await client.lock("handover", async () => {
    console.log("holding");
    await inputEnded;
  });
}

/** @type {Record<string, () => Promise<void>>} */
const modes = { write, work, lock };

process.once("SIGTERM", () => client.close().then(() => process.exit()));
await modes[process.argv[2]]();
await client.close();
