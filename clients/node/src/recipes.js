// Locks, elections, workers and registrations: when a program's code runs under a grant.
import { once } from "node:events";
import { inspect } from "node:util";
import { CoordError, GrantLostError, ours, temporary } from "./errors.js";
import { fences } from "./grant.js";
import { decodeData, escapeName, toJson, url } from "./values.js";

/** @import { Held } from "./grant.js" */
/** @import { Holder } from "./holder.js" */
/** @import { Grant, Item } from "./index.js" */

/** Node's own functions report an aborted signal with an error of their own. @param {any} error */
const isAbort = (error) => error?.name === "AbortError";

/**
 * @template T
 * @param {Holder} holder @param {string} name @param {(grant: Grant) => T | PromiseLike<T>} use
 */
export async function hold(holder, name, use, wait = Infinity) {
  const held = await holder.acquire(wait);
  const { grant, response } = held;
  held.fence = `${response.term ? "term:" : ""}${escapeName(name)}=${grant.token}`;
  fences.set(grant, held);

  try {
    const result = await use(grant);
    grant.check();

    // An operator may have broken the lock since the last renewal. A release would tell as well,
    // but its retry can't tell that from its own first attempt.
    const check = { op: response.term ? "term" : "holder", dir: name, token: grant.token };
    const request = { method: "POST", target: "/v1/txn", body: toJson({ checks: [check] }) };
    await holder.transport.call(holder, request).catch(({ code, message }) => {
      if (code === "stale_token") {
        held.lose(code, message);
        grant.check();
      }
      if (code !== "closed") holder.warn(`can't tell if ${held.what} was broken: ${message}`);
    });
    return result;
  } catch (error) {
    if (isAbort(error)) grant.check();
    throw error;
  } finally {
    await holder.release();
  }
}

/** @param {Holder} holder @param {string} name @param {(grant: Grant) => unknown} lead */
export async function elect(holder, name, lead) {
  while (!holder.cancelled) {
    let led = false;
    try {
      await hold(holder, name, (grant) => {
        led = true;
        return lead(grant);
      });
      return;
    } catch (failure) {
      const error = ours(failure);
      const ended = led && (temporary.has(error) || error instanceof GrantLostError);
      if (!ended && !holder.cancelled) throw error;
      await holder.backoff.wait(error);
    }
  }
}

/** @param {Holder} holder @param {(item: Item) => unknown} job */
export async function work(holder, job) {
  for (;;) {
    const held = await holder.acquire();
    try {
      // A refused report is no interruption: the item ends first, so that its attempt counts.
      const report = await run(holder, held, job);
      await holder.report(report).finally(() => held.lose("closed", "its job has ended"));
    } catch (error) {
      await holder.release();
      holder.check();
      holder.warn(`${held.what} may be delivered again: ${ours(error).message}`);
    }
  }
}

/**
 * Runs a job, and returns the request that reports its result.
 * @param {Holder} holder @param {Held} held @param {(item: Item) => unknown} job
 */
async function run(holder, held, job) {
  const { id, data = Buffer.alloc(0), attempts, ack } = decodeData(held.response);
  let report = { method: "DELETE", target: ack };
  try {
    await job(Object.assign(held.grant, { id, data, attempts }));
  } catch (error) {
    if (isAbort(error) || error instanceof CoordError) held.grant.check();
    holder.warn(`${held.what} has failed: ${inspect(error)}`);
    const reason = Buffer.from(inspect(error).split("\n")[0]).toString("utf8", 0, 256);
    report = { method: "POST", target: url(ack.replace("?", "/fail?"), { reason }) };
  }

  held.grant.check(); // a job that has seen the loss returns with its work undone
  return report;
}

/** @param {Holder} holder @param {Held | undefined} held */
export async function keepRegistered(holder, held) {
  while (held || !holder.cancelled) {
    try {
      if (!held) {
        held = await holder.acquire();
        holder.warn(`registered ${holder.what} again`);
      }
      const { signal } = held;
      if (!signal.aborted) await once(signal, "abort");
      signal.throwIfAborted();
    } catch (error) {
      held = undefined;
      await holder.release();
      await holder.backoff.wait(ours(error));
    }
  }
}
