// The connections to one member.
import http from "node:http";
import https from "node:https";
import tls from "node:tls";
import { Semaphore } from "./turns.js";

const MAX_IDLE = 30_000; // a NAT may have forgotten an older connection

// Hundreds of handshakes at once would all time out, begin again, and so starve the renewals.
const HANDSHAKES = 8;

export class Pool {
  #turns = new Semaphore(HANDSHAKES);
  /** @type {Error | undefined} */
  #failure;

  /** @param {import("./settings.js").Settings} settings @param {boolean} secure */
  constructor(settings, secure) {
    const options = { keepAlive: true, timeout: MAX_IDLE, maxFreeSockets: Infinity };
    this.protocol = secure ? https : http;
    this.agent = new this.protocol.Agent(options);
    const createConnection = (/** @type {tls.ConnectionOptions} */ to) =>
      tls.connect({ ...to, secureContext: settings.tls() }).setNoDelay();
    if (secure) Object.assign(this.agent, { createConnection });
  }

  /**
   * Returns a request that has its connection, but isn't sent yet.
   * @param {http.RequestOptions} options @param {number} timeout
   */
  async take(options, timeout) {
    if (Object.keys(this.agent.freeSockets).length) return this.#connect(options, timeout);

    const before = this.#failure;
    return this.#turns.run(() => {
      // Otherwise each turn would wait for a frozen member anew.
      if (this.#failure !== before) throw this.#failure;
      return this.#connect(options, timeout);
    });
  }

  /**
   * @param {http.RequestOptions} options @param {number} timeout
   * @returns {Promise<http.ClientRequest>}
   */
  #connect(options, timeout) {
    const request = this.protocol.request({ ...options, agent: this.agent });
    const timer = setTimeout(() => request.destroy(new Error("no connection in time")), timeout);
    const event = this.protocol === https ? "secureConnect" : "connect";

    return new Promise((resolve, reject) => {
      request.on("error", reject).on("socket", (socket) => {
        if (socket.connecting) socket.once(event, () => resolve(request));
        else if (!socket.destroyed) resolve(request); // otherwise its error follows
      });
    })
      .catch((error) => Promise.reject((this.#failure = error)))
      .finally(() => clearTimeout(timer));
  }

  close() {
    this.agent.maxFreeSockets = 0; // for the writes that are still in progress
    for (const socket of Object.values(this.agent.freeSockets).flat()) socket?.destroy();
  }
}
