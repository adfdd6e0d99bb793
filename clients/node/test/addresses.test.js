import assert from "node:assert/strict";
import dns from "node:dns";
import { test } from "node:test";
import { promisify } from "node:util";

// The library copies the clocks when it is loaded.
let date = 1;
Date.now = () => date;
await import("./fake.js");
const { Addresses } = await import("../src/addresses.js");

const records = (hosts) => [...hosts].map((address) => ({ address, family: 4 }));
const answer = (hosts) => (dns.lookup = (_, __, done) => done(null, records(hosts)));
const fail = (code) => (dns.lookup = (_, __, done) => done({ code }));

async function known() {
  const addresses = new Addresses("coord.example");
  const hosts = async () => {
    const list = await promisify(addresses.lookup)("", { all: true });
    return list.map((it) => it.address).join("");
  };

  answer("ab");
  await hosts();
  return { addresses, hosts };
}

test("only a failure changes the order of addresses", async () => {
  const { addresses, hosts } = await known();
  answer("ba");
  assert.equal(await hosts(), "ab");

  addresses.failed("a");
  answer("abc");
  assert.equal(await hosts(), "cba");
});

test("the last answer serves for a limited time", async () => {
  const { hosts } = await known();
  fail("EAI_AGAIN");
  assert.equal(await hosts(), "ab");

  date += 600_000;
  await assert.rejects(hosts, { code: "EAI_AGAIN" });
});

test("the last answer outlasts ENOTFOUND", async () => {
  const { hosts } = await known();
  fail("ENOTFOUND");
  assert.equal(await hosts(), "ab");
});

test("a late answer serves the next connection", async () => {
  const { addresses, hosts } = await known();
  const pending = [];
  dns.lookup = (_, __, done) => pending.push(done);
  assert.deepEqual([await hosts(), await hosts(), pending.length], ["ab", "ab", 1]);

  pending[0](null, records("c"));
  await addresses.refresh();
  assert.equal(await hosts(), "c");
});
