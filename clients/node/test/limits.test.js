import { equal, ok, rejects } from "node:assert/strict";
import { test } from "node:test";
import { unreachable } from "../src/errors.js";
import { SILENCE, fake, sleep, time } from "./fake.js";

const RATE = { status: 429, code: "rate_limited", outcome: "refused" };
const LIMIT = { ...RATE, limit: 1 };
const HELD = { code: "lock_held", outcome: "refused" };
const [OPEN, RELEASE] = ["POST /v1/leases", "DELETE /v1/leases/s-1"];
const [LOCK, KEEP_ALIVE] = ["POST /v1/locks/a", "PUT /v1/leases/s-1/keepalive"];
const nothing = () => {};
const down = () => Promise.reject(unreachable("down"));

for (const [name, refusal, lease] of [
  ["goes without a lease at the limit of sessions", LIMIT, undefined],
  ["waits for its lease at the rate", RATE, "s-1"],
]) {
  test(`a write ${name}`, async () => {
    const responses = [refusal];
    const { client, sent } = fake(() => responses.shift());
    await client.set("/a", "");
    equal(sent.at(-1).headers["coord-session"], lease);
    ok(sent.at(-1).headers["idempotency-key"]);
    await client.close();
  });
}

test("a refusal wins over a failed connect of its round", async () => {
  for (const [code, respond] of [
    ["rate_limited", () => RATE],
    ["unreachable", () => (time ? down() : RATE)],
    ["outcome_unknown", () => (time ? RATE : SILENCE)],
  ]) {
    const { client } = fake((route, { host }) => {
      if (route.includes("leases")) return null;
      return host === "one" ? respond() : down();
    });
    await rejects(client.set("/a", ""), { code });
    await client.close();
  }
});

test("a late refusal is reported, whatever time is left for the last attempt", async () => {
  for (let timeoutMs = 1000; timeoutMs < 2000; timeoutMs += 50) {
    const respond = (route, _, silence) => {
      if (!route.startsWith("PUT /v1/nodes")) return null;
      return silence < 250 ? SILENCE : sleep(250).then(() => LIMIT);
    };
    const { client } = fake(respond, { timeoutMs });
    await rejects(client.set("/a", ""), { code: "rate_limited" });
    await client.close();
  }
});

test("a waiter's last attempt doesn't hide the refusal of its lease", async (t) => {
  t.mock.method(Math, "random", () => 0);
  const { client } = fake((_, { host }) => (host === "one" ? down() : LIMIT));
  await rejects(client.lock("a", nothing, { waitMs: 0 }), { code: "rate_limited" });
});

for (const [name, responses, keeps] of [
  ["keeps its lease", {}, true],
  ["replaces a lease with a node", { "GET /v1/leases/s-1": { nodes: ["/a"] } }, false],
  ["replaces an ended lease", { [KEEP_ALIVE]: { code: "no_session", outcome: "refused" } }, false],
]) {
  test(`a refused waiter ${name}, and leaves none`, async () => {
    const { client, times } = fake((route) => (route === LOCK ? LIMIT : responses[route]));
    await rejects(client.lock("a", nothing, { waitMs: 30_000 }), { code: "rate_limited" });
    equal(times(OPEN).length, keeps ? 1 : times(LOCK).length);
    equal(times(RELEASE).length, times(OPEN).length);
  });
}

for (const refused of [OPEN, LOCK]) {
  test(`a lock gives up after its timeout if a limit refuses ${refused}`, async () => {
    const { client, times } = fake((route) => (route === refused ? LIMIT : null));
    await rejects(client.lock("a", nothing), { code: "rate_limited" });
    equal(Math.round(times(refused).at(-1)), 10_000);
    equal(times(RELEASE).length, refused === LOCK ? 1 : 0);
  });
}

for (const [name, respond, options] of [
  ["the rate", () => RATE],
  ["a full cluster", () => ({ code: "no_space", outcome: "refused" })],
  ["a limit within its wait", () => LIMIT, { waitMs: 60_000 }],
  ["short times at a limit", () => (time % 10_000 < 6000 ? LIMIT : HELD)],
  ["the leases that an outage has left", () => (time && time < 20_000 ? down() : LIMIT)],
]) {
  test(`a lock outlasts ${name}`, async () => {
    const { client } = fake((route) => (route === LOCK && time < 40_000 ? respond() : null));
    await client.lock("a", nothing, options);
  });
}

test("a lock outlasts a lease that its client couldn't close", async () => {
  let began = Infinity;
  const { client } = fake((route) => {
    if (route === RELEASE) return down();
    return route === OPEN && time >= began && time < began + 20_000 ? LIMIT : null;
  });
  await client.lock("a", nothing);
  began = time;
  await client.lock("a", nothing);
});

test("a member that is down doesn't keep a refused lock waiting", async () => {
  const { client } = fake((route, { host }) => {
    if (route !== LOCK) return null;
    return host === "one" ? down() : LIMIT;
  });
  await rejects(client.lock("a", nothing), { code: "rate_limited" });
});

test("a refused worker keeps its lease until the close", async () => {
  const { client, times } = fake((route) => (route.endsWith("receive") ? LIMIT : null));
  await Promise.all([client.work("a", nothing), sleep(30_000).then(() => client.close())]);
  equal(times(OPEN).length, 1);
  equal(times(RELEASE).length, 1);
});
