// Keeps a client from using endpoints of two clusters, where a lock would have a holder in each.
// No id is kept, because a running client must follow a restore. docs/clients/failover.md has
// the rule.
import { Alarm, now } from "./clock.js";
import { CoordError, ours } from "./errors.js";
import { Scope } from "./scope.js";

const SURVEY_TIME = 1000; // for which a survey waits for a silent endpoint
const MAJORITY_TIME = 100; // the same, once more than half of the list agrees
const HINT = "Give the client, or COORD_ENDPOINTS, only members of one cluster.";

/**
 * For each endpoint, undefined if it hasn't responded. Some proxies and members of release 0.11
 * respond with "".
 * @typedef {(string | undefined)[]} Ids
 */

/** @param {Ids} ids */
const majority = (ids) =>
  ids.find((id) => id !== undefined && 2 * ids.filter((it) => it === id).length > ids.length);

/** The indexes of the endpoints that a client uses, in the order to try. */
export class Members {
  #turn = 0;
  #pools;
  #root;
  #warn;
  /** @type {Promise<void> | undefined} */
  #survey;
  #final = false;
  #compared;
  #mixed = "";

  /**
   * @param {import("./pool.js").Pool[]} pools @param {Scope} root
   * @param {(message: string) => void} warn
   */
  constructor(pools, root, warn) {
    this.order = pools.map((_, member) => member);
    this.#pools = pools;
    this.#root = root;
    this.#warn = warn;
    this.#compared = pools.length === 1;
  }

  get current() {
    return this.order[this.#turn];
  }

  get usable() {
    return this.#compared && !this.#mixed;
  }

  /** @param {number} member */
  leave(member) {
    if (this.current === member) this.#turn = (this.#turn + 1) % this.order.length;
  }

  /**
   * Throws if the endpoints belong to different clusters. If none has responded, the list isn't
   * usable yet. The caller must then wait for a member with a request that has no effect, and call
   * this again with `reached`. That survey is final.
   * @param {Scope} scope @param {number} left the milliseconds that the call has
   */
  async compare(scope, left, reached = false) {
    scope.check();
    if (!this.#survey || (reached && !this.#final && !this.#compared)) {
      this.#final = reached;
      const limit = Math.min(SURVEY_TIME, Math.max(left / 2, MAJORITY_TIME));
      this.#survey = this.#ask(limit).then((ids) => this.#apply(ids));
    }

    await scope.until(this.#survey);
    scope.check();
    if (this.#mixed) throw new CoordError("mixed_clusters", this.#mixed, HINT);
    if (!this.#compared) this.#root.check();
  }

  /** Asks all endpoints. This outlives the call that has started it. @param {number} limit */
  async #ask(limit) {
    const scope = new Scope(this.#root);
    const alarm = new Alarm(() => scope.cancel());
    let end = now() + limit;
    alarm.set(limit);

    /** @type {Ids} */
    const ids = this.#pools.map(() => undefined);
    const asked = this.#pools.map(async (pool, member) => {
      const probe = pool.askCluster(scope, 2 * SURVEY_TIME, member === 0);
      ids[member] = await probe.catch((error) => void ours(error));
      if (majority(ids) === undefined || now() + MAJORITY_TIME >= end) return;
      end = now() + MAJORITY_TIME;
      alarm.set(MAJORITY_TIME);
    });

    try {
      await Promise.all(asked);
    } finally {
      alarm.stop();
      scope.close();
    }
    return ids;
  }

  /** @param {Ids} ids */
  #apply(ids) {
    const heard = this.order.filter((member) => ids[member] !== undefined);
    this.#compared = !this.#root.cancelled && (heard.length > 0 || this.#final);
    if (!this.#compared || !heard.length) return;

    const urls = this.#pools.map((pool) => pool.endpoint);
    const named = heard.filter((member) => ids[member]);
    const agreed = majority(ids);
    const others = named.filter((member) => ids[member] !== (agreed || ids[named[0]]));
    if (others.length && !agreed) {
      const [one, other] = [named[0], others[0]].map((it) => `${urls[it]} to ${ids[it]}`);
      this.#mixed = `the endpoints belong to different clusters: ${one}, and ${other}`;
      return;
    }

    // A silent endpoint comes last, because its cluster is unknown.
    const silent = this.order.filter((member) => !heard.includes(member));
    this.order = [...heard.filter((member) => !others.includes(member)), ...silent];
    this.#turn = 0;
    if (others.length) {
      const what = "ignoring endpoints of another cluster than most of the list; remove them";
      this.#warn(`${what}: ${others.map((member) => urls[member]).join(" ")}`);
    }
  }
}
