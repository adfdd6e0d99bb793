// Limits on what runs at once.
import { now } from "./clock.js";
import { closed, ours, temporary, unreachable } from "./errors.js";

export class Semaphore {
  /** @type {((value?: unknown) => void)[]} */
  #waiting = [];

  /** @param {number} free */
  constructor(free) {
    this.free = free;
  }

  /** @template T @param {() => Promise<T>} task */
  async run(task) {
    if (this.free-- <= 0) await new Promise((resolve) => this.#waiting.push(resolve));
    try {
      return await task();
    } finally {
      this.free++;
      this.#waiting.shift()?.();
    }
  }
}

/** Without turns, one Promise.all could open connections until none is left for a renewal. */
export class Turns {
  #calls = new Semaphore(64);
  #progress = 0; // when a call was last answered

  /**
   * The wait for a turn counts towards the timeout only while no call is answered.
   * @param {number} timeout @param {(end: number) => Promise<any>} call
   * @param {import("./scope.js").Scope} [scope] ends the wait for a turn
   */
  run(timeout, call, scope) {
    const began = now();
    return new Promise((resolve, reject) => {
      const leave = () => reject(closed());
      scope?.check();
      scope?.onCancel.add(leave);

      const turn = async () => {
        scope?.onCancel.delete(leave);
        scope?.check();
        const end = Math.max(began, this.#progress) + timeout;
        if (now() >= end) throw unreachable("not sent, because earlier calls got no response");

        try {
          const result = await call(end);
          this.#progress = now();
          return result;
        } catch (error) {
          if (!temporary.has(ours(error)) && !scope?.cancelled) this.#progress = now();
          throw error;
        }
      };
      this.#calls.run(turn).then(resolve, reject);
    });
  }
}
