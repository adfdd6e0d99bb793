// The load of libraries.go for Node.js. Usage: library.mjs write|work|lock|windows COUNT
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";

/** @type {typeof import("coordkv")} */
const { Client } = await import(pathToFileURL(`${process.env.CLIENTS}/node/src/index.js`).href);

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

async function lock() {
  const holding = client.lock("handover", async ({ signal }) => {
    console.log("holding");
    await Promise.race([inputEnded, once(signal, "abort")]);
  });

  await holding.catch((error) => {
    if (error.code !== "closed") throw error;
  });
}

/** @param {string} load @param {string} name @param {number} each */
async function repeat(load, name, each) {
  /** @param {string} own */
  const caller = async (own) => {
    for (let i = 0; i < each; i++) {
      if (load === "sets") await client.set(`/${own}`, randomBytes(100));
      else await client.lock(own, () => {});
    }
  };

  const began = performance.now();
  await Promise.all(Array.from({ length: count }, (_, i) => caller(`${name}-${i}`)));
  return performance.now() - began;
}

/** Has its own client, as in Python. @param {string} queue @param {number} left */
async function jobs(queue, left) {
  const own = new Client();
  const began = performance.now();
  await new Promise((resolve, reject) => {
    const job = () => {
      if (--left === 0) setImmediate(resolve);
    };
    for (let i = 0; i < count; i++) own.work(queue, job).catch(reject);
  });

  const took = performance.now() - began;
  await own.close();
  return took;
}

/** Reads lines of "sets|locks|jobs NAME EACH", and prints the seconds that each one takes. */
async function windows() {
  for await (const line of createInterface(process.stdin)) {
    const [load, name, number] = line.split(" ");
    const each = Number(number);
    const ms = await (load === "jobs" ? jobs(name, count * each) : repeat(load, name, each));
    console.log(ms / 1000);
  }
}

/** @type {Record<string, () => Promise<void>>} */
const modes = { write, work, lock, windows };

process.once("SIGTERM", () => client.close().then(() => process.exit()));
await modes[process.argv[2]]();
await client.close();
