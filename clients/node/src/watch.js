// Long polls: watches and live configurations.
import { inspect, isDeepStrictEqual } from "node:util";
import { CoordError, ours, temporary } from "./errors.js";
import { Backoff, Scope } from "./scope.js";
import { decodeData, url, watches } from "./values.js";

/** @import { Transport } from "./transport.js" */
/** @import { Json } from "./values.js" */

const POLL = 10_000; // a frozen member delays a change by as much

/** @param {string} target @param {string} [since] */
function poll(target, since) {
  return { method: "GET", target: url(target, { since }), wait: since ? POLL : 0 };
}

/**
 * @param {Transport} transport @param {string} what @param {string} target
 * @param {AbortSignal} [signal]
 */
export async function watch(transport, what, target, signal) {
  const opening = new Scope(transport.root, signal);
  const response = await transport
    .call(opening, { method: "GET", target: url(target, { wait: "0s" }) })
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
      for (const { type, path, data = null, zxid } of response.events.splice(0).map(decodeData)) {
        if (!scope.cancelled) yield { type, path, data, zxid: BigInt(zxid) };
      }

      try {
        response = await transport.call(scope, poll(target, response.next));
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
  const config = { values: Object.freeze(first.values), error, close: () => scope.close() };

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
