// Long polls: watches and live configurations.
import { inspect, isDeepStrictEqual } from "node:util";
import { CoordError, ours, temporary } from "./errors.js";
import { Backoff, Scope } from "./scope.js";
import { decodeData, escapePath, url, watches, withoutOptions } from "./values.js";

/** @import { Request, Transport } from "./transport.js" */
/** @import { Json } from "./values.js" */

const POLL = 10_000; // a frozen member delays a change by as much

/** @param {string} target @param {string} [since] */
function poll(target, since) {
  return { method: "GET", target: url(target, { since }), wait: since ? POLL : 0 };
}

/**
 * Members keep no old values, so the event of a node that has changed again has no data. It gets
 * the newest value here.
 * @param {Transport} transport @param {Scope} scope @param {Request} request
 */
async function fetchEvents(transport, scope, request) {
  const response = await transport.call(scope, request);
  const all = /** @type {Json[]} */ (response.events).map(decodeData);
  const lacksData = (/** @type {Json} */ event) => !event.data && event.type !== "deleted";

  // Members of release 0.11 don't send `latest`. It lacks the values that didn't fit.
  const latest = /** @type {Json[] | undefined} */ (response.latest)?.map(decodeData);
  const newest = new Map([...all, ...(latest ?? [])].map((event) => [event.path, event]));
  for (const { path } of latest ? [...newest.values()].filter(lacksData) : []) {
    try {
      const read = { method: "GET", target: `/v1/nodes${escapePath(path)}` };
      const { data, stat } = decodeData(await transport.call(scope, read));
      newest.set(path, { data, zxid: stat.mzxid, version: stat.version });
    } catch (error) {
      if (!["no_node", "denied"].includes(ours(error).code)) throw error;
    }
  }

  const events = all.map((event) => {
    const { data = null, zxid, version } = (lacksData(event) && newest.get(event.path)) || event;
    const newer = data !== null && (BigInt(zxid) > BigInt(event.zxid) || version !== event.version);
    return { type: event.type, path: event.path, data, zxid: BigInt(event.zxid), newer };
  });
  return { events, next: response.next };
}

/**
 * @param {Transport} transport @param {string} what @param {string} target
 * @param {AbortSignal} [signal]
 */
export async function watch(transport, what, target, signal) {
  const opening = new Scope(transport.root, signal);
  const request = { method: "GET", target: url(target, { wait: "0s" }) };
  const response = await fetchEvents(transport, opening, request)
    .catch((error) => (signal?.aborted ? { events: [] } : Promise.reject(error)))
    .finally(() => opening.close());

  /** @type {Scope | undefined} */
  let scope;
  // The scope begins with the first next(), so that a watch that is never read leaves nothing.
  const iterator = (async function* () {
    scope = new Scope(transport.root, signal);
    yield* events(transport, scope, what, target, response);
  })();

  // A generator queues these calls behind a waiting next().
  for (const name of /** @type {const} */ (["return", "throw"])) {
    const end = iterator[name].bind(iterator);
    iterator[name] = (/** @type {any} */ value) => {
      scope?.cancel();
      return end(value);
    };
  }

  watches.add(iterator);
  return iterator;
}

/**
 * @param {Transport} transport @param {Scope} scope @param {string} what @param {string} target
 * @param {Json} response
 */
async function* events(transport, scope, what, target, response) {
  const backoff = new Backoff(scope, transport.settings.warn, what);
  try {
    while (!scope.cancelled) {
      for (const { data, ...event } of response.events.splice(0)) {
        // Events may share a newer value, and the program may modify its Buffer.
        if (!scope.cancelled) yield { ...event, data: data && Buffer.from(data) };
      }

      try {
        response = await fetchEvents(transport, scope, poll(target, response.next));
        backoff.reset();
      } catch (error) {
        if (!temporary.has(ours(error)) && !scope.cancelled) throw error;
        await backoff.wait(ours(error));
      }
    }
  } finally {
    await scope.close();
  }
}

/**
 * @param {Transport} transport @param {string} target @param {Json} first the first response
 * @param {(values: Json) => unknown} onChange @param {AbortSignal} [signal]
 */
export function liveConfig(transport, target, first, onChange, signal) {
  const what = `configuration ${first.app}`;
  const scope = new Scope(transport.root, signal);
  const backoff = new Backoff(scope, transport.settings.warn, what);
  const error = /** @type {CoordError | null} */ (null);
  const close = withoutOptions(() => scope.close());
  const config = { values: Object.freeze(first.values), error, close };

  let notified = config.values;
  let notifying = false;

  async function notify() {
    notifying = true;
    while (!scope.cancelled && !isDeepStrictEqual(notified, config.values)) {
      notified = config.values;
      try {
        await onChange(notified);
      } catch (error) {
        transport.settings.warn(`onChange of ${what} has failed: ${inspect(error)}`);
      }
    }
    notifying = false;
  }

  /** @param {string | undefined} since */
  async function follow(since) {
    while (!scope.cancelled) {
      const before = config.values;
      try {
        const { values, version, next } = await transport.call(scope, poll(target, since));
        if (Object.keys(before).length && !Object.keys(values).length && !version) {
          throw new CoordError("no_node", "it was deleted, so its last values stay");
        }
        Object.assign(config, { values: Object.freeze(values), error: null });
        since = next;
        backoff.reset();
        if (!notifying) void notify();
      } catch (error) {
        config.error = ours(error);
        since = undefined; // the cluster may have been replaced
        await backoff.wait(config.error);
      }
    }
  }

  void follow(first.next).then(config.close); // a signal only cancels the scope
  return config;
}
