const { spawn } = require("node:child_process");
const { once } = require("node:events");
const { createServer } = require("node:net");
const globals = require("@jest/globals");
const { Client, GrantLostError } = require("coordkv");

const { afterEach, beforeEach, expect, test } = globals;
globals.jest.setTimeout(30_000); // above the client's timeout, so that you see its errors

/** @type {import("node:child_process").ChildProcess} */
let member;
/** @type {Client} */
let client;

beforeEach(async () => {
  const free = createServer().listen(0, "127.0.0.1");
  await once(free, "listening");
  const { port } = /** @type {import("node:net").AddressInfo} */ (free.address());
  await once(free.close(), "close");

  client = new Client({ endpoints: `http://127.0.0.1:${port}` });
  member = spawn("coord", ["dev", "--memory", "--listen", `127.0.0.1:${port}`], {
    stdio: ["ignore", "ignore", "inherit"],
  });
  await once(member, "spawn");
  await client.get("/"); // is retried until the member serves
});

afterEach(async () => {
  globals.jest.useRealTimers();
  await client.close().finally(() => member.kill("SIGKILL"));
});

test("a broken lock writes nothing", async () => {
  const report = client.lock("nightly", async (grant) => {
    await client.request("DELETE", `/v1/locks/nightly?force&token=${grant.token}`);
    await client.set("/report", "done", { fence: grant });
  });
  await expect(report).rejects.toThrow(GrantLostError);
  expect(await client.get("/report")).toBeNull();
});

test("a report can be written in the new year", async () => {
  globals.jest.useFakeTimers({ now: new Date("2030-12-31") });
  await client.lock("nightly", async (grant) => {
    globals.jest.advanceTimersByTime(24 * 3600_000);
    await client.set("/report", new Date().toISOString(), { fence: grant });
  });
  expect(String((await client.get("/report"))?.data)).toMatch(/^2031/);
});
