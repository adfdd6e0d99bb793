import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { SILENCE, fake, sleep, time, timers } from "./fake.js";
import { Client, CoordError } from "../src/index.js";

const WRITE = "PUT /v1/nodes/a";
const instance = { id: "a", address: "h", port: 1 };
const reason = new CoordError("no_node", "a call could mistake this reason for a member's error");
const nothing = () => {};

function abortAfter(ms) {
  const controller = new AbortController();
  void sleep(ms).then(() => controller.abort(reason));
  return controller.signal;
}

const calls = {
  get: (client, signal) => client.get("/a", { signal }),
  children: (client, signal) => client.children("/a", { signal }),
  leader: (client, signal) => client.leader("a", { signal }),
  instances: (client, signal) => client.instances("a", { signal }),
  config: (client, signal) => client.config("a", { signal }),
  request: (client, signal) => client.request("GET", "/a?wait=1m", { signal }),
  register: (client, signal) => client.register("a", { ...instance, signal }),
  set: (client, signal) => client.set("/a", "", { signal }),
  create: (client, signal) => client.create("/a", "", { signal }),
  delete: (client, signal) => client.delete("/a", { signal }),
  txn: (client, signal) => client.txn([{ op: "delete", path: "/a" }], { signal }),
  push: (client, signal) => client.push("a", "", { signal }),
};

for (const [name, call] of Object.entries(calls)) {
  test(`${name} sends nothing after its signal has aborted`, async () => {
    const { client, sent } = fake();
    await rejects(call(client, AbortSignal.abort(reason)), (error) => error === reason);
    deepEqual(sent, []);
  });

  test(`the signal ends ${name} in an outage`, async () => {
    const { client } = fake(() => SILENCE);
    const signal = abortAfter(100);
    await rejects(call(client, signal), (error) => error === reason);
    ok(time < 1500, `took ${time} ms`);

    await client.close();
    deepEqual(getEventListeners(signal, "abort"), []);
  });
}

test("an aborted write that was sent has an unknown outcome, and spares later writes", async () => {
  let silent = true;
  const { client, times } = fake((route) => {
    return silent && /nodes|other/.test(route) ? SILENCE : null;
  });
  const unknown = { name: "OutcomeUnknownError", cause: reason };
  await rejects(client.set("/a", "", { signal: abortAfter(100) }), unknown);
  await rejects(client.request("POST", "/other", { signal: abortAfter(100) }), unknown);
  equal(times(WRITE).length, 1);

  silent = false;
  await client.set("/a", "");
  equal(times("POST /v1/leases").length, 1);
  await client.close();
});

test("an aborted write succeeds if its response comes soon", async () => {
  const { client } = fake((route) => (route === WRITE ? sleep(300) : null));
  equal((await client.set("/a", "", { signal: abortAfter(100) })).path, "/a");
  await client.close();
});

test("an abort doesn't take the lease of the keys from another write", async () => {
  const { client, times } = fake((route) => (route === "POST /v1/leases" ? sleep(1500) : null));
  const aborted = client.set("/b", "", { signal: abortAfter(100) });
  await Promise.all([rejects(aborted, reason), client.set("/a", "")]);
  deepEqual(times("PUT /v1/nodes/b"), []);
  await client.close();
});

test("an aborted call doesn't wait for its turn", async () => {
  const { client, times } = fake(() => sleep(1900));
  const others = Array.from({ length: 64 }, () => client.get("/other"));
  await rejects(client.set("/a", "", { signal: abortAfter(100) }), reason);
  ok(time < 1500, `took ${time} ms`);

  await Promise.all(others);
  await client.get("/other");
  deepEqual(times(WRITE), []);
  await client.close();
});

test("a fenced write with a signal of its own also ends with that of its lock", async () => {
  const busy = { status: 503, code: "no_leader", outcome: "refused" };
  const { client, times } = fake((route) => (route === WRITE ? busy : null));
  const write = (fence) => client.set("/a", "", { fence, signal: new AbortController().signal });
  await rejects(client.lock("a", write, { signal: abortAfter(1000) }), reason);
  ok(times(WRITE).at(-1) <= 1000);
  await client.close();
});

test("the signal ends a registration and a configuration", async () => {
  const { client, sent, times } = fake((route, { path }) => {
    if (path.includes("since=")) return SILENCE;
    return route.includes("config") || route.includes("services")
      ? { values: {}, next: "1", token: "7", renew: "/renew" }
      : null;
  });
  const signal = abortAfter(100);
  await client.register("a", { ...instance, signal });
  await client.config("a", { signal });

  await sleep(60_000);
  deepEqual(times("DELETE /v1/leases/s-1"), [100]);
  equal(sent.at(-1).time, 100);
  equal(timers.size, 0);
});

test("reads go through request, which a program may wrap", async (t) => {
  const { client, sent } = fake(nothing);
  const { mock } = t.mock.method(client, "request", async () => {
    return { stat: {}, children: [], instances: [] };
  });
  await client.get("/a");
  await client.children("/a");
  await client.leader("a");
  await client.instances("a");
  deepEqual([mock.callCount(), sent.length], [4, 0]);
});

test("a URL is an endpoint", async () => {
  const url = new URL("http://one:7071/coord/");
  const { client, sent } = fake(nothing, { endpoints: url });
  for (const each of [client, new Client(url), new Client({ endpoints: [url] })]) {
    await each.get("/a");
    const { host, port, path } = sent.at(-1);
    deepEqual([host, port, path], ["one", "7071", "/coord/v1/nodes/a"]);
  }
});

test("an option that a call doesn't have is refused before a request", async () => {
  const { client, sent } = fake(() => ({ stat: {}, children: [] }));
  for (const [mistake, message] of [
    [() => client.children("/a", { recursive: true }), /signal, not 'recursive'/],
    [() => client.get("/a", "utf8"), /must be an object/],
    [() => client.leader("a", { signal: "x" }), /AbortSignal/],
    [() => client.get("/a", AbortSignal.abort()), /\{ signal \}/],
    [() => client.set("/a", "", AbortSignal.abort()), /\{ signal \}/],
    [() => client.register("a", instance, { tags: [] }), /second argument/],
    [() => client.close({ drainMs: 1 }), /without options/],
    [async () => new Client(new URL("http://one:1"), { token: "x" }), /first argument/],
  ]) {
    await rejects(mistake, { name: "TypeError", message });
  }
  deepEqual(sent, []);

  await Promise.all(["/a", "/b"].map(client.get, client));
  await client.get("/a", null);
  await client.get("/a", { signal: undefined });
  await client.close("SIGTERM");
});

test("request, and each close, refuse misplaced options", async () => {
  const { client, sent } = fake((route, { path }) => {
    if (route.includes("/instances/")) return { token: "7", renew: "/renew", release: "/end" };
    if (!route.includes("/config/")) return null;
    return path.includes("since=") ? SILENCE : { values: {}, version: 1, next: "1" };
  });
  await rejects(client.request("GET", "/a", undefined, { signal: abortAfter(1) }), TypeError);
  deepEqual(sent, []);

  for (const it of [await client.register("a", instance), await client.config("a")]) {
    await rejects(it.close({ force: true }), TypeError);
    await it.close("SIGTERM"); // as a listener of process
  }
  await client.close();
});
