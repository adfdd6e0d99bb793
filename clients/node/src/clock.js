// Real time. Leases expire in real time, so the fake timers of a program's tests must not reach the
// library. They replace the globals and the modules' properties, but not these copies.
import { performance } from "node:perf_hooks";
import timers from "node:timers";

export const now = performance.now.bind(performance);
export const wallTime = Date.now;
export const { setTimeout, clearTimeout } = timers;
const { setImmediate, clearImmediate } = timers;

/**
 * Returns whether the promise is fulfilled in time. No timer stays to keep the process running.
 * @param {number} ms @param {Promise<unknown>} promise @returns {Promise<boolean>}
 */
export function within(ms, promise) {
  return new Promise((resolve, reject) => {
    const timer = ms === Infinity ? undefined : setTimeout(() => resolve(false), ms);
    promise.then(() => resolve(true), reject).finally(() => clearTimeout(timer));
  });
}

/** A timeout for I/O. After a blocked event loop, it lets what has come meanwhile be read first. */
export class Alarm {
  stopped = false;
  /** @type {NodeJS.Timeout | undefined} */
  #timer;
  /** @type {NodeJS.Immediate | undefined} */
  #immediate;

  /** @param {() => void} ring */
  constructor(ring) {
    this.ring = ring;
  }

  /** @param {number} ms */
  set(ms) {
    this.#clear();
    if (this.stopped) return;
    this.#timer = setTimeout(() => (this.#immediate = setImmediate(this.ring)), ms);
  }

  stop() {
    this.stopped = true;
    this.#clear();
  }

  #clear() {
    clearTimeout(this.#timer);
    clearImmediate(this.#immediate);
  }
}
