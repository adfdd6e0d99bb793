import { Client } from "coordkv";

const client = new Client();
for (const signal of ["SIGTERM", "SIGINT"]) {
  process.once(signal, () => client.close().then(() => process.exit(1)));
}

/** @param {import("coordkv").Grant} grant */
async function report(grant) {
  const last = await client.get("/last-report");
  const number = last ? BigInt(last.data.toString()) + 1n : 1n;

  for (const region of ["north", "south"]) {
    grant.check(); // throws an error if the lock is lost
    console.log(`report ${number}: ${region}`);
  }

  await client.set("/last-report", String(number), { fence: grant });
}

try {
  await client.lock("report", report, { waitMs: 30_000 });
} finally {
  await client.close();
}
