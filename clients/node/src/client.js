// The calls of a client, as requests of the HTTP API. index.d.ts describes them.
import { hasOwnCause, ignoring, ours, problems } from "./errors.js";
import { fences } from "./grant.js";
import { Holder } from "./holder.js";
import { PROCESS_NAME } from "./lease.js";
import { elect, hold, keepRegistered, runOnce, work } from "./recipes.js";
import { Scope } from "./scope.js";
import { Settings } from "./settings.js";
import { SpareLeases } from "./spares.js";
import { Transport } from "./transport.js";
import { Turns } from "./turns.js";
import { allow, checkTime, decodeData, demand, duration, eager } from "./values.js";
import { encodeData, escapeName, escapePath, milliseconds } from "./values.js";
import { toBuffer, toJson, url } from "./values.js";
import { liveConfig, watch } from "./watch.js";
import { DATA_ROUTE, Writer } from "./writer.js";

/** @import { Client as Api, ClientOptions, Grant } from "./index.js" */
/** @import { Request } from "./transport.js" */
/** @import { Json } from "./values.js" */

const LOCK_WAIT = 1e12; // for ever
const ITEM_WAIT = 5000;
const WAITS_BY_DEFAULT = /[?&]since=|^GET \/v1\/watch\/|^POST \/v1\/(elections|barriers)\//;
const READ = /^(check|get|exists|children|subtree|get_acl|rank|holder|term)$/;

const node = (/** @type {string} */ path) => `/v1/nodes${escapePath(path)}`;

/** @implements {Api} */
export class Client {
  #transport;
  #writer;
  #spares;
  #turns = new Turns();
  /** Workers and registrations, which bring in new work, and so end first. @type {Set<Holder>} */
  #intake = new Set();
  #closing = false;

  /** @param {ClientOptions} options */
  constructor(options = {}) {
    this.#transport = new Transport(new Settings(options));
    this.#writer = new Writer(this.#transport);
    this.#spares = new SpareLeases(this.#transport.root);
  }

  /** @type {Api["close"]} */
  async close() {
    this.#closing = true;
    const draining = [...this.#intake].map((holder) => holder.drain()).filter(Boolean);

    // Without a drain, all blocks are signalled in one step. Otherwise a block around a worker
    // could return in between, and count as finished.
    if (draining.length) await Promise.all(draining);
    await this.#transport.close();
  }

  /** @type {Api["get"]} */
  async get(path) {
    const found = await this.request("GET", node(path)).catch(ignoring("no_node"));
    return found && { path, data: decodeData(found).data, etag: found.stat.etag };
  }

  /** @type {Api["children"]} */
  async children(path) {
    const names = [];
    let page = /** @type {Json} */ ({ next: null });
    while ("next" in page) {
      page = await this.request("GET", url(node(path), { children: true, after: page.next }));
      for (const child of page.children) names.push(child.name);
    }
    return names;
  }

  /** @type {Api["set"]} */
  async set(path, data, options = {}) {
    allow(options, "ifMatch", "parents", "ttlMs", "fence");
    const [target, body] = [url(node(path), creation(options)), toBuffer(data)];
    const { stat } = await this.#send({ method: "PUT", target, body, writes: true }, options);
    return { path, data: body, etag: stat.etag };
  }

  /** @type {Api["create"]} */
  async create(path, data = "", options = {}) {
    allow(options, "sequence", "parents", "ttlMs", "fence");
    /** @type {Request} */
    let request = { method: "PUT", target: node(path), headers: { "if-none-match": "*" } };
    if (options.sequence) {
      const slash = path.lastIndexOf("/");
      const parent = node(path.slice(0, slash) || "/");
      request = { method: "POST", target: url(parent, { sequence: path.slice(slash + 1) }) };
    }

    const target = url(request.target, creation(options));
    const body = toBuffer(data);
    const created = await this.#send({ ...request, target, body, writes: true }, options);
    return { path: created.path, data: body, etag: created.stat.etag };
  }

  /** @type {Api["delete"]} */
  async delete(path, options = {}) {
    allow(options, "ifMatch", "recursive", "fence");
    const target = url(node(path), { recursive: options.recursive || null });
    const deleting = this.#send({ method: "DELETE", target, writes: true }, options);
    return Boolean(await (options.ifMatch ? deleting : deleting.catch(ignoring("no_node"))));
  }

  /** @type {Api["txn"]} */
  async txn(ops, options = {}) {
    allow(options, "checks", "fence");
    demand(Array.isArray(ops), "the operations must be an array", ops);
    const body = toJson({ ops: ops.map(encodeData), checks: options.checks?.map(encodeData) });
    const writes = ops.some(({ op }) => !READ.test(op));
    const response = await this.#send({ method: "POST", target: "/v1/txn", body, writes }, options);
    return response.results.map(decodeData);
  }

  /** @type {Api["watch"]} */
  async watch(path, options = {}) {
    allow(options, "recursive", "signal");
    const target = url(`/v1/watch${escapePath(path)}`, { recursive: Boolean(options.recursive) });
    return watch(this.#transport, `the watch of ${path}`, target, options.signal);
  }

  /** @type {Api["lock"]} */
  async lock(name, use, options = {}) {
    use = eager("lock", use);
    allow(options, "waitMs", "limit", "shared", "atLeastMs", "signal");
    const { limit, shared = false, signal } = options;
    const wait = options.waitMs ?? Infinity;
    if (wait !== Infinity) checkTime("waitMs", wait, 0);
    const validLimit = limit === undefined || (Number.isInteger(limit) && limit > 0);
    demand(validLimit, "limit must be a whole number from 1", limit);
    demand(typeof shared === "boolean", "shared must be true or false", shared);

    const target = url(`/v1/locks/${escapeName(name)}`, {
      owner: PROCESS_NAME,
      limit,
      shared: shared || null,
      at_least: duration("atLeastMs", options.atLeastMs),
    });
    const request = { method: "POST", target, wait: LOCK_WAIT, inLine: true };
    const holder = new Holder(this.#transport, `lock ${name}`, request, options);
    /** @type {import("./confirm.js").Check} */
    const check = { op: "holder", dir: name, shared, slots: limit };
    return serveAbortable(holder, hold(holder, check, use, wait, this.#spares), signal);
  }

  /** @type {Api["once"]} */
  async once(name, job, options) {
    job = eager("once", job);
    allow(options, "everyMs", "signal");
    const every = duration("everyMs", options.everyMs);
    demand(every, "everyMs must be the length of the period", options.everyMs);

    const target = url(`/v1/once/${escapeName(name)}`, { every, owner: PROCESS_NAME });
    const holder = new Holder(this.#transport, `job ${name}`, { method: "POST", target }, options);
    return serveAbortable(holder, runOnce(holder, job), options.signal);
  }

  /** @type {Api["elect"]} */
  async elect(name, lead, options = {}) {
    lead = eager("elect", lead);
    allow(options, "candidate", "value", "signal");
    const query = { candidate: options.candidate || PROCESS_NAME, value: options.value || null };
    const target = url(`/v1/elections/${escapeName(name)}`, query);
    const request = { method: "POST", target, wait: LOCK_WAIT, inLine: true };
    const holder = new Holder(this.#transport, `election ${name}`, request, options);
    await holder.serve(elect(holder, name, lead));
  }

  /** @type {Api["leader"]} */
  async leader(name) {
    const target = `/v1/elections/${escapeName(name)}`;
    const it = (await this.request("GET", target).catch(ignoring("no_lock")))?.leader;
    return it ? { candidate: it.candidate, value: it.value ?? "", token: BigInt(it.term) } : null;
  }

  /** @type {Api["register"]} */
  async register(service, instance) {
    allow(instance, "id", "address", "port", "tags", "meta");
    const { id, ...fields } = instance;
    demand(id, "an instance needs an id", id);
    const target = `/v1/services/${escapeName(service)}/instances/${escapeName(id)}`;
    const request = { method: "PUT", target, body: toJson(fields) };
    const holder = new Holder(this.#transport, `${id} of service ${service}`, request);
    this.#addIntake(holder);

    const first = holder.acquire();
    const failed = () => {}; // the caller gets that error
    void holder.serve(first.then((held) => keepRegistered(holder, held), failed));
    await first.catch(async (error) => {
      await this.#outlastDrain();
      throw error;
    });
    return { close: () => holder.close() };
  }

  /** @type {Api["instances"]} */
  async instances(service, options = {}) {
    allow(options, "tags");
    const target = url(`/v1/services/${escapeName(service)}`, { passing: true, tag: options.tags });
    const found = /** @type {Json[]} */ ((await this.request("GET", target)).instances);
    return found.map(({ id, address, port, tags, meta }) => {
      return { id, address, port, tags: tags ?? [], meta: meta ?? {} };
    });
  }

  /** @type {Api["config"]} */
  async config(app, options = {}) {
    allow(options, "onChange");
    const { onChange = () => {} } = options;
    const notify = eager("onChange", onChange);
    const target = `/v1/config/${escapeName(app)}`;
    return liveConfig(this.#transport, target, await this.request("GET", target), notify);
  }

  /** @type {Api["push"]} */
  async push(queue, data, options = {}) {
    allow(options, "delayMs", "priority", "fence");
    const { delayMs, priority, ...guards } = options;
    const query = { delay: duration("delayMs", delayMs), priority };
    const target = `/v1/queues/${escapeName(queue)}/items`;
    return (await this.request("POST", target, { ...guards, query, body: toBuffer(data) })).id;
  }

  /** @type {Api["work"]} */
  async work(queue, job, options = {}) {
    job = eager("work", job);
    allow(options, "drainMs", "jobTimeoutMs", "signal");
    checkTime("drainMs", options.drainMs ?? 0, 0);
    checkTime("jobTimeoutMs", options.jobTimeoutMs ?? 1, 1);

    const target = `/v1/queues/${escapeName(queue)}/receive`;
    const request = { method: "POST", target, wait: ITEM_WAIT, forItem: true };
    const holder = new Holder(this.#transport, `queue ${queue}`, request, options);
    this.#addIntake(holder);
    await holder.serve(work(holder, job, options.jobTimeoutMs)).catch(ignoring("closed"));
    await this.#outlastDrain(options.signal);
  }

  /**
   * During a drain, a block around the caller isn't signalled yet. If the call ended, that block
   * would count as finished or failed.
   * @param {AbortSignal} [signal]
   */
  async #outlastDrain(signal) {
    if (!this.#closing) return;
    const rest = new Scope(this.#transport.root, signal);
    if (!rest.cancelled) await new Promise((resolve) => rest.onCancel.add(() => resolve(null)));
    await rest.close();
  }

  /** @param {Holder} holder */
  #addIntake(holder) {
    this.#intake.add(holder);
    holder.onCancel.add(() => this.#intake.delete(holder));
    if (this.#closing) holder.cancel();
  }

  /** @type {Api["request"]} */
  async request(method, path, options = {}) {
    allow(options, "query", "body", "headers", "fence");
    demand(/^\/[!-~]*$/.test(path), "a path must begin with a slash, and be percent-encoded", path);
    const { query = {}, body, headers = {} } = options;
    /** @type {Request} */
    const request = { method: method.toUpperCase(), target: url(path, query) };
    const lowered = Object.entries(headers).map(([name, value]) => [name.toLowerCase(), value]);
    request.headers = Object.fromEntries(lowered);
    request.writes = !["GET", "HEAD"].includes(request.method);
    if (typeof body === "string" || ArrayBuffer.isView(body)) request.body = toBuffer(body);
    else if (body !== undefined && body !== null) request.body = toJson(body);

    const wait = /[?&]wait=([^&]*)/.exec(request.target);
    if (wait) request.wait = milliseconds(wait[1]);
    else if (WAITS_BY_DEFAULT.test(`${request.method} ${request.target}`)) request.wait = 30_000;
    return this.#send(request, options);
  }

  /**
   * A guard that is present but undefined usually comes from a variable that was never set.
   * @param {Request} request @param {{ fence?: Grant, ifMatch?: string }} guards
   */
  async #send(request, guards) {
    const { fence, ifMatch } = guards;
    const headers = (request.headers ??= {});
    const { held, requests } = (fence && fences.get(fence)) ?? {};
    if ("ifMatch" in guards) {
      demand(typeof ifMatch === "string" && ifMatch, "ifMatch must be the etag of a node", ifMatch);
      headers["if-match"] = `"${ifMatch}"`;
    }
    if ("fence" in guards) {
      demand(held, "fence must be the grant of a lock or an election", fence);
      held.grant.check();
      headers["coord-fencing-token"] = held.fence;
    }

    const { root, settings } = this.#transport;
    const needsKey = request.writes && !("idempotency-key" in headers);
    const keyed = needsKey && DATA_ROUTE.test(request.target);
    /** @param {number} [end] */
    const call = async (end) => {
      root.check();
      if (keyed) return this.#writer.write(requests, request, end);
      const fencedWrite = request.writes && !request.wait && requests;
      return this.#transport.call(fencedWrite || root, request, end);
    };
    try {
      return await (request.wait ? call() : this.#turns.run(settings.timeout, call));
    } catch (error) {
      const { code, message } = ours(error);
      if (!held || code !== "stale_token" || problems.get(ours(error))?.operation) throw error;
      throw held.lose(code, message);
    }
  }
}

/**
 * Returns the parameters for a new node. A computed `ttlMs` of 0 must not mean for ever.
 * @param {{ parents?: boolean, ttlMs?: number }} options
 */
function creation({ parents, ttlMs }) {
  demand(ttlMs === undefined || ttlMs > 0, "ttlMs must be more than 0 milliseconds", ttlMs);
  return { parents: parents || null, ttl: duration("ttlMs", ttlMs) };
}

/**
 * Throws the reason of the program's signal if that has ended the recipe, as Node's own calls do.
 * @template T @param {Holder} holder @param {Promise<T>} recipe @param {AbortSignal} [signal]
 */
async function serveAbortable(holder, recipe, signal) {
  try {
    return await holder.serve(recipe);
  } catch (failure) {
    const error = ours(failure);
    if (error.code !== "closed") throw error;
    if (hasOwnCause(error)) throw error.cause;
    throw signal?.aborted ? signal.reason : error;
  }
}
