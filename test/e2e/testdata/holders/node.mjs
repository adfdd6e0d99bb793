// The row of Node.js in the table of holders; see holderslibraries_test.go.
import { once } from "node:events";
import { writeSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

import { Client } from "../../../../clients/node/src/index.js";

const [stopSeconds, ...cells] = process.argv.slice(2);
const client = new Client({ graceMs: 60_000 }); // a busy machine could use up the default
const finished = new Promise((resolve) => process.on("SIGUSR1", resolve));
process.on("SIGUSR2", () => client.close());

async function hold(pipe, kind, name) {
  const cancel = new AbortController();
  const { signal } = cancel;
  process.on("SIGTERM", () => cancel.abort());
  let begun = false;

  async function work(grant) {
    if (begun) return cancel.abort(); // it is the successor's turn
    begun = true;

    writeSync(pipe, "begins\n");
    await Promise.race([finished, once(grant.signal, "abort")]);
    if (grant.signal.aborted) writeSync(pipe, "told\n");

    await sleep(1000 * stopSeconds);
    writeSync(pipe, "stopped\n");
    throw new Error("the work always fails");
  }

  // The grant then has a reused lease, unless the machine is slow.
  for (let i = 0; i < 2 && kind === "lock"; i++) await client.lock(name, () => {});

  if (kind === "lock") await client.lock(name, work, { signal });
  else if (kind === "term") await client.elect(name, work, { signal });
  else if (kind === "run") await client.once(name, work, { everyMs: 3_600_000, signal });
  else await client.work(name, work, { signal });
}

for (const [i, cell] of cells.entries()) {
  hold(3 + i, ...cell.split("=")).catch((error) => console.error(cell, String(error)));
}
