import { deepEqual, equal, match, ok, rejects, throws } from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { SILENCE, block, fake, sleep, time, timers } from "./fake.js";

const RELEASE = "DELETE /v1/leases/s-1";
const nothing = () => {};

test("endpoints get a default port, and names are escaped", async () => {
  const { client, sent } = fake(nothing, { endpoints: "[::1]/coord/" });
  await client.get("/a b/?ä");
  const [{ host, port, path }] = sent;
  deepEqual([host, port, path], ["::1", "7070", "/coord/v1/nodes/a%20b/%3F%C3%A4"]);
});

test("a header may be named __proto__", async () => {
  const { client, sent } = fake();
  await client.request("GET", "/a", { headers: { ["__proto__"]: "x" } });
  deepEqual(Object.entries(sent[0].headers), [["__proto__", "x"]]);
});

test("wrong settings and arguments are refused before any request", async () => {
  for (const options of [{ endpoints: "a/v1" }, { token: "x" }, { graceMs: -1 }, { grace: 1 }]) {
    throws(() => fake(nothing, options), TypeError);
  }

  const { client, sent } = fake();
  await rejects(client.txn([{ op: "delete", path: "/a", version: undefined }]), TypeError);
  await rejects(client.txn([], { checks: [{ path: "/a", absent: null }] }), TypeError);
  await rejects(client.push("a", "", { fence: undefined }), TypeError);
  await rejects(client.once("a", nothing, {}), TypeError);
  await rejects(client.work("a", async function* () {}), TypeError);
  for (const jobTimeoutMs of [0, -1, NaN, Infinity, 2 ** 31, "5"]) {
    await rejects(client.work("a", nothing, { jobTimeoutMs }), /TypeError: jobTimeoutMs/);
  }
  deepEqual(sent, []);
});

test("a write is retried at the next member with its key, and never without one", async () => {
  const { client, sent, times } = fake((route) => (route.includes("leases") ? null : SILENCE));
  await rejects(client.set("/a", ""), { name: "OutcomeUnknownError" });
  const [first, second] = sent.filter(({ method }) => method === "PUT");
  deepEqual([first.host, second.host], ["one", "two"]);
  ok(first.headers["idempotency-key"]);
  deepEqual(second.headers, first.headers);

  await rejects(client.request("POST", "/other"), { name: "OutcomeUnknownError" });
  equal(times("POST /other").length, 1);
  await client.close();
});

test("no room for a key leaves an earlier attempt in doubt", async () => {
  const full = { code: "window_full", outcome: "decided" };
  const responses = [full, SILENCE, full];
  const { client } = fake((route) => (route.includes("nodes") ? responses.shift() : null));
  for (const code of ["window_full", "outcome_unknown"]) {
    await rejects(client.set("/a", ""), { code });
  }
  await client.close();
});

for (const [name, responses, call] of [
  ["200 calls", 0, (client) => Promise.any(Array.from({ length: 200 }, () => client.get("/")))],
  ["trying a lock", 1, (client) => client.lock("a", nothing, { waitMs: 0 })],
  ["the end of a lock", 2, (client) => client.lock("a", nothing)],
  ["a stop during an ack", 2, (c) => c.work("a", () => void sleep(1).then(() => c.close()))],
]) {
  test(`in an outage, one timeout is enough for ${name}`, async () => {
    const { client, sent } = fake(() => (sent.length > responses ? SILENCE : null));
    await call(client).catch(nothing);
    ok(time > 9000 && time < 11_000, `took ${time} ms`);
    await client.close();
    equal(timers.size, 0);
  });
}

for (const [drainMs, jobMs, route, at] of [
  [9000, 5000, "DELETE /ack", 5000],
  [0, 1000, "POST /release", 1000],
  [1000, 2000, "POST /release", 2000],
  [1000, 9000, "POST /release", 4001],
]) {
  test(`with a drain of ${drainMs} ms, a job of ${jobMs} ms ends with ${route}`, async () => {
    const { client, sent } = fake();
    const working = client.work("a", () => sleep(jobMs), { drainMs });
    await sleep(1);
    await Promise.race([client.close(), client.close()]);
    equal(time, at);

    await working;
    const routes = sent.map((it) => it.route).filter((it) => it !== "PUT /renew");
    deepEqual(routes.slice(2), [route, RELEASE]);
    equal(timers.size, 0);
  });
}

for (const [drainMs, jobMs, route, at] of [
  [9000, 1500, "DELETE /ack", 1500],
  [9000, 8000, "POST /ack/fail", 8000],
  [3000, 9000, "POST /ack/fail", 6001],
  [1000, 2500, "POST /release", 2500],
]) {
  test(`with a time limit and a drain of ${drainMs} ms, ${route} is sent at ${at} ms`, async () => {
    const { client, times } = fake();
    const working = client.work("a", () => sleep(jobMs), { drainMs, jobTimeoutMs: 2000 });
    await sleep(1);
    await client.close();

    await working;
    deepEqual([times(route)[0], times("POST /release").length], [at, +route.includes("release")]);
    equal(timers.size, 0);
  });
}

for (const lostAt of [3000, 6000]) {
  test(`a loss at ${lostAt} ms ends the drain of an overdue job, and is logged`, async () => {
    const warnings = [];
    const refusal = { code: "not_holder", outcome: "decided" };
    const respond = (route) => (time >= lostAt && /renew|fail/.test(route) ? refusal : null);
    const { client } = fake(respond, { onWarning: (text) => warnings.push(text) });
    const job = (item) => sleep(20_000).then(item.check);
    const working = client.work("a", job, { drainMs: 60_000, jobTimeoutMs: 2000 });
    await sleep(4000);
    await client.close();
    equal(time, Math.max(lostAt, 4000) + 3000);

    await working;
    equal(warnings.length, 2, warnings.join("\n"));
    match(warnings[1], /may be delivered again: not_holder: lost item 1/);
  });
}

test("an overdue job that was stopped gets no second drain", async () => {
  const { client } = fake();
  const stop = new AbortController();
  const options = { drainMs: 5000, jobTimeoutMs: 1000, signal: stop.signal };
  const working = client.work("a", () => sleep(60_000), options).catch(nothing);
  await sleep(2000);
  stop.abort();
  await sleep(6000);
  await client.close();

  equal(time, 11_000);
  await working;
});

test("a job that blocks the event loop finds its time limit in check", async (t) => {
  const { client } = fake((route) => void (route.includes("/ack") && client.close()));
  const job = t.mock.fn((item) => {
    block(2000);
    item.check();
  });
  await client.work("a", job, { jobTimeoutMs: 2000 });
  equal(job.mock.calls[0].error.message, "timeout: item 1 of queue a: not finished within 2s");
});

test("a skipped run is an error only if it is overdue, also at members of release 0.11", async () => {
  const HOUR = 3600_000;
  const old = (state, hours, overdue) => {
    const since = new Date(Date.now() - hours * HOUR).toISOString();
    return { once: "a", begun: false, state, owner: "web-2:7", since, overdue };
  };
  const refusal = (code) => ({ code, outcome: "refused", detail: "web-2:7 runs it" });
  const once = (response) => {
    const respond = (route) => (route.includes("once") ? response : null);
    const { client } = fake(respond, { endpoints: "one,[::1]:7" });
    return client.once("a", nothing, { everyMs: 24 * HOUR });
  };

  const skipped = [old("done", 1), old("running", 22, true), old("running", 24)];
  for (const response of [...skipped, refusal("not_due"), refusal("already_running")]) {
    equal(await once(response), false);
  }

  // Advice to delete the run's node could stop a later run.
  const hint = /`coord once ls --endpoints 'http:..one,http:..\[::1\]:7'`/;
  for (const response of [old("running", 23.5, true), refusal("overdue")]) {
    await rejects(once(response), { code: "overdue", message: /^overdue: job a: web-2:7/, hint });
  }
});

test("a grant that arrives during close is released unused", async () => {
  const { client, times } = fake((route) => (/receive|locks/.test(route) ? sleep(100) : null));
  const calls = [client.work("a", nothing), rejects(client.lock("a", nothing))];
  await sleep(1);
  await client.close();
  deepEqual([times("POST /release"), times(RELEASE)], [[100], [100, 100]]);
  await Promise.all(calls);
});

test("close inside a block waits out the grace, and a later error is passed on", async () => {
  const { client, times } = fake();
  const locking = client.lock("a", () => client.close().then(() => Promise.reject("late")));
  await rejects(locking, /^late$/);
  deepEqual(times(RELEASE), [3000]);
});

test("a function that outlasts the grace keeps its lock, and a later close waits for it", async () => {
  const { client, times } = fake((route) => (route === RELEASE ? sleep(100) : null));
  const locking = rejects(client.lock("a", () => sleep(5500)));
  await sleep(1);
  await client.close();
  await client.close();
  deepEqual([time, times(RELEASE)], [3001, []]);

  await sleep(2550);
  await client.close();
  deepEqual([time, times("POST /renew").at(-1), times(RELEASE)], [5600, 5000, [5500]]);
  await locking;
  equal(timers.size, 0);
});

test("after its signal, a lock is renewed a second after each renewal was sent", async () => {
  const { client, times } = fake((route) => (route === "POST /renew" ? sleep(400) : null));
  const stop = new AbortController();
  void sleep(1).then(() => stop.abort(new Error("stop")));
  await rejects(client.lock("a", () => sleep(4500), { signal: stop.signal }), { message: "stop" });
  deepEqual([times("POST /renew"), times(RELEASE)], [[1000, 2000, 3000, 4000], [4500]]);
});

test("a job that returns a generator fails, also if onWarning throws", async (t) => {
  const fallback = t.mock.method(process, "emitWarning", nothing);
  const respond = (route) => void (route.includes("/ack") && client.close());
  const { client, times } = fake(respond, { onWarning: JSON.parse });
  await client.work("a", () => (function* () {})());
  deepEqual([times("POST /ack/fail"), fallback.mock.callCount()], [[0], 1]);
});

test("not_holder at the end of a run is a loss, unless a response was lost", async () => {
  const gone = { code: "not_holder", outcome: "decided" };
  const ends = [gone, SILENCE, gone];
  const { client } = fake((route) => (route === "POST /end" ? ends.shift() : null));
  await rejects(client.once("a", nothing, { everyMs: 1 }), { name: "GrantLostError" });
  equal(await client.once("a", nothing, { everyMs: 1 }), true);
});

test("watches share one listener of a signal, and return() ends their wait", async () => {
  const { client } = fake((_, { path }) => (/since/.test(path) ? SILENCE : { events: [], next: 1 }));
  const { signal } = new AbortController();
  const watches = [await client.watch("/a", { signal }), await client.watch("/b", { signal })];
  for (const watch of watches) void watch.next();
  await sleep(1);
  equal(getEventListeners(signal, "abort").length, 1);

  for (const watch of watches) await watch.return();
  deepEqual([time, getEventListeners(signal, "abort")], [1, []]);
});

test("a minimum hold that may be the call's own isn't reported as lock_held", async () => {
  const held = { code: "lock_held", outcome: "decided" };
  const responses = [held, SILENCE, held];
  const { client } = fake((route) => (route.includes("locks") ? responses.shift() : null));
  for (const code of ["lock_held", "outcome_unknown"]) {
    await rejects(client.lock("a", nothing, { atLeastMs: 60_000, waitMs: 0 }), { code });
  }
});

test("a program's fake clock costs no grant", async (t) => {
  await fake().client.lock("a", () => t.mock.method(performance, "now", () => 1e9));
});

test("a stop hides only the errors that echo its signal", async () => {
  const { client } = fake((route) => /elections/.test(route) ? { term: "7" } : null);
  const stopWith = (error) => {
    const stop = new AbortController();
    const lead = () => {
      stop.abort();
      throw error;
    };
    return client.elect("a", lead, { signal: stop.signal });
  };

  await stopWith({ name: "CanceledError" });
  await rejects(stopWith({ name: "OrderCancelled" }), { name: "OrderCancelled" });
});

test("a signal need not be the `this` of its listeners", async () => {
  const listeners = [];
  const signal = { addEventListener: (_, it) => listeners.push(it), removeEventListener: nothing };
  const { client, times } = fake();
  await client.work("a", () => sleep(1).then(listeners[0]), { signal });
  deepEqual(times("POST /release"), [1]);
});

test("a long wait for a lock leaves a slow member more time with each attempt", async () => {
  const { client } = fake((route, _, silence) => {
    if (/locks/.test(route)) return sleep(6000);
    return route === "POST /renew" && silence < 2500 ? SILENCE : null;
  });
  equal(await client.lock("a", () => "done", { waitMs: 30_000 }), "done");
});

test("a release outlasts an outage that has used up the time of the call", async () => {
  const { client, sent, times } = fake(() => (sent.length > 2 && time < 11_000 ? SILENCE : null));
  await client.lock("a", nothing);
  await client.close();
  ok(times(RELEASE).at(-1) >= 11_000);
});

test("a finished run that expires before its record succeeds", async () => {
  const expired = { code: "session_expired", outcome: "decided" };
  const { client } = fake((route) => {
    if (route === "POST /end") return sleep(20_000).then(() => expired);
    return route === "PUT /renew" ? SILENCE : null;
  });
  equal(await client.once("a", nothing, { everyMs: 1 }), true);
});

test("an expiry names the failure of the renewals", async () => {
  const { client } = fake((route) => (route === "POST /renew" ? SILENCE : null));
  await rejects(client.lock("a", () => sleep(13_000)), /in time \(unreachable: no response/);
});

const stopAt = (ms) => {
  const stop = new AbortController();
  void sleep(ms).then(() => stop.abort());
  return stop.signal;
};
const write = (client) => (fence) => client.set("/a", "", { fence });

for (const [name, responses, call] of [
  ["the start of a watch", 0, (c, signal) => c.watch("/a", { signal }).then((it) => it.next())],
  ["the wait for a lock", 1, (c, signal) => c.lock("a", nothing, { signal })],
  ["the end of a lock", 2, (c, signal) => c.lock("a", nothing, { signal })],
  ["the wait for the lease of a write", 2, (c, signal) => c.lock("a", write(c), { signal })],
  ["a fenced write", 3, (c, signal) => c.lock("a", write(c), { signal })],
]) {
  test(`in an outage, a signal ends ${name}`, async () => {
    const { client, sent } = fake(() => (sent.length > responses ? SILENCE : null));
    await call(client, stopAt(500)).catch(nothing);
    ok(time <= 1700, `took ${time} ms`);
    await client.close();
    const late = sent.filter((it) => it.time > 500 && /nodes|txn|locks|watch/.test(it.route));
    deepEqual(late, []);
  });
}

for (const [route, call] of [
  ["POST /end", (c, signal) => c.once("a", nothing, { everyMs: 1, signal })],
  ["DELETE /ack", (c, signal) => c.work("a", nothing, { signal })],
]) {
  test(`after a signal, a call still waits for ${route}`, async () => {
    const { client, sent } = fake(() => (sent.length > 2 && time < 3000 ? SILENCE : null));
    await call(client, stopAt(500));
    const routes = sent.filter((it) => it.time >= 3000 && it.route !== "PUT /renew");
    deepEqual(routes.map((it) => it.route), [route, RELEASE]);
  });
}

test("a fenced write that is under way at the signal gets its response", async () => {
  const { client } = fake((route) => (route.includes("nodes") ? sleep(800) : null));
  const locking = client.lock("a", write(client), { signal: stopAt(50) });
  await rejects(locking, { name: "AbortError" });
});

test("the function of a lock may return a watch", async () => {
  const { client } = fake((route) => (route === "GET /v1/watch/a" ? { events: [] } : undefined));
  const watch = await client.lock("a", () => client.watch("/a"));
  ok(Symbol.asyncIterator in watch);
});
