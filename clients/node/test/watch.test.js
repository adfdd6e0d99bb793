import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { fake } from "./fake.js";

test("an event without data gets the newer value of its node", async () => {
  const batch = [
    { type: "created", path: "/a", zxid: "1", version: 0 },
    { type: "changed", path: "/a", zxid: "2", version: 1, data: "" },
    { type: "changed", path: "/hot", zxid: "3", version: 1 },
    { type: "changed", path: "/hot", zxid: "4", version: 2 },
    { type: "acl_changed", path: "/acl", zxid: "5", version: 0 },
    { type: "created", path: "/gone", zxid: "6", version: 0 },
    { type: "created", path: "/brief", zxid: "7", version: 0 },
    { type: "deleted", path: "/brief", zxid: "8", version: 0 },
    { type: "changed", path: "/small", zxid: "8", version: 1 },
    { type: "changed", path: "/hidden", zxid: "8", version: 1 },
  ];
  const latest = [
    { type: "changed", path: "/small", zxid: "9", version: 2, data: "s" },
    { type: "deleted", path: "/hidden", zxid: "8", version: 1 },
  ];
  const nodes = {
    "GET /v1/nodes/hot": { data: "9", stat: { mzxid: "9", version: 3 } },
    "GET /v1/nodes/acl": { data: "x", stat: { mzxid: "1", version: 0 } },
    "GET /v1/nodes/gone": { code: "no_node", outcome: "decided" },
  };
  const { client, sent } = fake((route, { path }) => {
    return nodes[route] ?? { events: path.includes("since=") ? batch : [], latest, next: "8" };
  });

  const got = [];
  for await (const { data, newer } of await client.watch("/", { recursive: true })) {
    if (got.push(`${data} ${newer}`) === batch.length) break;
  }
  await client.close();

  const gone = "null false";
  const values = [" true", " false", "9 true", "9 true", "x false"];
  deepEqual(got, [...values, gone, gone, gone, "s true", gone]);
  const reads = sent.map(({ route }) => route).filter((route) => route.includes("/nodes/"));
  deepEqual(reads, Object.keys(nodes));
});
