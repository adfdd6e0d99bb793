// The calls of a client, as requests of the HTTP API. index.d.ts describes them.
import { OutcomeUnknownError, hasOwnCause, ignoring, ours, problems } from "./errors.js";
import { fences } from "./grant.js";
import { Holder } from "./holder.js";
import { PROCESS_NAME } from "./lease.js";
import { elect, hold, keepRegistered, runOnce, work } from "./recipes.js";
import { AbortableWrite, Scope } from "./scope.js";
import { Settings } from "./settings.js";
import { SpareLeases } from "./spares.js";
import { Transport } from "./transport.js";
import { Turns } from "./concurrency.js";
import { allow, checkTime, decodeData, demand, duration, eager } from "./values.js";
import { encodeData, escapeName, escapePath, milliseconds } from "./values.js";
import { noOptions, onlySignal, toBuffer, toJson, url, withoutOptions } from "./values.js";
import { liveConfig, watch } from "./watch.js";
import { DATA_ROUTE, Writer } from "./writer.js";

/** @import { Client as Api, Grant } from "./index.js" */
/** @import { Options } from "./settings.js" */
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

  /** @param {Options | URL} options @param {unknown} [misplaced] */
  constructor(options = {}, misplaced = undefined) {
    if (options instanceof URL) options = { endpoints: options };
    noOptions("the options of Client must be in its first argument", misplaced);
    this.#transport = new Transport(new Settings(options));
    this.#writer = new Writer(this.#transport);
    this.#spares = new SpareLeases(this.#transport.root);
  }

  /** @type {Api["close"]} */
  async close(misplaced = undefined) {
    noOptions("close must be called without options", misplaced);
    this.#closing = true;
    const draining = [...this.#intake].map((holder) => holder.drain()).filter(Boolean);

    // Without a drain, all blocks are signalled in one step. Otherwise a block around a worker
    // could return in between, and count as finished.
    if (draining.length) await Promise.all(draining);
    await this.#transport.close();
  }

  /** @type {Api["get"]} */
  async get(path, options = {}) {
    const found = await this.#read(node(path), onlySignal(options), "no_node");
    return found && { path, data: decodeData(found).data, etag: found.stat.etag };
  }

  /** @type {Api["children"]} */
  async children(path, options = {}) {
    const signal = onlySignal(options);
    const names = [];
    let page = /** @type {Json} */ ({ next: null });
    while ("next" in page) {
      page = await this.#read(url(node(path), { children: true, after: page.next }), signal);
      for (const child of page.children) names.push(child.name);
    }
    return names;
  }

  /** @type {Api["set"]} */
  async set(path, data, options = {}) {
    allow(options, "ifMatch", "parents", "ttlMs", "fence", "signal");
    const [target, body] = [url(node(path), creation(options)), toBuffer(data)];
    const { stat } = await this.#send({ method: "PUT", target, body, writes: true }, options);
    return { path, data: body, etag: stat.etag };
  }

  /** @type {Api["create"]} */
  async create(path, data = "", options = {}) {
    allow(options, "sequence", "parents", "ttlMs", "fence", "signal");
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
    allow(options, "ifMatch", "recursive", "fence", "signal");
    const target = url(node(path), { recursive: options.recursive || null });
    const missing = options.ifMatch ? undefined : "no_node";
    return Boolean(await this.#send({ method: "DELETE", target, writes: true }, options, missing));
  }

  /** @type {Api["txn"]} */
  async txn(ops, options = {}) {
    allow(options, "checks", "fence", "signal");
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
    allow(options, "waitMs", "limit", "shared", "atLeastMs", "scheme", "signal");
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
      scheme: options.scheme,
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
    demand(every, "everyMs must be the interval of the job's schedule", options.everyMs);

    const target = url(`/v1/once/${escapeName(name)}`, { every, owner: PROCESS_NAME });
    const holder = new Holder(this.#transport, `job ${name}`, { method: "POST", target }, options);
    return serveAbortable(holder, runOnce(holder, job), options.signal);
  }

  /** @type {Api["elect"]} */
  async elect(name, lead, options = {}) {
    lead = eager("elect", lead);
    allow(options, "candidate", "value", "scheme", "signal");
    const target = url(`/v1/elections/${escapeName(name)}`, {
      candidate: options.candidate || PROCESS_NAME,
      value: options.value || null,
      scheme: options.scheme,
    });
    const request = { method: "POST", target, wait: LOCK_WAIT, inLine: true };
    const holder = new Holder(this.#transport, `election ${name}`, request, options);
    await holder.serve(elect(holder, name, lead));
  }

  /** @type {Api["leader"]} */
  async leader(name, options = {}) {
    const target = `/v1/elections/${escapeName(name)}`;
    const it = (await this.#read(target, onlySignal(options), "no_lock"))?.leader;
    return it ? { candidate: it.candidate, value: it.value ?? "", token: BigInt(it.term) } : null;
  }

  /** @type {Api["register"]} */
  async register(service, instance, misplaced = undefined) {
    allow(instance, "id", "address", "port", "tags", "meta", "signal");
    noOptions("the options of register must be in its second argument", misplaced);
    const { id, signal, ...fields } = instance;
    demand(id, "an instance needs an id", id);
    const target = `/v1/services/${escapeName(service)}/instances/${escapeName(id)}`;
    const request = { method: "PUT", target, body: toJson(fields) };
    const holder = new Holder(this.#transport, `${id} of service ${service}`, request, { signal });
    this.#addIntake(holder);

    const first = holder.acquire();
    const failed = () => {}; // the caller gets that error
    void holder.serve(first.then((held) => keepRegistered(holder, held), failed));
    await first.catch(async (error) => {
      await this.#outlastDrain(signal);
      throw signal?.aborted ? signal.reason : error;
    });
    return { close: withoutOptions(() => holder.close()) };
  }

  /** @type {Api["instances"]} */
  async instances(service, options = {}) {
    allow(options, "tags", "signal");
    const target = url(`/v1/services/${escapeName(service)}`, { tag: options.tags });
    const found = /** @type {Json[]} */ ((await this.#read(target, options.signal)).instances);
    const best = found.some(({ status }) => status === "passing") ? "passing" : "warning";
    const usable = found.filter(({ status }) => status === best);
    return usable.map(({ id, address, port, tags, meta }) => {
      return { id, address, port, tags: tags ?? [], meta: meta ?? {} };
    });
  }

  /** @type {Api["config"]} */
  async config(app, options = {}) {
    allow(options, "onChange", "signal");
    const { onChange = () => {}, signal } = options;
    const notify = eager("onChange", onChange);
    const target = `/v1/config/${escapeName(app)}`;
    return liveConfig(this.#transport, target, await this.#read(target, signal), notify, signal);
  }

  /** @type {Api["push"]} */
  async push(queue, data, options = {}) {
    allow(options, "delayMs", "priority", "fence", "signal");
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
  async request(method, path, options = {}, misplaced = undefined) {
    allow(options, "query", "body", "headers", "fence", "signal");
    noOptions("the options of request must be in its third argument", misplaced);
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
   * Reads go through `request`, because programs wrap it for tracing, headers or tests.
   * @param {string} target @param {AbortSignal} [signal] @param {string} [missing]
   */
  #read(target, signal, missing) {
    const reading = signal ? this.request("GET", target, { signal }) : this.request("GET", target);
    if (!missing) return reading;

    return reading.catch((error) => {
      if (error === signal?.reason) throw error; // it may have any code
      return ignoring(missing)(error);
    });
  }

  /**
   * A guard that is present but undefined usually comes from a variable that was never set.
   * @param {Request} request
   * @param {{ fence?: Grant, ifMatch?: string, signal?: AbortSignal }} guards
   * @param {string} [missing] the code of an error that becomes null
   */
  async #send(request, guards, missing) {
    const { fence, ifMatch, signal } = guards;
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
    const fencedWrite = request.writes && !request.wait && requests;
    const parent = keyed ? requests : fencedWrite || root; // a close doesn't end a keyed write
    const own = signal && new (request.writes ? AbortableWrite : Scope)(parent, signal);

    /** @param {number} [end] */
    const call = async (end) => {
      root.check();
      if (keyed) return this.#writer.write(own || parent, request, end);
      return this.#transport.call(own || parent || root, request, end);
    };

    try {
      return await (request.wait ? call() : this.#turns.run(settings.timeout, call, own));
    } catch (failure) {
      const error = ours(failure);
      const lost = held && error.code === "stale_token" && !problems.get(error)?.operation;
      if (lost) throw held.lose(error.code, error.message);
      if (error.code === missing) return null;
      if (!signal?.aborted) throw error;

      // The signal's reason would say that nothing has happened.
      if (!(error instanceof OutcomeUnknownError)) throw signal.reason;
      throw Object.assign(error, { cause: signal.reason });
    } finally {
      if (own) await own.close();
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
