import { Client } from "coordkv";

const client = new Client();
const changes = await client.watch("/shop", { recursive: true });

const node = await client.set("/shop/pool", "20", { parents: true });
await client.set("/shop/pool", "30", { ifMatch: node.etag }); // or bad_version
await client.create("/shop/order-", "tea", { sequence: true }); // without sequence: or node_exists
await client.txn([{ op: "set", path: "/shop/pool", data: "50" }], {
  checks: [{ path: "/shop/closed", absent: true }],
});
console.log(await client.get("/shop/pool"), await client.children("/shop")); // get returns null for a missing node

for await (const event of changes) {
  console.log(event.zxid, event.type, event.path, event.data?.toString());
  if (event.data?.toString() === "50" && !event.newer) break;
}

await client.delete("/shop", { recursive: true }); // returns false for a missing node
console.log((await client.request("POST", "/v1/counters/visits", { query: { add: 1 } })).value);
await client.close();
