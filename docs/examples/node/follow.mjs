import { setTimeout as sleep } from "node:timers/promises";
import { Client, CoordError } from "coordkv";

const client = new Client();
let poll = {};
for (;;) {
  try {
    /** @type {{ next: string, instances: { address: string, port: number, status: string }[] }} */
    const service = await client.request("GET", "/v1/services/mailer", { query: poll });
    poll = { since: service.next, wait: "10s" };
    const best = service.instances.some((i) => i.status === "passing") ? "passing" : "warning";
    const usable = service.instances.filter((i) => i.status === best);
    console.log(usable.map((i) => `${i.address}:${i.port}`));
  } catch (error) {
    if (!(error instanceof CoordError)) throw error;
    if (error.code === "closed") break;
    console.warn("keeping the last list:", error.message);
    poll = {}; // read afresh, because `since` may no longer be valid
    await sleep(1000);
  }
}
