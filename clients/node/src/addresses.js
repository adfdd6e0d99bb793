// The addresses of one endpoint, which outlast a failure of DNS.
import dns from "node:dns";
import { wallTime, within } from "./clock.js";

const DNS_WAIT = 200; // before the last answer is used
const MAX_AGE = 600_000; // without TLS, the next owner of an address would get the token

export class Addresses {
  /** In the order to try. @type {dns.LookupAddress[]} */
  #known = [];
  #expires = 0; // by the wall clock, which goes on while the machine sleeps
  /** @type {Promise<void> | undefined} */
  #pending;
  /** @type {Error | null} */
  #failure = null;

  /** @param {string} host */
  constructor(host) {
    this.host = host;
  }

  /** @type {import("node:net").LookupFunction} */
  lookup = (_, { all }, callback) => {
    this.#get().then(
      (known) => (all ? callback(null, known) : callback(null, known[0].address, known[0].family)),
      (error) => callback(error, []),
    );
  };

  async #get() {
    // Without an answer, a retry mustn't depend on an earlier query, which may be lost.
    const again = this.#pending && wallTime() >= this.#expires;
    const lookup = again ? Promise.race([this.#pending, this.#lookUp()]) : this.refresh();
    await within(DNS_WAIT, lookup);
    if (wallTime() >= this.#expires) await lookup;
    if (wallTime() >= this.#expires && this.#failure) throw this.#failure;
    return [...this.#known];
  }

  get several() {
    return this.#known.length > 1;
  }

  /**
   * If no address has connected, the first one counts as failed. That also helps on a slow link,
   * because Node has patience only with the last.
   */
  failed(address = this.#known[0]?.address) {
    this.#known.sort((a, b) => Number(a.address === address) - Number(b.address === address));
  }

  /** Begins a lookup unless one runs: each takes one of Node's few threads. It never fails. */
  refresh() {
    return (this.#pending ??= this.#lookUp().finally(() => (this.#pending = undefined)));
  }

  async #lookUp() {
    const hints = process.platform === "win32" ? 0 : dns.ADDRCONFIG; // as in net.connect
    try {
      /** @type {dns.LookupAddress[]} */
      const found = await new Promise((resolve, reject) =>
        dns.lookup(this.host, { all: true, hints }, (e, list) => (e ? reject(e) : resolve(list))),
      );

      // Known addresses keep their order, because DNS may shuffle its answers.
      const order = this.#known.map(({ address }) => address);
      this.#known = [...found].sort((a, b) => order.indexOf(a.address) - order.indexOf(b.address));
      this.#expires = wallTime() + MAX_AGE;
      this.#failure = null;
    } catch (error) {
      // Even ENOTFOUND keeps the last answer: with search domains, it can hide a failed zone.
      this.#failure = /** @type {Error} */ (error);
    }
  }
}
