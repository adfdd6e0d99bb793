import { deepEqual, equal, match, rejects } from "node:assert/strict";
import { test } from "node:test";
import { SILENCE, fake, sleep, time } from "./fake.js";

const TOKEN = `coord-${"t".repeat(43)}`;
const DOWN = { status: 503, code: "no_quorum", outcome: "refused" };
const mixed = { code: "mixed_clusters", message: /\/\/a1 to a, and http:\/\/b1 to b/ };

/** The first letter of a host is its cluster, but s is silent, and h hides the id. */
function list(hosts, respond = () => {}, idOf = () => {}) {
  const endpoints = hosts.split(",").map((host) => `http://${host}`);
  const [probes, warnings] = [[], []];
  const options = { endpoints, token: TOKEN, onWarning: (text) => warnings.push(text) };
  const { client, sent } = fake(respond, options, (request) => {
    probes.push(request);
    return idOf(request) ?? { s: SILENCE, h: "" }[request.host[0]] ?? request.host[0];
  });
  const read = (signal) => client.request("GET", "/v1/cluster", { signal });
  return { client, read, probes, warnings, hosts: () => sent.map((it) => it.host).join() };
}

for (const endpoints of ["a1,b1", "a1,a1:7070,b1", "s,a1,b1", "h1,h2,h3,a1,b1", "a1,a2,b1,b2"]) {
  test(`${endpoints} is a final error, before any credentials are sent`, async () => {
    const { read, probes, hosts } = list(endpoints);
    await Promise.all([rejects(read, mixed), rejects(read, mixed)]);
    await rejects(read, mixed);
    equal(hosts(), "");
    equal(probes.length, new Set(probes.map((it) => it.host)).size);
    deepEqual(probes.filter((it) => it.headers.authorization), []);
  });
}

test("a majority drops the others, and says so once", async () => {
  const responses = [DOWN, DOWN, DOWN];
  const { read, warnings, hosts } = list("b1,a1,a2", () => responses.shift());
  await read();
  await read();
  equal(hosts(), "a1,a2,a1,a2,a2");
  equal(warnings.length, 1);
  match(warnings[0], /another cluster.*\/\/b1$/);
});

for (const [endpoints, ms, host] of [
  ["a1,a2,a3", 0, "a1"],
  ["s,a1,a2", 100, "a1"],
  ["s,h1,h2", 100, "h1"],
  ["s,a1", 1000, "a1"],
]) {
  test(`${endpoints} costs ${ms} ms`, async () => {
    const { read, hosts } = list(endpoints);
    await read();
    deepEqual([time, hosts()], [ms, host]);
  });
}

test("an endpoint that was silent can serve after a restore", async () => {
  const { read, hosts } = list("s,a1,a2", (_, { host }) => (host === "s" ? null : DOWN));
  await read();
  equal(hosts(), "a1,a2,s");
});

for (const response of [SILENCE, 502]) {
  test(`${String(response)} from all endpoints is no comparison`, async () => {
    const whileDown = (result) => () => (time < 20_000 ? result : null);
    const { client, read } = list("a1,b1", whileDown(SILENCE), whileDown(response));
    await rejects(client.set("/a", ""), { code: "unreachable" });
    await sleep(5000);
    await rejects(read, mixed);
  });
}

test("a proxy may drop the probes", async () => {
  const { read, probes } = list("s1,s2");
  await read();
  await read();
  equal(probes.length, 4);
});

test("an aborted call leaves the comparison to the next one", async () => {
  const { read } = list("s,a1,b1");
  const abort = new AbortController();
  const aborted = rejects(read(abort.signal), (error) => error.code !== "mixed_clusters");
  abort.abort();
  await aborted;
  await rejects(read, mixed);
});
