// Opening and closing a lease.
import { hostname } from "node:os";
import { now } from "./clock.js";
import { ignoring, ours } from "./errors.js";
import { Scope } from "./scope.js";
import { PATIENCE } from "./transport.js";
import { milliseconds, toJson } from "./values.js";

export const ENDED = ["session_expired", "no_session", "not_holder"];
export const PROCESS_NAME = `${hostname()}:${process.pid}`;
const LENIENT = { prefer: "handling=lenient" }; // session_max lowers the ttl instead of refusing it

// An empty lease gets past one silent member, but isn't worth a longer delay of an exit or a close.
export const RELEASE_LIMIT = PATIENCE + 1000;

export class Lease extends Scope {
  path = "";
  ttl = 0;
  /** @type {Record<string, string>} */
  headers = {};
  exists = false; // it was opened, and no member has confirmed its end
  users = 0; // writes that rely on the lease
  #inUse = new Scope();
  #deadline = 0;
  /** @type {Promise<void> | undefined} */
  #closed;

  /** @param {import("./transport.js").Transport} transport @param {Scope} [parent] */
  constructor(transport, parent) {
    super(parent);
    this.transport = transport;
  }

  /**
   * This needs no key: a lease whose response is lost stays empty, and expires.
   * @param {number} ttl @param {number} [end]
   */
  async open(ttl, end, { optional = false } = {}) {
    const body = toJson({ ttl: `${Math.ceil(ttl)}ms`, name: PROCESS_NAME });
    const request = { method: "POST", target: "/v1/leases", body, headers: LENIENT, optional };
    const it = await this.transport.call(this, request, end);
    this.exists = true;
    this.path = `/v1/leases/${it.id}`;
    this.headers = { "coord-session": it.id, "coord-session-secret": it.secret };
    this.ttl = milliseconds(it.ttl); // the cluster's limits may have changed it
  }

  leave() {
    if (this.users) this.users--;
    if (!this.users && this.cancelled) this.#inUse.cancel();
  }

  /** Returns when closing gives up: one timeout after the first call, or its shorter `limit`. */
  deadline(limit = Infinity) {
    return (this.#deadline ||= now() + Math.min(limit, this.transport.settings.timeout));
  }

  close() {
    this.cancel();
    this.#closed ??= this.#close();
    return this.#closed;
  }

  async #close() {
    const end = this.deadline();
    if (this.users) await this.#inUse.sleep(end - now());
    if (this.exists) await this.release(end);
    await super.close();
  }

  /** @param {number} end */
  async release(end) {
    try {
      await this.delete(end).catch(ignoring(...ENDED));
      this.exists = false;
    } catch (error) {
      this.transport.leftLease = true;
      this.transport.settings.warn(`a lease is left to expire: ${ours(error).message}`);
    }
  }

  /** @param {number} end */
  async delete(end) {
    await this.call("DELETE", this.path, end);
  }

  /**
   * Makes a call in the lease's session, also after the lease is cancelled.
   * @param {string} method @param {string} target @param {number} end @param {Buffer} [body]
   */
  call(method, target, end, body) {
    const headers = { ...this.headers, ...LENIENT };
    return this.transport.call(new Scope(), { method, target, body, headers }, end);
  }
}
