import { setTimeout as sleep } from "node:timers/promises";
import { Client } from "coordkv";

const client = new Client();
for (const signal of ["SIGTERM", "SIGINT"]) {
  process.once(signal, () => client.close().then(() => process.exit()));
}

/** @param {import("coordkv").Grant} grant */
async function lead(grant) {
  console.log(`leading in term ${grant.token}`);
  for (;;) {
    await client.set("/schedule", `planned in term ${grant.token}`, { fence: grant });
    await sleep(10_000, null, { signal: grant.signal }); // throws if the leadership is lost
  }
}

try {
  await client.elect("scheduler", lead, { value: "10.0.0.1:80" });
} finally {
  await client.close();
}
