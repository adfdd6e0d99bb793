import { Client } from "coordkv";

/** @param {import("coordkv").Run} run */
async function backUp(run) {
  for (const table of ["orders", "customers"]) {
    run.check();
    console.log("backing up", table);
  }
}

const client = new Client();
for (const signal of ["SIGTERM", "SIGINT"]) {
  // Closing stops the job, and then lets the next caller run it.
  process.once(signal, () => client.close().then(() => process.exit(1)));
}

try {
  const ran = await client.once("backup", backUp, { everyMs: 24 * 3600_000 });
  if (!ran) console.log("nothing to do");
} finally {
  await client.close();
}
