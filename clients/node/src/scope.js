// Cancellation: a client, its recipes and their leases form a tree that ends from the top.
import { CoordError } from "./errors.js";

export const now = () => performance.now();

export class Scope {
  cancelled = false;
  /** What ends the requests and pauses of this scope. @type {Set<() => void>} */
  onCancel = new Set();
  /** @type {Set<Scope>} */
  #children = new Set();
  #detach;

  /** @param {Scope} [parent] @param {AbortSignal} [signal] */
  constructor(parent, signal) {
    const cancel = () => this.cancel();
    signal?.addEventListener("abort", cancel);
    if (parent) parent.#children.add(this);
    this.cancelled = Boolean(parent?.cancelled || signal?.aborted);
    this.#detach = () => {
      signal?.removeEventListener("abort", cancel);
      if (parent) parent.#children.delete(this);
    };
  }

  check() {
    if (this.cancelled) throw new CoordError("closed", "the client is closed", "Create a new one.");
  }

  /** Tells the work to stop, but releases nothing. */
  cancel() {
    this.cancelled = true;
    for (const child of this.#children) child.cancel();
    for (const end of this.onCancel) end();
  }

  /** @returns {Promise<void>} */
  async close() {
    this.cancel();
    await Promise.all([...this.#children].map((child) => child.close()));
    this.#detach();
  }

  /** Returns false if the scope is cancelled. @param {number} ms @returns {Promise<boolean>} */
  sleep(ms) {
    return new Promise((resolve) => {
      const wake = () => {
        clearTimeout(timer);
        this.onCancel.delete(wake);
        resolve(!this.cancelled);
      };
      const timer = setTimeout(wake, this.cancelled ? 0 : ms);
      this.onCancel.add(wake);
    });
  }
}

/** The pauses of a loop that never gives up. It reports each new cause of failure once. */
export class Backoff {
  #code = "";
  #failures = 0;

  /** @param {Scope} scope @param {(message: string) => void} warn @param {string} what */
  constructor(scope, warn, what) {
    this.scope = scope;
    this.warn = (/** @type {string} */ message) => warn(`${what}: ${message}; trying again`);
  }

  reset() {
    this.#code = "";
    this.#failures = 0;
  }

  /** @param {CoordError} error */
  async wait({ code, message }) {
    if (code !== this.#code && code !== "lock_held" && !this.scope.cancelled) this.warn(message);
    this.#code = code;
    await this.scope.sleep(Math.min(50 * 2 ** this.#failures++, 1000) * (1 + Math.random()));
  }
}
