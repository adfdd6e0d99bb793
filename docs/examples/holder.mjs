// A lock, a registration and a queue's worker over HTTP. docs/other-languages.md explains the rules.
//
//   COORD_ENDPOINTS=http://a:7070,http://b:7070,http://c:7070 node holder.mjs lock|register|work
//
// Copy this file, and replace the examples at its end. It needs Node.js 18. Work that blocks the event loop also stops the renewals.
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";

const MEMBERS = (process.env.COORD_ENDPOINTS ?? "http://localhost:7070").split(",");
const TTL = process.env.TTL ?? "15s";
const TIMEOUT = 2000; // milliseconds for a response; a frozen member accepts connections and never responds
const LOCK_WAIT = 60_000; // after it you lose your place in line, and a frozen member can cost you as long; fetch allows 5 minutes
const ITEM_WAIT = 5000;

/** @typedef {Record<string, any>} Json */
/** @typedef {(lease: Lease) => Promise<unknown>} Action */

let member = 0; // index of the member in use

/** A failed request. The status is 0 if there was no response. */
class Problem extends Error {
  /** @param {number} status @param {string} text */
  constructor(status, text) {
    super(text);
    this.status = status;
    this.temporary = status === 0 || status === 429 || status >= 500;
  }
}

/** Returns a caught error if it is a Problem, and throws any other. @param {unknown} error */
function asProblem(error) {
  if (error instanceof Problem) return error;
  throw error;
}

/**
 * Sends a request once. After a temporary failure, the next request goes to the next member.
 * @param {string} method @param {string} path @param {Record<string, string>} headers @param {string} [body]
 * @returns {Promise<Json>}
 */
async function send(method, path, headers, body, wait = 0) {
  const used = member;
  const url = MEMBERS[used] + path;
  headers = { ...headers, "X-Coord-Path": path.split("?")[0] }; // or a proxy that decodes could change a name
  let problem;
  try {
    const response = await fetch(url, { method, headers, body, signal: AbortSignal.timeout(wait + TIMEOUT) });
    const text = await response.text();
    if (response.ok) return JSON.parse(text || "{}");
    problem = new Problem(response.status, `${method} ${url}: ${text.trim()}`);
  } catch (error) {
    problem = new Problem(0, `${method} ${url}: ${/** @type {Error} */ (error).cause ?? error}`);
  }
  if (problem.temporary) {
    console.log(problem.message);
    member = (used + 1) % MEMBERS.length;
  }
  throw problem;
}

/**
 * Repeats a request for up to a minute. It must have an Idempotency-Key, or be harmless to repeat.
 * @param {string} method @param {string} path @param {Record<string, string>} headers @param {string} [body]
 */
async function retry(method, path, headers, body) {
  const end = performance.now() + 60_000;
  for (;;) {
    try {
      return await send(method, path, headers, body);
    } catch (error) {
      if (!asProblem(error).temporary || performance.now() > end) throw error;
    }
    await sleep(200);
  }
}

/** Converts a duration such as 1m30s. @param {string} duration */
function milliseconds(duration) {
  /** @type {Record<string, number>} */
  const units = { h: 3_600_000, m: 60_000, s: 1000, ms: 1 };
  return [...duration.matchAll(/([\d.]+)([a-z]+)/g)].reduce((sum, [, number, unit]) => sum + Number(number) * units[unit], 0);
}

/**
 * Encodes a name for a URL. A proxy may decode a slash or resolve dots, and the request would then be about another name.
 * @param {string} name
 */
function segment(name) {
  if (name.includes("/") || ["", ".", ".."].includes(name)) throw new Error(`the name "${name}" must be one path segment`);
  return encodeURIComponent(name);
}

/** A lease for one attempt to acquire something. Closing it removes all that the attempt has left. */
class Lease {
  /** The response that granted the lock, item or instance. @type {Json} */
  grant = {};
  deadline = 0;
  ended = false;

  /** @param {Json} opened */
  constructor(opened) {
    this.id = String(opened.id);
    this.headers = { "Coord-Session": this.id, "Coord-Session-Secret": String(opened.secret) };
    this.ttl = milliseconds(opened.ttl); // the cluster's limits may have changed it
  }

  /** Returns the milliseconds for which you may still work. Once it is 0, it stays 0. */
  left() {
    const left = Math.floor(this.deadline - performance.now());
    if (left <= 0) this.ended = true;
    return this.ended ? 0 : left;
  }

  /** @param {string} method */
  async renew(method) {
    const sent = performance.now();
    await send(method, this.grant.renew, this.headers); // a plain keep-alive wouldn't notice that the grant has ended
    this.deadline = sent + 0.8 * this.ttl; // the rest is the time to stop
  }

  /** @param {string} method */
  async keepRenewing(method) {
    for (await sleep(1000); !this.ended; await sleep(1000)) {
      try {
        await this.renew(method);
      } catch (error) {
        if (asProblem(error).temporary || this.ended) continue;
        console.log(asProblem(error).message);
        this.ended = true;
      }
    }
  }

  async close() {
    this.ended = true;
    try {
      await retry("DELETE", `/v1/leases/${this.id}`, this.headers);
    } catch (error) {
      if (asProblem(error).status !== 410) console.log(`the lease is left to expire: ${error}`); // 410: it has ended already
    }
  }
}

/**
 * Waits until acquire gets something, and renews it with that HTTP method while use runs.
 * @param {(lease: Lease) => Promise<Json>} acquire @param {string} method @param {Action} use
 */
async function hold(acquire, method, use) {
  for (;;) {
    let lease;
    let held = false;
    try {
      lease = new Lease(await retry("POST", "/v1/leases", {}, JSON.stringify({ ttl: TTL })));
      lease.grant = await acquire(lease);
      if (Object.keys(lease.grant).length === 0) continue; // the queue is empty
      await lease.renew(method); // the grant may be old, so it sets no deadline
      held = true;
      void lease.keepRenewing(method);
      return await use(lease);
    } catch (error) {
      const { temporary, status, message } = asProblem(error);
      if (held || !(temporary || status === 409 || status === 410)) throw error; // 409: taken; 410: the lease has ended
      if (!temporary && !message.includes("lock_held")) console.log(message);
    } finally {
      await lease?.close();
    }
    await sleep(500);
  }
}

/** Waits for a lock, and holds it until use returns or left() is 0. @param {string} name @param {Action} use */
function lock(name, use) {
  const path = `/v1/locks/${segment(name)}`;
  return hold(
    (lease) => send("POST", `${path}?wait=${LOCK_WAIT}ms`, lease.headers, undefined, LOCK_WAIT),
    "POST",
    use, // closing the lease releases the lock
  );
}

/**
 * Keeps an instance registered for ever. While another lease has its id, it waits.
 * @param {string} service @param {string} instance @param {string} address @param {number} port
 */
async function register(service, instance, address, port) {
  const path = `/v1/services/${segment(service)}/instances/${segment(instance)}`;
  for (;;) {
    await hold((lease) => send("PUT", path, lease.headers, JSON.stringify({ address, port })), "PUT", async (lease) => {
      console.log(`registered ${instance}`);
      while (lease.left()) await sleep(100);
      console.log(`lost ${instance}`);
    });
  }
}

/**
 * Runs job for each item, for ever. The item is lease.grant. If job throws, the item is tried again.
 * @param {string} queue @param {Action} job
 */
async function work(queue, job) {
  const path = `/v1/queues/${segment(queue)}`;
  /** @param {Lease} lease */
  const receive = (lease) => send("POST", `${path}/receive?wait=${ITEM_WAIT}ms`, lease.headers, undefined, ITEM_WAIT);
  for (;;) {
    await hold(receive, "PUT", async (lease) => {
      const item = lease.grant;
      let [method, url] = ["DELETE", item.ack];
      try {
        await job(lease);
      } catch (error) {
        console.log(`failed ${item.id}: ${error}`);
        [method, url] = ["POST", `${path}/items/${item.id}/fail?token=${item.token}`];
      }
      lease.ended = true; // or a renewal would take the acknowledgement for a loss
      try {
        await retry(method, url, { "Idempotency-Key": randomUUID() });
      } catch (error) {
        console.log(`${item.id} may be delivered again: ${error}`);
      }
    });
  }
}

/** An example of work under a lock: it pushes a job, and then prints until the lock is lost. @param {Lease} lease */
async function lead(lease) {
  const { token } = lease.grant;
  try {
    await retry("POST", "/v1/queues/jobs/items", { "Idempotency-Key": randomUUID(), "Coord-Fencing-Token": `report=${token}` }, "3");
  } catch (error) {
    console.log(asProblem(error).message);
    return;
  }
  while (lease.left()) {
    console.log(`working on report with token ${token}`);
    await sleep(100);
  }
  console.log("lost report");
}

/** An example of a job: its data is a number of steps. @param {Lease} lease */
async function count(lease) {
  const item = lease.grant;
  if (!/^\d+$/.test(item.data)) throw new Error("the data isn't a number");
  for (let step = 0; step < Number(item.data); step++) {
    if (!lease.left()) throw new Error("the item is lost");
    console.log(`working on ${item.id} with token ${item.token}`);
    await sleep(100);
  }
}

switch (process.argv[2]) {
  case "lock":
    for (;;) await lock("report", lead);
  case "register":
    await register("web", "web-1", "10.0.0.1", 8080);
    break;
  case "work":
    await work("jobs", count);
    break;
  default:
    console.error("usage: holder.mjs lock|register|work");
    process.exitCode = 2;
}
