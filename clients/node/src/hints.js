// Hints for a newcomer's mistakes. Those of a member name the routes and parameters of HTTP.
import { unescape } from "node:querystring";

const SLASH = 'Use a name without a slash, such as "billing-eu" instead of "billing/eu".';
const PARENT = "Create the parent first, or give set or create the option { parents: true }.";
const EXISTS = "Use set to replace the data of a node that exists.";
const IN_TXN =
  "If the operation creates a node, create its parent first, or add parents: true to it.";

/**
 * @param {import("./transport.js").Request} request @param {import("./values.js").Json} problem
 * @returns {string | undefined}
 */
export function hintFor({ method, target }, { code, detail, path, hint }) {
  if (code === "bad_path" && detail?.includes("can't contain a slash")) return SLASH;
  if (code === "node_exists" && hint?.includes("If-None-Match")) return EXISTS;
  if (code !== "no_node") return hint;
  if (target === "/v1/txn") return IN_TXN;

  const node = /^\/v1\/nodes(\/[^?]*)/.exec(target);
  if (!node) return hint;
  const otherIsMissing = method === "PUT" && path !== unescape(node[1]);
  return otherIsMissing || /[?&]sequence\b/.test(target) ? PARENT : hint;
}
