// The connections to one endpoint. docs/clients/failover.md has the rules.
import http from "node:http";
import https from "node:https";
import tls from "node:tls";
import { Addresses } from "./addresses.js";
import { Alarm, now, within } from "./clock.js";
import { ours, problems, unreachable } from "./errors.js";
import { hasEvents, lastLine } from "./progress.js";
import { Scope } from "./scope.js";
import { Semaphore } from "./concurrency.js";

/** @import { Socket } from "node:net" */
/** @typedef {[http.IncomingMessage, Buffer, Socket | null]} Response */

/**
 * @typedef {object} Exchange
 * @property {http.RequestOptions} options
 * @property {Buffer} [body]
 * @property {boolean} [renews]
 * @property {boolean} [inLine]
 * @property {"probe" | "probed"} [role] it is part of a search, or the request that follows one
 * @property {number} connect milliseconds to wait for the connection
 * @property {number} silence milliseconds to wait for each part of the response
 */

const MAX_IDLE = 30_000; // a NAT may have forgotten an older connection

// Hundreds of handshakes at once would all time out, begin again, and so starve the renewals.
const HANDSHAKES = 8;

const RECENT = 1000; // a connection that has responded since doesn't lead to the failed member
const DOUBT = 60_000; // for which a balancer may still offer a silent member
const DIAL_EVERY = 1000; // between the dials of a search
const REFUSALS = 8; // in a row, before we assume that no member can serve

export class Pool {
  lag = 0; // the shortest round trip since the last search, which may find a slow link
  #turns = new Semaphore(HANDSHAKES);
  #renewalTurns = new Semaphore(HANDSHAKES); // a grant would expire behind a crowd of waiters
  /** @type {Error | undefined} */
  #failure;
  #searchFrom = 0;
  #searchUntil = 0;
  #refusals = 0;
  /** A closed socket no longer knows its address. @type {WeakMap<Socket, string | undefined>} */
  #addressOf = new WeakMap();
  /** @type {WeakMap<Socket, number>} */
  #respondedAt = new WeakMap();

  /**
   * @param {import("./settings.js").Settings} settings
   * @param {import("./settings.js").Settings["endpoints"][number]} endpoint
   */
  constructor(settings, { whole, secure, host, port, prefix }) {
    this.probe = { host, port, path: `${prefix}/livez` };
    this.endpoint = whole;
    this.alone = settings.endpoints.length === 1; // only a new connection can change the member
    this.addresses = new Addresses(host);

    const { lookup } = this.addresses;
    const options = { keepAlive: true, timeout: MAX_IDLE, maxFreeSockets: Infinity, lookup };
    this.protocol = secure ? https : http;
    this.agent = new this.protocol.Agent(options);
    const createConnection = (/** @type {tls.ConnectionOptions} */ to) =>
      tls.connect({ ...to, secureContext: settings.tls() }).setNoDelay();
    if (secure) Object.assign(this.agent, { createConnection });
  }

  /**
   * @param {Scope} scope @param {Exchange} exchange
   * @returns {Promise<Response>}
   */
  exchange(scope, exchange) {
    if (this.#hasIdle()) return this.#send(scope, exchange);

    const before = this.#failure;
    const turns = exchange.renews ? this.#renewalTurns : this.#turns;
    return new Promise((resolve, reject) => {
      const leave = () => reject(unreachable(`${this.endpoint}: no connection in time`));
      scope.onCancel.add(leave);

      const turn = async () => {
        scope.onCancel.delete(leave);
        scope.check();
        // Otherwise each turn would wait for a frozen member anew.
        if (this.#failure !== before && !this.#hasIdle()) throw this.#failure;
        if (this.#searchFrom <= now() && now() < this.#searchUntil && !this.#hasIdle()) {
          await this.#search(scope, exchange);
          exchange.role = "probed";
        }

        scope.check();
        await new Promise((connected) => resolve(this.#send(scope, exchange, connected)));
      };
      turns.run(turn).catch(reject);
    });
  }

  /**
   * Returns the cluster that the endpoint names, or undefined if only a proxy responds. It sends no
   * token, because that may be another cluster's.
   * @param {Scope} scope @param {number} ms @param {boolean} keep the connection, for a request
   */
  async askCluster(scope, ms, keep) {
    const options = { ...this.probe, headers: keep ? {} : { connection: "close" } };
    const [response] = await this.exchange(scope, { options, connect: ms, silence: ms });
    const { statusCode = 0, headers } = response;
    return statusCode < 500 ? String(headers["coord-cluster"] ?? "") : undefined;
  }

  /**
   * Overlaps dials until one gets a response, or the first has failed. The next request reuses that
   * connection. A frozen member accepts connections, and so may a balancer in front of a dead one.
   * @param {Scope} scope @param {Exchange} exchange
   */
  async #search(scope, { connect }) {
    const dials = new Scope(scope);
    const options = this.probe;
    const probe = async () => {
      let sent = 0;
      const connected = () => (sent ||= now());
      await this.#send(dials, { options, connect, silence: connect, role: "probe" }, connected);
      this.lag = now() - sent;
    };

    try {
      const first = probe();
      let winner = first;
      for (let spent = DIAL_EVERY; spent < connect; spent += DIAL_EVERY) {
        if (await within(DIAL_EVERY + this.lag, winner)) break;
        winner = Promise.race([winner, probe().catch(() => first)]);
      }
      await winner;
    } catch (failure) {
      const error = ours(failure);
      problems.set(error, { outcome: "refused" }); // the caller's request wasn't sent
      if (!scope.cancelled) this.#failure = error;
      this.#pauseSearches(DIAL_EVERY); // a proxy may drop only the probes
      throw error;
    } finally {
      dials.close();
    }
  }

  /** @param {number} ms */
  #pauseSearches(ms) {
    this.#searchFrom = Math.max(this.#searchFrom, now() + ms);
  }

  /**
   * This writes the request at once, because interceptors such as msw connect only then. Node holds
   * it back until there is a connection, so it can't take effect before.
   * @param {Scope} scope @param {Exchange} exchange @param {(value?: unknown) => void} [endTurn]
   * @returns {Promise<Response>}
   */
  #send(scope, { options, body, connect, silence, role, inLine }, endTurn) {
    const request = this.protocol.request({ ...options, agent: this.agent });
    return new Promise((resolve, reject) => {
      let sent = false;
      const abort = () => fail(new Error(`no ${sent ? "response" : "connection"} in time`));
      const alarm = new Alarm(() => {
        if (this.alone && !(sent && role === "probe")) this.#searchUntil = now() + DOUBT;
        // An HTTP proxy chooses a member for each request.
        if (role === "probed") this.#pauseSearches(DOUBT);
        abort();
      });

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
        if (!scope.cancelled) this.#unanswered(request.socket);
        finish();
        request.destroy();
        reject(error);
      };

      request.on("error", fail).on("socket", (socket) => {
        const note = () => this.#addressOf.set(socket, socket.remoteAddress);
        if (socket.connecting) socket.once("connect", note);

        const event = this.protocol === https ? "secureConnect" : "connect";
        if (socket.connecting) socket.once(event, connected);
        else if (!socket.destroyed) connected(); // otherwise its error follows
      });
      request.on("response", (response) => {
        let chunks = /** @type {Buffer[]} */ ([]);
        sent = true;
        response.on("error", fail).on("data", (chunk) => {
          chunks.push(chunk);
          if (hasEvents({ inLine }, response.headers)) chunks = [lastLine(chunks)];
          alarm.set(silence);
        });
        response.on("end", () => {
          finish();
          if (request.socket) this.#respondedAt.set(request.socket, now());
          resolve([response, Buffer.concat(chunks), request.socket]);
        });
      });

      alarm.set(connect);
      scope.onCancel.add(abort);
      request.end(body);
    });
  }

  /** @param {number} roundTrip */
  served(roundTrip) {
    this.#refusals = 0;
    this.lag = Math.min(this.lag, roundTrip);
  }

  /**
   * Records that a member can't serve. Without a quorum, a handshake for each retry would only
   * burden the members.
   * @param {Socket} socket
   */
  refused(socket) {
    this.addresses.failed(this.#addressOf.get(socket));
    this.#refusals++;
    const leaves = (this.alone && this.#refusals < REFUSALS) || this.#refusals % REFUSALS === 0;
    if (!leaves) return;

    socket.destroy();
    this.#closeIdle(RECENT);
  }

  /** @param {Socket | null} socket */
  #unanswered(socket) {
    this.addresses.failed(socket ? this.#addressOf.get(socket) : undefined);
    this.#closeIdle(RECENT);
  }

  #hasIdle() {
    return Object.values(this.agent.freeSockets).some((list) => list?.some((it) => !it.destroyed));
  }

  /** @param {number} age */
  #closeIdle(age) {
    for (const socket of Object.values(this.agent.freeSockets).flat()) {
      if (socket && now() - (this.#respondedAt.get(socket) ?? 0) >= age) socket.destroy();
    }
  }

  close() {
    this.agent.maxFreeSockets = 0; // for the writes that are still in progress
    this.#closeIdle(0);
  }
}
