import { setTimeout as sleep } from "node:timers/promises";
import { Client, CoordError } from "coordkv";

const client = new Client();
let poll = {};
for (;;) {
  try {
    const query = { passing: true, ...poll };
    /** @type {{ next: string, instances: { address: string, port: number }[] }} */
    const service = await client.request("GET", "/v1/services/mailer", { query });
    poll = { since: service.next, wait: "10s" };
    console.log(service.instances.map((i) => `${i.address}:${i.port}`));
  } catch (error) {
    if (!(error instanceof CoordError)) throw error;
    if (error.code === "closed") break;
    console.warn("keeping the last list:", error.message);
    poll = {}; // read afresh, because `since` may no longer be valid
    await sleep(1000);
  }
}
