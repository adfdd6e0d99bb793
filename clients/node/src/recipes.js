// Locks, elections, runs, workers and registrations: when a program's code runs under a grant.
import { inspect } from "node:util";
import { now } from "./clock.js";
import { confirm, unlock } from "./confirm.js";
import { CoordError, GrantLostError, hasOwnCause, ours, temporary } from "./errors.js";
import { fences } from "./grant.js";
import { LimitWait } from "./holder.js";
import { ENDED } from "./lease.js";
import { decodeData, escapeName, url } from "./values.js";

/** @import { Held } from "./grant.js" */
/** @import { Holder } from "./holder.js" */
/** @import { Grant, Item, Run } from "./index.js" */

/** @param {unknown} error */
const summary = (error) => Buffer.from(inspect(error).split("\n")[0]).toString("utf8", 0, 256);

/**
 * @template T
 * @param {Holder} holder
 * @param {import("./confirm.js").Check} check
 * @param {(grant: Grant) => T | PromiseLike<T>} use
 * @param {import("./spares.js").SpareLeases} [spares]
 *   not for a term, whose resignation wouldn't tell of a transfer
 */
export async function hold(holder, check, use, wait = Infinity, spares = undefined) {
  const inDemand = spares?.inDemand;
  spares?.lend(holder);

  const { settings } = holder.transport;
  const endlessLock = spares && wait === Infinity;
  const held = await holder.acquire(wait, endlessLock ? new LimitWait(holder.transport) : undefined);
  const { grant } = held;
  held.fence = `${check.op === "term" ? "term:" : ""}${escapeName(check.dir)}=${grant.token}`;
  fences.set(grant, { held, requests: holder.requests });

  let end = 0;
  try {
    const outcome = await holder.run(held, () => use(grant));
    if ("error" in outcome) throw outcome.error;

    // An operator may have ended the grant since the last renewal.
    end = now() + settings.timeout;
    if (!(inDemand && holder.reusable)) await confirm(holder, held, check, end);
    else if (await unlock(holder, held, check, end)) spares.keep(holder);
    return outcome.value;
  } finally {
    // If the check has used up the caller's time, the release goes on in the background.
    await holder.leave(end ? Math.max(end - now(), 0) : Infinity);
    spares?.noteEnd();
  }
}

/** @param {Holder} holder @param {string} name @param {(grant: Grant) => unknown} lead */
export async function elect(holder, name, lead) {
  while (!holder.cancelled) {
    let led = false;
    try {
      await hold(holder, { op: "term", dir: name }, (grant) => {
        led = true;
        return lead(grant);
      });
      return;
    } catch (failure) {
      const error = ours(failure);
      const ended = error instanceof GrantLostError || (led && temporary.has(error));
      const stopped = holder.cancelled && !led;
      if (!ended && !stopped) throw error;

      // No further term can make up for the program's own failure.
      const failed = hasOwnCause(error) && !(error.cause instanceof CoordError);
      if (failed && holder.cancelled) throw error.cause;
      holder.warnOfCause(error);
      await holder.backoff.wait(error);
    }
  }
}

/** Returns null if there is nothing to do. @param {Holder} holder */
async function begin(holder) {
  try {
    return await holder.ask();
  } catch (failure) {
    const error = ours(failure);
    if (["not_due", "already_running"].includes(error.code)) return null;
    if (error.code !== "overdue") throw error;

    const list = holder.transport.settings.endpoints.map(({ whole }) => whole).join();
    const command = `coord once ls --endpoints ${list.includes("[") ? `'${list}'` : list}`;
    const hint = `If that run hangs, \`${command}\` shows how to stop it.`;
    throw new CoordError(error.code, error.message.replace(error.code, () => holder.what), hint);
  }
}

/** @param {Holder} holder @param {(run: Run) => unknown} job */
export async function runOnce(holder, job) {
  const held = await begin(holder);
  try {
    if (!held) return false;
    const outcome = await holder.run(held, () => job(held.grant));
    const failed = "error" in outcome;

    const { release } = held.response;
    const target = failed
      ? url(release.replace("/end?", "/fail?"), { status: summary(outcome.error) })
      : url(release, { status: "ok" });
    holder.deadline();
    try {
      await holder.report({ method: "POST", target }, () => held.valid);
    } catch (failure) {
      const error = ours(failure);
      const ended = ENDED.includes(error.code);
      const byForce = ended && (held.valid || !held.expired);
      if (!failed && byForce) throw held.lose(error.code, error.message);
      if (!failed && !ended && !temporary.has(error)) throw error;
      holder.warn(`${held.what} may run again, because its end wasn't confirmed: ${error.message}`);
    }

    if (failed) throw outcome.error;
    return true;
  } finally {
    await holder.leave();
  }
}

/** @param {Holder} holder @param {(item: Item) => unknown} job @param {number} [limitMs] */
export async function work(holder, job, limitMs) {
  for (;;) {
    const held = await holder.acquire();
    const { id, data = Buffer.alloc(0), attempts } = decodeData(held.response);
    const item = Object.assign(held.grant, { id, data, attempts });
    try {
      await holder.report(await runJob(holder, held, () => job(item), limitMs));
      held.lose("closed", "its job has ended");
    } catch (failure) {
      await holder.leave();
      const error = ours(failure);
      holder.warnOfCause(error);
      if (held.attempted) holder.warn(`${held.what} may be delivered again: ${error.message}`);
    }
  }
}

/**
 * Runs a job, and returns the request that reports its result.
 * @param {Holder} holder @param {Held} held @param {() => unknown} job @param {number} [limitMs]
 */
async function runJob(holder, held, job, limitMs) {
  try {
    const outcome = await holder.run(held, job, limitMs);
    if (!("error" in outcome)) return { method: "DELETE", target: held.response.ack };

    holder.warn(`${held.what} has failed: ${inspect(outcome.error)}`);
    return { method: "POST", target: held.failure(summary(outcome.error)) };
  } catch (failure) {
    if (!held.overdue || !held.valid) throw failure;
    holder.warnOfCause(ours(failure));
    return { method: "POST", target: held.failure(held.overdue) };
  }
}

/** @param {Holder} holder @param {Held | undefined} first */
export async function keepRegistered(holder, first) {
  while (!holder.cancelled) {
    try {
      const held = first ?? (await holder.acquire());
      if (!first) holder.warn(`registered ${holder.what} again`);
      await holder.run(held, () => held.stopped);
    } catch (error) {
      first = undefined;
      await holder.leave();
      await holder.backoff.wait(ours(error));
    }
  }
}
