// The rules for holders, which are the same for locks, terms, instances and items.
import { ours, temporary, unreachable } from "./errors.js";
import { Held } from "./grant.js";
import { ENDED, Lease } from "./lease.js";
import { Backoff, Scope, now } from "./scope.js";
import { PATIENCE } from "./transport.js";
import { url } from "./values.js";

/** @import { Request, Transport } from "./transport.js" */

const VALID = 0.8; // share of the ttl for which a grant is relied on; the rest is the time to stop
const RENEW_EVERY = 1000;
const PROBE_EVERY = 6000; // longer than the poll of a worker, which needs no probe
const GRACE = 250; // between the signal to stop and the release, if the work goes on
const TAKEN = ["lock_held", "node_exists", "no_space", "quota_exceeded"];

/** A lease for one grant at a time. Closing it also frees a grant that has never arrived. */
class GrantLease extends Lease {
  /** @type {Held | undefined} */
  #held;
  /** @type {{ member: number, checked: number } | undefined} */
  #waiting;

  /** @param {string} what @param {Request} request @param {number} patience */
  async acquire(what, request, patience) {
    const { transport, headers } = this;
    const sent = now();
    this.#waiting = { member: transport.member, checked: sent };
    const response = await transport.send(this, { ...request, headers }, patience);
    this.#waiting = undefined;
    if (!response) {
      await this.sleep(Math.max(sent + 1000 - now(), 0)); // if the poll has ended early
      return undefined;
    }

    // A grant renews its lease, but all we know is that it came after the request.
    const held = new Held(what, response);
    if (now() - sent > this.ttl / 3) await this.#renew(held, patience);
    else held.extend(sent + VALID * this.ttl);

    this.#held = held;
    this.users++;
    this.check();
    held.grant.check();
    return held;
  }

  cancel() {
    super.cancel();
    if (!this.#held || this.#held.signal.aborted) return;
    if (this.#held.response.ack) this.interruptedItem = this.#held.response.release;
    this.#held.lose("closed", "its function has ended, or was told to stop");
  }

  /**
   * A plain keep-alive wouldn't notice a broken lock.
   * @param {Held} held @param {number} patience
   */
  async #renew(held, patience) {
    const { lock, election, renew: target } = held.response;
    const method = lock || election ? "POST" : "PUT";
    const sent = now();
    await this.transport.send(this, { method, target, headers: this.headers }, patience);
    held.extend(sent + VALID * this.ttl);
  }

  async tend() {
    let failures = 0;
    while (await this.sleep(Math.min(100 * failures || RENEW_EVERY, RENEW_EVERY))) {
      const [held, waiting] = [this.#held, this.#waiting];
      const patience = PATIENCE + 500 * failures;
      try {
        if (held && !held.signal.aborted) {
          await this.#renew(held, patience);
        } else if (waiting && now() > waiting.checked + PROBE_EVERY) {
          // A long wait keeps its place in line, but must notice a frozen member. This is no
          // keep-alive: behind a proxy, only the lease's expiry reveals the freeze.
          const probe = { method: "GET", target: this.path, headers: this.headers };
          await this.transport.send(this, probe, patience, waiting.member);
          waiting.checked = now();
        }
        failures = 0;
      } catch (failure) {
        const error = ours(failure);
        const silent = ++failures >= 3 && error.code === "unreachable";
        const stillWaiting = waiting && waiting === this.#waiting;
        if (stillWaiting && (silent || ENDED.includes(error.code))) this.cancel();
        else if (!temporary.has(error)) held?.lose(error.code, error.message);
      }
    }
  }
}

/** Acquires one thing, as often as needed. After any trouble, it takes a new lease. */
export class Holder extends Scope {
  /** @type {GrantLease | undefined} */
  #lease;
  /** @type {GrantLease | undefined} */
  #previous;

  /**
   * @param {Transport} transport @param {string} what @param {Request} request
   * @param {AbortSignal} [signal]
   */
  constructor(transport, what, request, signal) {
    super(transport.root, signal);
    this.transport = transport;
    this.what = what;
    this.request = request;
    this.warn = transport.settings.warn;
    this.backoff = new Backoff(this, this.warn, what);
  }

  async acquire(wait = Infinity) {
    const { timeout } = this.transport.settings;
    const began = now();
    let patience = PATIENCE;
    for (;;) {
      try {
        const held = await this.#attempt(began + wait, patience);
        this.backoff.reset();
        if (held) return held;
      } catch (failure) {
        await this.release();
        this.check();
        let error = ours(failure);
        if (error.code === "closed") error = unreachable("the member doesn't respond");

        const outage = temporary.has(error) && this.transport.reached;
        const trouble = outage || ENDED.includes(error.code);
        const limit = trouble ? Math.max(wait, timeout) : wait;
        if (!(trouble || TAKEN.includes(error.code)) || now() >= began + limit) throw error;
        patience = Math.min(1.5 * patience, Math.max(PATIENCE, timeout));
        await this.backoff.wait(error);
      }
    }
  }

  /** @param {number} end @param {number} patience */
  async #attempt(end, patience) {
    if (!this.#lease) {
      this.#lease = new GrantLease(this.transport, this, GRACE);
      await this.#lease.open(this.transport.settings.sessionTtl);
      void this.#lease.tend();
      // Otherwise we would wait for our own old grant.
      if (this.#previous?.leftOver) await this.#previous.release();
    }
    this.#lease.leave();

    let request = this.request;
    const left = Math.max(Math.ceil(end - now()), 0);
    if (left < (request.wait ?? 0)) {
      const exact = left < 10_000 ? `${left}ms` : null; // the transport rounds up to whole seconds
      request = { ...request, target: url(request.target, { wait: exact }), wait: left };
    }
    return this.#lease.acquire(this.what, request, patience);
  }

  /**
   * Sends the result of a job, through any outage. The item's token makes retries safe.
   * @param {Request} request
   */
  async report(request) {
    request.headers = this.#lease?.headers;
    for (let failures = 0; ; failures++) {
      try {
        await this.transport.send(new Scope(), request, PATIENCE + 1000 * Math.min(failures, 8));
        return;
      } catch (failure) {
        const error = ours(failure);
        if (failures && error.code === "not_holder") return; // the response to an attempt was lost
        if (!temporary.has(error) || this.cancelled) throw error;
        await this.backoff.wait(error);
      }
    }
  }

  async release() {
    const lease = this.#lease;
    this.#lease = undefined;
    lease?.leave();
    await lease?.close();
    if (lease?.path) this.#previous = lease;
  }
}
