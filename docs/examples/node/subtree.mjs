import { Client } from "coordkv";

const client = new Client();
await client.set("/app/db/port", "5432", { parents: true });

let after = "";
do {
  const [page] = await client.txn([{ op: "subtree", path: "/app", after }]);
  for (const node of page.nodes) console.log(node.path, node.data.toString());
  after = page.next;
} while (after);
await client.close();
