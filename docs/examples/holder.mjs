// A lock, a registration and a queue's worker. docs/clients/node.md explains the library.
//
//   COORD_ENDPOINTS=http://a:7070,http://b:7070,http://c:7070 node holder.mjs lock|register|work
import { setTimeout as sleep } from "node:timers/promises";

// In a checkout, this finds the library even if it isn't installed.
const { Client, CoordError } = await import("coordkv").catch((error) =>
  import("../../clients/node/src/index.js").catch(() => Promise.reject(error)),
);

/** @type {Record<string, number>} */
const units = { h: 3_600_000, m: 60_000, s: 1000, ms: 1 };
const parts = [...(process.env.TTL ?? "15s").matchAll(/([\d.]+)(ms|[hms])/g)];
const sessionTtlMs = parts.reduce((sum, [, n, unit]) => sum + Number(n) * units[unit], 0);

// Here, a URL without a port means that of its scheme. The library would use 7070.
const endpoints = process.env.COORD_ENDPOINTS?.replace(
  /http(s?):\/\/([\w.-]+|\[[^\]]+])(?=[/,]|$)/gi,
  (url, secure) => url + (secure ? ":443" : ":80"),
);

const client = new Client({ endpoints, sessionTtlMs, onWarning: console.log });
for (const signal of ["SIGTERM", "SIGINT"]) {
  process.once(signal, () => client.close().then(() => process.exit()));
}

/** Pushes a job, and then prints until the lock is lost. @param {import("coordkv").Grant} grant */
async function lead(grant) {
  await client.push("jobs", "3", { fence: grant });
  while (!grant.signal.aborted) {
    console.log(`working on report with token ${grant.token}`);
    await sleep(100);
  }
  console.log("lost report");
}

/** A job whose data is a number of steps. @param {import("coordkv").Item} item */
async function count(item) {
  if (!/^\d+$/.test(`${item.data}`)) throw new Error("the data isn't a number");
  for (let step = 0; step < Number(`${item.data}`); step++) {
    item.check();
    console.log(`working on ${item.id} with token ${item.token}`);
    await sleep(100);
  }
}

async function run() {
  switch (process.argv[2]) {
    case "lock":
      return client.lock("report", lead);
    case "register":
      await client.register("web", { id: "web-1", address: "10.0.0.1", port: 8080 });
      return console.log("registered web-1");
    case "work":
      return client.work("jobs", count);
    default:
      console.error("usage: holder.mjs lock|register|work");
      process.exitCode = 2;
  }
}

for (;;) {
  try {
    await run();
    break;
  } catch (error) {
    if (!(error instanceof CoordError)) throw error;
    if (["unauthenticated", "denied", "unsupported"].includes(error.code)) throw error;
    if (error.code === "closed") break;
    console.log(error.message);
    await sleep(500);
  }
}
