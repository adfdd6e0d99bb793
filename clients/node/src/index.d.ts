/// <reference types="node" />
import type { SecureContextOptions } from "node:tls";

/** A client of coord. It connects when it is first used. `coord manual node` shows its guide. */
export class Client {
  constructor(options: UrlOptions | URL);
  constructor(options?: ClientOptions);

  /**
   * Ends registrations and workers, and waits for the jobs that have a `drainMs`. Then it signals
   * all grants, and releases each when its function has ended. After `graceMs`, it releases the
   * remaining items, and returns. A lock, term or run stays until its function or the process ends.
   * A function that awaits this call under a grant waits out these limits.
   */
  close(): Promise<void>;

  /** Reads a node, or returns null if it doesn't exist. */
  get(path: string, options?: AbortableOrOwn): Promise<Node | null>;

  /** Lists the names of a node's children, in byte order. */
  children(path: string, options?: AbortableOrOwn): Promise<string[]>;

  /**
   * Sets a node's data. Without `ifMatch`, it creates a missing node. A node with a `ttlMs` is
   * deleted when it hasn't been set for that long.
   */
  set(
    path: string,
    data: Data,
    options?: { ifMatch?: string; parents?: boolean; ttlMs?: number } & Write,
  ): Promise<Node>;

  /** Creates a node, or throws node_exists. `sequence` appends the next number to the path. */
  create(
    path: string,
    data?: Data,
    options?: { sequence?: boolean; parents?: boolean; ttlMs?: number } & Write,
  ): Promise<Node>;

  /** Deletes a node, and returns whether it existed. With `ifMatch`, it must exist. */
  delete(
    path: string,
    options?: { ifMatch?: string; recursive?: boolean } & Write,
  ): Promise<boolean>;

  /** Executes all operations or none. They are those of the HTTP API, with Buffers as data. */
  txn(ops: Json[], options?: { checks?: Json[] } & Write): Promise<Json[]>;

  /** Returns every later change, once and in order, until `signal` or the client ends it. */
  watch(
    path: string,
    options?: { recursive?: boolean; signal?: AbortSignal },
  ): Promise<AsyncIterableIterator<Event>>;

  /**
   * Holds a lock while `use` runs, and throws GrantLostError if the lock was lost. After `waitMs`
   * without the lock, it throws lock_held. Without `waitMs`, it throws rate_limited if a limit of
   * the account refuses it for the timeout. Locks aren't reentrant.
   */
  lock<T>(
    name: string,
    use: (grant: Grant) => T | PromiseLike<T>,
    options?: {
      waitMs?: number;
      /** Makes the lock a semaphore with this many holders. All must give the same number. */
      limit?: number;
      /** Holds the lock together with others that set this option. */
      shared?: boolean;
      /** How long an exclusive lock stays taken, even if `use` ends sooner. */
      atLeastMs?: number;
      /** Shares the lock with the clients of this ZooKeeper library. */
      scheme?: "curator-mutex" | "curator-rw" | "kazoo";
      /** Ends the wait, or signals the grant. The lock is held until `use` has ended. */
      signal?: AbortSignal;
    },
  ): Promise<T>;

  /**
   * Runs `job` and returns true, unless it runs elsewhere or has run in this period. `everyMs` is
   * the interval of your schedule, such as 24 hours for a daily job. If a run has lasted almost
   * that long, the call throws overdue. After an error of the job, or a GrantLostError, the next
   * caller runs it again.
   */
  once(
    name: string,
    job: (run: Run) => unknown,
    options: { everyMs: number; signal?: AbortSignal },
  ): Promise<boolean>;

  /** Calls `lead` in each term, until it returns as the leader, or `signal` or the client ends. */
  elect(
    name: string,
    lead: (grant: Grant) => unknown,
    options?: {
      candidate?: string;
      value?: string;
      /** Shares the election with the clients of this ZooKeeper library. */
      scheme?: "curator-latch" | "curator-mutex" | "kazoo";
      signal?: AbortSignal;
    },
  ): Promise<void>;

  /** Returns the leader of an election, if there is one. */
  leader(name: string, options?: AbortableOrOwn): Promise<Leader | null>;

  /**
   * Registers an instance, and again after each loss. While the id is taken, it waits. `signal`
   * ends that wait, or the registration.
   */
  register(
    service: string,
    instance: Pick<Instance, "id" | "address" | "port"> & Partial<Instance> & Abortable,
  ): Promise<Registration>;

  /** Lists the instances with all the tags: the passing ones, or else those with a warning. */
  instances(service: string, options?: { tags?: string[] } & Abortable): Promise<Instance[]>;

  /** Reads a configuration, and follows it until `close`, `signal` or the client ends that. */
  config(
    app: string,
    options?: { onChange?(values: Config["values"]): unknown } & Abortable,
  ): Promise<Config>;

  /** Adds an item to a queue, and returns its id. `priority` is 0 to 99; the highest is first. */
  push(
    queue: string,
    data: Data,
    options?: { delayMs?: number; priority?: number } & Write,
  ): Promise<string>;

  /** Calls `job` for each item until `signal` or the client ends. An error fails the attempt. */
  work(
    queue: string,
    job: (item: Item) => unknown,
    options?: {
      /**
       * How long a job may go on at a stop before it is signalled; 0 by default. The job must
       * heed only `item.signal`: if it returns during the drain, its item is acknowledged.
       */
      drainMs?: number;
      /**
       * How long a job may run before it is signalled; no limit by default. When its function
       * has ended, its attempt fails, even if it returns, and the item passes on. So it must
       * wait for the end of its child processes and worker threads.
       */
      jobTimeoutMs?: number;
      /** Stops this worker. The signal of a grant does so without a drain. */
      signal?: AbortSignal;
    },
  ): Promise<void>;

  /** Calls any route, by its percent-encoded path. Returns parsed JSON, a Buffer or null. */
  request(
    method: string,
    path: string,
    options?: { query?: Json; body?: Data | Json; headers?: Record<string, string> } & Write,
  ): Promise<any>;
}

/** Endpoints, token and TLS default to the variables of the command. */
export interface ClientOptions {
  endpoints?: string | string[];
  token?: string;
  tls?: SecureContextOptions;
  /** The limit for a call with all its retries; 10,000 by default. */
  timeoutMs?: number;
  /** How long grants outlive a crashed program; 15,000 by default. */
  sessionTtlMs?: number;
  /** How long `close` waits for signalled functions; 3,000 by default. */
  graceMs?: number;
  /** Gets the failures that no caller can get; console.warn by default. */
  onWarning?: (message: string) => void;
}

interface Held {
  /** The fencing token. Each later holder has a higher one. */
  readonly token: bigint;
  /** Is aborted when the work must stop. */
  readonly signal: AbortSignal;
  /** Throws GrantLostError if the work must stop, even after a blocked event loop. */
  check(): void;
}

/** A lock, or a leader's term. Pass it to writes as `fence`. */
export interface Grant extends Held {
  /** Keeps an Item from passing as a fence. */
  readonly attempts?: never;
  /** Does the same for a Run. */
  readonly _run?: never;
}

/** A run of a job of `once`. It isn't a fence. */
export interface Run extends Held {
  /** Only marks the type, and is never set. */
  readonly _run?: true;
}

/** An item of a queue. `attempts` counts its deliveries, including this one. */
export interface Item extends Held {
  readonly id: string;
  readonly data: Buffer;
  readonly attempts: number;
}

/** A node. Pass `etag` as `ifMatch` to write only if the node hasn't changed. */
export type Node = { path: string; data: Buffer; etag: string };

/** A change. */
export type Event = {
  type: string;
  path: string;
  /** It is null only if the node is deleted or hidden, by this change or by a later one. */
  data: Buffer | null;
  zxid: bigint;
  /** The node has changed again, and `data` is that newer value. */
  newer: boolean;
};

export type Leader = { candidate: string; value: string; token: bigint };

export interface Instance {
  id: string;
  address: string;
  port: number;
  tags: string[];
  meta: Record<string, string>;
}

export interface Registration {
  close(): Promise<void>;
}

export interface Config {
  /** The newest version. An object that you have got never changes. */
  readonly values: Readonly<Record<string, string>>;
  /** Why the values may be out of date. */
  readonly error: CoordError | null;
  close(): Promise<void>;
}

/** A failed call. Programs compare `code`, and `hint` tells people what to do. */
export class CoordError extends Error {
  constructor(code: string, detail: string, hint?: string);
  readonly code: string;
  readonly hint: string;
}

/** The write may have taken effect, or may still do so. */
export class OutcomeUnknownError extends CoordError {}

/**
 * The lock, term, run or item has ended, or may be about to. Stop the work that needs it. If your
 * function has thrown another error after the signal, that error is the `cause`.
 */
export class GrantLostError extends CoordError {}

type UrlOptions = Omit<ClientOptions, "endpoints"> & {
  /** The default port is 7070. A URL drops the ports 80 and 443, so give those in a string. */
  endpoints?: string | URL | (string | URL)[];
};

/**
 * `{ signal }`, as in Abortable. Any type is allowed, because `map` passes an index here, and a
 * subclass may have a parameter of its own. A wrong option throws a TypeError.
 */
type AbortableOrOwn = any;

type Abortable = {
  /** Ends the call with the signal's reason. */
  signal?: AbortSignal;
};

type Write = {
  fence?: Grant;
  /** Ends the call with the signal's reason, or with OutcomeUnknownError if it may take effect. */
  signal?: AbortSignal;
};

type Data = string | Uint8Array;
type Json = Record<string, any>;

export {}; // or all names of this file would be exported
