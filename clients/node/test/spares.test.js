import { deepEqual, equal, match, rejects, throws } from "node:assert/strict";
import { test } from "node:test";
import { SILENCE, block, fake, sleep, time, timers } from "./fake.js";

const UNLOCK = "DELETE /end";

/** Numbers the leases, and makes that number the token. Its client has just ended a lock. */
async function afterALock(respond = () => {}, options = {}) {
  const leases = new Set();
  let opened = 0;
  const it = fake((route, { headers }) => {
    const token = headers["coord-session"];
    if (route === "POST /v1/leases") {
      leases.add(++opened);
      return { id: `${opened}`, secret: "x", ttl: "15s" };
    }
    if (route.startsWith("DELETE /v1/leases")) leases.delete(Number(token));
    if (/^POST .v1.(locks|elections)/.test(route)) {
      return { token, lock: "a", renew: "/renew", release: `/end?token=${token}` };
    }
    return opened > 1 ? respond(route) : null;
  }, options);

  const cycle = (more) => it.client.lock("a", ({ token }) => Number(token), more);
  await cycle();
  return { ...it, cycle, open: () => [...leases] };
}

test("a lone lock closes its lease", async () => {
  const { cycle, open } = await afterALock();
  deepEqual(open(), []);
  await sleep(250);
  await cycle();
  deepEqual(open(), []);
});

test("a lock costs two requests, and a close ends its lease", async () => {
  const { client, cycle, open, sent } = await afterALock();
  await cycle();
  sent.length = 0;
  deepEqual([await cycle(), await cycle()], [2, 2]);
  equal(sent.map(({ method }) => method).join(), "POST,DELETE,POST,DELETE");
  await client.close();
  deepEqual([open(), timers.size], [[], 0]);
});

test("a spare lease closes itself, and leaves no timer that would delay an exit", async () => {
  const { cycle, open } = await afterALock();
  await cycle();
  await sleep(251);
  deepEqual([open(), timers.size], [[], 0]);
});

test("in an outage, a spare lease delays a close by 3 s, and tries two members", async () => {
  const respond = (route) => (route.startsWith("DELETE /v1/leases") ? SILENCE : null);
  const { client, cycle, times } = await afterALock(respond);
  await cycle();
  await client.close();
  deepEqual([time, times("DELETE /v1/leases/2"), timers.size], [3000, [0, 2000], 0]);
});

test("an old lease isn't reused", async () => {
  const { client, cycle } = await afterALock();
  await cycle();
  block(1000);
  equal(await cycle(), 3);
  await client.close();
});

test("blocks never share a lease, and a term has its own", async () => {
  const { client, cycle } = await afterALock();
  await cycle();
  await client.elect("a", ({ token }) => equal(token, 3n));
  deepEqual(await Promise.all([cycle(), cycle()]), [2, 4]);
  deepEqual((await Promise.all([cycle(), cycle()])).sort(), [2, 4]);
  await client.close();
});

test("a grant is lost before its release, and its signal spares the next holder", async () => {
  let first, seen;
  const { client } = await afterALock((route) => {
    if (route === UNLOCK) seen ??= first.signal.aborted;
  });
  const controller = new AbortController();
  await client.lock("a", (grant) => (first = grant), { signal: controller.signal });
  await client.lock("a", async (second) => {
    controller.abort();
    await sleep(20_000);
    deepEqual([seen, second.token, second.signal.aborted], [true, first.token, false]);
    throws(first.check, { name: "GrantLostError" });
  });
});

test("a failed block, or the copy of a shared grant, closes the lease", async () => {
  const respond = (route) => (route.startsWith("GET") ? { nodes: ["own", "copy"] } : null);
  const { client, cycle, open } = await afterALock(respond);
  await cycle();
  await rejects(client.lock("a", () => Promise.reject(new RangeError())), RangeError);
  for (const options of [{ shared: true }, { limit: 2 }]) {
    await cycle(options);
    deepEqual(open(), []);
  }
});

test("a shared lock needs no record", async () => {
  const nodes = ["own"];
  const { cycle, open } = await afterALock((route) => {
    if (route === "POST /v1/txn") return { code: "stale_token", outcome: "decided" };
    return route === UNLOCK ? { code: "not_holder", outcome: "decided" } : { nodes };
  });
  await cycle({ shared: true });
  nodes.pop();
  await rejects(cycle({ shared: true }), { name: "GrantLostError" });
  deepEqual(open(), []);
});

test("without a record, a refused release is a loss, and a silent one a warning", async () => {
  const warnings = [];
  const releases = [{ code: "not_holder", outcome: "decided" }, SILENCE];
  const respond = (route) => {
    if (route === "POST /v1/txn") return { code: "stale_token", outcome: "decided" };
    return route === UNLOCK ? releases.shift() : null;
  };
  const { cycle, open } = await afterALock(respond, { onWarning: (it) => warnings.push(it) });
  await rejects(cycle(), { name: "GrantLostError", code: "stale_token" });
  await cycle();
  match(warnings.join(), /can't tell if lock a was broken/);
  deepEqual(open(), []);
});
