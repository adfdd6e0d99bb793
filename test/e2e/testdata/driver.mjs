// Makes the calls that the scenarios in test/e2e send. librarydriver_test.go has the protocol.

import assert from "node:assert";
import { Buffer } from "node:buffer";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import process from "node:process";
import { createInterface } from "node:readline";

import { Client } from "../../../clients/node/src/index.js";

const TIMES = ["timeout", "sessionTtl", "wait", "grace", "drain", "jobTimeout", "atLeast", "delay", "every", "ttl"];

const objects = new Map();
const endings = new Map();
const iterators = new Map();

function encode(value, key) {
  if (["token", "zxid"].includes(key) && typeof value === "number") return "not a bigint";
  if (typeof value === "bigint") return Number(value);
  if (value === null || typeof value !== "object") return value ?? null;
  if (Buffer.isBuffer(value)) return `b:${value.toString("latin1")}`;
  if (Array.isArray(value)) return value.map(encode);
  if (value instanceof Error) return { class: value.name, ...pick(value, ["message", "code", "hint", "cause"]) };

  const plain = [Object.prototype, null].includes(Object.getPrototypeOf(value));
  return pick(value, plain ? Object.keys(value) : ["id", "data", "attempts", "token", "values", "error"]);
}

function pick(value, keys) {
  return Object.fromEntries(keys.filter((key) => key in value).map((key) => [key, encode(value[key], key)]));
}

function decode(call, value) {
  if (Array.isArray(value)) return value.map((part) => decode(call, part));
  if (value !== null && typeof value === "object") {
    return Object.fromEntries(Object.entries(value).map(([key, part]) => [key, decode(call, part)]));
  }

  if (typeof value !== "string") return value;
  if (value === "@block") return (grant) => block(call, grant);
  if (value === "@callback") return (argument) => reply(call, "callback", argument);
  if (value === "@future") return (grant) => ({ then: (...to) => block(call, grant).then(...to) });
  if (value === "@generator") return () => (function* () {})();
  if (value === "@thrower") return (message) => assert.fail(message);
  if (value.startsWith("@")) return objects.get(value);
  return value.startsWith("b:") ? Buffer.from(value.slice(2), "latin1") : value;
}

// The scenarios use Python's names and units.
function translate([key, value]) {
  const name = key.replace(/_(.)/g, (_, letter) => letter.toUpperCase());
  if (TIMES.includes(name)) return [`${name}Ms`, value * 1000];
  if (name === "ca") return ["tls", { ca: readFileSync(value) }];
  return [name, name === "signal" ? value.signal : value];
}

function reply(call, kind, value) {
  const object = `@${objects.size}`;
  objects.set(object, value);
  process.stdout.write(`${JSON.stringify({ call, kind, object, value: encode(value) })}\n`);
}

async function block(call, grant) {
  const ending = new Promise((resolve) => endings.set(grant, resolve));
  reply(call, "block", grant);
  const failure = await ending;
  if (failure) throw failure instanceof Error ? failure : new Error(failure);
}

function onWarning(message) {
  process.stderr.write(`${new Date().toISOString()} ${message}\n`);
}

function iterator(watch) {
  if (!iterators.has(watch)) iterators.set(watch, watch[Symbol.asyncIterator]());
  return iterators.get(watch);
}

const verbs = {
  Client: (_, options) => new Client({ onWarning, ...options }),
  AbortController: () => new AbortController(),
  end: (grant, failure) => endings.get(grant)(failure),
  show: (value) => value,
  next: async (watch) => (await iterator(watch).next()).value,
  close: (value) => (Symbol.asyncIterator in value ? iterator(value).return() : value.close()),

  async lost(grant) {
    if (!grant.signal.aborted) await once(grant.signal, "abort");
  },

  pause(grant) {
    process.kill(process.pid, "SIGSTOP");
    grant.check();
  },

  stall(grant, fifo) {
    readFileSync(fifo);
    grant.check();
  },
};

async function serve({ call, verb, ...request }) {
  try {
    const { on, args, options } = decode(call, request);
    const named = Object.entries(options).map(translate);
    if (named.length > 0) args.push(Object.fromEntries(named));

    reply(call, "result", await (verb in verbs ? verbs[verb](on, ...args) : on[verb](...args)));
  } catch (error) {
    reply(call, "error", error);
  }
}

process.on("warning", ({ name }) => assert.notEqual(name, "MaxListenersExceededWarning"));

// Nothing calls process.exit, so a timer or socket that the library leaves behind fails the test.
createInterface({ input: process.stdin }).on("line", (line) => serve(JSON.parse(line)));
