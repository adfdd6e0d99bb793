// Writes that take effect once.
//
// An account may send only 28 idempotency keys a second, because each stays for an hour. The keys
// of a lease end with it, so writes go into a lease that holds nothing else, and is soon replaced.
import { randomUUID } from "node:crypto";
import { clearTimeout, now, setTimeout } from "./clock.js";
import { atLimit, ours } from "./errors.js";
import { Lease, RELEASE_LIMIT } from "./lease.js";
import { Scope } from "./scope.js";

/** @import { Request, Transport } from "./transport.js" */

const LEASE_MS = 60_000;
const LEASE_KEYS = 10_000;

/** The routes that take a key, and mean the same in any session. */
export const DATA_ROUTE = /^\/v1\/(nodes|txn|counters|config|queues\/[^/?]+\/(items|failed))\b/;

/** The clients share one listener, because Node warns of a leak at eleven. @type {Set<Lease>} */
const openLeases = new Set();

function closeOpenLeases() {
  for (const lease of openLeases) {
    lease.deadline(RELEASE_LIMIT);

    // The program has finished, so even a foreign error, as of a test's mock, must not fail it.
    lease.close().catch((error) => lease.transport.settings.warn(`a lease is left to expire: ${error}`));
  }
}

/**
 * Closes the lease when the program has nothing left to do. A timer for idle leases would delay
 * each exit, and cost a program that writes seldom two more writes each time.
 * @param {Lease} lease
 */
function closeBeforeExit(lease) {
  if (!openLeases.size) process.on("beforeExit", closeOpenLeases);
  openLeases.add(lease);

  lease.onCancel.add(() => {
    openLeases.delete(lease);
    if (!openLeases.size) process.off("beforeExit", closeOpenLeases);
  });
}

export class Writer {
  #lasting = new Scope(); // never cancelled: a close would make the outcome of a write unknown
  /** @type {Lease | undefined} */
  #lease;
  /** @type {Promise<void> | undefined} */
  #opening;
  #keys = 0;
  #noLeaseUntil = 0;

  /** @param {Transport} transport */
  constructor(transport) {
    this.transport = transport;
  }

  /** @param {Scope | undefined} scope @param {Request} request @returns {Promise<any>} */
  async write(scope, request, end = now() + this.transport.settings.timeout, again = true) {
    this.transport.root.check();
    scope ??= this.#lasting;
    const lease = needsOwnSession(request) ? undefined : await this.#enter(scope, end);
    try {
      const keyed = { ...lease?.headers, "idempotency-key": randomUUID() };
      const headers = { ...request.headers, ...keyed };
      return await this.transport.call(scope, { ...request, headers }, end);
    } catch (error) {
      // No attempt is in doubt here. In a replaced cluster, the lease's secret is wrong.
      const ended = ["session_expired", "no_session", "unauthenticated"].includes(ours(error).code);
      if (!(lease && ended && again)) throw error;
      void lease.close();
    } finally {
      lease?.leave();
    }

    return this.write(scope, request, undefined, false);
  }

  /** @param {Scope} scope @param {number} end */
  async #enter(scope, end) {
    while (!this.#lease || this.#lease.cancelled || this.#opening) {
      scope.check();
      if (now() < this.#noLeaseUntil) return undefined;
      this.#opening ??= this.#open(end).finally(() => (this.#opening = undefined));
      await scope.until(this.#opening); // other writes may need it too
    }

    this.#lease.users++;
    if (++this.#keys >= LEASE_KEYS) void this.#lease.close();
    return this.#lease;
  }

  /** @param {number} end */
  async #open(end) {
    const { root, settings } = this.transport;
    const lease = new Lease(this.transport, root);
    try {
      // It needs no keep-alives, because its ttl outlasts the last retry of its last write.
      await lease.open(LEASE_MS + 6 * settings.timeout, end, { optional: true });
    } catch (error) {
      // A caller may be allowed to write, but not to open another lease.
      const forbidden = ["denied", "unauthenticated", "quota_exceeded"].includes(ours(error).code);
      if (!(forbidden || atLimit(error))) throw error;
    } finally {
      if (!lease.path) await lease.close();
    }

    if (!lease.path) {
      this.#noLeaseUntil = now() + 10_000;
      return;
    }
    const timer = setTimeout(() => lease.close(), Math.min(LEASE_MS, lease.ttl / 2)).unref();
    lease.onCancel.add(() => clearTimeout(timer));
    if (!lease.cancelled) closeBeforeExit(lease);
    this.#lease = lease;
    this.#keys = 0;
  }
}

/** An ephemeral node would silently end with the lease of the keys. @param {Request} request */
function needsOwnSession({ target, headers, body }) {
  if (headers?.["coord-session"] || /[?&]ephemeral\b/.test(target)) return true;
  return target === "/v1/txn" && body?.includes('"ephemeral"');
}
