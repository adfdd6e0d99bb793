import { once } from "node:events";
import { createServer } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { Client } from "coordkv";

const address = "127.0.0.1"; // where clients reach this machine
const server = createServer((_, response) => response.end("hello\n")).listen(0, address);
await once(server, "listening");
const { port } = /** @type {import("node:net").AddressInfo} */ (server.address());

const client = new Client();
const signalled = Promise.race([once(process, "SIGTERM"), once(process, "SIGINT")]);
const deregistered = signalled.then(() => client.close());

try {
  await client.register("web", { id: `${address}:${port}`, address, port });
  const instances = await client.instances("web");
  console.log("instances:", instances.map((i) => `${i.address}:${i.port}`));
  await deregistered;
} finally {
  await client.close();
  await sleep(1000); // serves the clients that haven't noticed yet
  server.close();
}
