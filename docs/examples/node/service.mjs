import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { Client } from "coordkv";

const client = new Client();
for (const signal of ["SIGTERM", "SIGINT"]) {
  process.once(signal, () => client.close().then(() => process.exit()));
}

try {
  const config = await client.config("mailer");
  await client.register("mailer", { id: randomUUID(), address: "127.0.0.1", port: 8080 });
  await Promise.all([
    client.elect("mailer", async (grant) => {
      for (;;) {
        await client.push("mail", config.values.greeting ?? "hello", { fence: grant });
        await sleep(1000, null, { signal: grant.signal });
      }
    }),
    client.work("mail", (item) => console.log(`sending ${item.data}`), { drainMs: 20_000 }),
  ]);
} finally {
  await client.close(); // or an error would end the process before everything is released
}
