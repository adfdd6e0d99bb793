// Opening and closing a lease.
import { hostname } from "node:os";
import { ours } from "./errors.js";
import { Scope, now } from "./scope.js";
import { milliseconds, toJson } from "./values.js";

export const ENDED = ["session_expired", "no_session", "not_holder"];
export const PROCESS_NAME = `${hostname()}:${process.pid}`;

export class Lease extends Scope {
  path = "";
  ttl = 0;
  /** @type {Record<string, string>} */
  headers = {};
  users = 0; // blocks or writes that rely on the lease
  interruptedItem = ""; // URL of its release
  leftOver = false; // it couldn't be closed
  #grace = new Scope();
  /** @type {Promise<void> | undefined} */
  #closed;

  /**
   * @param {import("./transport.js").Transport} transport @param {Scope} parent
   * @param {number} graceMs how long closing waits for the users
   */
  constructor(transport, parent, graceMs) {
    super(parent);
    this.transport = transport;
    this.graceMs = graceMs;
  }

  /**
   * This needs no key: a lease whose response is lost stays empty, and expires.
   * @param {number} ttl @param {number} [end]
   */
  async open(ttl, end) {
    const body = toJson({ ttl: `${Math.ceil(ttl)}ms`, name: PROCESS_NAME });
    const it = await this.transport.call(this, { method: "POST", target: "/v1/leases", body }, end);
    this.path = `/v1/leases/${it.id}`;
    this.headers = { "coord-session": it.id, "coord-session-secret": it.secret };
    this.ttl = milliseconds(it.ttl); // the cluster's limits may have changed it
  }

  leave() {
    if (this.users) this.users--;
    if (!this.users && this.cancelled) this.#grace.cancel();
  }

  close() {
    this.cancel();
    this.#closed ??= this.#close();
    return this.#closed;
  }

  async #close() {
    if (this.users) await this.#grace.sleep(this.graceMs);
    await this.release();
    await super.close();
  }

  async release() {
    const end = now() + this.transport.settings.timeout;
    // Closing the lease alone would cost the item an attempt.
    if (this.interruptedItem) await this.#end("POST", this.interruptedItem, end);
    if (this.path) await this.#end("DELETE", this.path, end);
  }

  /** @param {string} method @param {string} target @param {number} end */
  async #end(method, target, end) {
    try {
      await this.transport.call(new Scope(), { method, target, headers: this.headers }, end);
    } catch (error) {
      if (ENDED.includes(ours(error).code)) return;
      this.leftOver = true;
      this.transport.settings.warn(`a lease is left to expire: ${ours(error).message}`);
    }
  }
}
