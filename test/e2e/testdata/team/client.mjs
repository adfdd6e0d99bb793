// The Node.js program of TestLanguagesLeaks; see leakprograms_test.go.
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";

import { Client } from "../../../../clients/node/src/index.js";

const [name, role] = process.argv.slice(2);
const options = { timeoutMs: 60_000 };
const client = new Client(options);
const finish = once(process.stdin, "data");
process.stdin.on("end", () => process.exit());

/** @param {{ signal: AbortSignal }} grant */
async function keep({ signal }) {
  console.log("held");
  await finish;
  signal.throwIfAborted();
  console.log("kept");
}

client.lock(name, keep).then(() => console.log("released"));
client.work(name, keep);

if (role === "busy") {
  const jobs = `${name}-jobs`;
  client.work(jobs, () => console.log("job"));

  while (!(await Promise.race([finish, sleep(300)]))) {
    const fresh = new Client(options);
    await fresh.lock(jobs, (fence) => fresh.push(jobs, "job", { fence }));
    await fresh.close();
  }
}
