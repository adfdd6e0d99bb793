// Three workers that drain at SIGTERM. The first job lasts until after that signal.

import { once } from "node:events";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";

import { Client } from "../../../clients/node/src/index.js";

const queue = process.argv[2];
const client = new Client({ timeoutMs: 120_000, sessionTtlMs: 3_600_000 });
const stopping = once(process, "SIGTERM");
let jobs = 0;

async function job({ data, attempts, signal }) {
  console.log(`began ${data} ${attempts}`);
  if (jobs++ === 0) {
    await stopping;
    await sleep(50, null, { signal });
  }

  await client.create(`/${queue}/${data}`);
}

const workers = [1, 2, 3].map(() => client.work(queue, job, { drainMs: 3_600_000 }));
await stopping;
await client.close();
await Promise.all(workers);
