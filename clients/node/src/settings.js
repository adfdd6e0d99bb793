// Endpoints, credentials and TLS, from options or from the variables of the command.
import { createHash } from "node:crypto";
import { closeSync, existsSync, openSync, readFileSync, statSync } from "node:fs";
import { homedir } from "node:os";
import { resolve } from "node:path";
import { createSecureContext } from "node:tls";
import { inspect } from "node:util";
import { now } from "./clock.js";
import { allow, checkTime, demand } from "./values.js";

const ENDPOINT = /^(https?):\/\/(?:([\w.-]+)|\[([\da-f:.]+)\])(?::(\d+))?((?:\/[\w.~%@+=-]+)*)$/i;
const LOCAL = /^(localhost|127(\.\d+){3}|0\.0\.0\.0|::1?)$/i;
const TOKEN = /^coord-[\w-]{43}$/;
const TOKEN_GRACE = 10_000; // for which calls wait for a refused token to be replaced

// As in the Go package internal/protocol/callerenv.
const IDENTITY_VARIABLES = ["TOKEN", "TOKEN_FILE", "USER", "TLS_DIR", "CERT", "CERT_KEY"];
const TRUST_VARIABLES = ["TLS_DIR", "CACERT"];

/**
 * @typedef {Omit<import("./index.js").ClientOptions, "endpoints">
 *   & { endpoints?: string | URL | (string | URL)[] }} Options
 */

/** Files are read again when they are replaced, because a client outlives its credentials. */
export class Settings {
  #tokenDue = 0; // 0 until a token is accepted, and infinite while it is
  #outerToken = false;
  #tlsProblem = ""; // the last one that was logged

  /** @param {Options} options */
  constructor(options) {
    allow(options, "endpoints", "token", "tls", "timeoutMs", "sessionTtlMs", "graceMs", "onWarning");
    const { timeoutMs = 10_000, sessionTtlMs = 15_000, graceMs = 3000 } = options;
    const { onWarning = console.warn } = options;
    checkTime("timeoutMs", timeoutMs, 100);
    checkTime("sessionTtlMs", sessionTtlMs, 100);
    checkTime("graceMs", graceMs, 0);
    demand(typeof onWarning === "function", "onWarning must be a function", onWarning);
    this.timeout = timeoutMs;
    this.sessionTtl = sessionTtlMs;
    this.grace = graceMs;
    this.warn = (/** @type {string} */ message) => void warn(onWarning, `coord: ${message}`);

    const inherits = !options.token && unchanged(0, IDENTITY_VARIABLES);
    let token = options.token || process.env.COORD_TOKEN?.trim();
    this.tokenFile = token ? "" : pathIn("COORD_TOKEN_FILE");

    this.context = options.tls && createSecureContext(options.tls);
    this.tlsFiles = options.tls ? [] : tlsFiles();
    this.tlsTimes = "";

    if (!String(options.endpoints ?? "")) checkContext();
    const listed = String(options.endpoints ?? "") || process.env.COORD_ENDPOINTS;
    const texts = listed?.match(/[^,\s]+/g) ?? ["127.0.0.1"];

    // The credentials of the command that runs this program go only to that command's cluster.
    const filled = options.tls ? [] : withOuterTls(inherits, this.tlsFiles);
    if (areOuter(texts, options.tls || filled.some(Boolean) ? "https" : "http")) {
      this.tlsFiles = filled;
      const file = inherits && outerFile("TOKEN_FILE");
      if (file) {
        token = "";
        this.tokenFile = file;
        this.#outerToken = true;
      }
    }
    this.authorization = token ? bearer(token, "the token") : this.#readToken();
    if (token && !options.token) checkTokenFile(token);

    const scheme = options.tls || this.tlsFiles.some(Boolean) ? "https" : "http";
    this.endpoints = distinct(texts.map((e) => endpoint(e, scheme)));
    if (this.authorization && scheme === "http") texts.forEach(checkScheme);
    if (this.endpoints.some((e) => e.secure)) this.tls();
  }

  reloadToken() {
    try {
      this.authorization = this.#readToken() || this.authorization;
    } catch (error) {
      this.warn(`couldn't read the token again: ${error}`);
    }
    return this.authorization;
  }

  tokenAccepted() {
    this.#tokenDue = Infinity;
  }

  /** Records a refusal, and returns whether to wait for a new token. A grant always does. */
  awaitsToken(renews = false) {
    if (!this.tokenFile || !this.#tokenDue) return false;

    if (this.#tokenDue === Infinity) {
      this.#tokenDue = now() + TOKEN_GRACE;
      this.warn(`the token is refused; waiting for a new one in ${this.tokenFile}`);
    }
    return renews || now() < this.#tokenDue;
  }

  #readToken() {
    // The outer file may be /proc/PID/fd/N, which ends with its command, and can then be a pipe.
    if (!this.tokenFile || (this.#outerToken && !readable(this.tokenFile))) return "";
    return bearer(readText(this.tokenFile), `the token in ${this.tokenFile}`);
  }

  tls() {
    const files = this.tlsFiles.filter(Boolean);
    try {
      const times = files.map((file) => statSync(file).mtimeMs).join();
      if (!this.context || times !== this.tlsTimes) {
        const [ca, cert, key] = this.tlsFiles.map((f) => (f ? readFileSync(f) : undefined));
        if (ca && !ca.includes("CERTIFICATE-----")) throw new Error("the CA isn't in PEM format");
        this.context = createSecureContext({ ca, cert, key: key ?? cert });
        this.tlsTimes = times;
      }
      this.#tlsProblem = "";
    } catch (error) {
      const problem = `couldn't use ${files.join(", ")} for TLS: ${error}`;
      if (!this.context) throw new Error(problem, { cause: error });
      if (problem !== this.#tlsProblem) this.warn(`${problem}; the previous files stay in use`);
      this.#tlsProblem = problem;
    }
    return this.context;
  }
}

/**
 * A failing logger must end neither a worker nor a release.
 * @param {(message: string) => unknown} onWarning @param {string} message
 */
async function warn(onWarning, message) {
  try {
    await onWarning(message);
  } catch (error) {
    process.emitWarning(message, { detail: `onWarning has failed: ${inspect(error)}` });
  }
}

/** @param {string} variable */
function pathIn(variable) {
  const path = process.env[variable]?.trim() ?? "";
  if (TOKEN.test(path)) throw new TypeError(`${variable} must name a file; use COORD_TOKEN`);
  return path && resolve(path.replace(/^~(?=\/)/, homedir));
}

/** @param {string} path */
function readText(path) {
  const data = readFileSync(path);
  const encoding = { 0xff: "utf-16le", 0xfe: "utf-16be" }[data[0]];
  return new TextDecoder(encoding).decode(data).trim();
}

/**
 * Either variable may be left over from another cluster. Under su, the file names no token.
 * @param {string} token
 */
function checkTokenFile(token) {
  const path = pathIn("COORD_TOKEN_FILE");
  if (readable(path) && !["", token].includes(readText(path))) {
    throw new TypeError("COORD_TOKEN and COORD_TOKEN_FILE have different tokens; unset one");
  }
}

/** As CheckContext in the Go package internal/protocol/callerenv. */
function checkContext() {
  const { env } = process;
  const changed = env.COORD_OUTER_DIGESTS?.split(",")[2] && !unchanged(2, ["CONTEXT"]);
  const other = env.COORD_CONTEXT && env.COORD_CONTEXT !== env.COORD_OUTER_CONTEXT;
  if (!changed || !other || env.COORD_ENDPOINTS !== env.COORD_OUTER_ENDPOINTS) return;
  throw new TypeError(
    "COORD_CONTEXT may name another cluster than the outer command's, and the library reads no " +
      "contexts; set COORD_ENDPOINTS to that cluster, or unset COORD_CONTEXT",
  );
}

/**
 * As CheckScheme in the Go package internal/protocol/endpoint.
 * @param {string} text
 */
function checkScheme(text) {
  if (text.includes("://") || LOCAL.test(endpoint(text, "http").host)) return;
  throw new TypeError(
    `with a token, the endpoint ${text} needs a scheme: write https://${text}, ` +
      `or http://${text} to send the token unencrypted`,
  );
}

/** @param {string} token @param {string} source */
function bearer(token, source) {
  if (TOKEN.test(token.trim())) return `Bearer ${token.trim()}`;
  throw new TypeError(`${source} must be "coord-" and 43 more characters`);
}

function tlsFiles() {
  let [ca, cert, key] = ["COORD_CACERT", "COORD_CERT", "COORD_CERT_KEY"].map(pathIn);
  const directory = pathIn("COORD_TLS_DIR");
  if (directory) ca ||= `${directory}/ca.crt`;
  if (directory && !cert && existsSync(`${directory}/tls.crt`)) {
    cert = `${directory}/tls.crt`;
    key ||= `${directory}/tls.key`;
  }
  return [ca, cert, key];
}

/** @param {string} path */
function readable(path) {
  try {
    if (!statSync(path).isFile()) return false;
    closeSync(openSync(path, "r"));
    return true;
  } catch {
    return false;
  }
}

/**
 * A job under su can't read the files of its command, and must work without them.
 * @param {string} name
 */
function outerFile(name) {
  const path = process.env[`COORD_OUTER_${name}`] ?? "";
  return readable(path) ? path : "";
}

/**
 * Whether the variables are as the command left them, and so not the program's choice.
 * @param {number} at @param {string[]} variables
 */
function unchanged(at, variables) {
  const values = variables.map((name) => `${process.env[`COORD_${name}`] ?? ""}\n`).join("");
  const digest = createHash("sha256").update(values).digest("hex").slice(0, 16);
  return process.env.COORD_OUTER_DIGESTS?.split(",")[at] === digest;
}

/** @param {boolean} inherits @param {string[]} files */
function withOuterTls(inherits, [ca, cert, key]) {
  const outerKey = process.env.COORD_OUTER_CERT_KEY ?? "";
  if (inherits && outerFile("CERT") && (!outerKey || readable(outerKey))) {
    [cert, key] = [outerFile("CERT"), outerKey];
  }
  if (unchanged(1, TRUST_VARIABLES)) ca = outerFile("CACERT") || ca;
  return [ca, cert, key];
}

/** @param {string[]} texts @param {string} scheme */
function areOuter(texts, scheme) {
  const normal = (/** @type {string} */ text, usualScheme = "") => {
    try {
      const { secure, host, port, prefix } = endpoint(text, usualScheme);
      return [[secure, host.toLowerCase(), Number(port), prefix].join()];
    } catch {
      return []; // such as unix:PATH
    }
  };

  const outer = (process.env.COORD_OUTER_ENDPOINTS ?? "").split(",").flatMap((e) => normal(e));
  return texts.every((text) => outer.includes(normal(text, scheme)[0]));
}

/** @param {string} text @param {string} usualScheme */
function endpoint(text, usualScheme) {
  const whole = (text.includes("://") ? text : `${usualScheme}://${text}`).replace(/\/+$/, "");
  const [, scheme, name, ipv6, port = "7070", prefix] = ENDPOINT.exec(whole) ?? [];
  // With the prefix /v1/nodes/a, a write to /b would go to the node /a/v1/nodes/b.
  const valid = scheme && Number(port) < 65536 && !/\/(v1|ui)(\/|$)/.test(prefix);
  const rule = "an endpoint must be http[s]://HOST:PORT[/PREFIX], without /v1";
  demand(valid, rule, text.replace(/.*@|\?.*/g, "..."));

  return { whole, secure: scheme.toLowerCase() === "https", host: name ?? ipv6, port, prefix };
}

/** A duplicate must not count for a majority. @param {ReturnType<typeof endpoint>[]} all */
function distinct(all) {
  const keys = all.map(({ secure, host, port, prefix }) => `${secure} ${host} ${port} ${prefix}`);
  return all.filter((_, i) => keys.indexOf(keys[i]) === i);
}
