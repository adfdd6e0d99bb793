// Leases that pass from one lock to the next, which saves two of a lock's four writes.
import { clearTimeout, now, setTimeout } from "./clock.js";
import { RELEASE_LIMIT } from "./lease.js";
import { Scope } from "./scope.js";

/** @import { GrantLease } from "./grantlease.js" */
/** @import { Holder } from "./holder.js" */

// From the end of one lock to the start of the next. A spare lease delays an exit by that much.
const SOON = 250;

/** The empty leases of a client. A lease has one holder, or is here. */
export class SpareLeases extends Scope {
  /** With the timers that close them. @type {Map<GrantLease, NodeJS.Timeout>} */
  #leases = new Map();
  #lastEnd = -Infinity;

  /** A lone lock saves nothing, and a sudden exit would leave its lease to expire. */
  get inDemand() {
    return now() - this.#lastEnd < SOON;
  }

  noteEnd() {
    this.#lastEnd = now();
  }

  /** Gives a new holder a lease, if there is one. @param {Holder} holder */
  lend(holder) {
    for (const [lease, timer] of this.#leases) {
      if (!lease.reusable) continue;
      clearTimeout(timer);
      this.#leases.delete(lease);
      return holder.take(lease);
    }
  }

  /** Takes the lease of a holder whose release a member has confirmed. @param {Holder} holder */
  keep(holder) {
    if (!holder.reusable) return;

    const lease = holder.giveUp();
    const timer = setTimeout(() => this.#close(lease), SOON);
    this.#leases.set(lease, timer);
  }

  /** The lease stays here meanwhile, so that `close` waits for it. @param {GrantLease} lease */
  async #close(lease) {
    clearTimeout(this.#leases.get(lease));
    lease.deadline(RELEASE_LIMIT);
    await lease.close();
    this.#leases.delete(lease);
  }

  async close() {
    await Promise.all([...this.#leases.keys()].map((lease) => this.#close(lease)));
    await super.close();
  }
}
