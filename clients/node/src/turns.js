// The limit on a program's concurrent calls. Without it, one Promise.all could open connections
// until none is left for the renewal of a lock.
import { ours, temporary, unreachable } from "./errors.js";
import { now } from "./scope.js";

export class Turns {
  #free = 64;
  /** @type {((value?: unknown) => void)[]} */
  #waiting = [];
  #progress = 0; // when a call was last answered

  /**
   * The wait for a turn counts towards the timeout only while no call is answered.
   * @param {number} timeout @param {(end: number) => Promise<any>} call
   */
  async run(timeout, call) {
    const began = now();
    if (this.#free-- <= 0) await new Promise((resolve) => this.#waiting.push(resolve));

    try {
      const end = Math.max(began, this.#progress) + timeout;
      if (now() >= end) throw unreachable("not sent, because earlier calls got no response");
      const result = await call(end);
      this.#progress = now();
      return result;
    } catch (error) {
      if (!temporary.has(ours(error))) this.#progress = now();
      throw error;
    } finally {
      this.#free++;
      this.#waiting.shift()?.();
    }
  }
}
