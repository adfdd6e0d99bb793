// The connections to one member.
import http from "node:http";
import https from "node:https";
import tls from "node:tls";
import { Alarm } from "./clock.js";
import { unreachable } from "./errors.js";
import { Semaphore } from "./turns.js";

/** @import { Scope } from "./scope.js" */

/**
 * @typedef {object} Exchange
 * @property {http.RequestOptions} options
 * @property {Buffer} [body]
 * @property {boolean} [renews]
 * @property {number} connect milliseconds to wait for the connection
 * @property {number} silence milliseconds to wait for each part of the response
 */

const MAX_IDLE = 30_000; // a NAT may have forgotten an older connection

// Hundreds of handshakes at once would all time out, begin again, and so starve the renewals.
const HANDSHAKES = 8;

export class Pool {
  #turns = new Semaphore(HANDSHAKES);
  #renewalTurns = new Semaphore(HANDSHAKES); // a grant would expire behind a crowd of waiters
  /** @type {Error | undefined} */
  #failure;

  /**
   * @param {import("./settings.js").Settings} settings
   * @param {{ whole: string, secure: boolean }} endpoint
   */
  constructor(settings, { whole, secure }) {
    this.endpoint = whole;
    const options = { keepAlive: true, timeout: MAX_IDLE, maxFreeSockets: Infinity };
    this.protocol = secure ? https : http;
    this.agent = new this.protocol.Agent(options);
    const createConnection = (/** @type {tls.ConnectionOptions} */ to) =>
      tls.connect({ ...to, secureContext: settings.tls() }).setNoDelay();
    if (secure) Object.assign(this.agent, { createConnection });
  }

  /**
   * @param {Scope} scope @param {Exchange} exchange
   * @returns {Promise<[http.IncomingMessage, Buffer]>}
   */
  exchange(scope, exchange) {
    if (Object.keys(this.agent.freeSockets).length) return this.#send(scope, exchange);

    const before = this.#failure;
    const turns = exchange.renews ? this.#renewalTurns : this.#turns;
    return new Promise((resolve, reject) => {
      const turn = async () => {
        scope.check();
        // Otherwise each turn would wait for a frozen member anew.
        if (this.#failure !== before) throw this.#failure;
        await new Promise((connected) => resolve(this.#send(scope, exchange, connected)));
      };
      turns.run(turn).catch(reject);
    });
  }

  /**
   * This writes the request at once, because interceptors such as msw connect only then. Node holds
   * it back until there is a connection, so it can't take effect before.
   * @param {Scope} scope @param {Exchange} exchange @param {(value?: unknown) => void} [endTurn]
   * @returns {Promise<[http.IncomingMessage, Buffer]>}
   */
  #send(scope, { options, body, connect, silence }, endTurn) {
    const request = this.protocol.request({ ...options, agent: this.agent });
    return new Promise((resolve, reject) => {
      let sent = false;
      const abort = () => fail(new Error(`no ${sent ? "response" : "connection"} in time`));
      const alarm = new Alarm(abort);

      const connected = () => {
        sent = true;
        alarm.set(silence);
        endTurn?.();
      };
      const finish = () => {
        alarm.stop();
        scope.onCancel.delete(abort);
        endTurn?.();
      };
      const fail = (/** @type {NodeJS.ErrnoException} */ { message, code }) => {
        if (alarm.stopped) return;
        const error = unreachable(`${this.endpoint}: ${message || code}`, sent);
        if (!sent && !scope.cancelled) this.#failure = error;
        finish();
        request.destroy();
        reject(error);
      };

      request.on("error", fail).on("socket", (socket) => {
        const event = this.protocol === https ? "secureConnect" : "connect";
        if (socket.connecting) socket.once(event, connected);
        else if (!socket.destroyed) connected(); // otherwise its error follows
      });
      request.on("response", (response) => {
        const chunks = /** @type {Buffer[]} */ ([]);
        sent = true;
        response.on("error", fail).on("data", (chunk) => {
          chunks.push(chunk);
          alarm.set(silence);
        });
        response.on("end", () => {
          finish();
          resolve([response, Buffer.concat(chunks)]);
        });
      });

      alarm.set(connect);
      scope.onCancel.add(abort);
      request.end(body);
    });
  }

  close() {
    this.agent.maxFreeSockets = 0; // for the writes that are still in progress
    for (const socket of Object.values(this.agent.freeSockets).flat()) socket?.destroy();
  }
}
