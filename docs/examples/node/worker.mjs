import { Client } from "coordkv";

const client = new Client();
for (const signal of ["SIGTERM", "SIGINT"]) {
  process.once(signal, () => client.close().then(() => process.exit()));
}

/** @param {import("coordkv").Item} item */
async function resize(item) {
  const picture = item.data.toString();
  console.log(`resizing ${picture}, attempt ${item.attempts}`);
  for (const size of ["small", "large"]) {
    item.check(); // throws an error if the item is lost, or the time is over
    await client.set(`/pictures/${picture}/${size}`, "done", { parents: true }); // safe to repeat
  }
}

try {
  await client.work("jobs", resize, { drainMs: 20_000, jobTimeoutMs: 600_000 });
} finally {
  await client.close();
}
