// What a program holds, and how it learns of the loss.
import { GrantLostError } from "./errors.js";
import { now } from "./scope.js";

/** The locks and terms behind the grants that programs have. @type {WeakMap<object, Held>} */
export const fences = new WeakMap();

export class Held {
  fence = "";
  #controller = new AbortController();
  #deadline = Infinity;
  /** @type {NodeJS.Timeout | undefined} */
  #timer;

  /** @param {string} what @param {import("./values.js").Json} response */
  constructor(what, response) {
    this.what = response.ack ? `item ${response.id} of ${what}` : what;
    this.response = response;

    const signal = () => this.signal;
    /** The part that the program sees. */
    this.grant = {
      token: BigInt(response.token ?? response.term),
      check: () => signal().throwIfAborted(),
      get signal() {
        return signal();
      },
    };
  }

  /** This reads the clock itself: after a pause, the work may run before any timer. */
  get signal() {
    if (now() >= this.#deadline) this.#expire();
    return this.#controller.signal;
  }

  /** @param {number} deadline */
  extend(deadline) {
    if (this.signal.aborted) return;
    this.#deadline = deadline;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#expire(), Math.max(deadline - now(), 0));
  }

  /** @param {string} code @param {string} detail */
  lose(code, detail) {
    const hint = "Stop the work that needs it, and acquire it again.";
    detail = `lost ${this.what}: ${detail.replace(`${code}: `, "")}`;
    clearTimeout(this.#timer);
    this.#controller.abort(new GrantLostError(code, detail, hint));
  }

  #expire() {
    this.lose("session_expired", "the cluster hasn't confirmed it in time");
  }
}
