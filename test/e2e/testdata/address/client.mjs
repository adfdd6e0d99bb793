// The Node.js client of TestAddressFaults; see addressclients_linux_test.go.
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";

const { Client } = await import(process.env.NODE_LIBRARY);
const [name, ...chosen] = process.argv.slice(2);
const client = new Client();

const activities = {
  hold: () =>
    client.lock(name, async ({ signal }) => {
      console.log("held");
      await once(signal, "abort");
      console.log("lost");
    }),

  wait: () => client.lock(`${name}-taken`, () => console.log("granted")),

  work: () => client.work(name, ({ data }) => console.log(String(data))),

  async watch() {
    const events = await client.watch("/changes", { recursive: true });
    for await (const { path } of events) console.log(path);
  },

  async call() {
    for (;;) {
      try {
        await client.get("/changes");
        console.log("call");
      } catch (error) {
        console.error("call", String(error));
        console.log("failed");
      }
      await sleep(1000);
    }
  },
};

for (const activity of chosen) {
  activities[activity]().catch((error) => console.error(activity, String(error)));
}
