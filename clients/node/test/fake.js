// A client with a fake transport, in virtual time, which jumps to the next timer when all is idle.
import nodeTimers from "node:timers";

export const timers = new Set();
export let time = 0;
export const sleep = (ms) => new Promise((resolve) => nodeTimers.setTimeout(resolve, ms));
export const block = (ms) => void (time += ms); // no timer runs meanwhile

performance.now = () => time;
nodeTimers.clearTimeout = (timer) => timers.delete(timer);
nodeTimers.setTimeout = (ring, ms) => {
  const timer = { ring, at: time + ms, unref: () => timer };
  timers.add(timer);
  setImmediate(() => {
    const [next] = [...timers].sort((a, b) => a.at - b.at);
    if (!timers.delete(next)) return;
    time = next.at;
    if (time > 1e6) throw new Error("the test hangs");
    next.ring();
  });
  return timer;
};

// The library copies the clock when it is loaded.
const { Client } = await import("../src/index.js");
const { Pool } = await import("../src/pool.js");
const { unreachable } = await import("../src/errors.js");

export const SILENCE = Symbol("no response");
const grant = { token: "7", renew: "/renew", release: "/end?token=7" };
const usual = {
  "POST /v1/leases": { id: "s-1", secret: "x", ttl: "15s" },
  "POST /v1/locks/a": { ...grant, lock: "a" },
  "POST /v1/once/a": grant,
  "POST /v1/queues/a/receive": { ...grant, id: "1", ack: "/ack?token=7", release: "/release" },
};

/**
 * `respond` gets "METHOD /path", and may return a body or SILENCE. `cluster` gets the options of a
 * request for /livez, and returns an id, an HTTP status or SILENCE.
 */
export function fake(respond = () => {}, options = {}, cluster = () => "c-1") {
  const sent = [];
  time = 0;
  Pool.prototype.exchange = async (scope, { options: request, silence }) => {
    if (request.path.endsWith("/livez")) {
      const id = await cluster(request);
      if (typeof id === "number") return [{ headers: {}, statusCode: id }];
      if (id !== SILENCE) return [{ headers: { "coord-cluster": id }, statusCode: 200 }];
      await scope.until(new Promise(() => {})); // virtual time would jump over an Alarm
      throw unreachable("no response in time", true);
    }

    const route = `${request.method} ${request.path.split("?")[0]}`;
    sent.push({ ...request, route, time });
    const body = (await respond(route, request, silence)) ?? usual[route] ?? { stat: {} };
    if (body === SILENCE) {
      await scope.sleep(silence);
      throw unreachable("no response in time", true);
    }

    const headers = { "content-type": "application/json", "coord-max-state-version": "12" };
    const statusCode = body.status ?? (body.code ? 409 : 200);
    return [{ headers, statusCode }, Buffer.from(JSON.stringify(body))];
  };

  const client = new Client({ endpoints: "one,two", onWarning() {}, ...options });
  const times = (route) => sent.filter((it) => it.route === route).map((it) => it.time);
  return { client, sent, times };
}
