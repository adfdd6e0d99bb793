// The settings that a client takes from the coord command that runs its program.
import { deepEqual, equal, throws } from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, test } from "node:test";
import tls from "node:tls";
import { Settings } from "../src/settings.js";

// A context is the names of its CA, certificate and key, which are the first lines of their files.
tls.createSecureContext = ({ ca, cert, key }) =>
  [ca, cert, key].flatMap((data) => (data ? String(data).split("\n")[0] : [])).join(" ");
syncBuiltinESMExports();

const [OUTER, OWN] = ["a", "b"].map((letter) => `coord-${letter.repeat(43)}`);
const TLS = { OUTER_CACERT: "ca", OUTER_CERT: "cert", OUTER_CERT_KEY: "key" };
// Those of a command without variables of its own.
const DIGESTS = [6, 2].map((n) =>
  createHash("sha256").update("\n".repeat(n)).digest("hex").slice(0, 16),
);
let dir, warnings;

beforeEach(() => {
  warnings = [];
  dir = mkdtempSync(join(tmpdir(), "coord-"));
  writeFileSync(join(dir, "token"), OUTER);
  writeFileSync(join(dir, "own-token"), OWN);
  for (const name of ["ca", "cert", "key", "own"]) {
    writeFileSync(join(dir, name), `${name}\n-----BEGIN CERTIFICATE-----`);
  }
});
afterEach(() => rmSync(dir, { recursive: true }));

function settings(endpoints, outer, files = {}, options = {}) {
  for (const key of Object.keys(process.env)) if (key.startsWith("COORD_")) delete process.env[key];
  process.env.COORD_OUTER_ENDPOINTS = outer;
  process.env.COORD_OUTER_DIGESTS = DIGESTS.join();
  for (const [key, name] of Object.entries({ OUTER_TOKEN_FILE: "token", ...files })) {
    process.env[`COORD_${key}`] = name && join(dir, name);
  }
  return new Settings({ endpoints, onWarning: (text) => warnings.push(text), ...options });
}

test("the token goes only to the endpoints of the command", () => {
  const outer = "unix:/run/a,c,http://a:7070,http://B:80/coord,http://[::1]:1,http://127.0.0.1:7070";
  for (const endpoints of ["HTTP://A:7070/", "http://a,http://b:80/coord/", "[::1]:1", undefined]) {
    equal(settings(endpoints, outer).authorization, `Bearer ${OUTER}`, endpoints);
  }
  for (const endpoints of ["c", "a,c", "a:7071", "https://a", "b:80", "http://b:80/Coord", "a/x"]) {
    equal(settings(endpoints, outer).authorization, "", endpoints);
  }
  equal(settings(undefined, "").authorization, "");
});

test("the scheme of a bare endpoint", () => {
  for (const [endpoints, files, secure, applies] of [
    ["a", TLS, true, true],
    ["a", { OUTER_CERT: "cert" }, true, true],
    ["a", { CACERT: "own" }, true, true],
    ["a", { OUTER_CACERT: "missing" }, false, false],
    ["a,b", TLS, false, false],
    ["b", { ...TLS, CACERT: "own" }, true, false],
  ]) {
    const it = settings(endpoints, "https://a:7070", files);
    const got = [it.endpoints[0].secure, Boolean(it.authorization)];
    deepEqual([endpoints, files, ...got], [endpoints, files, secure, applies]);
  }
});

test("a token needs a scheme beyond loopback", () => {
  const own = { token: OWN };
  for (const endpoints of ["a", "localhost,10.0.0.1:80", "127.0.0.1.example", "[fe80::1]"]) {
    const last = RegExp.escape(endpoints.split(",").at(-1));
    throws(() => settings(endpoints, "", {}, own), RegExp(`https://${last}, or http://${last} `));
    equal(settings(endpoints, "").authorization, "");
  }
  throws(() => settings("a", "http://a"), /needs a scheme/);

  for (const endpoints of ["http://a", "https://a", "LOCALHOST:1", "127.1.2.3", "[::1]", "0.0.0.0"]) {
    equal(settings(endpoints, "", {}, own).authorization, `Bearer ${OWN}`);
  }
  equal(settings("a", "", { CACERT: "ca" }, own).endpoints[0].secure, true);
});

test("the variables of a token must agree", () => {
  const authorization = (file, token) => {
    settings(undefined, "", { TOKEN_FILE: "own-token" });
    Object.assign(process.env, { COORD_TOKEN: `${OWN}\n`, COORD_TOKEN_FILE: join(dir, file) });
    return new Settings({ token }).authorization;
  };

  throws(() => authorization("token"), /different tokens/);
  for (const file of ["own-token", "missing"]) equal(authorization(file), `Bearer ${OWN}`);
  equal(authorization("token", OUTER), `Bearer ${OUTER}`);
});

test("the client's own token replaces the whole identity", () => {
  for (const it of [
    settings("a", "https://a", TLS, { token: OWN }),
    settings("a", "https://a", { ...TLS, TOKEN_FILE: "own-token" }),
  ]) {
    deepEqual([it.reloadToken(), it.tls()], [`Bearer ${OWN}`, "ca"]);
  }
});

test("TLS files apply if they can be read", () => {
  for (const [files, want] of [
    [{}, "ca cert key"],
    [{ CACERT: "own" }, "own cert key"],
    [{ CERT: "own" }, "ca own own"],
    [{ CERT_KEY: "own" }, "ca own"],
    [{ OUTER_CERT_KEY: "" }, "ca cert cert"],
    [{ OUTER_CERT_KEY: "missing" }, "ca"],
    [{ OUTER_CERT: "." }, "ca"],
    [{ OUTER_CACERT: "missing" }, "cert key"],
  ]) {
    deepEqual([files, settings("a", "https://a", { ...TLS, ...files }).tls()], [files, want]);
  }

  equal(settings("https://b", "https://a", TLS).tls(), "");
  deepEqual(warnings, []);
});

test("the option tls leaves only the token", () => {
  const it = settings("a", "https://a", TLS, { tls: { ca: "option" } });
  deepEqual([it.tls(), it.authorization], ["option", `Bearer ${OUTER}`]);
});

test("an unreadable token file is ignored", () => {
  for (const name of ["", "missing", "."]) {
    const it = settings("a", "http://a", { OUTER_TOKEN_FILE: name });
    it.tokenAccepted();
    deepEqual([name, it.authorization, it.awaitsToken(true)], [name, "", false]);
  }
  deepEqual(warnings, []);
});

test("files are read again, and may vanish", () => {
  const it = settings("a", "https://a", TLS);
  writeFileSync(join(dir, "token"), OWN);
  equal(it.reloadToken(), `Bearer ${OWN}`);

  for (const name of ["token", "ca"]) rmSync(join(dir, name));
  for (let i = 0; i < 3; i++) {
    deepEqual([it.reloadToken(), it.tls()], [`Bearer ${OWN}`, "ca cert key"]);
  }
  equal(warnings.length, 1);
});
