// Finds out whether a lock or term was still held when its block ended.
import { now } from "./clock.js";
import { ours, problems } from "./errors.js";
import { PATIENCE } from "./transport.js";
import { toJson } from "./values.js";

/** @import { CoordError } from "./errors.js" */
/** @import { Held } from "./grant.js" */
/** @import { Holder } from "./holder.js" */

/**
 * The operation that confirms a grant.
 * @typedef {{ op: "holder" | "term", dir: string, shared?: boolean, slots?: number }} Check
 */

/**
 * Throws GrantLostError if the check fails, unless a `release` that failed has taken effect.
 * @param {Holder} holder @param {Held} held @param {Check} check @param {number} end
 * @param {CoordError} [release]
 */
export async function confirm(holder, held, check, end, release) {
  const body = toJson({ checks: [{ ...check, token: held.grant.token }] });
  const request = { method: "POST", target: "/v1/txn", body };
  try {
    await holder.transport.call(holder.requests, request, end);
  } catch (failure) {
    const { code, message } = ours(failure);
    if (code === "stale_token") {
      const how = release && (await recordedEnd(holder, held, end));
      if (how === "released") return;
      if (!release) throw held.lose(code, message);
      if (how || problems.get(release)?.outcome !== "unknown") throw held.error(code, message);
    }

    holder.warn(`can't tell if ${held.what} was broken: ${message}`);
  }
}

/**
 * Like `confirm`, but releases the lock instead. Returns whether that has emptied its lease.
 * @param {Holder} holder @param {Held} held @param {Check} check @param {number} end
 */
export async function unlock(holder, held, check, end) {
  const { transport, requests, lease } = holder;

  // A lock with several holders also grants a proxy's copy of the request, and its history can be
  // too short for one block. A read of the lease replaces its check, and finds such a copy.
  const exclusive = !(check.shared || check.slots);
  if (!exclusive && (await lease?.countNodes(requests, Math.min(end, now() + PATIENCE))) !== 1) {
    await confirm(holder, held, check, end);
    return false;
  }

  held.finish(); // for work that the block has left behind
  const request = { method: "DELETE", target: held.response.release, headers: lease?.headers };
  try {
    await transport.send(requests, request, Math.min(PATIENCE, Math.max(end - now(), 100)));
    return true;
  } catch (failure) {
    const error = ours(failure);
    if (exclusive) await confirm(holder, held, check, end, error);
    return false;
  }
}

/**
 * Returns how a grant has ended, if the lock's history still has it and can be read.
 * @param {Holder} holder @param {Held} held @param {number} end
 * @returns {Promise<string | undefined>}
 */
async function recordedEnd(holder, held, end) {
  const read = { method: "GET", target: held.response.release.split("?")[0] };
  const { history = [] } = await holder.transport.call(holder.requests, read, end).catch(ours);
  for (const past of history) {
    if (BigInt(past.token) === held.grant.token) return past.released;
  }
}
